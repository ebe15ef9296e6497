// Processes the tasks in the queue "emails". The optional argument is a mail domain that is down.
import { connect } from 'amqplib';

const downDomain = process.argv[2];

async function sendEmail(address) {
  if (downDomain && address.endsWith(`@${downDomain}`)) throw new Error(`${downDomain} is down`);
  console.log(`Sent email to ${address}`);
}

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createChannel();
await channel.assertQueue('emails', { durable: true, arguments: { 'x-queue-type': 'quorum' } });
await channel.prefetch(1); // one task at a time

await channel.consume('emails', async (message) => {
  if (message === null) return connection.close(); // the queue was deleted
  const address = message.content.toString();
  try {
    await sendEmail(address);
    channel.ack(message); // only after the work is done
  } catch (error) {
    const failures = message.properties.headers?.['x-delivery-count'] ?? 0;
    console.log(`Attempt ${failures + 1} for ${address} failed: ${error.message}`);
    channel.reject(message, true); // requeue the task for a retry
  }
});
