// The cluster of a backup or a restore, through the management API of one address. Every request can be repeated, and is while its failure may pass.
//
// State owned: none.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Source, Target } from '../../backup/site.ts';
import type { Survivor } from '../../backup/survivors.ts';
import { backupHeader, bytesHeader, lastBackupParameter, lastRestoreParameter } from '../../base/backup-parameters.ts';
import type {
  BackupCatalog,
  BackupCut,
  BackupPulls,
  BackupSource,
  Definitions,
  Imported,
  RestoreBridges,
  RestoredKey,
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
const importMilliseconds = 600_000;
const pauseMillisecondsMax = 2_000;
const noContent = 204;
const tooManyRequests = 429;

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

/** Null if the node answers that there is no such thing. */
const unlessAbsent = <T>(asked: Promise<T>): Promise<T | null> =>
  asked.catch((error: unknown) => {
    if (error instanceof ApiRefusal && error.status === 404) return null;
    throw error;
  });

interface HttpSource extends Source {
  /** Tells the cluster when its last whole backup began. */
  noteWhole(began: number): Promise<void>;
}

export interface Reached extends Survivor {
  readonly source: HttpSource;
}

const foreign = ({ name }: Api) =>
  new CommandError(
    `${name} gave an answer that is not from a node, or is cut off: check what lies between, and run the command again`,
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

/** The query for the definitions of a cluster that another one is to replace. */
const wholeExport = { secrets: 'true', whole: 'true' };

async function readDefinitions(api: Api, ask: Ask, query = {}): Promise<Definitions> {
  const { value } = await ask(pathOf('definitions'), { query });
  if (!Array.isArray(Object(value).queues)) throw foreign(api);
  return value as Definitions;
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
  const askOwn = (route: string, question: Question = {}) =>
    fromNode(api, ask)(pathOf('backups', backup, route), question);
  return {
    cut: async (body) => (await askOwn('cuts', { method: 'POST', body })).value as BackupCut | null,
    page: async ({ node, cut }, page) => (await askOwn('pages', { query: { node, cut, page } })).bytes,
    async records(stream, from, end) {
      const { status, bytes, headers } = await askOwn('records', { query: { stream, from, end } });
      if (status === noContent) return null;
      return { blocks: [bytes], next: Number(headers['warren-next']), isLost: 'warren-lost' in headers };
    },
    pulls: async () => ((await askOwn('pulls')).value as BackupPulls).pulls,
    catalog: async () => (await askOwn('catalog')).value as BackupCatalog,
    definitions: () => readDefinitions(api, ask, wholeExport),
    async noteWhole(began) {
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
    describe: () => askOwn<RestoreSite>(''),
    running: async () => (await askOwn<RestoreRun>('/run')).running,
    setRunning: async (body) => (await askOwn<RestoreRun>('/run', { method: 'PUT', body })).running,
    async endRunning(restored) {
      if (restored !== undefined) await note(lastRestoreParameter, restored);
      await askOwn('/run', { method: 'DELETE' });
    },
    definitions: () => readDefinitions(api, ask),
    async define(body) {
      const { value } = await ask(pathOf('definitions'), {
        method: 'POST',
        query: { spare: 'true' },
        body,
        milliseconds: importMilliseconds,
      }).catch((error: unknown) => {
        // A restore cannot follow the node's advice to skip items.
        if (error instanceof ApiRefusal) error.message = error.message.replace(/; \?skip=unsupported .*$/, '');
        throw error;
      });
      const { skipped, warnings = [] }: Imported = Object(value);
      if (!Array.isArray(skipped)) throw foreign(api);
      return [...skipped.map((one) => `left out: ${one}`), ...warnings];
    },
    has: async (kind, vhost, name) => (await unlessAbsent(ask(pathOf(`${kind}s`, vhost, name)))) !== null,
    ownQueues: async () => (await askOwn<RestoreBridges>('/bridges')).own_queues,
    continuePull: ({ group: _, ...body }) => post('pulls', { body }),
    addKey: async (body) => (await post<RestoredKey>('access-keys', { body })).usable,
    step: (name, body) => post<RestoreState>('steps', { query: { ...name }, body }),
    async load(name, after, body) {
      const headers = { 'content-type': 'application/octet-stream' };
      return (await post<RestorePosition>('data', { query: { ...name, after }, body, headers })).position;
    },
    setOffsets: (vhost, group, protocolType, offsets) =>
      post('offsets', { body: { vhost, group, protocol_type: protocolType, offsets } }),
    subscriptions: async (vhost, group) =>
      (await post<RestoreSubscriptions>('subscriptions', { body: { vhost, group } })).topics,
    setMaxAge: (vhost, stream, milliseconds) => post('max-age', { body: { vhost, stream, milliseconds } }),
  };
}
