# Processes the tasks in the queue "emails". The optional argument is a mail domain that is down.
import os
import sys
import threading
from contextlib import suppress

import pika

down_domain = sys.argv[1] if len(sys.argv) > 1 else None


def send_email(address):
    if down_domain and address.endswith(f"@{down_domain}"):
        raise ConnectionError(f"{down_domain} is down")
    print(f"Sent email to {address}")


def on_task(channel, method, properties, body):
    address = body.decode()
    try:
        send_email(address)
    except Exception as error:
        failures = (properties.headers or {}).get("x-delivery-count", 0)
        print(f"Attempt {failures + 1} for {address} failed: {error}")
        channel.basic_reject(method.delivery_tag, requeue=True)
    else:
        channel.basic_ack(method.delivery_tag)  # only after the work is done


stopped = threading.Event()
url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url), on_close_callback=lambda *_: stopped.set()) as connection:
    channel = connection.channel()
    channel.add_on_cancel_callback(lambda _: stopped.set())  # the queue was deleted
    channel.queue_declare("emails", durable=True, arguments={"x-queue-type": "quorum"})
    channel.basic_qos(prefetch_count=1)  # one task at a time

    channel.basic_consume("emails", on_task)
    with suppress(KeyboardInterrupt):
        stopped.wait()
