// Consumers whose user may not read their queue any more: the client is told, and can settle what it has.

import { expect, it } from 'vitest';
import { BrokerError } from '../../../../node/base/errors.ts';
import { consume, declare, fullCapabilities, harness } from './harness.ts';

const text = "read access to queue 'q' in vhost '/' refused for user 'guest'";

async function scene(properties: typeof fullCapabilities) {
  const warnings: object[] = [];
  const log = { debug() {}, info() {}, warn: (details: object) => void warnings.push(details) };
  const broker = await harness({}, log);
  const client = broker.connect().handshake({ properties }).channels(1);
  client.send(1, declare('q'), consume('q', 'c')).publish(1, '', 'q', 'x').take();
  const [{ number, channel }] = broker.backend.queue('q').consumers as [
    ReturnType<typeof broker.backend.queue>['consumers'][number],
  ];
  channel.events.cancelled(number, new BrokerError('access-refused', text));
  broker.clock.turn();
  return { broker, client, warnings };
}

it('a client that understands basic.cancel gets it, and settles what it has', async () => {
  const { broker, client, warnings } = await scene(fullCapabilities);
  expect(client.methods()).toEqual([{ kind: 'basic.cancel', consumerTag: 'c', nowait: true }]);
  client.send(1, { kind: 'basic.ack', deliveryTag: 1, multiple: false });
  expect([client.methods(), broker.backend.calls.at(-1)]).toEqual([[], 'settle accept 1 1 1']);
  expect(warnings).toMatchObject([{ queue: 'q', consumerTag: 'c', reason: text }]);
});

it('another client loses its channel, with the reason', async () => {
  const { client } = await scene({});
  expect(client.methods()).toMatchObject([
    { kind: 'channel.close', replyCode: 403, replyText: `ACCESS_REFUSED - ${text}` },
  ]);
});
