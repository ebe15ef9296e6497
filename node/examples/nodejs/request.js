// Requests the price of the product on the command line, and waits up to 10 seconds for the reply.
import { connect } from 'amqplib';

const product = process.argv[2];
const correlationId = crypto.randomUUID();

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createConfirmChannel();
await channel.assertQueue('prices', { durable: true });

// The broker chooses the name of the reply queue, and deletes the queue when this connection closes.
const { queue: replyTo } = await channel.assertQueue('', { exclusive: true, durable: false });
const reply = Promise.withResolvers();
const onReply = (message) => {
  if (message?.properties.correlationId === correlationId) reply.resolve(message.content.toString());
};
await channel.consume(replyTo, onReply, { noAck: true });

channel.sendToQueue('prices', Buffer.from(product), { replyTo, correlationId, expiration: '10000' });
await channel.waitForConfirms();

setTimeout(() => reply.resolve(null), 10_000).unref();
const price = await reply.promise;
console.log(price === null ? 'No reply within 10 seconds' : `Price of ${product}: ${price}`);
await connection.close();
