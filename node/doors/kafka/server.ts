// The door for Kafka's clients: a listener whose clients speak its protocol.

import type { Random } from '../../../cluster/index.ts';
import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import type { ListenerOptions } from '../listener/protocol.ts';
import type { KafkaOptions } from './client.ts';
import { KafkaConnection } from './connection.ts';
import { Coordinator } from './groups/coordinator.ts';
import { LateEnds } from './transactions/late-ends.ts';

const protocol = 'kafka';

export function createKafkaServer(
  options: ListenerOptions & KafkaOptions & { readonly requestsBytesMax: number },
  node: ListenerNode & { readonly random: Random },
): Listener {
  const { broker, bulkhead, clock, random } = node;
  const failed = (error: unknown, group: string) => bulkhead.caught(protocol, error, { group });
  const unique = () => random.bytes(16).toString('hex');
  const coordinator = new Coordinator({ store: broker.consumerGroups, clock, limits: options.groups, unique, failed });
  broker.consumerGroups.serve(coordinator);
  const assembly = new Assembly(options.requestsBytesMax, 'kafka.requests.bytes.max');
  const unreachable = new Set<string>();
  const service = { options, coordinator, assembly, unique, unreachable, clock, lateEnds: new LateEnds() };
  return new Listener(protocol, options, node, new Counters(), (host) => new KafkaConnection(service, host));
}
