// Appends records to the topic "payments". Arguments: key, then one value for each record.
import { ProduceAcks, Producer, stringSerializers } from '@platformatic/kafka';

const [key, ...values] = process.argv.slice(2);

const producer = new Producer({
  clientId: 'produce',
  bootstrapBrokers: (process.env.KAFKA_BROKERS ?? '127.0.0.1:9092').split(','),
  serializers: stringSerializers,
  acks: ProduceAcks.ALL,
  idempotent: true, // a retry does not create a duplicate
});

for (const value of values) {
  const { offsets } = await producer.send({ messages: [{ topic: 'payments', key, value }] });
  console.log(`Stored at offset ${offsets[0].offset}: ${key} ${value}`);
}
await producer.close();
