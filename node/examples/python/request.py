# Requests the price of the product on the command line, and waits up to 10 seconds for the reply.
import os
import sys
import uuid
from queue import Empty, SimpleQueue

import pika

product = sys.argv[1]
correlation_id = str(uuid.uuid4())
replies = SimpleQueue()


def on_reply(channel, method, properties, body):
    if properties.correlation_id == correlation_id:
        replies.put(body.decode())


url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url)) as connection:
    channel = connection.channel()
    channel.queue_declare("prices", durable=True)
    confirms = SimpleQueue()
    channel.confirm_delivery(confirms.put)

    # The broker chooses the name of the reply queue, and deletes the queue when this connection closes.
    reply_to = channel.queue_declare("", exclusive=True).method.queue
    channel.basic_consume(reply_to, on_reply, auto_ack=True)

    request = pika.BasicProperties(reply_to=reply_to, correlation_id=correlation_id, expiration="10000")
    channel.basic_publish("", "prices", product, request)
    if not isinstance(confirms.get(timeout=30).method, pika.spec.Basic.Ack):
        sys.exit("the broker did not store the request")

    try:
        print(f"Price of {product}: {replies.get(timeout=10)}")
    except Empty:
        print("No reply within 10 seconds")
