"""Paho's client as the device of `mqtt-devices.ts`."""

import os
import threading

from paho.mqtt.client import CallbackAPIVersion, Client, MQTTv5
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

name, level = os.environ["NAME"], int(os.environ["LEVEL"])


def subscribe(client, _data, flags, _code, _properties):
    if not flags.session_present:
        client.subscribe([(each, 2) for each in os.environ["FILTERS"].split()])


def echo(client, _data, message):
    print(message.topic, message.payload.decode(), flush=True)
    client.publish(f"echo/{name}", message.payload, qos=2, properties=message.properties)


connected = threading.Event()
mortal = Client(CallbackAPIVersion.VERSION2, f"{name}-mortal", protocol=level, reconnect_on_failure=False)
mortal.on_connect = lambda *_: connected.set()
mortal.will_set(f"wills/{name}", "gone", qos=2)
mortal.connect("127.0.0.1", int(os.environ["MORTAL_PORT"]))
mortal.loop_start()
connected.wait()

expiry = Properties(PacketTypes.CONNECT)
expiry.SessionExpiryInterval = 600
lasting = Client(CallbackAPIVersion.VERSION2, name, None if level == MQTTv5 else False, protocol=level)
lasting.on_connect, lasting.on_message = subscribe, echo
lasting.reconnect_delay_set(1, 1)
session = {"clean_start": False, "properties": expiry} if level == MQTTv5 else {}
lasting.connect("127.0.0.1", int(os.environ["PORT"]), **session)
lasting.loop_forever()
