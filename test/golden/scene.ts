// The content of the golden data folders, defined without the code that wrote them: `make-queues.ts` creates it, `golden.test.ts` checks it.

import { Buffer } from 'node:buffer';
import { type ClusterLimits, defaultLimits } from '../../cluster/index.ts';

export const nodes = 3;

/** The key of all encrypted golden data, as the setting `encryption.key` takes it. */
export const encryptionKey = '0123456789abcdef'.repeat(4);
export const encryptionKeys = { key: Buffer.from(encryptionKey, 'hex'), oldKey: null };
export const noEncryption = { key: null, oldKey: null };
/** Since release 0.3, node 2 of each in-memory cluster is encrypted, so that every scene exists in both forms. */
export const encryptionOf = (node: number) => (node === 2 ? encryptionKeys : noEncryption);

/** Small files and frequent snapshots, so that a small folder has files of every kind. */
export const goldenLimits: Partial<ClusterLimits> = {
  shards: 3,
  replication: 3,
  snapshotEveryEntries: 60,
  log: { ...defaultLimits.log, fileBytesMax: 32 * 1024, keptBytesMax: 2 * 1024 },
  streams: { ...defaultLimits.streams, log: { ...defaultLimits.streams.log, spareBytes: 1024 } },
};

export const clusterId = 'c'.repeat(32);
export const clusterName = 'memory';
export const format = {
  clusterId,
  nodes: Array.from({ length: nodes }, (_, i) => ({ node: i + 1, name: `n${i + 1}`, uuid: `uuid-${i + 1}` })),
};

/** `letters` has the messages that were rejected in `source`. */
export const queueNames = ['plain', 'leased', 'source', 'letters', 'large', 'sparse'] as const;
export const deletedQueue = 'deleted';

export const exchanges = [
  { name: 'events', type: 'topic' },
  { name: 'dead-letters', type: 'fanout' },
] as const;

export const bindings = [
  { source: 'events', queue: 'plain', routingKey: 'plain.*' },
  { source: 'events', queue: 'leased', routingKey: '#' },
  { source: 'dead-letters', queue: 'letters', routingKey: '' },
] as const;

export const deadLettered = { 'x-dead-letter-exchange': 'dead-letters' };

/** Queues in folders from version 2 on, with features of machine version 4. */
export const laterQueues = {
  ranked: { 'x-max-priority': 5 },
  failing: { 'x-delivery-limit': 3 },
  single: { 'x-single-active-consumer': true },
  lasting: { 'x-message-ttl': 4_000_000_000, 'x-max-length': 1_000 },
  kept: {
    'x-dead-letter-exchange': 'nowhere',
    'x-dead-letter-strategy': 'at-least-once',
    'x-overflow': 'reject-publish',
  },
} as const;
export type LaterQueue = keyof typeof laterQueues;
export const laterSince = 2;
/** Messages of each priority, from 0 to 5 and again. */
export const laterCount = 12;
/** The first messages of `ranked` were returned by a consumer; all messages of `failing` were returned as failures. */
export const rankedReturned = 4;
export const failuresLeft = 2;

/** In folders from version 3 on, with features of machine version 6: a team with a virtual host, a user, a policy and a queue of its own. */
export const tenantsSince = 3;
export const team = {
  vhost: 'team',
  limits: { 'max-queues': 10 },
  user: { name: 'ann', tags: ['monitoring'], hash: 'no-hash', algorithm: 'golden' },
  permission: { configure: '^$', write: 'orders', read: '.*' },
  topicPermission: { exchange: 'amq.topic', write: 'a.*', read: 'b.*' },
  policy: { name: 'short', pattern: '^orders', applyTo: 'queues', priority: 7, definition: { 'max-length': 5 } },
  parameter: { component: 'tool', name: 'colour', value: { is: ['green', 1] } },
  queue: 'orders',
  exchange: { name: 'spread', type: 'x-consistent-hash' },
} as const;
/** The policy drops the first of these messages. */
export const teamPublished = 8;
export const teamBodies = ['orders 4', 'orders 5', 'orders 6', 'orders 7', 'orders 8'];

const numbered = (name: string, first: number, last: number): string[] =>
  Array.from({ length: last - first + 1 }, (_, i) => `${name} ${first + i}`);

export const plainCount = 50;
export const leasedCount = 20;
/** Messages that a consumer holds when the nodes stop. They are the first of the queue to be delivered again, with the redelivered flag. */
export const leasedHeld = 10;
/** Messages that the consumer acknowledged before. */
export const leasedAccepted = 4;
export const letterCount = 10;
/** Messages published to the sparse queue, of which every fiftieth was kept. */
export const sparseCount = 400;
export const sparseLeft = 50;
/** A body that does not fit into one piece. */
export const largeBody = Buffer.alloc(300_000, 'a large message, ');

/** The bodies in each queue, in order. */
export const bodies: Readonly<Record<(typeof queueNames)[number], readonly string[]>> = {
  plain: numbered('plain', 1, plainCount),
  leased: numbered('leased', leasedAccepted + 1, leasedCount),
  source: [],
  letters: numbered('source', 1, letterCount),
  large: [largeBody.toString()],
  sparse: numbered('sparse', 1, sparseCount).filter((_, i) => (i + 1) % sparseLeft === 0),
};

/** Folder 2 is of machine version 4, where returned messages come first, in the order of their publishing. Later ones keep their priority. */
const rankedOrder = (version: number): readonly number[] =>
  version === 2 ? [5, 6, 11, 12, 4, 10, 3, 9, 2, 8, 1, 7] : [6, 12, 5, 11, 4, 10, 3, 9, 2, 8, 1, 7];

export const laterBodies = (version: number): Readonly<Record<LaterQueue, readonly string[]>> => ({
  ranked: rankedOrder(version).map((n) => `ranked ${n}`),
  failing: numbered('failing', 1, laterCount),
  single: numbered('single', 1, laterCount),
  lasting: numbered('lasting', 1, laterCount),
  kept: numbered('kept', 1, laterCount),
});

/** In folders from version 4 on, with features of machine version 7: queues whose messages are grouped, repeated, delayed, retried, leased or moved. */
export const workSince = 4;
const never = 2 ** 49;
export const workQueues = {
  grouped: { 'x-message-groups': true },
  once: { 'x-deduplication-window': never },
  delayed: {},
  retried: { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 600_000 },
  lent: {},
  moved: {},
  moving: {},
  full: { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
  stuck: {
    'x-dead-letter-exchange': '',
    'x-dead-letter-routing-key': 'full',
    'x-dead-letter-strategy': 'at-least-once',
    'x-overflow': 'reject-publish',
  },
} as const;
export type WorkQueue = keyof typeof workQueues;
/** Messages in each of these queues but `full`. */
export const workCount = 6;
export const groupOf = (n: number): number => 1 + (n % 2);
export const repeatKey = Buffer.alloc(16, 'golden');
const minute = 60_000;
const day = 24 * 60 * minute;
/** Delays of the messages in `delayed`: the last one is not due when the folders are opened. */
export const delays = [5, 4, 3, 2, 1, 1_000_000].map((minutes) => minutes * minute);
/** How long the first half of the messages in `lent` is leased, and the second half. */
export const leaseMilliseconds = [minute, 10 * day] as const;
/** How far the clocks of the nodes that open the folders are ahead. */
export const openedAfter = 60 * minute;
/** How far the nodes' clocks are ahead when all nodes start once more. */
export const openedLater = 20 * day;

/** In folders from version 8 on, with features of machine version 15: picked messages, and kept dead letters that a full queue does not pass on. */
export const picksSince = 8;
export const pickQueues = {
  picked: {},
  spilled: {},
  tight: {
    'x-max-length': 1,
    'x-overflow': 'reject-publish-dlx',
    'x-dead-letter-exchange': '',
    'x-dead-letter-routing-key': 'spilled',
  },
  spared: { ...workQueues.stuck, 'x-dead-letter-routing-key': 'tight' },
} as const;
/** Message 3 was picked and acknowledged. Message 5 is picked when the nodes stop, and returns to its place, as it does since machine version 33. */
export const pickBodies = {
  picked: [1, 2, 4, 5, 6].map((n) => `picked ${n}`),
  tight: ['spared 1'],
  spilled: [],
} as const;

/** In folders from version 9 on, with the feature of machine version 16: a delayed message of `amq.fanout` is in one queue, and its copy waits for the other. */
export const copiesSince = 9;
export const copyQueues = { copied: {}, crowded: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } } as const;

/** In folders from version 10 on, with the features of machine version 17: the second message of a transaction carries its route, and exceeds the limit of `narrow`. */
export const routesSince = 10;
export const routeQueues = {
  home: {},
  away: {},
  narrow: { 'x-max-length-bytes': 4, 'x-overflow': 'reject-publish' },
} as const;
export const routeBodies = { home: ['before', 'relayed', 'after'], away: ['relayed'], narrow: ['relayed'] } as const;

/** In folders from version 11 on, with the feature of machine version 18: one transfer has brought a message to two queues of a shard, and the full one refused it. */
export const joinsSince = 11;
export const joinQueues = { joined: copyQueues.copied, 'joined and full': copyQueues.crowded } as const;

/** In folders from version 12 on, with the feature of machine version 19: two changes of a topic expected no `retention.ms`, so the second was refused. */
export const expectsSince = 12;
export const tuned = { name: 'tuned', accepted: '-1', refused: '1000' } as const;
