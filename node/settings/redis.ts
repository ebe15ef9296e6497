// Settings: Redis's clients.

import { bytes, choice, GiB, hosts, integer, KiB, MiB, type Table, text } from './spec.ts';

export const redisSettings = {
  'redis.host': hosts('The addresses to listen on for Redis clients. Defaults to amqp.host.'),
  'redis.port': integer(0, 0, 65535, 'The port for Redis clients without TLS, usually 6379. 0 disables the port.'),
  'redis.tls.host': hosts('The addresses to listen on for Redis clients that use TLS. Defaults to redis.host.'),
  'redis.tls.port': integer(0, 0, 65535, 'The port for Redis clients that use TLS. 0 disables the port.'),
  'redis.vhost': text(
    '',
    /^[^\0]{0,255}$/,
    'a name of at most 255 characters',
    'The virtual host for Redis clients that do not select one with a user name of the form VHOST:USER. It contains their Redis databases 0 to 15. Defaults to default.vhost.',
  ),
  'redis.anonymous': choice(
    'on',
    ['on', 'off'],
    "If on, a Redis client that does not send AUTH logs in as guest with the password guest, provided that guest may connect from the client's address.",
  ),
  'redis.certificate.login': choice(
    'off',
    ['on', 'off'],
    'If on, a Redis client that presents a certificate and does not send AUTH logs in as the user named in the certificate (see tls.login.name).',
  ),
  'redis.connections.max': integer(20_000, 1, 1_000_000, 'The maximum number of Redis connections to this node.'),
  'redis.waiting.max': integer(
    10_000,
    1,
    1_000_000,
    'The maximum number of Redis clients per process that can wait in a blocking command such as BRPOP.',
  ),
  'redis.worker.timeout.milliseconds': integer(
    1_800_000,
    0,
    86_400_000,
    'How long a Redis worker can leave its replies unread before the node disconnects it. A worker is a client that has popped or moved list elements, or read stream entries. This setting can only extend the general timeout, amqp.send.timeout.milliseconds, which also applies to Redis. If the general timeout is 0, workers never time out.',
  ),
  'redis.drain.milliseconds': integer(
    60_000,
    0,
    3_600_000,
    'How long the node keeps a closing Redis connection open so that the client can read its remaining replies. Replies that are still unread after this time are lost. Applies only to clients that have sent QUIT or have consumed from a list or stream.',
  ),
  'redis.list.idle.milliseconds': integer(
    60_000,
    1_000,
    2_592_000_000,
    'A queue that was created by a Redis command such as LPUSH is deleted after it has been empty and unused for this long.',
  ),
  'redis.keys.max': integer(
    1_024,
    2,
    4_096,
    'The maximum number of keys in one Redis pop or XREAD command. This is also the maximum number of keys that one connection can WATCH, and of channels in one PUBSUB NUMSUB command.',
  ),
  'redis.watched.keys.max': integer(
    65_536,
    16,
    1_000_000,
    'The maximum total number of keys that the Redis clients of one process can WATCH or wait for in blocking commands. Each client is always allowed eight keys, even if the total has reached this limit.',
  ),
  'redis.reply.elements.max': integer(
    1_000_000,
    1,
    2_000_000,
    'The maximum number of elements in the reply to one Redis command or transaction.',
  ),
  'redis.groups.max': integer(1_000, 1, 1_000, 'The maximum number of Redis consumer groups per stream.'),
  'redis.consumers.max': integer(10_000, 1, 10_000, 'The maximum number of consumers per Redis consumer group.'),
  'redis.pending.max': integer(
    1_000_000,
    1,
    2_000_000,
    'The maximum number of pending entries per Redis consumer group.',
  ),
  'redis.pending.reply.max': integer(
    10_000,
    1,
    15_000,
    'The maximum number of entries that one XREADGROUP, XAUTOCLAIM or XPENDING command returns, or that one XCLAIM command can specify.',
  ),
  'redis.locks.max': integer(
    10_000,
    0,
    100_000,
    'The maximum number of Redis locks (keys set with SET NX) per virtual host.',
  ),
  'redis.subscriptions.max': integer(
    100_000,
    8,
    1_000_000,
    'The maximum total number of Redis channel and pattern subscriptions per process and virtual host. Each client is always allowed eight subscriptions, even if the total has reached this limit.',
  ),
  'redis.patterns.max': integer(
    10_000,
    0,
    100_000,
    'The maximum number of distinct Redis subscription patterns per process and virtual host. The limit exists because every published message is compared with all patterns. A complex pattern counts extra: one more for each [ character, and one more for each byte between its first and last asterisk.',
  ),
  'redis.subscriber.bytes.max': bytes(
    32 * MiB,
    16 * KiB,
    1 * GiB,
    'The maximum total size of the Pub/Sub messages waiting for one slow Redis client. Above the limit, the client is disconnected.',
  ),
  'redis.subscribers.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit per process for Pub/Sub messages that wait for slow Redis clients. Above the limit, the node disconnects clients whose backlog has reached redis.write.buffer.bytes. A large message body counts once, even if several clients wait for it.',
  ),
  'redis.replies.bytes.max': bytes(
    512 * MiB,
    1 * MiB,
    64 * GiB,
    'The maximum total size of the stream entries waiting to be sent to all Redis clients in a process. Above the limit, the connections with the oldest waiting entries are closed.',
  ),
  'redis.command.bytes.max': bytes(
    32 * MiB,
    16 * KiB,
    128 * MiB,
    'The maximum size of a Redis command. Each argument counts as its length plus 128 bytes.',
  ),
  'redis.transaction.commands.max': integer(
    65_536,
    1,
    100_000,
    'The maximum number of Redis commands between MULTI and EXEC. A command with several keys counts once per key. Each INFO, CONFIG, COMMAND or CLIENT command counts as 256 commands. This value also limits the number of keys in one DEL or EXISTS command.',
  ),
  'redis.transaction.bytes.max': bytes(
    64 * MiB,
    16 * KiB,
    256 * MiB,
    'The maximum total size of the Redis commands between MULTI and EXEC.',
  ),
  'redis.pipeline.commands.max': integer(
    1_024,
    1,
    4_096,
    'The maximum number of pipelined commands from one Redis client that are executed concurrently. Further commands wait.',
  ),
  'redis.pipeline.bytes.max': bytes(
    64 * MiB,
    1 * MiB,
    1 * GiB,
    "While a Redis client is blocked in BRPOP or is not reading its replies, the node buffers the client's later commands. When the buffer reaches this size, the node pauses reading from the client.",
  ),
  'redis.backlog.bytes.max': bytes(
    1 * MiB,
    16 * KiB,
    16 * MiB,
    "The maximum total size of one Redis client's buffered commands, and also of its concurrently running commands. When the buffer is full, the node pauses reading from the client. If the client is blocked or is not reading its replies, the buffer size is redis.pipeline.bytes.max instead.",
  ),
  'redis.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit for incoming commands across all Redis connections. Above the limit, the node reads large commands from only one connection at a time. Unprocessed commands from disconnected clients have a separate limit of the same size, above which they are dropped.',
  ),
  'redis.write.buffer.bytes': bytes(
    256 * KiB,
    16 * KiB,
    256 * MiB,
    'The amount of outgoing data that the node buffers for a Redis client before it pauses replies to that client.',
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
