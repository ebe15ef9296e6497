// The AMQP door: a listener whose clients speak AMQP 0-9-1 or 1.0.

import type { Random } from '../../../cluster/index.ts';
import { SharedTurns } from '../../base/shared-turns.ts';
import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import type { ListenerLog } from '../listener/protocol.ts';
import { AmqpConnection } from './connection.ts';
import { type AmqpOptions, checkAmqpOptions, withDefaults } from './options.ts';

export { type AmqpOptions, defaultAmqpOptions } from './options.ts';
export type AmqpLog = ListenerLog;

/** Throws if the options contradict each other. */
export function createAmqpServer(
  options: Partial<AmqpOptions>,
  node: ListenerNode & { readonly random: Random },
): Listener {
  const complete = withDefaults(options);
  const problem = checkAmqpOptions(complete);
  if (problem !== null) throw new Error(`AMQP options: ${problem}`);
  const makeName = () => node.random.bytes(16).toString('base64url');
  const assembly = new Assembly(complete.assemblyTotalBytesMax, 'amqp.assembly.total.bytes.max');
  const turns = new SharedTurns(node.clock);
  const inTurn = (work: () => void) => turns.run(work);
  const service = { options: complete, assembly, makeName, wall: () => node.clock.wall(), inTurn };
  return new Listener('amqp091', complete, node, new Counters(), (host) => new AmqpConnection(service, host));
}
