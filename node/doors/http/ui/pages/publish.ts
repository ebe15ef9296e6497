// The form that publishes one message.

import { ask, type Field, readTable } from './dialogs.ts';
import { apiPath, post } from './requests.ts';

/** `exchange`: '' for the default exchange, which routes to the queue with the name `key`. */
export function publishTo(vhost: string, exchange: string, key: string): void {
  const title = exchange === '' ? `Publish to queue ${key}` : `Publish to exchange ${exchange}`;
  const field = { name: 'key', label: 'Routing key', value: key, optional: exchange !== '' };
  askMessage(vhost, exchange, title, field, (typed, properties) => ({ routing_key: typed, properties }));
}

/** Publishes to `stream`, which is this partition of the topic. */
export function publishRecord(vhost: string, topic: string, partition: number, stream: string): void {
  const help =
    'The record goes to this partition, whatever its key. "warren publish --key" chooses the partition by the key.';
  const field = { name: 'key', label: 'Key', optional: true, help };
  askMessage(vhost, '', `Publish to partition ${partition} of topic ${topic}`, field, (key, properties) => ({
    routing_key: stream,
    properties:
      key === '' ? properties : { ...properties, headers: { ...Object(properties).headers, 'x-kafka-key': key } },
  }));
}

/** `address`: makes the routing key and the properties of the request from what the user has typed. */
function askMessage(
  vhost: string,
  exchange: string,
  title: string,
  keyField: Field,
  address: (key: string, properties: ReturnType<typeof readTable>) => object,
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
        help: 'JSON. With a header: {"delivery_mode": 2, "headers": {"retry": 1}}',
      },
    ],
    button: 'Publish message',
    run: async (values) => {
      const properties = readTable(values.properties ?? '', 'Properties');
      const body = { ...address(values.key ?? '', properties), payload: values.payload, payload_encoding: 'string' };
      const { routed } = await post(apiPath('exchanges', vhost, exchange || 'amq.default', 'publish'), body);
      if (!routed) throw new Error('No queue took the message: no binding matches this routing key.');
      return 'The message is published, and stored on a majority of nodes.';
    },
  });
}
