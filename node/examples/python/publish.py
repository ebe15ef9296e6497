# Publishes one event to the exchange "shop". Arguments: routing key, body.
import os
import sys
from queue import SimpleQueue

import pika

routing_key, body = sys.argv[1:]

url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url)) as connection:
    channel = connection.channel()
    channel.exchange_declare("shop", "topic", durable=True)
    confirms = SimpleQueue()
    channel.confirm_delivery(confirms.put)

    persistent = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
    channel.basic_publish("shop", routing_key, body, persistent)
    if not isinstance(confirms.get(timeout=30).method, pika.spec.Basic.Ack):
        sys.exit("the broker did not store the event")
    print(f"Published {routing_key}: {body}")
