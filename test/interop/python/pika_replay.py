"""Reads a stream through each node while another one dies. Arguments: the nodes' URLs (comma separated), a name."""

import sys

import pika

urls, name = sys.argv[1].split(","), sys.argv[2]
count = 2000


def say(line):
    print(line, flush=True)


def order(line):
    say(line)
    assert sys.stdin.readline() == "done\n"


with pika.BlockingConnection(pika.URLParameters(urls[0])) as connection:
    channel = connection.channel()
    channel.confirm_delivery()
    channel.queue_declare(name, durable=True, arguments={"x-queue-type": "stream", "x-max-age": "1D"})
    for number in range(count):
        channel.basic_publish("", name, b"record %d" % number, pika.BasicProperties(headers={"deep": {"number": number}}))
    say("published")

for index, url in enumerate(urls):
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=100)
        expected = 0
        for method, properties, body in channel.consume(name, arguments={"x-stream-offset": "first"}, inactivity_timeout=20):
            assert method is not None, "nothing after %d" % expected
            assert body == b"record %d" % expected, body
            assert properties.headers == {"deep": {"number": expected}, "x-stream-offset": expected}, properties.headers
            channel.basic_ack(method.delivery_tag)
            expected += 1
            if expected == count // 2:
                order("kill %d" % ((index + 1) % len(urls) + 1))
            if expected == count:
                break
        channel.cancel()
    say("read through node %d" % (index + 1))
    order("start 1")

with pika.BlockingConnection(pika.URLParameters(urls[0])) as connection:
    connection.channel().queue_delete(name)
say("deleted")
