"""stomp-py as a program of `stomp-program.ts`."""

import itertools
import json
import queue
import sys
import time

import stomp
from stomp.exception import StompException

setup = json.loads(sys.argv[1])
name, version = setup["name"], setup["version"]
Connection = {"1.0": stomp.Connection10, "1.1": stomp.Connection11, "1.2": stomp.Connection12}[version]
hosts = [("127.0.0.1", port) for port in setup["ports"]]


def say(line):
    # Two threads print, and `print` writes the end of a line separately.
    print(f"{line}\n", end="", flush=True)


def connect(connection):
    connection.connect(setup["login"]["login"], setup["login"]["passcode"], wait=True)


def named(frame):
    """The arguments by which ACK and NACK name a message in this version."""
    names = {"1.0": ["message-id"], "1.1": ["message-id", "subscription"], "1.2": ["ack"]}[version]
    return [frame.headers[each] for each in names]


class Listener(stomp.ConnectionListener):
    def on_error(self, frame):
        say(f"error {frame.headers['message']}")


class Inbox(Listener):
    def on_connected(self, frame):
        say(f"version {frame.headers['version']}")

    def on_message(self, frame):
        frames.put(frame)


class Counter(Listener):
    def on_receipt(self, frame):
        say(f"receipt {frame.headers['receipt-id']}")

    def on_message(self, frame):
        say(f"got {frame.body}")
        try:
            counter.ack(*named(frame))
        except (StompException, OSError):
            pass


frames = queue.Queue()
destination = f"/queue/{name}"
client = Connection(hosts[:1], auto_decode=False)
client.set_listener("", Inbox())
connect(client)
client.subscribe(destination, id="1", ack="client")

aborted, committed = client.begin(), client.begin()
client.send(destination, "aborted", transaction=aborted)
client.send(destination, b"\x00\xff\n\x00", transaction=committed, due="12:30:00")
client.abort(aborted)
client.commit(committed)
frame = frames.get()
say(f"committed {frame.body.hex()} {frame.headers['due']}")
if version != "1.0":
    client.nack(*named(frame))
    frame = frames.get()
    say(f"redelivered {frame.headers['redelivered']}")
client.ack(*named(frame))

client.send(destination, "ping", headers={"reply-to": "/temp-queue/replies"})
frame = frames.get()
client.ack(*named(frame))
client.send(frame.headers["reply-to"], "pong")
say(f"reply {frames.get().body.decode()}")
client.disconnect()

topic = f"/topic/count.{name}"
counter = None
for count in itertools.count():
    try:
        if not (counter and counter.is_connected()):
            counter = Connection(hosts)
            counter.set_listener("", Counter())
            connect(counter)
            say("connected")
            counter.subscribe(topic, id="count", ack="client", headers={"durable": "true", "auto-delete": "false"})
        counter.send(topic, str(count), receipt=str(count))
    except (StompException, OSError) as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.1)
