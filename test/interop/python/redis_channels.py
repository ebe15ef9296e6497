"""redis-py, taskiq-redis or FastStream as a program of `redis-channels.test.ts`."""

import asyncio
import itertools
import sys

from redis import Redis
from redis.asyncio.retry import Retry as AsyncRetry
from redis.backoff import ConstantBackoff
from redis.retry import Retry

name = sys.argv[1]
url, survivor, victim = (f"{url}?socket_timeout=60" for url in sys.argv[2:])
places = {"survivor": survivor, "victim": victim}
channel, pattern = f"{name}.news", f"{name}.*"
endless = ConstantBackoff(0.2), -1


def say(*words):
    # One write for a line, since threads print at the same time.
    sys.stdout.write(" ".join(map(str, words)) + "\n")


def printer(place, way):
    async def got(number: int):
        say(place, way, number)

    return got


async def count(publish):
    for number in itertools.count():
        await publish(number)
        await asyncio.sleep(0.25)


async def redis_py():
    for place, address in places.items():
        subscriber = Redis.from_url(address, retry=Retry(*endless)).pubsub()

        def handler(way, place=place):
            return lambda message: say(place, way, int(message["data"]))

        subscriber.subscribe(**{channel: handler("name")})
        subscriber.psubscribe(**{pattern: handler("pattern")})
        subscriber.ssubscribe(**{channel: handler("shard")})
        for kind in "subscribe", "psubscribe", "ssubscribe":
            assert subscriber.get_message(timeout=60)["type"] == kind
        subscriber.run_in_thread(sleep_time=1, daemon=True)
    client = Redis.from_url(url)

    async def publish(number):
        if 0 in client.pipeline().publish(channel, number).spublish(channel, number).execute():
            say("unheard", number)

    await count(publish)


async def taskiq():
    from taskiq.api import run_receiver_task
    from taskiq_redis import PubSubBroker

    def open_broker(place, address):
        broker = PubSubBroker(address, queue_name=channel, retry=AsyncRetry(*endless))
        return broker.register_task(printer(place, "name"), "got")

    workers = [run_receiver_task(open_broker(*place).broker, max_async_tasks=1) for place in places.items()]
    await asyncio.gather(*workers, count(open_broker("publisher", url).kiq))


async def faststream():
    from faststream.redis import PubSub, RedisBroker

    for place, address in places.items():
        broker = RedisBroker(address, logger=None)
        broker.subscriber(channel)(printer(place, "name"))
        broker.subscriber(PubSub(pattern, pattern=True))(printer(place, "pattern"))
        await broker.start()
    client = RedisBroker(url, logger=None)
    await client.connect()
    await count(lambda number: client.publish(number, channel))


asyncio.run({"redis-py": redis_py, "taskiq": taskiq, "faststream": faststream}[name]())
