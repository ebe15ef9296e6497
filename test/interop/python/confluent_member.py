"""A member of a group with librdkafka. kafka-groups.test.ts describes the arguments and the output."""

import select
import sys

from confluent_kafka import Consumer

servers, group, name, protocol, subscription = sys.argv[1:]


def reporter(event):
    def report(_, places):
        for place in places:
            print(f"{event} {place.topic}-{place.partition}", flush=True)

    return report


settings = {"bootstrap.servers": servers, "group.id": group, "client.id": name, "group.protocol": protocol}
consumer = Consumer({**settings, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000, "reconnect.backoff.max.ms": 1000})
consumer.subscribe([subscription], on_assign=reporter("assigned"), on_revoke=reporter("revoked"))
while not select.select([sys.stdin], [], [], 0)[0]:
    record = consumer.poll(0.2)
    if record is None:
        continue
    if record.error():
        print(f"error {record.error()}", flush=True)
    else:
        print(f"read {record.topic()}-{record.partition()} {record.value().decode()}", flush=True)
consumer.close()
