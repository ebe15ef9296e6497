// Batches of Kafka's producers on whole nodes: read from the log, from segments and from other nodes, between single messages, from every offset.

import { expect, test } from 'vitest';
import { batchHeadBytes, offsetsOf, type StreamAnswer, type StreamPiece } from '../../../cluster/index.ts';
import { noExtras } from '../../../cluster/machine/extras.ts';
import { groupKinds } from '../../../cluster/machine/kinds.ts';
import { streamBounds } from '../../../cluster/machine/streams/bounds.ts';
import { machineVersions } from '../../../cluster/machine/versions.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { newMessage } from '../../support/new-message.ts';

const versions = {
  ...machineVersions,
  streams: { ...streamBounds, rangeBytesMax: 8_000, bodyBytesMax: 600_000 },
};
const large = 560_000;

test('are whole wherever they are read, also those that came in parts', async () => {
  const cluster = new MemoryCluster(4, 7, { shards: 2 });
  cluster.machineVersions = versions;
  cluster.groupKinds = groupKinds;
  await cluster.start();
  const { cluster: warren } = cluster.node(1);
  let isDeclared = false;
  const queue = { vhost: '/', name: 's', durable: true, autoDelete: false, exclusive: null };
  const home = { node: 1, incarnation: warren.incarnation };
  warren.changeMetadata({ kind: 'declareQueue', ...queue, arguments: { 'x-queue-type': 'stream' }, home }, () => {
    isDeclared = true;
  });
  expect(await cluster.until(() => isDeclared, 20_000)).toBe(true);
  const { shard, uid } = warren.metadata.queue('/', 's')!;

  /** What the stream must have: first offset, number of offsets, body. */
  const sent: { offset: number; count: number; body: string }[] = [];
  let next = 0;
  const places: number[] = [];
  const target = {
    confirmed() {},
    unroutable() {},
    placed: (tag: number, offset: number) => void (places[tag] = offset),
  };
  for (let number = 0; number < 120; number++) {
    const count = number % 3 === 0 ? 1 : 1 + (number % 7);
    const body = Buffer.alloc(number === 50 ? large : 100 + number, `${number}.`);
    const head = Buffer.alloc(batchHeadBytes, 0xff);
    head.writeInt32BE(count - 1, 23);
    head.writeInt32BE(count, 57);
    const isBatch = number % 3 !== 0;
    const extras = { ...noExtras, tellsPlace: true };
    const message = newMessage(body, isBatch ? { key: Buffer.from([2]), properties: head, extras } : { extras });
    warren.pipe(shard).publish(target, [uid], message, target, number);
    sent.push({ offset: next, count, body: body.toString('latin1') });
    next += count;
    if (number % 5 === 0) await cluster.clock.run(2);
  }
  expect(await cluster.until(() => places.filter((place) => place !== undefined).length === 120, 20_000)).toBe(true);
  expect(places).toEqual(sent.map(({ offset }) => offset));

  const read = async (node: number, from: number) => {
    let piece: StreamPiece | undefined;
    const done = (found: StreamAnswer) => {
      if (found === null || found.lostFrom !== undefined) throw new Error('records are lost');
      piece = found;
    };
    cluster.node(node).cluster.readStream(shard, uid, from, 3_000, () => true, done);
    expect(await cluster.until(() => piece !== undefined, 20_000)).toBe(true);
    return piece!;
  };
  for (const { node } of cluster.nodes) {
    const found: typeof sent = [];
    for (let from = 0; from < next;) {
      const { records, next: after } = await read(node, from);
      for (const { offset, message } of records) {
        const { payload, bodyStart, bodyEnd, before } = message;
        const body = Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString('latin1');
        found.push({ offset, count: offsetsOf(message), body });
      }
      from = after;
    }
    expect(found.length).toBe(sent.length);
    expect(
      found.every((record, at) => JSON.stringify(record) === JSON.stringify(sent[at])),
      `node ${node}`,
    ).toBe(true);
    for (let from = 0; from < next; from += 5) {
      const { records } = await read(node, from);
      const holder = sent.findLast(({ offset }) => offset <= from)!;
      expect([node, from, records[0]!.offset]).toEqual([node, from, holder.offset]);
    }
  }
  for (const row of cluster.nodes) expect(row.fatal).toBeNull();
}, 90_000);
