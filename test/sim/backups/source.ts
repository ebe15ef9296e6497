// The cluster as one backup reads it, in place of `node/doors/http/backup/backup-routes.ts`. The command is slow at times, so that logs and streams
// change after their cuts. A cut may end only for a reason that the manual names.
//
// State owned: for each cut, the replica that it was made of.

import { BackupError, defaultLimits, isStream, metadataGroup, type QueueRecord } from '../../../cluster/index.ts';
import { declarationOf } from '../../../node/backup/choice.ts';
import type { Source } from '../../../node/backup/site.ts';
import type { BackupSource } from '../../../node/http-answers/index.ts';
import type { ClientWorld } from '../actor.ts';
import type { WorkloadContext } from '../workload.ts';
import { askPatiently, fail, Interruption, type Request, sleep } from './requests.ts';

export const describeCluster = (context: WorkloadContext): Promise<BackupSource> =>
  askPatiently(context, ({ clusterId, metadata }) => ({
    cluster_id: clusterId,
    cluster_name: 'simulated',
    encrypted: false,
    restoring: false,
    rescued_logs: null,
    damaged: [],
    groups: [...metadata.placements()]
      .filter(([group, { state }]) => group !== metadataGroup && state !== 'new')
      .map(([group]) => ({ group, streams: isStream(metadata, group) })),
  }));

/** The catalog has only `records`, and without their limits, so that a copy stays as it was restored. */
export function createSource(context: WorkloadContext, backup: string, records: readonly QueueRecord[]): Source {
  const { world } = context;
  const queues = records.map(({ uid, shard, vhost, name, arguments: terms }) => ({
    uid,
    group: shard,
    vhost,
    name,
    auto_delete: false,
    arguments: {},
    ...('x-queue-type' in terms && { topic: name, arguments: { 'x-queue-type': 'stream' } }),
  }));
  const mayHaveEnded = new Map<string, (problem: string) => boolean>();
  const ask = async <T>(request: Request<T>) => {
    await sleep(context, context.between(0, context.oneIn(20) ? 1_000 : 20));
    return askPatiently(context, request);
  };
  return {
    cut: (request) =>
      ask(async ({ backups }) => {
        const watched = new Map(world.nodesToTry().map((node) => [node, watch(world, node, request.group)]));
        const cut = await backups.cut({ ...request, backup });
        if (cut !== null) mayHaveEnded.set(cut.cut, watched.get(cut.node) ?? watch(world, cut.node, request.group));
        return cut;
      }),
    page: (cut, page) =>
      ask(({ backups }) => backups.page(cut, page)).catch((error: unknown) => {
        if (!(error instanceof BackupError) || error.code !== 'ended') throw error;
        if (mayHaveEnded.get(cut.cut)!(error.message)) throw new Interruption(error.message);
        return fail(`a backup fails, though node ${cut.node} has kept its replica: ${error.message}`);
      }),
    records: (stream, from, end) => ask(({ backups }) => backups.records(stream, from, end)),
    pulls: async () => [],
    async catalog() {
      // All cuts exist now, and no message of them is read yet.
      await sleep(context, context.between(0, context.oneIn(2) ? 6_000 : 20));
      return { vhosts: [], queues, own_queues: [], shovel_starts: [], access_keys: [] };
    },
    definitions: async () => ({ queues: queues.map((row) => declarationOf({ ...row, messages: [] })) }),
  };
}

/** Returns a test whether a cut that this node makes now has a reason to end with this problem. */
function watch(world: ClientWorld, node: number, group: number): (problem: string) => boolean {
  const replica = world.replicaAt(node, group);
  const installations = replica?.installations;
  // The node's clock may run fast.
  const idleAt = world.clock.now() + defaultLimits.backup.idleMilliseconds / 2;
  return (problem) =>
    world.replicaAt(node, group) !== replica ||
    replica?.halted !== null ||
    replica.installations !== installations ||
    problem.includes('disk is nearly full') ||
    (problem.includes('silent') && world.clock.now() > idleAt);
}
