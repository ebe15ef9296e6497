// Streams on a cluster in memory, without a door: declared, published to and read. The functions use the cluster that was made last.

import assert from 'node:assert/strict';
import {
  type ClusterLimits,
  isStream,
  type StreamAnswer,
  type StreamPiece,
  type StreamStart,
} from '../../cluster/index.ts';
import { groupKinds } from '../../cluster/machine/kinds.ts';
import { streamBounds } from '../../cluster/machine/streams/bounds.ts';
import { type MachineVersions, machineVersions } from '../../cluster/machine/versions.ts';
import { segmentsFolder } from '../../cluster/streams/segments.ts';
import { MemoryCluster } from './memory-cluster.ts';
import { newMessage } from './new-message.ts';

export const withStreams = {
  ...machineVersions,
  streams: { ...streamBounds, rangeBytesMax: 8_000, bodyBytesMax: 600_000 },
};

export let cluster: MemoryCluster;

export function create(
  nodes: number,
  seed: number,
  limits: Partial<ClusterLimits> = {},
  versions: MachineVersions = withStreams,
): MemoryCluster {
  cluster = new MemoryCluster(nodes, seed, { shards: 2, ...limits });
  cluster.machineVersions = versions;
  cluster.groupKinds = groupKinds;
  return cluster;
}

export const started = (...given: Parameters<typeof create>): Promise<void> => create(...given).start();

export async function within(condition: () => boolean, what: string, milliseconds = 20_000): Promise<void> {
  if (!(await cluster.until(condition, milliseconds))) throw new Error(`not in time: ${what}`);
}

export async function declare(node: number, name: string, further = {}): Promise<{ group: number; uid: number }> {
  let code: number | null | undefined;
  const { cluster: warren } = cluster.node(node);
  warren.changeMetadata(
    {
      kind: 'declareQueue',
      vhost: '/',
      name,
      durable: true,
      autoDelete: false,
      exclusive: null,
      arguments: { 'x-queue-type': 'stream', ...further },
      home: { node, incarnation: warren.incarnation },
    },
    (result) => {
      code = result?.code ?? null;
    },
  );
  await within(() => code !== undefined, `the declaration of ${name}`);
  assert.equal(code, 0);
  const { shard, uid } = warren.metadata.queue('/', name)!;
  assert(isStream(warren.metadata, shard));
  return { group: shard, uid };
}

export const bodyOf = (number: number, bytes = 200) => Buffer.alloc(bytes, `${number}.`);

/** Publishes numbers [from, to), each in a batch of its own turn, and waits for their confirms. */
export async function publish(
  node: number,
  { group, uid }: { group: number; uid: number | readonly number[] },
  from: number,
  to: number,
  bytes?: number,
) {
  const uids = [uid].flat();
  let confirmed = 0;
  const target = {
    confirmed: (first: number, last: number, ok: boolean) => void (confirmed += ok ? last - first + 1 : 0),
  };
  for (let number = from; number < to; number++) {
    const { cluster: warren } = cluster.node(node);
    warren.pipe(group).publish({}, uids, newMessage(bodyOf(number, bytes)), { ...target, unroutable() {} }, number);
    if (number % 5 === 0) await cluster.clock.run(2);
  }
  await within(() => confirmed === to - from, `${to - from} confirms`);
}

export async function ask(
  node: number,
  { group, uid }: { group: number; uid: number },
  from: StreamStart,
  bytesMax = 3_000,
) {
  let piece: StreamAnswer | undefined;
  cluster.node(node).cluster.readStream(
    group,
    uid,
    from,
    bytesMax,
    () => true,
    (found) => {
      piece = found;
    },
  );
  await within(() => piece !== undefined, `an answer on node ${node}`);
  return piece!;
}

export async function read(
  node: number,
  stream: { group: number; uid: number },
  from: StreamStart,
): Promise<StreamPiece> {
  const answer = await ask(node, stream, from);
  if (answer?.lostFrom !== undefined) throw new Error(`records ${answer.lostFrom} to ${answer.next} are lost`);
  return answer!;
}

/** The bodies of all records from an offset on, which must follow each other. */
export async function readAll(node: number, stream: { group: number; uid: number }, from = 0): Promise<string[]> {
  const bodies: string[] = [];
  for (let next = from; ;) {
    const { records, next: after } = await read(node, stream, next);
    if (records.length === 0) return bodies;
    for (const { offset, message } of records) {
      assert.equal(offset, next++);
      const { payload, bodyStart, bodyEnd, before } = message;
      bodies.push(Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString('latin1'));
    }
    assert.equal(after, next);
  }
}

export const bodies = (from: number, to: number, bytes?: number) =>
  Array.from({ length: to - from }, (_, i) => bodyOf(from + i, bytes).toString('latin1'));

export const segmentsOn = (node: number) =>
  cluster
    .node(node)
    .disk.paths()
    .filter(({ path }) => path.startsWith(segmentsFolder));
