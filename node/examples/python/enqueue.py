# Adds one task to the queue "emails" for each address on the command line.
import os
import sys
from queue import SimpleQueue

import pika

url = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")
with pika.Connection(pika.URLParameters(url)) as connection:
    channel = connection.channel()
    channel.queue_declare("emails", durable=True, arguments={"x-queue-type": "quorum"})
    confirms = SimpleQueue()
    channel.confirm_delivery(confirms.put)

    persistent = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
    for address in sys.argv[1:]:
        channel.basic_publish("", "emails", address, persistent)
        if not isinstance(confirms.get(timeout=30).method, pika.spec.Basic.Ack):
            sys.exit("the broker did not store the task")
        print(f"Queued email to {address}")
