"""Writes to a topic and reads it in a group, while nodes die. Arguments: the nodes' addresses (comma separated), a name."""

import sys

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

servers, name = sys.argv[1], sys.argv[2]
count = 3000
common = {"bootstrap.servers": servers, "log_level": 2}


def say(line):
    print(line, flush=True)


def order(line):
    say(line)
    assert sys.stdin.readline() == "done\n"


admin = AdminClient(common)
admin.create_topics([NewTopic(name, 3, 3)], operation_timeout=20)[name].result(30)
say("created")

failed = []
stored = [0]


def confirmed(error, message):
    stored[0] += 1
    if error is not None:
        failed.append(error)


producer = Producer({**common, "enable.idempotence": True, "compression.type": "lz4", "linger.ms": 2})
for number in range(count):
    producer.produce(name, key=str(number % 100), value=str(number), callback=confirmed)
    producer.poll(0.001)
    if number == count // 3:
        order("kill 1")
assert producer.flush(60) == 0 and not failed, failed
say("produced")
order("start 1")

settings = {**common, "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False}
members = [Consumer(settings) for _ in range(2)]
found = []
# The offsets whose commit was confirmed, by partition.
committed = [0, 0, 0]
for member in members:
    member.subscribe([name])
is_killed = False
while len(set(found)) < count:
    for member in members:
        messages = [message for message in member.consume(200, 0.1) if message.error() is None]
        found += [int(message.value()) for message in messages]
        if messages:
            try:
                for place in member.commit(asynchronous=False):
                    if place.error is None and place.offset >= 0:
                        committed[place.partition] = place.offset
            except KafkaException as error:
                # The group is dividing the partitions again.
                assert error.args[0].name() in ("REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"), error
    if len(found) > count // 2 and not is_killed:
        is_killed = True
        order("kill 2")
assert any(committed), "no commit was confirmed"
say("consumed")
for member in members:
    member.close()
order("start 2")

for partition in range(3):
    producer.produce(name, value="last", partition=partition, callback=confirmed)
assert producer.flush(60) == 0 and not failed, failed
late = Consumer(settings)
late.subscribe([name])
ended = set()
while len(ended) < 3:
    for message in late.consume(100, 0.5):
        if message.error() is not None:
            continue
        partition, offset = message.partition(), message.offset()
        assert offset >= committed[partition], f"{offset} of {partition} is before the committed offsets {committed}"
        if message.value() == b"last":
            ended.add(partition)
late.close()
say("continued")

admin.delete_topics([name], operation_timeout=20)[name].result(30)
say("deleted")
