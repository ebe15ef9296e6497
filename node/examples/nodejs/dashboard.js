// Prints the temperatures of all rooms, using a persistent session.
import { connect } from 'mqtt';

const client = connect(process.env.MQTT_URL ?? 'mqtt://127.0.0.1:1883', {
  clientId: 'dashboard', // identifies the session
  clean: false, // the broker keeps the session while this client is offline
});

client.on('connect', ({ sessionPresent }) => {
  if (!sessionPresent) client.subscribe('home/+/temperature', { qos: 1 });
});
// The client acknowledges each message after this handler returns.
client.on('message', (topic, payload, { retain }) => {
  console.log(`${topic}: ${payload}${retain ? ' (retained)' : ''}`);
});
client.on('error', (error) => console.error(error.message));
