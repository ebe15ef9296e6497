// Exceptions are planted in the AMQP door and in the broker: each ends one connection, or the process if shared state may be half-changed.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { ClientChannel } from '../../../../node/broker/channel.ts';
import { ClientSession } from '../../../../node/broker/session.ts';
import { StreamReader } from '../../../../node/broker/streams/reader.ts';
import { AmqpConnection } from '../../../../node/doors/amqp/connection.ts';
import { Content } from '../../../../node/doors/amqp/content.ts';
import { FrameWriter } from '../../../../node/doors/amqp/writer.ts';
import { AmqpWorld, declareQueue, get, type Speaker } from '../../../support/amqp-world.ts';
import { RecordingBulkhead } from '../../../support/bulkhead.ts';
import { consume, methodFrame, publishFrames } from './harness.ts';

let world: AmqpWorld;
let bulkhead: RecordingBulkhead;
let client: Speaker;
let other: Speaker;

beforeEach(async () => {
  bulkhead = new RecordingBulkhead();
  world = await AmqpWorld.start(1, 1, undefined, bulkhead);
  [client, other] = [world.connect(), world.connect()];
  await other.send(declareQueue('work'));
});
afterEach(() => void vi.restoreAllMocks());

const planted = (): never => {
  throw new Error('planted');
};
const publish = (body: string) => publishFrames(1, '', 'work', Buffer.from(body));
const qos: Method = { kind: 'basic.qos', prefetchSize: 0, prefetchCount: 1, global: false };

async function expectOnlyClientEnded(caught = ['planted']): Promise<void> {
  await world.run();
  expect(client.methods()).toMatchObject([{ kind: 'connection.close', replyCode: 541 }]);
  expect([client.client.socket.isClosed, other.client.socket.isClosed]).toEqual([true, false]);
  expect(bulkhead.messages).toEqual({ caught, fatal: [] });
  expect(bulkhead.errors.get('amqp091')?.count).toBe(caught.length);
}

async function waiting(): Promise<string[]> {
  while ((await other.send(get('work'))).length === 0);
  return other.bodies();
}

test('an exception while a frame is read ends that connection with 541, and its messages return', async () => {
  await other.publish('', 'work', 'held');
  await client.send(get('work', false));
  expect(client.bodies()).toEqual(['held']);
  vi.spyOn(Content.prototype, 'header').mockImplementationOnce(planted);
  client.client.bytes(publish('lost with its connection'));
  await expectOnlyClientEnded();
  expect(await waiting()).toEqual(['held']);
});

test('an exception in a delivery sends no half frame, and other consumers get their messages and that one', async () => {
  await client.send(qos, consume('work', 'failing'));
  await other.send(consume('work', 'sound'));
  vi.spyOn(FrameWriter.prototype, 'deliver').mockImplementationOnce(function (this: FrameWriter) {
    this.raw(Buffer.from([1, 0, 1]));
    planted();
  });
  other.client.bytes(publish('first'), publish('second'));
  await expectOnlyClientEnded();
  expect([client.bodies(), other.bodies()]).toEqual([[], ['second', 'first']]);
});

test('no confirm follows an exception, because it would also confirm publishes whose refusal was dropped', async () => {
  await client.send({ kind: 'confirm.select', nowait: false });
  vi.spyOn(FrameWriter.prototype, 'confirm').mockImplementationOnce(planted);
  client.client.bytes(publish('first'), publish('second'));
  await expectOnlyClientEnded();
});

test('a reply that throws during its call keeps the later frames of that chunk from running', async () => {
  vi.spyOn(FrameWriter.prototype, 'method').mockImplementationOnce(planted);
  const unknown = methodFrame(1, { kind: 'basic.cancel', consumerTag: 'none', nowait: false });
  client.client.bytes(methodFrame(1, get('missing')), unknown, publish('after the failure'));
  await expectOnlyClientEnded();
  expect(await waiting()).toEqual([]);
});

test('the session ends although the door fails to end it', async () => {
  await client.send(declareQueue('own', {}, { exclusive: true }));
  vi.spyOn(Content.prototype, 'header').mockImplementationOnce(planted);
  vi.spyOn(AmqpConnection.prototype, 'lost').mockImplementationOnce(planted);
  client.client.bytes(publish('any'));
  await expectOnlyClientEnded(['planted', 'planted']);
  expect(world.cluster.node(1).cluster.metadata.queue('/', 'own')).toBeUndefined();
  expect([...world.server(1).server.clients]).toHaveLength(1);
});

test('a call of the broker that throws before it has changed anything ends only its connection', async () => {
  vi.spyOn(ClientChannel.prototype, 'checkPublication').mockImplementationOnce(planted);
  client.client.bytes(publish('not stored'));
  await expectOnlyClientEnded();
  expect(await waiting()).toEqual([]);
});

test('the same holds for a call that has waited for the metadata', async () => {
  const { cluster } = world.cluster.node(1);
  const stale = vi.spyOn(cluster, 'isFresh', 'get').mockReturnValue(false);
  client.client.bytes(publish('not stored'));
  stale.mockRestore();
  vi.spyOn(ClientChannel.prototype, 'checkPublication').mockImplementationOnce(planted);
  world.server(1).backend.metadataFresh();
  await expectOnlyClientEnded();
});

test('a call of the broker that throws after it has sent a command ends the process', () => {
  vi.spyOn(ClientSession.prototype, 'published').mockImplementationOnce(planted);
  client.client.bytes(publish('stored'));
  expect(bulkhead.messages.fatal).toEqual(['planted']);
});

test('a session that cannot be closed ends the process', () => {
  vi.spyOn(ClientChannel.prototype, 'close').mockImplementationOnce(planted);
  client.client.socket.close();
  expect(bulkhead.messages.fatal).toEqual(['planted']);
});

test('a record that the reader of a stream fails on ends only the connection of that reader', async () => {
  await other.send(declareQueue('events', { 'x-queue-type': 'stream' }));
  await world.run(2_000);
  await client.send(qos, consume('events', 'reader'));
  vi.spyOn(StreamReader.prototype, 'deliver').mockImplementationOnce(planted);
  await other.publish('', 'events', 'odd');
  await expectOnlyClientEnded();
});
