// Executes the commands of a restore (`restore-commands.ts`). PURE, without state.

import { ResultCode } from '../commands.ts';
import { canonicalArguments } from './arguments.ts';
import type { QueueNode } from './graph.ts';
import type { GroupRows } from './group-rows.ts';
import { Refusal } from './refusals.ts';
import type { Hold, RestoreCommand } from './restore-commands.ts';
import { holdArgument, holdIn, holdText, withoutHold } from './restore-hold.ts';
import type { Outcome, Tenants } from './tenants.ts';
import type { Topics } from './topics.ts';
import type { Topology } from './topology.ts';
import type { Arguments } from './topology-types.ts';

export interface RestoredParts {
  readonly topology: Topology;
  readonly tenants: Tenants;
  readonly topics: Topics;
  readonly rows: GroupRows;
}

type CommandOf<K extends RestoreCommand['kind']> = Extract<RestoreCommand, { readonly kind: K }>;

const outcomeOf = (code: ResultCode, value = 0): Outcome => ({ code, value });

export function executeRestore(parts: RestoredParts, command: RestoreCommand): Outcome {
  const { topology, tenants, topics, rows } = parts;
  switch (command.kind) {
    case 'restoreVhost':
      if (topology.vhost(command.name) !== undefined) return outcomeOf(ResultCode.ok);
      if (topology.vhosts.has(command.uid)) return outcomeOf(ResultCode.inUse);
      topology.insertVhost(command.name, command.uid);
      return outcomeOf(tenants.access.changed());
    case 'reserveUids':
      topology.restoreLastUid(Math.max(topology.lastUid, command.lastUid));
      topology.vhosts.restoreLastUid(Math.max(topology.vhosts.lastUid, command.lastVhostUid));
      return outcomeOf(ResultCode.ok);
    case 'restoreQueue':
      return restoreQueue(parts, command);
    case 'restoreTopic':
      return topics.restore(command, rows);
    case 'restoreBinding':
      return outcomeOf(topology.bind({ ...command, kind: 'bind' }));
    case 'holdQueue':
      return holdQueue(parts, command);
  }
}

function restoreQueue({ topology, tenants, topics, rows }: RestoredParts, command: CommandOf<'restoreQueue'>): Outcome {
  const { vhost: vhostName, name, autoDelete, arguments: table, hold, policies } = command;
  const vhost = topology.vhost(vhostName);
  if (vhost === undefined) return outcomeOf(ResultCode.notFound);
  if (topology.queueByUid(vhost.queues.get(name)?.record.uid ?? 0) !== undefined) return outcomeOf(ResultCode.ok);
  if (tenants.policies.isStale(vhost, policies)) return outcomeOf(ResultCode.refused, Refusal.stalePolicies);
  topology.restoreLastUid(Math.max(topology.lastUid, (command.uid ?? 0) - 1));
  const { code, uid, created } = topology.declareQueue({
    ...{ kind: 'declareQueue', vhost: vhostName, name, durable: true, autoDelete, exclusive: null, arguments: table },
    home: { node: 0, incarnation: 0 },
    ...(command.shardOffset !== undefined && { shard: topology.shardAt(vhost, command.shardOffset) }),
  });
  if (created === null) return outcomeOf(code, uid);
  if (policies !== undefined) tenants.policies.assign(created, policies);
  const isStream = topics.table.isStream(created);
  configure(topology, created, (isStream ? undefined : command.configured) ?? table, hold);
  rows.created(created, isStream ? hold : undefined);
  return outcomeOf(code, uid);
}

function holdQueue({ topology, topics, rows }: RestoredParts, command: CommandOf<'holdQueue'>): Outcome {
  const queue = topology.queueByUid(command.uid);
  if (queue === undefined) return outcomeOf(ResultCode.notFound);
  const table = topology.baseArguments(queue);
  const present = holdIn(queue.record, table);
  if (command.isEnd ? present?.series !== command.series : present !== null) return outcomeOf(ResultCode.ok);
  configure(topology, queue, table, command.isEnd ? undefined : command);
  // The group of a stream has its own record of the restore. The hold here only tells the nodes.
  if (!topics.table.isStream(queue)) rows.configured(queue);
  return outcomeOf(ResultCode.ok);
}

/** Sets the arguments that the queue's group applies, with this hold or with none. */
function configure(topology: Topology, { record }: QueueNode, given: Arguments, hold: Hold | undefined): void {
  const table = { ...withoutHold(record, given), ...(hold && { [holdArgument(record)]: holdText(hold) }) };
  topology.forgetConfigured(record.uid);
  if (canonicalArguments(table) !== canonicalArguments(record.arguments)) topology.putConfigured(record.uid, table);
}
