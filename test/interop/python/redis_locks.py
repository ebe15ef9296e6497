"""redis-py's Lock for `redis-streams.test.ts`. The arguments are a function of this file, and the URLs of nodes."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

from redis import Redis
from redis.exceptions import LockNotOwnedError

clients = [Redis.from_url(f"{url}?socket_timeout=60") for url in sys.argv[2:]]
hour = 3600


def expect_refusal(who, action, *args):
    try:
        action(*args)
    except LockNotOwnedError:
        print(who, "cannot", action.__name__)


def times():
    owner, other = (client.lock("times", timeout=hour) for client in clients[:2])
    owner.acquire()
    if not other.acquire(blocking=False) and other.locked() and owner.owned():
        print("refused")
    for action, *args in (other.release,), (other.extend, 1), (other.reacquire,):
        other.local.token = b"wrong"
        expect_refusal("the other", action, *args)
    owner.release()
    if not other.locked():
        print("released")

    # A transaction gives each lock a short time and then a long one, so that a slow machine cannot let it expire in between.
    with clients[2].pipeline() as transaction:
        extended, reacquired = (transaction.lock(name, timeout=0.5) for name in ("extended", "reacquired"))
        extended.acquire()
        extended.extend(hour)
        reacquired.acquire()
        reacquired.timeout = hour
        reacquired.reacquire()
        transaction.execute()
    owner.acquire()
    began = time.monotonic()
    owner.extend(1, replace_ttl=True)
    other.acquire()
    waited = time.monotonic() - began
    for name in "extended", "reacquired":
        if clients[0].lock(name).locked():
            print(name)
    print("expired" if waited > 0.9 else f"expired after {waited} s")
    expect_refusal("the late owner", owner.release)


def exclusion():
    total = 0

    def work(client):
        nonlocal total
        for _ in range(10):
            with client.lock("exclusion", timeout=hour, sleep=0.005):
                seen = total
                time.sleep(0.01)
                total = seen + 1

    with ThreadPoolExecutor(2 * len(clients)) as pool:
        list(pool.map(work, 2 * clients))
    print("counted to", total)


def take():
    assert clients[0].lock("kept", timeout=hour).acquire(blocking=False, token="owner")


def release():
    owner, other = (client.lock("kept", timeout=hour) for client in clients)
    if not other.acquire(blocking=False):
        print("refused")
    owner.do_release("owner")
    print("released")
    if other.acquire(blocking=False):
        print("acquired")


{"times": times, "exclusion": exclusion, "take": take, "release": release}[sys.argv[1]]()
