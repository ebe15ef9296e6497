// The Redis door: a listener whose clients speak RESP.

import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import { RedisConnection } from './connection.ts';
import { ReplyMemory } from './reply-memory.ts';
import type { RedisOptions } from './service.ts';

export function createRedisServer(options: RedisOptions, node: ListenerNode): Listener {
  const assembly = new Assembly(options.assemblyBytesMax, 'redis.assembly.bytes.max');
  const service = {
    options,
    assembly,
    replyMemory: new ReplyMemory(options.repliesBytesMax),
    wall: () => node.clock.wall(),
    lastId: 0,
    leavingBytes: 0,
    waitingBytes: 0,
    waitingBuffers: new Map(),
  };
  return new Listener('redis', options, node, new Counters(), (host) => new RedisConnection(service, host));
}
