"""RabbitMQ's client and Qpid Proton as a program of `amqp10-clients.test.ts`."""

import itertools
import os
import sys
import threading
import time
import traceback

import rabbitmq_amqp_python_client as rabbit
from proton import Delivery, Message
from proton.handlers import TransactionHandler
from proton.utils import BlockingConnection, LinkDetached
from rabbitmq_amqp_python_client.qpid.proton.utils import SendException

url = f"amqp://guest:guest@{sys.argv[1]}/"


def say(*words):
    """One write for a line, because two threads print."""
    os.write(1, f"{threading.current_thread().name} {' '.join(map(str, words))}\n".encode())


def count(connect):
    """`send` raises unless the broker accepts the message; `take` prints a message and accepts it."""
    numbers = itertools.count(1)
    while True:
        try:
            send, take = connect()
            for number in numbers:
                send(str(number))
                say("accepted", number)
                if number > 20:
                    take()
                    time.sleep(0.05)
        except Exception as error:
            say("failed", repr(error))
            time.sleep(0.1)


class Inbox(rabbit.AMQPMessagingHandler):
    """A consumer of RabbitMQ's client, read one message at a time."""

    def __init__(self, connection, address, options=None):
        super().__init__()
        self.events = []
        self.consumer = connection.consumer(address, self, options)

    def on_amqp_message(self, event):
        # The body is a view of memory that is freed with the message.
        event.text = bytes(event.message.body).decode()
        self.events.append(event)

    def take(self):
        # The public `run` does not return between messages.
        self.consumer._conn.wait(lambda: self.events)
        return self.events.pop(0)


def dial():
    connection = rabbit.Connection(url, recovery_configuration=rabbit.RecoveryConfiguration(active_recovery=False))
    connection.dial()
    return connection


def manage(name, connection):
    management, queue, key = connection.management(), f"{name} short/1", "a b/c"
    management.declare_exchange(rabbit.ExchangeSpecification(name))
    management.declare_queue(rabbit.ClassicQueueSpecification(queue, max_len=1, overflow_behaviour="reject-publish"))
    binding = management.bind(rabbit.ExchangeToQueueBindingSpecification(name, queue, key))
    publisher = connection.publisher(rabbit.AddressHelper.exchange_address(name, key))

    def publish():
        try:
            return publisher.publish(rabbit.Message(b"job")).remote_state.name
        except rabbit.AmqpMessageRejectedException:
            return "REJECTED"
        except SendException as error:
            return error.state.name

    say("bound", publish(), publish())
    management.unbind(binding)
    say("unbound", publish())
    publisher.close()
    say("holds", int(management.queue_info(queue).message_count))
    say("purged", management.purge_queue(queue))
    management.delete_exchange(name)
    management.delete_queue(queue)
    try:
        management.queue_info(queue)
    except rabbit.ValidationCodeException as error:
        say("deleted" if "404" in str(error) else error)


def read_stream(stream, connection, anonymous):
    connection.management().declare_queue(rabbit.StreamSpecification(stream))
    address = rabbit.AddressHelper.queue_address(stream)
    for number in range(9):
        fields = {"subject": f"s{number % 2}", "application_properties": {"rest": number % 3}}
        anonymous.publish(rabbit.Message(b"event", address=address, **fields))

    def read(label, offset=rabbit.OffsetSpecification.first, **filters):
        inbox = Inbox(connection, address, rabbit.StreamConsumerOptions(offset, rabbit.StreamFilterOptions(**filters)))
        say(label, *(inbox.take().message.annotations["x-stream-offset"] for _ in range(2)))
        inbox.consumer.close()

    read("offset", 3)
    read("properties", message_properties=rabbit.MessageProperties(subject="s1"), application_properties={"rest": 1})
    read("sql", sql="properties.subject LIKE '%0' AND rest > 1")


def run_rabbit(name, queue):
    connection = dial()
    anonymous = connection.publisher()
    manage(name, connection)
    read_stream(f"{name}.stream", connection, anonymous)
    replies = Inbox(connection, None, rabbit.ConsumerOptions(rabbit.ConsumerSettleStrategy.DirectReplyTo))
    anonymous.publish(rabbit.Message(name.encode(), address=queue, reply_to=replies.consumer.address))
    requests = Inbox(connection, queue)
    requests.delivery_context.requeue(requests.take())
    request = requests.take()
    requests.delivery_context.discard(request)
    anonymous.publish(rabbit.Message(b"PING", address=request.message.reply_to))
    say("reply", replies.take().text)
    connection.close()

    def connect():
        connection = dial()
        publisher, inbox = connection.publisher(queue), Inbox(connection, queue)

        def take():
            event = inbox.take()
            say("got", event.text)
            inbox.delivery_context.accept(event)

        return lambda text: publisher.publish(rabbit.Message(text.encode())), take

    count(connect)


class Transactions(TransactionHandler):
    """Proton's transactions on a blocking connection."""

    def __init__(self, connection):
        self.connection, self.answers = connection, []

    def on_transaction_declared(self, event):
        self.answers.append(event.transaction)

    on_transaction_committed = on_transaction_aborted = on_transaction_declared

    def wait(self):
        self.connection.wait(lambda: self.answers)
        return self.answers.pop()

    def begin(self):
        self.connection.container.declare_transaction(self.connection.conn, self)
        return self.wait()


def transact(connection, queue):
    sender, receiver = connection.create_sender(queue), connection.create_receiver(queue, name="worker")
    transactions = Transactions(connection)
    sender.send(Message("input"))
    for ending in "abort", "commit":
        transaction = transactions.begin()
        say(ending, receiver.receive().body)
        transaction.accept(receiver.fetcher.unsettled.popleft())
        delivery = transaction.send(sender.link, Message(f"output of {ending}"))
        connection.wait(lambda: delivery.remote_state)
        getattr(transaction, ending)()
        transactions.wait()
    say(receiver.receive().body)
    receiver.accept()


def run_proton(name, queue):
    connection = BlockingConnection(url)
    try:
        connection.create_receiver("/queues/missing")
    except LinkDetached as error:
        say("refused", error.condition)
    anonymous, dynamic = connection.create_sender(None), connection.create_receiver(None, dynamic=True)
    large = "0123456789" * 150_000
    anonymous.send(Message(large, address=dynamic.remote_source.address))
    say("large reply intact", str(dynamic.receive().body == large).lower())

    anonymous.send(Message(name, address=queue))
    receiver = connection.create_receiver(queue, credit=0)
    receiver.receive()
    receiver.settle(Delivery.RELEASED)
    say("delivery-count", receiver.receive().delivery_count)
    receiver.fetcher.unsettled[0].local.failed = True
    receiver.settle(Delivery.MODIFIED)
    say("delivery-count", receiver.receive().delivery_count)
    receiver.reject()

    anonymous.send(Message("last", address=queue))
    receiver.drain(5)
    connection.wait(lambda: receiver.credit == 0)
    say("drained", receiver.fetcher.pop().body)
    receiver.accept()
    receiver.close()
    transact(connection, queue)
    connection.close()

    def connect():
        connection = BlockingConnection(url)
        sender, receiver = connection.create_sender(queue), connection.create_receiver(queue)

        def take():
            say("got", receiver.receive().body)
            receiver.accept()

        return lambda text: sender.send(Message(text)), take

    count(connect)


def crash(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = crash
for client, run in ("rabbitmq-python", run_rabbit), ("proton", run_proton):
    threading.Thread(target=run, name=client, args=(client, f"/queues/{client}")).start()
