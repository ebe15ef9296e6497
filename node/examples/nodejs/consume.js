// Prints the records of the topic "payments" until Ctrl-C. The argument is the consumer group.
import { Consumer, stringDeserializers } from '@platformatic/kafka';

const consumer = new Consumer({
  clientId: 'consume',
  groupId: process.argv[2],
  bootstrapBrokers: (process.env.KAFKA_BROKERS ?? '127.0.0.1:9092').split(','),
  deserializers: stringDeserializers,
});

const records = await consumer.consume({
  topics: ['payments'],
  mode: 'committed',
  fallbackMode: 'earliest', // a new group starts at the oldest record
  autocommit: false,
  maxWaitTime: 500,
});
process.once('SIGINT', () => records.close());

for await (const record of records) {
  console.log(`Offset ${record.offset}: ${record.key} ${record.value}`);
  await record.commit(); // only after the work is done
}
await consumer.close(); // leaves the group
