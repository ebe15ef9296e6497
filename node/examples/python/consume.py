# Prints the records of the topic "payments" until Ctrl-C. The argument is the consumer group.
import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException

stopping = threading.Event()
signal.signal(signal.SIGINT, lambda *_: stopping.set())

consumer = Consumer({
    "bootstrap.servers": os.environ.get("KAFKA_BROKERS", "127.0.0.1:9092"),
    "group.id": sys.argv[1],
    "auto.offset.reset": "earliest",  # a new group starts at the oldest record
    "enable.auto.commit": False,
})
consumer.subscribe(["payments"])

try:
    while not stopping.is_set():
        record = consumer.poll(0.2)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        print(f"Offset {record.offset()}: {record.key().decode()} {record.value().decode()}")
        consumer.commit(record, asynchronous=False)  # only after the work is done
finally:
    consumer.close()  # leaves the group
