// Prints the events of the exchange "shop" that match a pattern. Arguments: queue name, pattern.
import { connect } from 'amqplib';

const [queue, pattern] = process.argv.slice(2);

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createChannel();
await channel.assertExchange('shop', 'topic', { durable: true });
await channel.assertQueue(queue, { durable: true });
await channel.bindQueue(queue, 'shop', pattern);
await channel.prefetch(10);
console.log(`Subscribed to ${pattern}`);

await channel.consume(queue, (message) => {
  if (message === null) return connection.close(); // the queue was deleted
  console.log(`Received ${message.fields.routingKey}: ${message.content}`);
  channel.ack(message);
});
