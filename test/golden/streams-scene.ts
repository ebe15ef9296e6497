// The golden data folders with streams, as release 41482eb has written them by its own doors: `make-streams.ts` creates them,
// `test/e2e/golden-streams.test.ts` opens them. They also hold what that release accepted, and could not read again.
// A further folder holds what machine versions 12 and 13 have added to the snapshots of streams.

import { join } from 'node:path';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode, type Program } from '../../chaos/local-cluster.ts';
import { shimEnvironment, shimFlags } from '../../chaos/shim/send-orders.ts';
import { fetchRecords } from '../../node/doors/kafka/schemas/records.ts';
import { batches } from '../node/message/kafka-batch/client-batches.ts';
import { rawBatch, rawRecord, readBatch, splitBatches } from '../support/batches.ts';
import type { KafkaSpeaker } from '../support/kafka-world.ts';
import { root } from '../support/root.ts';
import { type Files, readDataFolder, writeDataFolder, writeFolder } from './folders.ts';
import { encryptionKey } from './scene.ts';

export const variants = ['plain', 'encrypted'] as const;
export type Variant = (typeof variants)[number];
export const folderOf = (name: Variant | '13'): string => join(root, 'test/golden/streams', name);

/** Topic `orders` has these, then `idempotent`, then a message of AMQP. */
export const clientBatches = Object.values(batches).map((text) => Buffer.from(text, 'base64'));
export const idempotent = rawBatch(rawRecord({ value: 'once' }), 1, { producer: 77n });
export const idempotentOffset = 20 * clientBatches.length;
/** Group `billing` has committed this offset of `orders`, and the reader `reporter` of AMQP has acknowledged as far. */
export const readTo = 42;

/** Topic `times` is compacted, and was not yet. A later record replaces `old`. */
export const timedRecords = [
  { key: 'latest', value: 'kept', time: 2n ** 63n - 1n },
  { key: 'twice', value: 'old', time: 5n },
  { key: 'nanoseconds', value: 'kept', time: 1_700_000_000_123_456_789n },
  { key: 'twice', value: 'new', time: -1n },
] as const;

/** The assignment of group `large`, in the plain folder only: encrypted bytes cannot be compressed. */
export const assignmentBytes = 3_000_000;

/** The commit that has written folder `13`. */
export const thirteenthCommit = 'b2f7689ae0d923299b35b0e735ae3c96ed9bbc38';
/** Topic `busy` of folder `13` has these, each of its own producer: more than a stream remembers without borrowing places. */
export const producerBatches = Array.from({ length: 1_100 }, (_, number) =>
  rawBatch(rawRecord({ value: `${number}` }), 1, { producer: BigInt(number) }),
);
/** This reader has begun behind `producerBatches`, and has acknowledged nothing. Then the record `missed` came. */
export const silentReader = {
  consumerTag: 'silent reader',
  arguments: { 'x-stream-offset': 'next', 'x-stream-automatic-offset-tracking': true },
};

export interface GoldenNode {
  readonly cluster: LocalCluster;
  readonly node: LocalNode;
  readonly kafkaPort: number;
  /** Read at each start. */
  readonly environment: Record<string, string>;
}

/** The node's clock when the folders were made. Groups and producers are forgotten with time, so a test sets the clock too. */
export const madeAt = Date.UTC(2026, 0, 1);

/** Prepares a single node whose clock shows `now`, without starting it. `program`: absent for this checkout. */
export async function createGoldenNode(variant: Variant, now: number, program?: Program): Promise<GoldenNode> {
  const [kafkaPort] = (await freePorts(1)) as [number];
  const environment = shimEnvironment({ folder: root, disk: null, clockMilliseconds: now - Date.now(), redirects: {} });
  const cluster = await LocalCluster.create({
    nodes: 1,
    ...(program === undefined ? {} : { program }),
    launchOf: () => ({ flags: shimFlags(), environment }),
    settingsOf: () => ({
      ...{ 'cluster.secret': 'a-golden-secret-of-the-test', 'cluster.nodes': '', shards: '1' },
      ...{ 'kafka.port': `${kafkaPort}`, 'kafka.group.delay.milliseconds': '0', 'audit.bytes.max': '0' },
      ...{ 'log.file.bytes': '1MiB', 'log.spare.bytes': '0', 'log.reused.files': '0', 'log.kept.bytes': '0' },
      ...{ 'snapshot.every.bytes': '64KiB', 'streams.groups.per.node': '1' },
      ...{ 'streams.close.milliseconds': '1000', 'streams.compaction.milliseconds': '1000' },
      ...(variant === 'encrypted' ? { 'encryption.key': encryptionKey } : {}),
    }),
  });
  return { cluster, node: cluster.nodes[0]!, kafkaPort, environment };
}

/** Starts the node on a copy of these files. */
export async function startOn({ node, cluster }: GoldenNode, files: Files): Promise<void> {
  writeDataFolder(node.folder, files);
  node.start();
  await cluster.waitHealthy();
}

export async function stopAndKeep(node: LocalNode, folder: string): Promise<void> {
  await node.stop();
  writeFolder(folder, readDataFolder(node.folder));
}

/** Returns the batches of a topic's first partition. */
export async function fetchBatches(client: KafkaSpeaker, name: string): Promise<Buffer[]> {
  const found: Buffer[] = [];
  for (let offset = 0; ;) {
    const partitions = [
      {
        partition: 0,
        fetchOffset: offset,
        currentLeaderEpoch: -1,
        lastFetchedEpoch: -1,
        logStartOffset: -1,
        partitionMaxBytes: 10_000_000,
      },
    ];
    const answer = await client.ask(fetchRecords, 12, {
      ...{ replicaId: -1, maxWaitMs: 0, minBytes: 1, maxBytes: 10_000_000, isolationLevel: 0 },
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '', topics: [{ topic: name, partitions }] },
    });
    const { errorCode, records } = answer!.responses[0]!.partitions[0]!;
    if (errorCode !== 0) throw new Error(`topic ${name} gave error ${errorCode} at offset ${offset}`);
    const more = splitBatches(records);
    if (more.length === 0) return found;
    found.push(...more);
    offset = Number(more.at(-1)!.readBigInt64BE(0)) + more.at(-1)!.readInt32BE(23) + 1;
  }
}

/** Returns `OFFSET KEY=VALUE at TIME` for each record. */
export async function fetchLines(client: KafkaSpeaker, name: string): Promise<string[]> {
  return (await fetchBatches(client, name)).flatMap((batch) =>
    readBatch(batch)!.map(
      ({ place, key, value, time }) => `${Number(batch.readBigInt64BE(0)) + place} ${key}=${value} at ${time}`,
    ),
  );
}

export const compactedState = ['1 b=1 at 1000', '2 a=2 at 1000'];
