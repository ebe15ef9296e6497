"""redis-py with the reliable queue, taskiq-redis or FastStream as a program of `redis.test.ts`."""

import asyncio
import itertools
import sys

from redis.asyncio import Redis, RedisError

name, url = sys.argv[1], f"{sys.argv[2]}?socket_timeout=60"


async def repeat(step, errors=RedisError):
    for turn in itertools.count():
        try:
            await step(turn)
        except errors as error:
            print("failed", repr(error.__cause__ or error))
            await asyncio.sleep(0.1)


async def count(push, errors=RedisError):
    async def step(number):
        await push(number)
        print("pushed", number)
        await asyncio.sleep(0.1)

    await repeat(step, errors)


async def got(number: int):
    print("got", number)


async def redis_py():
    client, busy = Redis.from_url(url), f"{name}:busy"
    async with client.pipeline() as transaction:
        await transaction.watch(name)
        transaction.multi()
        _, popped = await transaction.lpush(name, b"\0\xff\r\n").rpop(name).execute()
    print("committed", popped.hex())
    if await client.blmove(name, busy, 0.01) is None:
        print("timed out")

    async def work(_):
        job = await client.blmove(name, busy, 0, "RIGHT", "LEFT")
        await got(int(job))
        await client.lrem(busy, 1, job)

    async def push(number):
        # The worker needs two commands for a job, and must keep up.
        await asyncio.sleep(0.1 * await client.llen(name))
        await client.lpush(name, number)

    await asyncio.gather(repeat(work), count(push))


async def taskiq():
    from taskiq.api import run_receiver_task
    from taskiq.exceptions import SendTaskError
    from taskiq_redis import ListQueueBroker

    broker = ListQueueBroker(url, queue_name=name)
    task = broker.register_task(got, "got")
    await broker.startup()
    await asyncio.gather(run_receiver_task(broker), count(task.kiq, SendTaskError))


async def faststream():
    from faststream.redis import RedisBroker

    broker = RedisBroker(url, logger=None)
    broker.subscriber(list=name)(got)
    await broker.start()
    await count(lambda number: broker.publish(number, list=name))


asyncio.run({"redis-py": redis_py, "taskiq": taskiq, "faststream": faststream}[name]())
