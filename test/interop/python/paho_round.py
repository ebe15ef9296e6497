"""Paho's client at the ports in PORTS: a retained message, a lasting session that changes its node, and a will."""

import os
import queue

from paho.mqtt.client import CallbackAPIVersion, Client

ports = [int(port) for port in os.environ["PORTS"].split(",")]
events = queue.Queue()


def connect(port, name, clean=True, will=None):
    def on_message(client, _userdata, message):
        # Paho would acknowledge after this callback, when the main thread may already have disconnected.
        client.ack(message.mid, message.qos)
        events.put(f"{name}: {message.topic} {message.payload.decode()}, retain {message.retain}")

    client = Client(CallbackAPIVersion.VERSION2, name, clean, reconnect_on_failure=False, manual_ack=True)
    client.on_connect = lambda _c, _u, flags, code, _p: events.put(f"{name}: {code}, present {flags.session_present}")
    client.on_subscribe = lambda _c, _u, _id, codes, _p: events.put(f"{name}: {codes[0]}")
    client.on_message = on_message
    client.on_disconnect = lambda _c, _u, _f, _code, _p: events.put(f"{name}: gone")
    if will is not None:
        client.will_set(will, "offline", qos=1)
    client.connect("127.0.0.1", port)
    client.loop_start()
    return client


def show(count):
    for line in sorted(events.get(timeout=30) for _ in range(count)):
        print(line, flush=True)


sender = connect(ports[0], "sender", will="paho/will")
show(1)
sender.publish("paho/a.b", "kept", qos=1, retain=True).wait_for_publish(30)
reader = connect(ports[1], "reader", clean=False)
show(1)
reader.subscribe("paho/#", qos=1)
show(2)
reader.disconnect()
show(1)
sender.publish("paho/missed", "waits", qos=2).wait_for_publish(30)
connect(ports[2], "reader", clean=False)
show(2)
connect(ports[1], "sender")
show(3)
