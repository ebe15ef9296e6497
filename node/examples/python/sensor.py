# Publishes a temperature as a retained message. Arguments: room, temperature.
import os
import sys
from urllib.parse import urlsplit

from paho.mqtt.client import CallbackAPIVersion, Client

room, temperature = sys.argv[1:]
topic = f"home/{room}/temperature"

url = urlsplit(os.environ.get("MQTT_URL", "mqtt://127.0.0.1:1883"))
client = Client(CallbackAPIVersion.VERSION2)
client.connect(url.hostname, url.port)
client.loop_start()

message = client.publish(topic, temperature, qos=1, retain=True)
message.wait_for_publish(timeout=30)  # waits for the PUBACK
if not message.is_published():
    sys.exit("the broker did not acknowledge the reading")
print(f"Published {topic}: {temperature}")

client.disconnect()
client.loop_stop()
