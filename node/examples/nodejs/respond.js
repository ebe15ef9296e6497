// Replies to each request in the queue "prices" with the price of a product.
import { connect } from 'amqplib';

const prices = new Map([
  ['apples', '3.20'],
  ['pears', '4.10'],
]);

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createConfirmChannel();
await channel.assertQueue('prices', { durable: true });
await channel.prefetch(1);
console.log('Waiting for requests');

await channel.consume('prices', async (request) => {
  if (request === null) return connection.close(); // the queue was deleted
  const product = request.content.toString();
  console.log(`Looking up ${product}`);
  const { replyTo, correlationId } = request.properties;
  if (replyTo) {
    channel.sendToQueue(replyTo, Buffer.from(prices.get(product) ?? 'unknown'), { correlationId });
    await channel.waitForConfirms();
  }
  channel.ack(request); // only after the broker has confirmed the reply
});
