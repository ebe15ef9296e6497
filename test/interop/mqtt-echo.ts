// mqtt.js as the device of `mqtt-devices.ts`.

import process from 'node:process';
import { connectAsync } from 'mqtt';

const { NAME: name = '', PORT: port, MORTAL_PORT: mortalPort, FILTERS: filters = '', LEVEL: level } = process.env;
const protocolVersion = level === '5' ? 5 : 4;

const mortal = await connectAsync(`mqtt://127.0.0.1:${mortalPort}`, {
  ...{ clientId: `${name}-mortal`, protocolVersion, reconnectPeriod: 0 },
  will: { topic: `wills/${name}`, payload: Buffer.from('gone'), qos: 2 },
});
const lasting = await connectAsync(`mqtt://127.0.0.1:${port}`, {
  ...{ clientId: name, protocolVersion, clean: false, properties: { sessionExpiryInterval: 600 } },
  ...{ reconnectPeriod: 100, reconnectOnConnackError: true, resubscribe: false },
});
for (const client of [mortal, lasting]) client.on('error', (error) => process.stderr.write(`${error}\n`));
lasting.on('message', (topic, body, { properties = {} }) => {
  process.stdout.write(`${topic} ${body}\n`);
  lasting.publish(`echo/${name}`, body, { qos: 2, properties });
});
await lasting.subscribeAsync(filters.split(' '), { qos: 2 });
