// Publishes one event to the exchange "shop". Arguments: routing key, body.
import { connect } from 'amqplib';

const [routingKey, body] = process.argv.slice(2);

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createConfirmChannel();
await channel.assertExchange('shop', 'topic', { durable: true });

channel.publish('shop', routingKey, Buffer.from(body), { persistent: true });
await channel.waitForConfirms(); // throws if the broker did not store the event
console.log(`Published ${routingKey}: ${body}`);
await connection.close();
