// The routes by which a cluster remembers a full restore until that has ended. Of commands that begin at once, all get the run of the first. No state.

import { isRestoreRunning, type MetadataView, runningRestoreParameter } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import { RestoreRun, type RunningRestore } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';

const place = { vhost: null, component: '', name: runningRestoreParameter };
const runBody = f.exactObject({
  backup: f.shortText,
  began: f.wholeNumber(),
  isAlone: f.boolean,
  queuesDone: f.nullish(f.wholeNumber(0), 0),
});

/** Another request was faster. */
function ignoreRival(error: unknown): void {
  if (!(error instanceof BrokerError) || error.code !== 'not-found') throw error;
}

const storedIn = ({ parameters }: MetadataView) => parameters.parameter(null, '', place.name)?.value ?? null;

export const runIn = (metadata: MetadataView): RunningRestore | null =>
  isRestoreRunning(metadata) ? (storedIn(metadata) as RunningRestore) : null;

export function runRoutes({ admin }: Context): Route[] {
  const { metadata } = admin;
  const read = async () => {
    await admin.restoring.begin();
    return runIn(metadata);
  };
  return [
    route(
      'GET',
      'restore/run',
      { about: 'Returns the full restore that is in progress, if any.', answers: { 200: RestoreRun } },
      async () => ok({ running: await read() }),
    ),
    route(
      'PUT',
      'restore/run',
      {
        about: 'Marks a full restore as started. If that restore is already running, saves its progress instead.',
        body: runBody,
        answers: { 200: RestoreRun },
      },
      async (request) => {
        const value = await request.body();
        const running = await read();
        const isFurther = running?.began === value.began && value.queuesDone >= (running.queuesDone ?? 0);
        if (value.isAlone ? isFurther : running === null)
          await admin
            .change(request, { kind: 'setParameter', ...place, value, isChecked: true, expects: storedIn(metadata) })
            .catch(ignoreRival);
        return ok({ running: await read() });
      },
    ),
    route(
      'DELETE',
      'restore/run',
      { about: 'Marks the full restore as finished.', answers: whenDone },
      async (request) => {
        await admin.change(request, { kind: 'clearParameter', ...place }).catch(ignoreRival);
        return done;
      },
    ),
  ];
}
