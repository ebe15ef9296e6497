// `warren restore`: brings a backup, or a part of it, into a cluster.

import type { Wish } from '../../backup/choice.ts';
import { findBackup, readContents } from '../../backup/manifest.ts';
import { Damage } from '../../backup/pieces.ts';
import { restore as run } from '../../backup/restore.ts';
import { CommandExit } from '../../base/exit-codes.ts';
import { whyPaused, withRivalsPaused } from '../../migration/definitions.ts';
import { pathOf } from '../api.ts';
import { askFirst, httpTarget } from '../backup/http-site.ts';
import { inSession } from '../backup/session.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { countOf } from '../format.ts';
import { readAgeLimit } from './topics.ts';

export const restore: Programs = {
  '': async (call) => {
    const { printer, given, isJson } = call;
    const wish = wishOf(call);
    const age = given.text('max-age');
    const maxAge = age === undefined ? null : readAgeLimit(age);
    const done = await inSession(
      call,
      'stopped: the same command continues the restore',
      async ({ store, key, patience, reporter }) => {
        const manifest = await findBackup(store, given.text('backup'));
        const contents = await readContents(store, key, manifest).catch((error: unknown) => {
          throw error instanceof Damage
            ? new CommandError(
                `backup ${manifest.id} is damaged, and nothing was changed: ${error.message}. Choose another backup with --backup`,
              )
            : error;
        });
        for (const one of contents.missing) reporter.note(`the backup was not whole: ${one}`);
        const definitions = withRivalsPaused(contents.definitions) as typeof contents.definitions;
        const api = await call.api();
        await askFirst(api, patience, pathOf('whoami'));
        const restored = await run({
          id: contents.id,
          cluster: manifest.cluster.id,
          isForced: given.has('force'),
          store,
          key,
          contents: { ...contents, definitions },
          target: httpTarget(api, patience),
          wish,
          maxAge,
          reporter,
          now: Date.now,
        });
        const paused = (contents.definitions.parameters ?? []).flatMap((one) => whyPaused(one) ?? []);
        for (const why of wish === null ? paused : []) reporter.note(why);
        return { ...restored, manifest };
      },
    );
    const { manifest, streams, queues, messages, isRepeated } = done;
    const from = `backup ${manifest.id}`;
    if (isJson) printer.json({ backup: manifest.id, streams, queues, messages, repeated: isRepeated });
    else if (isRepeated)
      printer.line(
        `${wish!.kind} '${wish!.as}' was restored from ${from} before, and got nothing again. For another copy use --as, or delete it first`,
      );
    else
      printer.line(
        `restored from ${from}: the records of ${countOf(streams, 'stream')}, and ${countOf(messages, 'message')} in ${countOf(queues, 'queue')}`,
      );
    return CommandExit.done;
  },
};

function wishOf({ given, vhost }: Call): Wish | null {
  const [topic, queue, as] = [given.text('topic'), given.text('queue'), given.text('as')];
  if (topic !== undefined && queue !== undefined) throw usageError('--topic and --queue: give one of them');
  const name = topic ?? queue;
  if (name === '' || as === '') throw usageError('a name is empty: is a variable unset?');
  if (as?.startsWith('amq.')) throw usageError(`--as ${as}: names that begin with amq. are the broker's own`);
  if (name !== undefined) return { kind: topic === undefined ? 'queue' : 'topic', vhost, name, as: as ?? name };
  if (as !== undefined || given.has('vhost'))
    throw usageError(`--${as === undefined ? 'vhost' : 'as'} needs --topic or --queue`);
  return null;
}
