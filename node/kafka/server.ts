// The door for Kafka's clients: a listener whose clients speak its protocol.

import type { Clock, Random } from '../../cluster/index.ts';
import type { BrokerApi } from '../broker/api.ts';
import { Assembly } from '../listener/assembly.ts';
import { Counters } from '../listener/counters.ts';
import { Listener } from '../listener/listener.ts';
import type { ListenerLog, ListenerOptions } from '../listener/protocol.ts';
import type { KafkaOptions } from './client.ts';
import { KafkaConnection } from './connection.ts';
import type { GroupLimits } from './groups/api.ts';
import { Coordinator } from './groups/coordinator.ts';

export function createKafkaServer(
  options: ListenerOptions & KafkaOptions & { readonly groups: GroupLimits; readonly requestsBytesMax: number },
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  broker: BrokerApi,
  log: ListenerLog,
): Listener {
  const unique = () => random.bytes(16).toString('hex');
  const coordinator = new Coordinator({ store: broker.consumerGroups, clock, limits: options.groups, unique });
  broker.consumerGroups.serve(coordinator);
  const assembly = new Assembly(options.requestsBytesMax, 'kafka.requests.bytes.max');
  const counters = new Counters();
  const unreachable = new Set<string>();
  const service = { options, coordinator, counters, assembly, broker, unique, unreachable, wall: () => clock.wall() };
  return new Listener('kafka', options, clock, counters, log, (host) => new KafkaConnection(service, host));
}
