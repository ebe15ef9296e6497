// The form that publishes one message.

import { ask, type Field, readTable } from './dialogs.ts';
import { apiPath, post } from './requests.ts';

/** `exchange`: '' for the default exchange, which routes to the queue with the name `key`. */
export function publishTo(vhost: string, exchange: string, key: string): void {
  const title = exchange === '' ? `Publish to queue ${key}` : `Publish to exchange ${exchange}`;
  const field = { name: 'key', label: 'Routing key', value: key, optional: exchange !== '' };
  askMessage(vhost, title, field, (typed, properties) => [exchange, typed, properties]);
}

/** Publishes a record to a topic. `stream` is the partition that the page shows: it gets a record without a key. */
export function publishRecord(
  vhost: string,
  topic: { readonly name: string; readonly plain: boolean },
  partition: number,
  stream: string,
): void {
  const help = `The key determines the partition, as in Kafka. A record without a key is written to partition ${partition}.`;
  const field = { name: 'key', label: 'Key', optional: true, help };
  askMessage(vhost, `Publish to topic ${topic.name}`, field, (key, properties) => {
    if (key === '') return ['', stream, properties];
    const keyed = { ...properties, headers: { ...Object(properties).headers, 'x-kafka-key': key } };
    return topic.plain ? ['', stream, keyed] : [topic.name, '', keyed];
  });
}

/** `address`: returns the exchange, routing key and properties for what the user has typed. */
function askMessage(
  vhost: string,
  title: string,
  keyField: Field,
  address: (key: string, properties: ReturnType<typeof readTable>) => [string, string, unknown],
): void {
  ask({
    title,
    fields: [
      keyField,
      { name: 'payload', label: 'Payload', type: 'area', optional: true },
      {
        name: 'properties',
        label: 'Properties',
        type: 'area',
        optional: true,
        value: '{"delivery_mode": 2}',
        help: 'JSON. Example with a header: {"delivery_mode": 2, "headers": {"retry": 1}}',
      },
    ],
    button: 'Publish message',
    run: async (values) => {
      const [exchange, key, properties] = address(values.key ?? '', readTable(values.properties ?? '', 'Properties'));
      const body = { routing_key: key, properties, payload: values.payload, payload_encoding: 'string' };
      const { routed } = await post(apiPath('exchanges', vhost, exchange || 'amq.default', 'publish'), body);
      if (!routed) throw new Error('The message was not routed to any queue: no binding matches this routing key.');
      return 'Message published and confirmed.';
    },
  });
}
