// Consumers that keep messages longer than their timeout.

import { beforeEach, describe, expect, it } from 'vitest';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { type Client, consume, declare, fullCapabilities, type Harness, harness, publishFrames } from './harness.ts';

const warnings: { readonly details: object; readonly message: string }[] = [];
const log = {
  debug() {},
  info() {},
  warn: (details: object, message: string) => void warnings.push({ details, message }),
};
const ack = (deliveryTag: number, multiple = false): Method => ({ kind: 'basic.ack', deliveryTag, multiple });
const get: Method = { kind: 'basic.get', ticket: 0, queue: 'q', noAck: false };
const closed = (client: Client) => client.methods().filter(({ kind }) => kind === 'channel.close');

describe('a consumer with a timeout of 800 ms', () => {
  let broker: Harness;
  let client: Client;
  const settled = () => broker.backend.calls.filter((call) => call.startsWith('settle'));

  async function start(properties = fullCapabilities): Promise<void> {
    broker = await harness({}, log);
    broker.backend.timeoutMilliseconds = 800;
    client = broker.connect().handshake({ properties }).channels(1);
    client.send(1, declare('q'));
  }
  beforeEach(async () => {
    warnings.length = 0;
    await start();
  });

  it('is cancelled when it keeps a message longer, and the overdue messages return', () => {
    client.send(1, consume('q', 'c'));
    for (const body of ['1', '2', '3']) client.publish(1, '', 'q', body);
    client.send(1, ack(2));
    broker.clock.advance(400);
    client.publish(1, '', 'q', '4');
    client.take();
    broker.clock.advance(399);
    expect(client.take()).toEqual([]);
    broker.clock.advance(101);
    expect(client.methods()).toEqual([{ kind: 'basic.cancel', consumerTag: 'c', nowait: true }]);
    expect(settled()).toEqual(['settle accept 1 2 1', 'settle requeue 1 1 1', 'settle requeue 1 3 1']);
    expect(warnings).toMatchObject([
      { details: { queue: 'q', consumerTag: 'c', milliseconds: 800 }, message: 'message not acknowledged in time' },
    ]);
    // A late acknowledgement has no effect, a second one is an error as usual.
    client.send(1, ack(1));
    expect([closed(client), settled().length]).toEqual([[], 3]);
    // Later messages return at their own time.
    broker.clock.advance(400);
    expect(settled().at(-1)).toBe('settle requeue 1 4 1');
    client.send(1, ack(0, true));
    expect([closed(client), settled().length, warnings.length]).toEqual([[], 4, 1]);
    client.send(1, ack(1));
    expect(closed(client)).toMatchObject([{ replyText: 'PRECONDITION_FAILED - unknown delivery tag 1' }]);
    expect(broker.clock.timerCount).toBe(0);
  });

  it('keeps its messages while it acknowledges in time, or while this node does not read', () => {
    client.send(1, consume('q', 'c'));
    for (let tag = 1; tag <= 30; tag++) {
      client.publish(1, '', 'q', 'x').send(1, ack(tag));
      broker.clock.advance(300);
    }
    client.publish(1, '', 'q', 'x').take();
    broker.backend.connections[0]!.events.pause();
    broker.clock.advance(9000);
    expect(client.methods()).toEqual([]);
    broker.backend.connections[0]!.events.resume();
    client.send(1, ack(31));
    broker.clock.advance(9000);
    expect([client.methods(), warnings]).toEqual([[], []]);
  });

  const text =
    'PRECONDITION_FAILED - delivery acknowledgement on channel 1 timed out. Timeout value used: 800 ms. ' +
    'To change it, set the x-consumer-timeout argument on the consumer or queue, or the consumer.timeout.milliseconds setting';
  const close = { kind: 'channel.close', replyCode: 406, replyText: text, classId: 0, methodId: 0 };

  it('loses its channel if its client does not understand basic.cancel', async () => {
    await start({});
    client.send(1, consume('q', 'c')).publish(1, '', 'q', 'x').take();
    broker.clock.advance(1000);
    expect(client.methods()).toEqual([close]);
  });

  it.each(['basic.get', 'a consumer that the client has cancelled'])('closes the channel for %s', (which) => {
    if (which === 'basic.get') client.publish(1, '', 'q', 'x').send(1, get);
    else
      client
        .send(1, consume('q', 'c'))
        .publish(1, '', 'q', 'x')
        .send(1, { kind: 'basic.cancel', consumerTag: 'c', nowait: true });
    client.take();
    broker.clock.advance(1000);
    expect(client.methods()).toEqual([close]);
  });

  it('needs no timer once all messages of its gets are settled', () => {
    client.publish(1, '', 'q', 'x').send(1, get, ack(1));
    expect(broker.clock.timerCount).toBe(1);
    broker.clock.advance(900);
    expect(broker.clock.timerCount).toBe(0);
  });

  it('returns many messages over several turns', () => {
    client.send(1, consume('q', 'c'));
    const count = 17_000;
    client.bytes(...new Array<Buffer>(count).fill(publishFrames(1, '', 'q', Buffer.from('x'))));
    client.take();
    broker.clock.advance(900);
    expect([client.methods().length, broker.backend.queues.get('q')!.ready.length]).toEqual([1, 16_384]);
    broker.clock.advance(10);
    expect(broker.backend.queues.get('q')!.ready.length).toBe(count);
  });
});
