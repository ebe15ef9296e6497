// `warren restore`: brings a backup, or a part of it, into a cluster.

import type { Wish } from '../../backup/choice.ts';
import type { Contents } from '../../backup/contents.ts';
import { findBackup, type Manifest, readContents } from '../../backup/manifest.ts';
import { Damage } from '../../backup/pieces.ts';
import { restore as run } from '../../backup/restore.ts';
import { covers, describeScope, guess, isVhost, rowsIn, rowsOf } from '../../backup/scopes.ts';
import type { ObjectStore } from '../../backup/stores/store.ts';
import { CommandExit } from '../../base/exit-codes.ts';
import type { BridgeRow, MetadataRow, QueueRow } from '../../base/saved-metadata.ts';
import { whyPaused } from '../../migration/definitions.ts';
import { pathOf } from '../api.ts';
import { askFirst, httpTarget } from '../backup/http-site.ts';
import { scopeOf } from '../backup/scope-flags.ts';
import { inSession } from '../backup/session.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { countOf } from '../format.ts';
import { readAgeLimit } from './topics.ts';

export const restore: Programs = {
  '': async (call) => {
    const { printer, given, isJson } = call;
    const asked = wishOf(call);
    const age = given.text('max-age');
    const maxAge = age === undefined ? null : readAgeLimit(age);
    const done = await inSession(
      call,
      'stopped: run the same command again to resume the restore',
      async ({ store, key, patience, reporter }) => {
        const { manifest, contents, skipped } = await chooseBackup(store, key, given.text('backup'), asked);
        if (skipped !== undefined)
          reporter.note(
            `the newer backup ${skipped} does not contain ${describeScope(asked)}, so an older backup is used`,
          );
        const wish: Wish | null = asked ?? manifest.scope ?? null;
        for (const one of contents.missing) reporter.note(`the backup was incomplete: ${one}`);
        const api = await call.api();
        await askFirst(api, patience, pathOf('whoami'));
        const restored = await run({
          cluster: manifest.cluster.id,
          isForced: given.has('force'),
          store,
          key,
          contents: { ...contents, metadata: contents.metadata.map(withRivalPaused) },
          target: httpTarget(api, patience),
          wish,
          maxAge,
          reporter,
          now: Date.now,
        });
        const bridges = rowsOf(wish === null ? contents.metadata : rowsIn(contents.metadata, wish), 'bridge');
        for (const why of bridges.flatMap((row) => pauseReason(row) ?? [])) reporter.note(why);
        return { ...restored, manifest, wish };
      },
    );
    const { manifest, wish, streams, queues, messages, isRepeated } = done;
    const from = `backup ${manifest.id}`;
    if (isJson) printer.json({ backup: manifest.id, streams, queues, messages, repeated: isRepeated });
    else if (isRepeated)
      printer.line(
        `${wish!.topic === undefined ? 'queue' : 'topic'} '${wish!.as ?? wish!.topic ?? wish!.queue}' has ` +
          `already been restored from ${from}, so nothing was added. To restore another copy, choose a new ` +
          'name with --as, or delete the existing copy first',
      );
    else
      printer.line(
        `restored from ${from}: the records of ${countOf(streams, 'stream')}, and ${countOf(messages, 'message')} in ${countOf(queues, 'queue')}`,
      );
    return CommandExit.done;
  },
};

/** Without an id: the latest backup that has what is asked for. */
async function chooseBackup(store: ObjectStore, key: Buffer | null, id: string | undefined, asked: Wish | null) {
  let last: Contents | undefined;
  let hint: string | null = null;
  let skipped: string | undefined;
  const read = async (manifest: Manifest) => {
    if (last?.id === manifest.id) return last;
    return (last = await readContents(store, key, manifest).catch((error: unknown) => {
      if (!(error instanceof Damage)) throw error;
      throw new CommandError(
        `backup ${manifest.id} is damaged, and nothing was changed: ${error.message}. Choose another backup with --backup`,
      );
    }));
  };
  const fits = async (manifest: Manifest) => {
    // The backup of a topic has its partitions.
    const mayHaveIt =
      covers(manifest.scope, asked) || (asked?.queue !== undefined && manifest.scope?.topic !== undefined);
    if (asked === null || !mayHaveIt) return mayHaveIt;
    const { metadata, streams } = await read(manifest);
    hint ??= guess(metadata, asked);
    const rows = rowsIn(metadata, asked);
    // A backup that was taken during a restore lacks the messages of what was being restored.
    const saved = new Set(streams.map(({ uid }) => uid));
    const isSaved = ({ uid, topic, hold }: QueueRow) => (topic === undefined ? hold === undefined : saved.has(uid));
    const hasIt = rows.length > 0 && (isVhost(asked) || rowsOf(rows, 'queue').every(isSaved));
    if (!hasIt && covers(manifest.scope, asked)) skipped ??= manifest.id;
    return hasIt;
  };
  const manifest = await findBackup(
    store,
    id,
    fits,
    () => `${describeScope(asked)}${hint === null ? '' : ` (${hint})`}`,
  );
  return { manifest, contents: await read(manifest), skipped };
}

function wishOf(call: Call): Wish | null {
  const [scope, as] = [scopeOf(call), call.given.text('as')];
  if (as === undefined) return scope;
  if (as === '') throw usageError('--as is empty. Check for an unset shell variable');
  if (as.startsWith('amq.')) throw usageError(`--as ${as}: names that begin with amq. are reserved`);
  if (scope === null || isVhost(scope)) throw usageError('--as requires --topic or --queue');
  return { ...scope, as };
}

/** Returns why a bridge must not start in the new cluster, or null. A shovel that ends after some messages continues if the backup has its count. */
function pauseReason({ definition, positions, ...bridge }: BridgeRow): string | null {
  const counted = positions?.position === undefined ? {} : { 'src-delete-after': 'never' };
  return definition && whyPaused({ ...bridge, value: { ...definition, ...counted } });
}

const withRivalPaused = (row: MetadataRow): MetadataRow =>
  row.kind === 'bridge' && pauseReason(row) !== null
    ? { ...row, definition: { ...row.definition, paused: true } }
    : row;
