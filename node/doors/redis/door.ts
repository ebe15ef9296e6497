// Redis in the list of doors.

import { idsInAllGroupsMax, lockTokenBytesMax, streamBounds } from '../../../cluster/index.ts';
import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import type { ConnectionDoor } from '../door.ts';
import type { RedisOptions } from './service.ts';

export const redisDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'Redis',
  rights: {
    'publish messages': ['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX', 'XADD', 'PUBLISH', 'SPUBLISH'],
    'bind and unbind': ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE', 'PUBSUB'],
    'receive messages': [
      'LPOP',
      'RPOP',
      'LMPOP',
      'BLPOP',
      'BRPOP',
      'BLMPOP',
      'XRANGE',
      'XREVRANGE',
      'XREAD',
      'XINFO',
      'XGROUP',
      'XREADGROUP',
      'XACK',
      'XACKDEL (to acknowledge)',
      'XPENDING',
      'XCLAIM',
      'XAUTOCLAIM',
    ],
    'look at waiting messages': ['LRANGE', 'LINDEX', 'LPOS', 'GET'],
    'delete waiting messages': [
      'LREM',
      'LTRIM',
      'DEL',
      'UNLINK',
      'EVAL',
      'EVALSHA',
      'EXPIRE',
      'PEXPIRE',
      'EXPIREAT',
      'PEXPIREAT',
      'PERSIST',
      'FLUSHDB',
    ],
    'move messages to other queues': ['LMOVE', 'BLMOVE', 'RPOPLPUSH', 'BRPOPLPUSH'],
    'declare and delete queues': [
      'XTRIM',
      'XDEL',
      'XACKDEL',
      'SET',
      'any command that creates a queue or a stream',
      'XADD with trimming',
      'DEL or FLUSHDB of a stream',
    ],
    'ask for one queue': [
      'LLEN',
      'XLEN',
      'EXISTS',
      'TYPE',
      'WATCH',
      'KEYS',
      'SCAN',
      'DBSIZE',
      'TTL',
      'PTTL',
      'EXPIRETIME',
      'PEXPIRETIME',
    ],
    'connect, and use channels': [
      ...['HELLO', 'AUTH', 'SELECT', 'RESET', 'QUIT', 'PING', 'ECHO', 'TIME', 'INFO', 'CONFIG', 'COMMAND', 'CLIENT'],
      ...['MULTI', 'EXEC', 'DISCARD', 'UNWATCH', 'UNSUBSCRIBE', 'PUNSUBSCRIBE', 'SUNSUBSCRIBE'],
      ...['SCRIPT', 'XSETID'],
    ],
  },
  ports: (settings) => [
    {
      ...readPort(settings, 'redis.port', 'redis.host', 'amqp.host'),
      ...{ protocol: 'redis', hasTls: false, purpose: 'Redis clients', launched: { usual: 6_379, offset: 7_000 } },
    },
    {
      ...readPort(settings, 'redis.tls.port', 'redis.tls.host', 'redis.host', 'amqp.host'),
      protocol: 'redis',
      hasTls: true,
    },
  ],
  async open(settings, node) {
    const { createRedisServer } = await import('./server.ts');
    return createRedisServer(redisOptions(settings), node);
  },
};

export function redisOptions(settings: Settings): RedisOptions {
  return {
    connectionsMax: settings['redis.connections.max'],
    handshakeMilliseconds: settings['amqp.handshake.milliseconds'],
    closeMilliseconds: settings['amqp.close.milliseconds'],
    drainMilliseconds: settings['redis.drain.milliseconds'],
    sendTimeoutMilliseconds: settings['amqp.send.timeout.milliseconds'],
    workerTimeoutMilliseconds: settings['redis.worker.timeout.milliseconds'],
    socketBufferBytesMax: settings['redis.write.buffer.bytes'],
    vhost: settings['redis.vhost'] || settings['default.vhost'],
    defaultUser: settings['default.user'],
    allowsAnonymous: settings['redis.anonymous'] === 'on',
    certificateName: settings['redis.certificate.login'] === 'on' ? settings['tls.login.name'] : null,
    loginBytesMax: 16 * 1024 + tokenBytesMax(settings),
    commandBytesMax: settings['redis.command.bytes.max'],
    keysMax: settings['redis.keys.max'],
    idsInAllGroupsMax,
    pendingReplyMax: settings['redis.pending.reply.max'],
    entryBytesMax: streamBounds.bodyBytesMax,
    tokenBytesMax: lockTokenBytesMax,
    transactionCommandsMax: settings['redis.transaction.commands.max'],
    transactionBytesMax: settings['redis.transaction.bytes.max'],
    pipelineCommandsMax: settings['redis.pipeline.commands.max'],
    pipelineBytesMax: settings['redis.pipeline.bytes.max'],
    assemblyBytesMax: settings['redis.assembly.bytes.max'],
    subscriberBytesMax: settings['redis.subscriber.bytes.max'],
    subscribersBytesMax: settings['redis.subscribers.bytes.max'],
    repliesBytesMax: settings['redis.replies.bytes.max'],
    backlogBytesMax: settings['redis.backlog.bytes.max'],
    lingerMilliseconds: settings['publish.deadline.milliseconds'],
  };
}
