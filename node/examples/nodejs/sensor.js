// Publishes a temperature as a retained message. Arguments: room, temperature.
import { connectAsync } from 'mqtt';

const [room, temperature] = process.argv.slice(2);
const topic = `home/${room}/temperature`;

const client = await connectAsync(process.env.MQTT_URL ?? 'mqtt://127.0.0.1:1883');
await client.publishAsync(topic, temperature, { qos: 1, retain: true }); // waits for the PUBACK
console.log(`Published ${topic}: ${temperature}`);
await client.endAsync();
