"""A job queue as tutorials for Redis build it. Arguments: `produce` or `work`, and the port."""

import json
import sys

import redis

client = redis.Redis(host="localhost", port=int(sys.argv[2]), db=0)

if sys.argv[1] == "produce":
    for title, failures in [("easy", 0), ("shaky", 2), ("hopeless", 9)]:
        client.lpush("jobs", json.dumps({"title": title, "failures": failures, "retries": 0}))
    sys.exit()

print("waiting with", client.llen("jobs"), "jobs")
while True:
    _, text = client.brpop("jobs", timeout=0)
    job = json.loads(text)
    if job["retries"] == job["failures"]:
        print("done", job["title"], job["retries"])
    elif job["retries"] < 3:
        client.lpush("jobs", json.dumps({**job, "retries": job["retries"] + 1}))
    else:
        client.lpush("jobs:dead", text)
        print("dead", job["title"], job["retries"])
