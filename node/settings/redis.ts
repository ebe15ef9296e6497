// Settings: Redis's clients.

import { bytes, choice, common, GiB, hosts, integer, KiB, MiB, type Table, text } from './spec.ts';

export const redisSettings = {
  'redis.host': hosts('addresses to listen on for Redis clients; default: those of amqp.host'),
  'redis.port': common(integer(0, 0, 65535, 'port for Redis clients, usually 6379; 0: none')),
  'redis.tls.host': hosts('addresses to listen on for Redis clients that use TLS; default: those of redis.host'),
  'redis.tls.port': common(integer(0, 0, 65535, 'port for Redis clients that use TLS; 0: none')),
  'redis.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'virtual host of the databases 0 to 15, unless the user name has one; default: default.vhost',
  ),
  'redis.anonymous': choice(
    'on',
    ['on', 'off'],
    'on: a Redis client without AUTH logs in as guest with the password guest, where that is allowed',
  ),
  'redis.certificate.login': choice(
    'off',
    ['on', 'off'],
    'on: a Redis client with a certificate and without AUTH is the user that the certificate names (tls.login.name)',
  ),
  'redis.connections.max': common(integer(20_000, 1, 1_000_000, 'Redis connections to this node')),
  'redis.waiting.max': integer(10_000, 1, 1_000_000, 'clients of a process that wait in BRPOP or a similar command'),
  'redis.worker.timeout.milliseconds': integer(
    1_800_000,
    0,
    86_400_000,
    'replaces a shorter amqp.send.timeout.milliseconds for a Redis client that has popped or moved elements, or read entries',
  ),
  'redis.drain.milliseconds': integer(
    60_000,
    0,
    3_600_000,
    'time for a Redis client to read its last elements or entries when either side ends the connection, or any replies after QUIT',
  ),
  'redis.list.idle.milliseconds': integer(
    60_000,
    1_000,
    2_592_000_000,
    'the queue that a push has made is deleted after it was empty and unused for this time',
  ),
  'redis.keys.max': integer(
    1_024,
    2,
    4_096,
    'keys of one pop or XREAD, keys that a connection watches, and channels of PUBSUB NUMSUB',
  ),
  'redis.watched.keys.max': integer(
    65_536,
    16,
    1_000_000,
    'keys that all clients of a process watch or wait for; beyond it each may have eight',
  ),
  'redis.reply.elements.max': integer(1_000_000, 1, 2_000_000, 'elements in the reply to one command or transaction'),
  'redis.groups.max': integer(1_000, 1, 1_000, 'consumer groups of one stream'),
  'redis.consumers.max': integer(10_000, 1, 10_000, 'consumers of one such group'),
  'redis.pending.max': integer(1_000_000, 1, 2_000_000, 'pending entries of one such group'),
  'redis.pending.reply.max': integer(
    10_000,
    1,
    15_000,
    'entries that XREADGROUP or XAUTOCLAIM gives, XCLAIM names, or XPENDING lists',
  ),
  'redis.locks.max': integer(10_000, 0, 100_000, 'locks of one virtual host'),
  'redis.subscriptions.max': integer(
    100_000,
    8,
    1_000_000,
    'subscriptions to channels and patterns of all clients of a process and virtual host; beyond it each may have eight',
  ),
  'redis.patterns.max': integer(
    10_000,
    0,
    100_000,
    'their distinct patterns, each counted once, and once more for each [ and each byte between two *: every message is compared with all',
  ),
  'redis.subscriber.bytes.max': bytes(
    32 * MiB,
    16 * KiB,
    1 * GiB,
    'messages of channels that wait for one slow client; beyond it the connection ends',
  ),
  'redis.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'the same for all clients of a process together, with a large body once for all; beyond it redis.write.buffer.bytes may wait for each',
  ),
  'redis.replies.bytes.max': bytes(
    512 * MiB,
    1 * MiB,
    64 * GiB,
    'entries of streams that wait for all clients of a process; beyond it the connections with the oldest ones end',
  ),
  'redis.command.bytes.max': bytes(
    32 * MiB,
    16 * KiB,
    128 * MiB,
    'largest command; each argument counts 128 bytes more than its own',
  ),
  'redis.transaction.commands.max': integer(
    65_536,
    1,
    100_000,
    'commands between MULTI and EXEC, each counted once for each key, and INFO, CONFIG, COMMAND and CLIENT 256 times; also the keys of DEL or EXISTS',
  ),
  'redis.transaction.bytes.max': bytes(64 * MiB, 16 * KiB, 256 * MiB, 'their size together'),
  'redis.pipeline.commands.max': integer(
    1_024,
    1,
    4_096,
    'commands of one client that are carried out at a time; further ones wait',
  ),
  'redis.pipeline.bytes.max': bytes(
    64 * MiB,
    1 * MiB,
    1 * GiB,
    'commands that wait while their client reads no replies, or waits in BRPOP; beyond it the node pauses reading from it',
  ),
  'redis.backlog.bytes.max': bytes(
    1 * MiB,
    16 * KiB,
    16 * MiB,
    'the same for other clients; also the size of the commands that are carried out at a time',
  ),
  'redis.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for the commands of all connections; beyond it large ones arrive one after another. As much again holds the last commands of clients that have left',
  ),
  'redis.write.buffer.bytes': bytes(
    256 * KiB,
    16 * KiB,
    256 * MiB,
    'bytes in the socket of one client before its replies wait',
  ),
} as const satisfies Table;

type Needed =
  | 'redis.list.idle.milliseconds'
  | 'redis.reply.elements.max'
  | 'redis.keys.max'
  | 'redis.groups.max'
  | 'redis.consumers.max'
  | 'redis.pending.max'
  | 'redis.locks.max'
  | 'redis.watched.keys.max'
  | 'publish.deadline.milliseconds'
  | 'redis.waiting.max'
  | 'peer.frame.bytes.max'
  | 'publish.batch.bytes.max';

export const listOptions = (settings: Readonly<Record<Needed, number>>) => ({
  idleMilliseconds: settings['redis.list.idle.milliseconds'],
  elementsMax: settings['redis.reply.elements.max'],
  deadlineMilliseconds: settings['publish.deadline.milliseconds'],
  keysMax: settings['redis.keys.max'],
  watchedMax: settings['redis.watched.keys.max'],
  waitingMax: settings['redis.waiting.max'],
  locksMax: settings['redis.locks.max'],
  groupLimits: {
    groups: settings['redis.groups.max'],
    consumers: settings['redis.consumers.max'],
    pending: settings['redis.pending.max'],
  },
  // The command can follow a nearly full batch, and their entry must fit into a frame.
  commandBytesMax: Math.min(2 * MiB, settings['peer.frame.bytes.max'] - 2 * settings['publish.batch.bytes.max']),
});

export const pubSubOptions = (
  settings: Readonly<Record<'redis.subscriptions.max' | 'redis.patterns.max' | 'question.milliseconds', number>>,
) => ({
  subscriptionsMax: settings['redis.subscriptions.max'],
  patternsMax: settings['redis.patterns.max'],
  questionMilliseconds: settings['question.milliseconds'],
});
