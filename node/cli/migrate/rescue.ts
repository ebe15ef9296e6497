// What `warren migrate` does only for a rescued Warren: it holds the expiry of queues, and copies streams, offsets and the places of bridges. No state.

import { newBackupId } from '../../backup/manifest.ts';
import { BackupProblem, givingUp, lostPlace, otherRun } from '../../backup/site.ts';
import { joinSurvivors } from '../../backup/survivors.ts';
import { leaveStreams, transferStreams } from '../../backup/transfer.ts';
import { migrationRun, restoredFromParameter } from '../../base/backup-parameters.ts';
import { isBridgeComponent } from '../../base/bridge-components.ts';
import type { Definitions } from '../../migration/definitions.ts';
import { hasExpiry } from '../../migration/queue-rules.ts';
import { type Api, pathOf } from '../api.ts';
import { httpTarget, type Patience, reach } from '../backup/http-site.ts';
import { Progress } from '../backup/session.ts';
import type { Call } from '../command.ts';
import { ApiRefusal, CommandError } from '../errors.ts';
import { countOf } from '../format.ts';
import { listQueues } from './queue-survey.ts';

export interface Rescue extends Omit<Patience, 'onRetry'> {
  readonly call: Call;
  readonly there: Api;
  readonly here: Api;
}

const notFound = 404;
/** In characters of any width. */
const runNameMax = 80;

const patienceOf = ({ milliseconds, signal }: Rescue, teller: { note(text: string): void }): Patience => ({
  milliseconds,
  signal,
  onRetry: (problem) => teller.note(`${problem}. Trying again`),
});

export const isRescued = async (there: Api): Promise<boolean> =>
  Object((await there.answer('/cluster')).value).isRescue === true;

export const withoutBridges = (definitions: Definitions): Definitions => ({
  ...definitions,
  parameters: ((definitions.parameters ?? []) as { component?: unknown }[]).filter(
    ({ component }) => !isBridgeComponent(component),
  ),
});

/** The messages move by AMQP 0-9-1, which has no QoS 2, and cannot take those that a session has in flight. */
export async function refuseSessions({ call, there }: Rescue): Promise<void> {
  const vhost = call.given.text('vhost');
  const path = vhost === undefined ? pathOf('mqtt-sessions') : pathOf('mqtt-sessions', vhost);
  const { status, value } = await there.answer(path, { query: { columns: 'name' } });
  if (status !== notFound && !Array.isArray(value))
    throw new CommandError(`${there.name} does not list its MQTT sessions`);
  if (Array.isArray(value) && value.length > 0)
    throw new CommandError(
      `${there.name} has ${countOf(value.length, 'MQTT session')}, whose messages this command would change: use warren backup and warren restore`,
    );
}

/** A restore leaves its messages on the rescued node. */
export async function refuseRestored({ there, here }: Rescue): Promise<void> {
  const { clusterId } = await there.read<{ readonly clusterId: string }>('/cluster');
  const parameters =
    await here.read<readonly { readonly name: string; readonly value: unknown }[]>('/api/global-parameters');
  if (parameters.some(({ name, value }) => name === restoredFromParameter && value === clusterId))
    throw new CommandError(
      `queues here were restored from a backup of that cluster, and would get their messages again: restore the others too, or purge the restored ones there and delete the global parameter ${restoredFromParameter}`,
    );
}

/**
 * Keeps all queues here from expiring, as a whole restore does: no client can come before the end. Returns the function that ends this. Null: no queue
 * expires, or this cluster's release cannot do it.
 */
export async function holdExpiry(rescue: Rescue): Promise<(() => Promise<void>) | null> {
  const { call, there, here } = rescue;
  const vhost = call.given.text('vhost');
  const { name } = await there.read<{ readonly name: string }>('/cluster');
  const backup = `${migrationRun}from ${name}${vhost === undefined ? '' : ` with --vhost ${vhost}`}`.slice(
    0,
    runNameMax,
  );
  const target = httpTarget(here, patienceOf(rescue, call.printer));
  const isNeeded = (await listQueues(there, vhost)).some(hasExpiry);
  const asked = isNeeded ? target.setRunning({ backup, began: Date.now(), hasDefinitions: false }) : target.running();
  const running = await asked.catch((error: unknown) => {
    if (error instanceof ApiRefusal && error.status < 500) return null;
    throw error;
  });
  if (running?.backup === backup) {
    call.printer.note(
      `no queue expires here, and all bridges are paused, until this command ends with 0, or you ${givingUp}. Bring the clients back soon after`,
    );
    return () => target.endRunning();
  }
  if (running !== null && (isNeeded || !running.backup.startsWith(migrationRun)))
    throw new CommandError(otherRun(running));
  return null;
}

/** Returns a line for each thing that stays there. Null: all streams stay, by a flag or because the node's release cannot give them. `isFirst`: tells how many were copied. */
export async function rescueStreams(rescue: Rescue, isFirst: boolean): Promise<string[] | null> {
  const { there, here, signal } = rescue;
  const { given, printer, isJson } = rescue.call;
  const reporter = new Progress(printer);
  const patience = patienceOf(rescue, reporter);
  let hasAnswered = false;
  try {
    const node = await reach(there, patience, newBackupId(Date.now()));
    hasAnswered = true;
    await node.source.passOn();
    const survivor = joinSurvivors([node], reporter);
    const target = httpTarget(here, patience);
    const job = { ...survivor, target, vhost: given.text('vhost'), reporter, now: Date.now };
    if (given.has('leave-streams')) return await leaveStreams(job).then(() => null);
    const { streams, left } = await transferStreams(job);
    reporter.clear();
    if (isFirst && streams > 0 && !isJson)
      printer.line(`${countOf(streams, 'stream')} copied, with the offsets of their readers`);
    return left;
  } catch (error) {
    if (signal.aborted || !(error instanceof CommandError || error instanceof BackupProblem)) throw error;
    // A stream refuses dead letters until it is whole, so no queue may move.
    if (error instanceof BackupProblem) throw new CommandError(`the streams were not copied: ${error.message}`);
    if (hasAnswered || !(error instanceof ApiRefusal) || error.status !== notFound)
      throw new CommandError(
        `the streams were not copied: ${error.message}. Run the command again; or delete the unfinished streams here, and add --leave-streams`,
      );
    if (!given.has('leave-streams')) reporter.note(`the streams were not copied: ${error.message}`);
    return null;
  }
}

/** Null: the node runs a release without backups. */
const reachOrNull = (rescue: Rescue) =>
  reach(rescue.there, patienceOf(rescue, rescue.call.printer), newBackupId(Date.now())).catch((error: unknown) => {
    if (error instanceof ApiRefusal && error.status === notFound) return null;
    throw error;
  });

/** Lets the imported bridges from other brokers go on where those of the rescued node were. Returns a line for each place that is lost. */
export async function rescuePulls(rescue: Rescue): Promise<string[]> {
  const { call, here } = rescue;
  const target = httpTarget(here, patienceOf(rescue, call.printer));
  const all = (await (await reachOrNull(rescue))?.source.pulls()) ?? [];
  const pulls = all.filter(({ vhost }) => vhost === (call.given.text('vhost') ?? vhost));
  // After an earlier run a bridge may have come further here.
  for (const pull of pulls) await target.continuePull(pull, false);
  return pulls.filter(({ position }) => position === null).map(lostPlace);
}

/** Returns a line for each shard of queues that the rescued node lacks. */
export async function lostShards(rescue: Rescue): Promise<string[]> {
  const { cluster } = (await reachOrNull(rescue)) ?? {};
  if (cluster === undefined) return [];
  const kept = new Set(cluster.rescued_logs!.map(({ group }) => group));
  return cluster.groups
    .filter(({ group, streams }) => !streams && !kept.has(group))
    .map(
      ({ group }) =>
        `shard ${group}, which may have had delayed messages and dead letters: that node has no copy of it`,
    );
}
