// The cluster of a backup or a restore, through the management API of one address. Every request can be repeated, and is while its failure may pass.
//
// State owned: none.

import { setTimeout as sleep } from 'node:timers/promises';
import { CutEnded, type Source, type Target } from '../../backup/site.ts';
import type { Survivor } from '../../backup/survivors.ts';
import { backupHeader, bytesHeader, lastBackupParameter, lastRestoreParameter } from '../../base/backup-parameters.ts';
import type { MetadataRow } from '../../base/saved-metadata.ts';
import type {
  BackupCut,
  BackupSource,
  RestoreNotes,
  RestorePosition,
  RestoreRun,
  RestoreSite,
  RestoreState,
  RestoreSubscriptions,
} from '../../http-answers/index.ts';
import { type Answer, type Api, pathOf, type Question } from '../api.ts';
import { ApiRefusal, CommandError, isTransient } from '../errors.ts';

export interface Patience {
  /** How long a request is repeated. */
  readonly milliseconds: number;
  readonly signal: AbortSignal;
  /** Called at the first failure of a request. */
  onRetry(problem: string): void;
}

type Ask = (path: string, question?: Question) => Promise<Answer>;

const requestMilliseconds = 120_000;
const releaseMilliseconds = 10_000;
const pauseMillisecondsMax = 2_000;
const noContent = 204;
const gone = 410;
const tooManyRequests = 429;
const ignore = () => {};

function patient(api: Api, { milliseconds, signal, onRetry }: Patience): Ask {
  return async (path, question = {}) => {
    let until = Number.POSITIVE_INFINITY;
    for (let pause = 50; ; pause = Math.min(2 * pause, pauseMillisecondsMax)) {
      signal.throwIfAborted();
      try {
        return await api.ask(path, { milliseconds: requestMilliseconds, ...question });
      } catch (error) {
        signal.throwIfAborted();
        const isBusy = error instanceof ApiRefusal && error.status === tooManyRequests;
        if ((!isTransient(error) && !isBusy) || performance.now() >= until) throw error;
        if (!Number.isFinite(until) && !isBusy) onRetry((error as Error).message);
        until = Math.min(until, performance.now() + milliseconds);
      }
      await sleep(pause, null, { signal }).catch(() => {});
    }
  };
}

interface HttpSource extends Source {
  /** Tells the cluster when its last complete backup of everything began. */
  noteComplete(began: number): Promise<void>;
}

export interface Reached extends Survivor {
  readonly source: HttpSource;
}

const foreign = ({ name }: Api) =>
  new CommandError(
    `the response from ${name} is truncated or did not come from a Warren node. Check any proxy or load ` +
      'balancer in between, and run the command again',
  );

/** For the routes of backups and restores, which mark their answers. */
const fromNode =
  (api: Api, ask: Ask): Ask =>
  async (path, question) => {
    const answer = await ask(path, question);
    const { status, headers, bytes, value } = answer;
    const isWhole = bytesHeader in headers ? headers[bytesHeader] === `${bytes.length}` : value !== null;
    if (!(backupHeader in headers) || (!isWhole && status !== noContent)) throw foreign(api);
    return answer;
  };

const binary = { 'content-type': 'application/octet-stream' };

function rowsIn({ bytes }: Answer): MetadataRow[] {
  const rows: MetadataRow[] = [];
  for (let start = 0, end = 0; start < bytes.length; start = end + 1) {
    end = bytes.indexOf('\n', start);
    rows.push(JSON.parse(bytes.toString('utf8', start, end)));
  }
  return rows;
}

/** For the first request of a command: a wrong address fails at once, but a node that cannot answer now is asked again. */
export function askFirst(api: Api, patience: Patience, path: string, question?: Question): Promise<Answer> {
  patience.signal.addEventListener('abort', () => api.close());
  return api.ask(path, question).catch((error: unknown) => {
    if (!(error instanceof ApiRefusal && isTransient(error))) throw error;
    return patient(api, patience)(path, question);
  });
}

/** Begins a backup at a node. */
export async function reach(api: Api, patience: Patience, backup: string): Promise<Reached> {
  const ask = fromNode(api, (path, question) => askFirst(api, patience, path, question));
  const cluster = (await ask(pathOf('backups', backup), { method: 'PUT' })).value as BackupSource;
  return { name: api.name, source: httpSource(api, patience, backup), cluster };
}

function httpSource(api: Api, patience: Patience, backup: string): HttpSource {
  const ask = patient(api, patience);
  const askOwn = (route: string, question: Question) =>
    fromNode(api, ask)(pathOf('backups', backup, route), question).catch((error: unknown) => {
      throw error instanceof ApiRefusal && error.status === gone ? new CutEnded(error.message) : error;
    });
  return {
    cut: async (scope) => (await askOwn('cuts', { method: 'POST', body: scope ?? {} })).value as BackupCut,
    metadata: async (part, vhost) => rowsIn(await askOwn('metadata', { query: { ...part, vhost } })),
    page: async (part, page) => (await askOwn('pages', { query: { ...part, page } })).bytes,
    async records(part, stream, from, end) {
      const { bytes, headers } = await askOwn('records', { query: { ...part, stream, from, end } });
      return { blocks: [bytes], next: Number(headers['warren-next']), isLost: 'warren-lost' in headers };
    },
    // The nodes release the cuts anyway after `backup.idle.seconds`.
    release: () =>
      api
        .answer(pathOf('backups', backup), { method: 'DELETE', milliseconds: releaseMilliseconds })
        .then(ignore, ignore),
    async noteComplete(began) {
      await ask(pathOf('global-parameters', lastBackupParameter), {
        method: 'PUT',
        body: { value: { id: backup, time: began } },
      });
    },
  };
}

export function httpTarget(api: Api, patience: Patience): Target {
  const ask = patient(api, patience);
  const askOwn = async <T>(route: string, question: Question = {}) =>
    (await fromNode(api, ask)(`/api/restore${route}`, question)).value as T;
  const note = (name: string, value: string) =>
    ask(pathOf('global-parameters', name), { method: 'PUT', body: { value } });
  const post = <T>(route: string, question: Question) => askOwn<T>(`/${route}`, { method: 'POST', ...question });
  return {
    async user() {
      const { name } = Object((await ask(pathOf('whoami'))).value);
      if (typeof name !== 'string') throw foreign(api);
      return name;
    },
    describe: (vhost) => askOwn<RestoreSite>('', { query: { vhost } }),
    running: async () => (await askOwn<RestoreRun>('/run')).running,
    setRunning: async (body) => (await askOwn<RestoreRun>('/run', { method: 'PUT', body })).running,
    async endRunning(restored) {
      if (restored !== undefined) await note(lastRestoreParameter, restored);
      await askOwn('/run', { method: 'DELETE' });
    },
    metadata: async (vhost) => rowsIn(await fromNode(api, ask)('/api/restore/metadata', { query: { vhost } })),
    addMetadata: async (batch) =>
      (await post<RestoreNotes>('metadata', { body: Buffer.from(JSON.stringify(batch)), headers: binary })).notes,
    step: (name, body) => post<RestoreState>('steps', { query: { ...name }, body }),
    async load(name, after, body) {
      return (await post<RestorePosition>('data', { query: { ...name, after }, body, headers: binary })).position;
    },
    setOffsets: (vhost, group, protocolType, offsets) =>
      post('offsets', { body: { vhost, group, protocol_type: protocolType, offsets } }),
    subscriptions: async (vhost, group) =>
      (await post<RestoreSubscriptions>('subscriptions', { body: { vhost, group } })).topics,
    setMaxAge: (vhost, stream, milliseconds) => post('max-age', { body: { vhost, stream, milliseconds } }),
  };
}
