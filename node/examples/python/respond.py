# Replies to each request in the queue "prices" with the price of a product.
import os
import threading
from contextlib import suppress
from queue import SimpleQueue

import pika

prices = {"apples": "3.20", "pears": "4.10"}
confirms = SimpleQueue()


def on_request(channel, method, request, body):
    product = body.decode()
    print(f"Looking up {product}")
    if request.reply_to:
        reply = pika.BasicProperties(correlation_id=request.correlation_id)
        reply_channel.basic_publish("", request.reply_to, prices.get(product, "unknown"), reply)
        if not isinstance(confirms.get().method, pika.spec.Basic.Ack):
            channel.basic_reject(method.delivery_tag, requeue=True)
            return
    channel.basic_ack(method.delivery_tag)  # only after the broker has confirmed the reply


stopped = threading.Event()
url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url), on_close_callback=lambda *_: stopped.set()) as connection:
    channel = connection.channel()
    channel.add_on_cancel_callback(lambda _: stopped.set())  # the queue was deleted
    channel.queue_declare("prices", durable=True)
    channel.basic_qos(prefetch_count=1)

    # A channel runs one callback at a time, so on_request can only wait for confirms of another channel.
    reply_channel = connection.channel()
    reply_channel.confirm_delivery(confirms.put)
    print("Waiting for requests")

    channel.basic_consume("prices", on_request)
    with suppress(KeyboardInterrupt):
        stopped.wait()
