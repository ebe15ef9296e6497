// `warren backup`: takes, lists, checks and prunes backups.

import { thingsOf } from '../../backup/choice.ts';
import {
  findBackup,
  listBackups,
  type Manifest,
  manifestName,
  newBackupId,
  readContents,
} from '../../backup/manifest.ts';
import { Damage, objectsFolder, PieceWriter } from '../../backup/pieces.ts';
import { describeScope } from '../../backup/scopes.ts';
import type { ObjectStore } from '../../backup/stores/store.ts';
import { joinSurvivors } from '../../backup/survivors.ts';
import { takeBackup } from '../../backup/take.ts';
import { findDamage, prune } from '../../backup/upkeep.ts';
import { CommandExit } from '../../base/exit-codes.ts';
import { agesAllowed, readAge } from '../../base/quantities.ts';
import { printable } from '../../base/text.ts';
import { type Api, pathOf, readAddress } from '../api.ts';
import { type Reached, reach } from '../backup/http-site.ts';
import { scopeOf } from '../backup/scope-flags.ts';
import { inSession, type Session } from '../backup/session.ts';
import type { Call, Programs } from '../command.ts';
import { ApiRefusal, CommandError, usageError } from '../errors.ts';
import { bytesText, countOf, durationText } from '../format.ts';

/** A third of the shortest `backup.idle.seconds`. */
const keepMilliseconds = 6_000;
const cleanupMilliseconds = 10_000;

const summaryOf = ({ counts, bytes }: Manifest): string =>
  `${countOf(counts.messages, 'message')} in ${countOf(counts.queues, 'queue')}, ${countOf(counts.streams, 'stream')}, ${bytesText(bytes)}`;

const rowOf = ({ id, cluster, scope, began, ended, isWhole, key, counts, bytes, newBytes }: Manifest) => ({
  id,
  cluster: cluster.name,
  cluster_id: cluster.id,
  scope: scope ?? null,
  began: new Date(began).toISOString(),
  ended: new Date(ended).toISOString(),
  whole: isWhole,
  encrypted: key !== null,
  ...counts,
  bytes,
  new_bytes: newBytes,
});

export const backup: Programs = {
  '': async (call) => {
    const { printer, given, isJson } = call;
    if (given.has('plain') && given.has('key-file')) throw usageError('--plain and --key-file cannot be used together');
    const { manifest, missing } = await inSession(
      call,
      'stopped: no backup was created. Earlier backups are unchanged',
      (session) => take(call, session),
    );
    const { id, began, ended, newBytes } = manifest;
    if (isJson) printer.json({ ...rowOf(manifest), missing });
    else
      printer.line(
        `backup ${id}: ${summaryOf(manifest)}; wrote ${bytesText(newBytes)} in ${durationText((ended - began) / 1000)}`,
      );
    for (const one of missing) printer.note(`warren: the backup is incomplete: ${printable(one)}`);
    return missing.length === 0 ? CommandExit.done : CommandExit.no;
  },

  list: async (call) => {
    const { printer, words, isJson } = call;
    const { manifests, unreadable } = await inSession(call, 'stopped', ({ store }) => listBackups(store));
    if (isJson) printer.json(manifests.map(rowOf));
    else
      printer.table<Manifest>(
        [
          { title: 'backup', of: ({ id }) => id },
          { title: 'cluster', of: ({ cluster }) => `${cluster.name} ${cluster.id.slice(0, 8)}` },
          { title: 'scope', of: ({ scope }) => (scope === undefined ? 'everything' : describeScope(scope)) },
          { title: 'contents', of: summaryOf },
          { title: 'written', of: ({ newBytes }) => bytesText(newBytes) },
          { title: 'complete', of: ({ isWhole }) => (isWhole ? 'yes' : 'no') },
          { title: 'encrypted', of: ({ key }) => (key === null ? 'no' : 'yes') },
        ],
        manifests,
        `no backups in ${words[0]}`,
      );
    for (const { problem } of unreadable) printer.note(`warren: ${problem}`);
    return unreadable.length === 0 ? CommandExit.done : CommandExit.no;
  },

  verify: async (call) => {
    const { printer, given, isJson } = call;
    const results = await inSession(call, 'stopped', async (session) => {
      const results = [];
      for (const manifest of await backupsToVerify(session.store, given.text('backup')))
        results.push(await verify(session, manifest));
      return results;
    });
    const [first, ...others] = results.map(({ manifest, ...found }) => ({ ...rowOf(manifest), ...found }));
    if (isJson) printer.json({ ...first, others });
    for (const { manifest, damage, missing } of isJson ? [] : results) {
      const what = `backup ${manifest.id}${manifest.scope === undefined ? '' : ` of ${describeScope(manifest.scope)}`}`;
      const verdict =
        damage.length === 0
          ? `${what} is intact: ${summaryOf(manifest)}`
          : `${what} is damaged. Run "warren backup --full" to create a backup that does not reuse the damaged data`;
      for (const line of [verdict, ...damage, ...missing.map((one) => `the backup is incomplete: ${one}`)])
        printer.line(printable(line));
    }
    return results.every(({ damage, missing }) => damage.length + missing.length === 0)
      ? CommandExit.done
      : CommandExit.no;
  },

  prune: async (call) => {
    const { printer, given, isJson } = call;
    const text = given.text('keep-for');
    if (text === undefined && !given.has('keep'))
      throw usageError('backup prune: specify which backups to keep, such as --keep 7 or --keep-for 30d');
    const age = text === undefined ? Number.NEGATIVE_INFINITY : readAge(text);
    if (typeof age !== 'number') throw usageError(`invalid --keep-for '${text}': ${age ?? `expected ${agesAllowed}`}`);
    const [now, isDryRun] = [Date.now(), given.has('dry-run')];
    const rule = { keep: given.whole('keep', 1, 1, 1_000_000), since: now - age, now, isDryRun };
    const { removed, kept, bytes } = await inSession(
      call,
      'stopped: run the same command again to finish pruning',
      ({ store }) => prune(store, rule),
    );
    const idsOf = (manifests: readonly Manifest[]) => manifests.map(({ id }) => id);
    if (isJson) printer.json({ removed: idsOf(removed), kept: idsOf(kept), bytes, dry_run: isDryRun });
    else {
      for (const id of idsOf(removed)) printer.line(`${isDryRun ? 'would remove' : 'removed'} ${id}`);
      printer.line(
        `${countOf(kept.length, 'backup')} kept, ${bytesText(bytes)} ${isDryRun ? 'would be deleted' : 'deleted'}`,
      );
    }
    return CommandExit.done;
  },
};

/** Without an id: the latest backup of each cluster and scope, because a restore may take any of them. The latest one of everything comes first. */
async function backupsToVerify(store: ObjectStore, id: string | undefined): Promise<Manifest[]> {
  const { manifests, unreadable } = await listBackups(store);
  const latest = new Map(manifests.map((one) => [JSON.stringify([one.cluster.id, one.scope]), one]));
  const oldest = [...latest.values()].map((one) => one.id).sort()[0] ?? '';
  // These fail with the right error if the backup is missing or unreadable.
  const named = id ?? unreadable.find((one) => one.id > oldest)?.id;
  if (named !== undefined || manifests.length === 0) return [await findBackup(store, named)];
  return [...latest.values()].sort(
    (a, b) => Number(a.scope !== undefined) - Number(b.scope !== undefined) || b.began - a.began,
  );
}

async function verify({ store, key, reporter }: Session, manifest: Manifest) {
  try {
    const contents = await readContents(store, key, manifest);
    return { manifest, damage: await findDamage(store, thingsOf(contents), reporter), missing: contents.missing };
  } catch (error) {
    if (!(error instanceof Damage)) throw error;
    return { manifest, damage: [`the backup's table of contents is damaged: ${error.message}`], missing: [] };
  }
}

async function take(call: Call, session: Session) {
  const { api: find, given } = call;
  const scope = scopeOf(call);
  const { store, key, patience, reporter } = session;
  const first = await find();
  const others = given.text('survivors')?.split(',') ?? [];
  const apis = [first, ...others.map((address) => first.at(readAddress(address.trim(), '--survivors')))];
  const began = Date.now();
  const id = newBackupId(began);
  const named = (api: Api) => (error: unknown) => {
    if (others.length === 0 || !(error instanceof ApiRefusal)) throw error;
    const problem = error.message.startsWith(api.name) ? error.message : `${api.name}: ${error.message}`;
    throw new CommandError(
      `${problem}. If that node's log reports damaged data, run the backup again without that node: do not use ` +
        'its address in --http or --survivors',
    );
  };
  const nodes = await Promise.all(apis.map((api) => reach(api, patience, id).catch(named(api))));
  const [asked] = nodes as [Reached];
  const isRescue = nodes.length > 1 || asked.cluster.rescued_logs !== null;
  const { source, cluster } = isRescue ? joinSurvivors(nodes, reporter) : asked;
  if (cluster.encrypted && key === null && !given.has('plain'))
    throw usageError(
      'this cluster uses encryption at rest. Use --key-file to encrypt the backup, or --plain to write it unencrypted',
    );
  const writer = new PieceWriter(store, key, id, (bytes) => reporter.moved(bytes));
  // Cuts wait while others are read, or while the store is slow.
  const keep = (api: Api) => void api.answer(pathOf('backups', id), { method: 'PUT' }).catch(() => {});
  const keeping = setInterval(() => apis.forEach(keep), keepMilliseconds);
  try {
    const taken = await takeBackup({
      id,
      began,
      source,
      cluster,
      scope,
      store,
      writer,
      key,
      isFull: given.has('full'),
      reporter,
      now: Date.now,
    }).catch(async (error: unknown) => {
      await removeWritten(session, id, writer);
      throw error;
    });
    if (taken.missing.length === 0 && scope === null)
      await asked.source
        .noteComplete(began)
        .catch((error: Error) =>
          reporter.note(
            `the backup is complete, but the cluster's last-backup metric could not be updated: ${error.message}`,
          ),
        );
    return taken;
  } finally {
    clearInterval(keeping);
    await source.release();
  }
}

/** Removes what a failed backup has written, as far as that is quick. `warren backup prune` removes the rest. */
async function removeWritten({ reopen }: Session, id: string, writer: PieceWriter): Promise<void> {
  try {
    const store = reopen(AbortSignal.timeout(cleanupMilliseconds));
    // The write of the manifest may have failed only in its answer.
    await store.delete(manifestName(id));
    for (const name of writer.objects) await store.delete(`${objectsFolder}/${name}`);
  } catch {}
}
