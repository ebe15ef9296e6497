// The form that publishes one message.

import { ask, readTable } from './dialogs.ts';
import { apiPath, post } from './requests.ts';

/** `exchange`: '' for the default exchange, which routes to the queue with the name `key`. */
export function publishTo(vhost: string, exchange: string, key: string): void {
  ask({
    title: exchange === '' ? `Publish to queue ${key}` : `Publish to exchange ${exchange}`,
    fields: [
      { name: 'key', label: 'Routing key', value: key, optional: exchange !== '' },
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
      const body = { routing_key: values.key, payload: values.payload, payload_encoding: 'string', properties };
      const { routed } = await post(apiPath('exchanges', vhost, exchange || 'amq.default', 'publish'), body);
      if (!routed) throw new Error('No queue took the message: no binding matches this routing key.');
      return 'The message is published, and stored on a majority of nodes.';
    },
  });
}
