"""Commits "first", aborts "second" and commits "third". Arguments: the nodes' addresses (comma separated), a topic."""

import sys

from confluent_kafka import KafkaException, Producer

servers, name = sys.argv[1:]
producer = Producer({"bootstrap.servers": servers, "transactional.id": name})
try:
    producer.init_transactions(30)
    for value in ["first", "second", "third"]:
        producer.begin_transaction()
        producer.produce(name, value, partition=0)
        producer.flush()
        if value == "second":
            producer.abort_transaction()
        else:
            producer.commit_transaction()
    print("ended")
except KafkaException as error:
    print(error)
