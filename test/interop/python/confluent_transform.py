"""Reads, transforms and writes in transactions with librdkafka. kafka-transactions.test.ts describes the arguments and the output."""

import itertools
import os
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

servers, source, name = sys.argv[1:]
common = {"bootstrap.servers": servers, "reconnect.backoff.max.ms": 1000}
reading = {**common, "isolation.level": "read_committed", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
reading["fetch.wait.max.ms"] = 100


def say(line):
    os.write(1, f"{line}\n".encode())


def read_output():
    reader = Consumer({**reading, "group.id": f"{name}-reader"})
    reader.assign([TopicPartition(name, partition, OFFSET_BEGINNING) for partition in range(3)])
    while True:
        record = reader.poll()
        if not record.error():
            say(f"read {record.partition()} {record.value().decode()}")


def transform(records, commits):
    producer.begin_transaction()
    for record in records:
        producer.produce(name, (b"out-" if commits else b"aborted-") + record.value(), partition=record.partition())
    producer.flush()
    ends = {record.partition(): record.offset() + 1 for record in records}
    offsets = [TopicPartition(source, *end) for end in ends.items()]
    producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
    if commits:
        producer.commit_transaction()
    return commits


def rewind():
    while True:
        try:
            committed = consumer.committed(consumer.assignment(), 10)
            for place in committed:
                if place.error:
                    raise KafkaException(place.error)
                consumer.seek(TopicPartition(source, place.partition, max(place.offset, 0)))
            return
        except KafkaException as error:
            say(f"error {error}")
            time.sleep(0.2)


threading.Thread(target=read_output, daemon=True).start()
# The manual has the reason for the idle time.
producer = Producer({**common, "transactional.id": name, "connections.max.idle.ms": 5000})
producer.init_transactions()
membership = {"group.protocol": "consumer"} if os.getenv("GROUP_PROTOCOL") == "consumer" else {"session.timeout.ms": 10000}
consumer = Consumer({**reading, **membership, "group.id": name})
consumer.subscribe([source])
numbers = itertools.count()
while True:
    records = [record for record in consumer.consume(100, 0.05) if not record.error()]
    try:
        if not records or transform(records, next(numbers) % 5 != 0):
            continue
        producer.abort_transaction()
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
        say(f"error {error}")
        producer.abort_transaction()
    rewind()
