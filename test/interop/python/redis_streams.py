"""redis-py, taskiq-redis or FastStream as a program of `redis-streams.test.ts`."""

import asyncio
import itertools
import sys

from redis.asyncio import Redis, RedisError

name, url = sys.argv[1], f"{sys.argv[2]}?socket_timeout=60"
group = "workers"


async def repeat(step, errors=RedisError):
    for turn in itertools.count():
        try:
            await step(turn)
        except errors as error:
            print("failed", repr(error.__cause__ or error))
            await asyncio.sleep(0.1)


async def count(add, errors=RedisError):
    async def step(number):
        id = await add(f"job-{number}")
        print("pushed", number)
        # taskiq does not tell the id.
        if isinstance(id, (str, bytes)):
            print("stored", number, id if isinstance(id, str) else id.decode())
        await asyncio.sleep(0.2)

    await repeat(step, errors)


async def got(job: str):
    print("got", job.removeprefix("job-"))


async def go_round(client, key):
    await client.xgroup_create(key, group, mkstream=True)
    id = await client.xadd(key, {"order": 17, "state": "paid"}, maxlen=1000)
    [[_, [(_, fields)]]] = await client.xreadgroup(group, "first", {key: ">"}, block=0)
    print("read", fields["state"])
    [row] = await client.xpending_range(key, group, "-", "+", 10)
    print("pending", (await client.xpending(key, group))["pending"], row["consumer"])
    _, [(_, fields)], _ = await client.xautoclaim(key, group, "second", 0)
    print("claimed", fields["state"])
    [row] = await client.xinfo_groups(key)
    print("group", row["name"], row["pending"])
    print("consumers", *(row["name"] for row in await client.xinfo_consumers(key, group)))
    print("length", (await client.xinfo_stream(key))["length"])
    [(_, fields)] = await client.xrange(key)
    print("range", fields["state"])
    [[_, [(_, fields)]]] = await client.xread({key: 0})
    print("tail", fields["state"])
    print("acknowledged", await client.xack(key, group, id))
    if not await client.xreadgroup(group, "first", {key: ">"}, block=10):
        print("timed out")


async def redis_py():
    client = Redis.from_url(url, decode_responses=True)
    await go_round(client, f"{name}:round")
    await client.xgroup_create(name, group, mkstream=True)

    async def work(_):
        _, entries, _ = await client.xautoclaim(name, group, "worker", 0)
        if not entries:
            [[_, entries]] = await client.xreadgroup(group, "worker", {name: ">"}, block=0)
        for _, fields in entries:
            await got(fields["job"])
        await client.xack(name, group, *(id for id, _ in entries))

    await asyncio.gather(repeat(work), count(lambda job: client.xadd(name, {"job": job})))


async def taskiq():
    from taskiq.api import run_receiver_task
    from taskiq.exceptions import SendTaskError
    from taskiq_redis import RedisStreamBroker

    broker = RedisStreamBroker(url, queue_name=name, consumer_group_name=group, maxlen=100_000)
    task = broker.register_task(got, "got")
    await broker.startup()
    await asyncio.gather(run_receiver_task(broker), count(task.kiq, SendTaskError))


async def faststream():
    from faststream.redis import RedisBroker, StreamSub

    options = {"group": group, "consumer": "worker"} if name.endswith("group") else {"last_id": "0"}
    broker = RedisBroker(url, logger=None)
    broker.subscriber(stream=StreamSub(name, **options))(got)
    await broker.start()
    await count(lambda job: broker.publish(job, stream=name))


asyncio.run({"redis-py": redis_py, "taskiq": taskiq}.get(name, faststream)())
