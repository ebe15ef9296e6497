// Limits that an import must respect: those of the cluster, and the limits on queues of virtual hosts. In RabbitMQ a virtual host may have more queues than
// its limit, if they are older than the limit. An import of both sets such a limit after it has declared the queues.

import { isOwnQueue, type MetadataView, type TenantCommand, tenantLimits } from '../../../../cluster/index.ts';
import { collect, type Turns } from '../../../base/turns.ts';
import type { TenantChange } from './import-tenants.ts';

interface Order {
  readonly beforeQueues: readonly TenantChange[];
  readonly afterQueues: readonly TenantChange[];
  /** Present limits that the new queues would exceed. */
  readonly problems: readonly string[];
}

/** `queues`: those that the definitions declare, existing ones too. */
export async function orderLimits(
  metadata: MetadataView,
  changes: readonly TenantChange[],
  queues: readonly { readonly vhost: string; readonly wanted: { readonly name: string } }[],
  turns: Turns,
): Promise<Order> {
  const present = (vhost: string) => metadata.vhost(vhost)?.limits['max-queues'] ?? -1;
  const wanted = new Map<string, number>();
  for (const { command } of changes)
    if (command.kind === 'setVhostLimit' && command.name === 'max-queues')
      wanted.set(command.vhost, command.value ?? -1);
  /** Names of new queues, by virtual host with a limit. */
  const added = new Map<string, Set<string>>();
  for (const { vhost, wanted: queue } of queues) {
    if (turns.isOver) await turns.next();
    if ((present(vhost) < 0 && !wanted.has(vhost)) || metadata.queue(vhost, queue.name) !== undefined) continue;
    added.set(vhost, (added.get(vhost) ?? new Set()).add(queue.name));
  }
  if (added.size === 0) return { beforeQueues: changes, afterQueues: [], problems: [] };

  const totals = new Map([...added].map(([vhost, names]) => [vhost, names.size]));
  for (const { vhost } of await collect(
    metadata.queues(),
    ({ vhost, name }) => totals.has(vhost) && !isOwnQueue(name),
    turns,
  ))
    totals.set(vhost, totals.get(vhost)! + 1);
  const isExceeded = (vhost: string, limit: number) => limit >= 0 && (totals.get(vhost) ?? 0) > limit;
  const isLate = ({ command }: TenantChange) =>
    command.kind === 'setVhostLimit' && command.name === 'max-queues' && isExceeded(command.vhost, command.value ?? -1);
  const problems = [...totals].flatMap(([vhost, total]) => {
    const limit = wanted.get(vhost);
    const isRaised = limit !== undefined && !isExceeded(vhost, limit);
    return isRaised || !isExceeded(vhost, present(vhost))
      ? []
      : `vhost '${vhost}' would have ${total} queues, but its max-queues limit is ${present(vhost)}`;
  });
  return {
    beforeQueues: changes.filter((change) => !isLate(change)),
    afterQueues: changes.filter(isLate),
    problems,
  };
}

/** A kind of object with a limit, in one virtual host or in the cluster. */
interface Scope {
  readonly key: string;
  /** Describes the problem. `total`: number of objects after the import. */
  readonly describe: (total: number) => string;
  readonly max: number;
  /** Name of the thing that a command makes or changes. */
  readonly name: string;
  present(): Iterable<unknown>;
  isPresent(): boolean;
}

/** Returns the limits of the cluster that new virtual hosts, users, policies and parameters would exceed. */
export async function limitProblems(
  metadata: MetadataView,
  changes: readonly TenantChange[],
  turns: Turns,
): Promise<string[]> {
  const added = new Map<string, { readonly scope: Scope; readonly names: Set<string> }>();
  for (const { command } of changes) {
    if (turns.isOver) await turns.next();
    const scope = scopeOf(metadata, command);
    if (scope === null || scope.isPresent()) continue;
    const { names } = added.get(scope.key) ?? added.set(scope.key, { scope, names: new Set() }).get(scope.key)!;
    names.add(scope.name);
  }
  const problems: string[] = [];
  for (const { scope, names } of added.values()) {
    const total = names.size + (await collect(scope.present(), () => true, turns)).length;
    if (total > scope.max) problems.push(`${scope.describe(total)}, but the limit is ${scope.max}`);
  }
  return problems;
}

function scopeOf(metadata: MetadataView, command: TenantCommand): Scope | null {
  const { access, policies, parameters } = metadata;
  switch (command.kind) {
    case 'setVhost': {
      const { name } = command;
      return {
        key: 'vhosts',
        describe: (total) => `the cluster would have ${total} virtual hosts`,
        max: tenantLimits.vhosts,
        name,
        present: () => metadata.vhostRecords(),
        isPresent: () => metadata.vhostExists(name),
      };
    }
    case 'setUser': {
      const { name } = command;
      return {
        key: 'users',
        describe: (total) => `the cluster would have ${total} users`,
        max: tenantLimits.users,
        name,
        present: () => access.users(),
        isPresent: () => access.user(name) !== undefined,
      };
    }
    case 'setTopicPermission': {
      const { user, vhost, exchange: name } = command;
      const present = () => access.topicPermissionsOf(user, vhost);
      return {
        key: JSON.stringify(['topic permissions', vhost, user]),
        describe: (total) => `user '${user}' would have ${total} topic permissions in vhost '${vhost}'`,
        max: tenantLimits.topicPermissions,
        name,
        present,
        isPresent: () => present().some(({ exchange }) => exchange === name),
      };
    }
    case 'setPolicy': {
      const { vhost, name, isOperator } = command;
      const kind = isOperator ? 'operator policies' : 'policies';
      return {
        key: JSON.stringify([kind, vhost]),
        describe: (total) => `vhost '${vhost}' would have ${total} ${kind}`,
        max: tenantLimits.policies,
        name,
        present: () => policies.policies(isOperator, vhost),
        isPresent: () => policies.policy(vhost, name, isOperator) !== undefined,
      };
    }
    case 'setParameter': {
      const { vhost, component, name } = command;
      const place = vhost === null ? 'the cluster' : `vhost '${vhost}'`;
      return {
        key: JSON.stringify(['parameters', vhost]),
        describe: (total) => `${place} would have ${total} ${vhost === null ? 'global ' : ''}parameters`,
        max: tenantLimits.parameters,
        name: JSON.stringify([component, name]),
        present: () => parameters.parameters(vhost),
        isPresent: () => parameters.parameter(vhost, component, name) !== undefined,
      };
    }
    default:
      return null;
  }
}
