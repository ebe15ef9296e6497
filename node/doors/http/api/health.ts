// Answers RabbitMQ's health checks with what this node knows. Asks no other node.

import { BrokerError } from '../../../base/errors.ts';
import { collect } from '../../../base/turns.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { healthOf } from '../../../observe/health.ts';
import type { NodeStatistics } from '../../../observe/statistics/node-statistics.ts';
import { named } from '../../http-kit/lists.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { describeListener } from './nodes.ts';

const dayMilliseconds = 86_400_000;
const unitDays: Readonly<Record<string, number>> = { days: 1, weeks: 7, months: 30, years: 365 };
/** The most queues that one answer names. */
const queuesMax = 1_000;

/** Returns the problem, or null. `words`: the check's name and its argument. Throws for an unknown check. */
export function checkHealth({ admin, statistics }: Context, [check = '', about]: readonly string[]): string | null {
  switch (check) {
    case 'alarms':
      return admin.alarm;
    case 'local-alarms':
      return admin.status().disk.room === 'ok' ? null : 'this node is low on disk space';
    case 'virtual-hosts':
    case 'is-in-service':
    case 'ready-to-serve-clients':
      return inService(admin);
    case 'node-is-quorum-critical':
      return quorumCritical(admin);
    case 'node-is-mirror-sync-critical':
      // There are no mirrored classic queues, so this check always succeeds. The check above covers all queues.
      return null;
    case 'below-node-connection-limit': {
      const { sockets_used: used, sockets_total: limit } = statistics.own.resources;
      return used < limit ? null : `the node has reached its connection limit (${used} of ${limit})`;
    }
    case 'reached-target-cluster-size': {
      const down = admin.status().nodes.filter(({ up }) => !up);
      return down.length === 0 ? null : `these nodes are down: ${down.map(({ name }) => name).join(', ')}`;
    }
    case 'port-listener':
      return isListening(statistics.own, 'port', Number(about)) ? null : `no listener on port ${about}`;
    case 'protocol-listener':
      return isListening(statistics.own, 'protocol', protocolAliases.get(about ?? '') ?? about)
        ? null
        : `no listener for protocol ${about}`;
    default:
      throw new BrokerError('not-found', `no health check '${check}'`);
  }
}

/** The result of GET /health. Without a majority nothing can be declared, which shows earlier than an election does. */
export function inService(admin: Administration): string | null {
  const { reasons } = healthOf('running', admin.status());
  if (reasons.length > 0) return reasons.join('; ');
  return admin.isFresh ? null : 'the cluster currently has no quorum';
}

/** Returns a problem if shards would lose their majority when this node stops now; else null. */
function quorumCritical(admin: Administration): string | null {
  const { node, nodes, placements } = admin.status();
  const isUp = (one: number) => nodes.some((known) => known.node === one && known.up);
  const critical = placements.filter(({ voters }) => {
    const others = voters.filter((one) => one !== node && isUp(one)).length;
    return voters.length > 1 && voters.includes(node) && others < Math.floor(voters.length / 2) + 1;
  });
  return critical.length === 0
    ? null
    : `stopping this node would leave ${critical.length} ${critical.length === 1 ? 'shard (Raft group)' : 'shards (Raft groups)'} without a quorum`;
}

/** Other names of protocols that clients of RabbitMQ use. */
const protocolAliases = new Map([
  ['amqp091', 'amqp'],
  ['amqp10', 'amqp'],
  ['amqps', 'amqp/ssl'],
]);

function isListening({ listeners }: NodeStatistics, field: 'port' | 'protocol', value: unknown): boolean {
  return listeners.some((listener) => describeListener('', listener)[field] === value);
}

/** `ends`: when the certificate expires, in milliseconds since 1970; null: there is none. */
export function untilExpiry(ends: number | null, within: string, unit: string): string | null {
  const days = Number(within) * (unitDays[unit] ?? Number.NaN);
  if (!(days >= 0))
    throw badRequest(`'${within}/${unit}' is not a valid period: use a number and a unit, such as 2/weeks`);
  if (ends === null || ends - Date.now() > days * dayMilliseconds) return null;
  return `this node's certificate is only valid until ${new Date(ends).toISOString()}: renew it`;
}

/** Durable queues whose shard has no leader. `pattern`: a regular expression for names. `vhost` null: all. */
export async function queuesWithoutLeader({ admin, turns }: Context, vhost: string | null, pattern: string) {
  const led = new Set(admin.status().placements.flatMap(({ group, leader }) => (leader === 0 ? [] : [group])));
  const queues = await collect(
    admin.metadata.queues(),
    (queue) => queue.home === null && !led.has(queue.shard) && (vhost === null || queue.vhost === vhost),
    turns,
  );
  const query = { name: pattern, use_regex: true };
  const found = await named(queues, { nameOf: ({ name }) => name }, query, turns);
  return found.slice(0, queuesMax).map(({ name, vhost: virtual_host }) => ({ name, virtual_host, type: 'quorum' }));
}
