"""Writes to a topic and reads it in a group, while nodes die. Arguments: the nodes' addresses (comma separated), a name."""

import logging
import sys

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.admin import NewTopic
from kafka.errors import KafkaError

logging.basicConfig(level=logging.CRITICAL)
servers, name = sys.argv[1].split(","), sys.argv[2]
count = 1500


def say(line):
    print(line, flush=True)


def order(line):
    say(line)
    assert sys.stdin.readline() == "done\n"


admin = KafkaAdminClient(bootstrap_servers=servers)
admin.create_topics([NewTopic(name=name, num_partitions=3, replication_factor=3)])
admin.close()
say("created")

producer = KafkaProducer(bootstrap_servers=servers, acks="all", compression_type="gzip", linger_ms=2)
sent = []
for number in range(count):
    sent.append(producer.send(name, key=b"%d" % (number % 100), value=b"%d" % number))
    if number == count // 3:
        order("kill 1")
for future in sent:
    future.get(timeout=60)
say("produced")
order("start 1")


def consumer():
    return KafkaConsumer(
        name, bootstrap_servers=servers, group_id=name, auto_offset_reset="earliest", enable_auto_commit=False
    )


# The offsets whose commit was confirmed, by partition.
committed = [0, 0, 0]


def take(member):
    batches = member.poll(timeout_ms=500)
    if batches:
        try:
            member.commit()
            for records in batches.values():
                committed[records[-1].partition] = records[-1].offset + 1
        except KafkaError:
            # The group is dividing the partitions again.
            pass
    return [record.value for records in batches.values() for record in records]


member = consumer()
found = []
is_killed = False
while len(set(found)) < count:
    found += take(member)
    if len(found) > count // 2 and not is_killed:
        is_killed = True
        order("kill 2")
assert any(committed), "no commit was confirmed"
say("consumed")
member.close()
order("start 2")

for partition in range(3):
    producer.send(name, value=b"last", partition=partition).get(timeout=60)
late = consumer()
ended = set()
while len(ended) < 3:
    for records in late.poll(timeout_ms=500).values():
        for record in records:
            assert record.offset >= committed[record.partition], f"{record} is before the committed offsets {committed}"
            if record.value == b"last":
                ended.add(record.partition)
late.close()
say("continued")

# A new client: one that saw the controller's node dead keeps that node's id, no longer knows its address, and fails without asking again.
admin = KafkaAdminClient(bootstrap_servers=servers)
admin.delete_topics([name])
admin.close()
say("deleted")
