# Prints the temperatures of all rooms, using a persistent session.
import os
from contextlib import suppress
from urllib.parse import urlsplit

from paho.mqtt.client import CallbackAPIVersion, Client


def on_connect(client, userdata, flags, reason, properties):
    if reason.is_failure:
        raise ConnectionError(reason)
    if not flags.session_present:
        client.subscribe("home/+/temperature", qos=1)


# The client acknowledges each message after this handler returns.
def on_message(client, userdata, message):
    suffix = " (retained)" if message.retain else ""
    print(f"{message.topic}: {message.payload.decode()}{suffix}")


client = Client(
    CallbackAPIVersion.VERSION2,
    client_id="dashboard",  # identifies the session
    clean_session=False,  # the broker keeps the session while this client is offline
)
client.on_connect = on_connect
client.on_message = on_message

url = urlsplit(os.environ.get("MQTT_URL", "mqtt://127.0.0.1:1883"))
client.connect(url.hostname, url.port)
with suppress(KeyboardInterrupt):
    client.loop_forever()
