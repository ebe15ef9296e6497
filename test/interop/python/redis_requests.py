"""FastStream sends requests through the first URL to a service on the second, and prints the replies."""

import asyncio
import sys

from faststream.redis import RedisBroker


async def double(number: int):
    return 2 * number


async def main():
    client, service = (RedisBroker(f"{url}?socket_timeout=60", logger=None) for url in sys.argv[1:3])
    service.subscriber("double")(double)
    await service.start()
    connection = await client.connect()
    # FastStream never waits for the confirmation of a subscription: not here, and not for the reply to a request.
    while (await connection.pubsub_numsub("double"))[0][1] == 0:
        await asyncio.sleep(0.1)
    for number in range(int(sys.argv[3])):
        print(await (await client.request(number, "double", timeout=20)).decode())
    await asyncio.gather(client.stop(), service.stop())


asyncio.run(main())
