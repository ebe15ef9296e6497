// Adds one task to the queue "emails" for each address on the command line.
import { connect } from 'amqplib';

const url = process.env.AMQP_URL ?? 'amqp://guest:guest@127.0.0.1:5672';
const connection = await connect(url);
const channel = await connection.createConfirmChannel();
await channel.assertQueue('emails', { durable: true, arguments: { 'x-queue-type': 'quorum' } });

for (const address of process.argv.slice(2)) {
  channel.sendToQueue('emails', Buffer.from(address), { persistent: true });
  await channel.waitForConfirms(); // throws if the broker did not store the task
  console.log(`Queued email to ${address}`);
}
await connection.close();
