# Appends records to the topic "payments". Arguments: key, then one value for each record.
import os
import sys

from confluent_kafka import KafkaException, Producer

key, *values = sys.argv[1:]


def on_delivery(error, record):
    if error:
        raise KafkaException(error)
    print(f"Stored at offset {record.offset()}: {key} {record.value().decode()}")


producer = Producer({
    "bootstrap.servers": os.environ.get("KAFKA_BROKERS", "127.0.0.1:9092"),
    "enable.idempotence": True,  # a retry does not create a duplicate; implies acks=all
    "partitioner": "murmur2_random",  # the same partition for a key as in the Java client
})

for value in values:
    producer.produce("payments", key=key, value=value, on_delivery=on_delivery)
producer.flush()  # waits until the broker has acknowledged every record
