// The STOMP door: a listener whose clients speak STOMP.

import type { Random } from '../../../cluster/index.ts';
import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import { Browsers } from './browsers.ts';
import { StompConnection } from './connection.ts';
import { LastHeaders } from './last-headers.ts';
import type { StompOptions } from './options.ts';

export function createStompServer(options: StompOptions, node: ListenerNode & { readonly random: Random }): Listener {
  const service = {
    options,
    assembly: new Assembly(options.assemblyBytesMax, 'stomp.assembly.bytes.max'),
    last: new LastHeaders(),
    browsers: new Browsers(options, () => node.clock.now()),
    wall: () => node.clock.wall(),
    newName: () => node.random.bytes(12).toString('base64url'),
    waitingBytes: 0,
    waitingBuffers: new Map(),
    leavingBytes: 0,
  };
  return new Listener('stomp', options, node, new Counters(), (host) => new StompConnection(service, host));
}
