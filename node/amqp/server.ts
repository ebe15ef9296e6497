// The AMQP door: a listener whose clients speak AMQP 0-9-1.

import type { Clock, Random } from '../../cluster/index.ts';
import type { BrokerApi } from '../broker/api.ts';
import { Assembly } from '../listener/assembly.ts';
import { Counters } from '../listener/counters.ts';
import { Listener } from '../listener/listener.ts';
import type { ListenerLog } from '../listener/protocol.ts';
import { AmqpConnection } from './connection.ts';
import { type AmqpOptions, checkAmqpOptions, withDefaults } from './options.ts';

export { type AmqpOptions, defaultAmqpOptions } from './options.ts';
export type AmqpLog = ListenerLog;

export interface AmqpPorts {
  readonly clock: Clock;
  readonly random: Random;
}

/** Throws if the options contradict each other. */
export function createAmqpServer(
  options: Partial<AmqpOptions>,
  ports: AmqpPorts,
  broker: BrokerApi,
  log: AmqpLog,
): Listener {
  const complete = withDefaults(options);
  const problem = checkAmqpOptions(complete);
  if (problem !== null) throw new Error(`AMQP options: ${problem}`);
  const counters = new Counters();
  const makeName = () => ports.random.bytes(16).toString('base64url');
  const assembly = new Assembly(complete.assemblyTotalBytesMax, 'amqp.assembly.total.bytes.max');
  const service = { options: complete, broker, counters, assembly, makeName };
  return new Listener('amqp091', complete, ports.clock, counters, log, (host) => new AmqpConnection(service, host));
}
