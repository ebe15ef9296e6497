"""aiomqtt as the device of `mqtt-devices.ts`."""

import asyncio
import contextlib
import os

from aiomqtt import Client, MqttError, ProtocolVersion, Will
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

name = os.environ["NAME"]


def create_client(identifier, port, **more):
    return Client("127.0.0.1", int(os.environ[port]), identifier=identifier, protocol=ProtocolVersion.V5, **more)


async def main():
    mortal = create_client(f"{name}-mortal", "MORTAL_PORT", will=Will(f"wills/{name}", "gone", qos=2))
    await mortal.__aenter__()
    expiry = Properties(PacketTypes.CONNECT)
    expiry.SessionExpiryInterval = 600
    # One object for all connections: it holds the client's half of the session.
    lasting = create_client(name, "PORT", clean_start=False, properties=expiry, timeout=60)
    filters = [(each, 2) for each in os.environ["FILTERS"].split()]
    # A publish that waits for its PUBCOMP would not notice the end of the connection.
    echoes = []
    while True:
        with contextlib.suppress(MqttError):
            async with lasting:
                if filters:
                    await lasting.subscribe(filters)
                    filters = []
                async for message in lasting.messages:
                    print(message.topic, message.payload.decode(), flush=True)
                    echo = lasting.publish(f"echo/{name}", message.payload, qos=2, properties=message.properties)
                    echoes.append(asyncio.create_task(echo))
        await asyncio.sleep(0.1)


asyncio.run(main())
