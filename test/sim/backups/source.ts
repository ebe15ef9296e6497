// Takes a backup of the simulated cluster, in place of `node/doors/http/backup/backup-routes.ts`. The command is slow at times, so that logs and
// streams change after the cut. A cut may end only for a reason that the manual names.
//
// State owned: for each cut, the replicas that it was made of.

import { BackupError, defaultLimits, type GroupCut, metadataGroup } from '../../../cluster/index.ts';
import { type Manifest, newBackupId } from '../../../node/backup/manifest.ts';
import { PieceWriter } from '../../../node/backup/pieces.ts';
import { CutEnded, type Reporter, type Source } from '../../../node/backup/site.ts';
import type { ObjectStore } from '../../../node/backup/stores/store.ts';
import { takeBackup } from '../../../node/backup/take.ts';
import type { MetadataRow } from '../../../node/base/saved-metadata.ts';
import { metadataRows } from '../../../node/doors/http/backup/save-metadata.ts';
import type { ClientWorld } from '../actor.ts';
import type { WorkloadContext } from '../workload.ts';
import { askOnce, askPatiently, fail, type Request, sleep } from './requests.ts';

const keepMilliseconds = 6_000;

export const silent: Reporter = { progress() {}, moved() {}, note() {} };

/** `edit`: changes the metadata that the backup gets. */
export async function backUp(
  context: WorkloadContext,
  store: ObjectStore,
  edit = (rows: MetadataRow[]) => rows,
): Promise<Manifest> {
  const now = () => context.world.clock.wall();
  const began = now();
  const id = newBackupId(began).replace(/\w+$/, context.random.bytes(4).toString('hex'));
  let isRunning = true;
  const keep = () => void askOnce(context, ({ backups }) => backups.keep(id, isRunning));
  context.repeat(() => (isRunning ? keepMilliseconds : null), keep);
  try {
    const source = createSource(context, id, edit);
    const cluster_id = await askPatiently(context, ({ clusterId }) => clusterId);
    const cluster = {
      cluster_id,
      cluster_name: '',
      encrypted: false,
      restoring: false,
      rescued_logs: null,
      damaged: [],
      groups: [],
    };
    const writer = new PieceWriter(store, null, id, () => {});
    const job = {
      id,
      began,
      source,
      cluster,
      scope: null,
      store,
      writer,
      key: null,
      isFull: false,
      reporter: silent,
      now,
    };
    const { manifest, missing } = await takeBackup(job);
    return missing.length === 0 ? manifest : fail(`backup ${id} is incomplete: ${missing.join('; ')}`);
  } finally {
    isRunning = false;
    keep();
  }
}

function createSource(context: WorkloadContext, backup: string, edit: (rows: MetadataRow[]) => MetadataRow[]): Source {
  const { world } = context;
  const mayHaveEnded = new Map<string, (part: GroupCut, problem: string) => boolean>();
  const ask = async <T>(request: Request<T>) => {
    await sleep(context, context.between(0, context.oneIn(20) ? 1_000 : 20));
    return askPatiently(context, request);
  };
  const read = <T>(part: GroupCut, request: Request<T>) =>
    ask(request).catch((error: unknown) => {
      if (!(error instanceof BackupError) || error.code !== 'ended') throw error;
      if (mayHaveEnded.get(part.cut)!(part, error.message)) throw new CutEnded(error.message);
      return fail(`a backup fails, though node ${part.node} has kept its replica: ${error.message}`);
    });
  return {
    cut: (scope) =>
      ask(async ({ backups, metadata, node: coordinator }) => {
        const groups = [metadataGroup, ...Array.from(metadata.placements(), ([group]) => group)];
        const watched = new Map(
          world.nodesToTry().flatMap((node) => groups.map((group) => [`${node} ${group}`, watch(world, node, group)])),
        );
        const cut = await backups.cut(backup, scope);
        mayHaveEnded.set(cut.metadata.cut, ({ node, group }, problem) =>
          [`${node} ${group}`, `${coordinator} ${metadataGroup}`].some((key) => watched.get(key)?.(problem) ?? true),
        );
        return cut;
      }),
    async metadata(part, vhost = undefined) {
      const rows = await read(part, async ({ backups }) => [
        ...metadataRows(await backups.metadata(part), vhost ?? null, null),
      ]);
      // No message is read yet.
      await sleep(context, context.between(0, context.oneIn(2) ? 6_000 : 20));
      return edit(JSON.parse(JSON.stringify(rows)));
    },
    page: (part, page) => read(part, ({ backups }) => backups.page(part, page)),
    records: (part, stream, from, end) => read(part, ({ backups }) => backups.records(part, stream, from, end)),
    release: async () => void (await askOnce(context, ({ backups }) => backups.keep(backup, false).then(() => null))),
  };
}

/** Returns a test whether a copy that this node makes now has a reason to end with this problem. */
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
    (problem.includes('backup was idle') && world.clock.now() > idleAt);
}
