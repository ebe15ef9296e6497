# Prints the events of the exchange "shop" that match a pattern. Arguments: queue name, pattern.
import os
import sys
import threading
from contextlib import suppress

import pika

queue, pattern = sys.argv[1:]


def on_event(channel, method, properties, body):
    print(f"Received {method.routing_key}: {body.decode()}")
    channel.basic_ack(method.delivery_tag)


stopped = threading.Event()
url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url), on_close_callback=lambda *_: stopped.set()) as connection:
    channel = connection.channel()
    channel.add_on_cancel_callback(lambda _: stopped.set())  # the queue was deleted
    channel.exchange_declare("shop", "topic", durable=True)
    channel.queue_declare(queue, durable=True)
    channel.queue_bind(queue, "shop", pattern)
    channel.basic_qos(prefetch_count=10)
    print(f"Subscribed to {pattern}")

    channel.basic_consume(queue, on_event)
    with suppress(KeyboardInterrupt):
        stopped.wait()
