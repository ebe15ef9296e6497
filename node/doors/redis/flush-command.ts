// FLUSHDB. It deletes the lists, streams and locks that Redis clients have created in the selected database, and nothing of other protocols.
// PURE, without state.
//
//   list the locks, page by page → list the queues and streams → check every permission → delete, some keys at a time

import type { BrokerError } from '../../base/errors.ts';
import type { ListRequest } from '../../broker/lists/api.ts';
import { suffixOfQueue } from './databases.ts';
import { errorText, syntaxError } from './errors.ts';
import type { Call, Client, Command, Done } from './service.ts';
import { optionOf, type Words } from './words.ts';

/** Keys that are deleted in one step. Its lists are deleted atomically if they share a shard. */
const keysPerStep = 1_000;

const noPermission =
  'NOPERM FLUSHDB deleted nothing: the user may not delete every key of this database. It needs the read permission on all lists and locks, and the configure permission on all streams';

function flush([mode, surplus]: Words, client: Client, done: Done): void {
  if (surplus !== undefined || !/^(A?SYNC)?$/.test(optionOf(mode)) || mode?.length === 0) throw syntaxError();
  const isSelected = (name: string) => suffixOfQueue(name) === client.login.keySuffix;
  findLocks(client, [], done, (locks) =>
    client.login.lists!.ownNames((outcome) => {
      if (!outcome.ok) return done(errorText(outcome.error));
      const requests = [
        ...outcome.value.filter(isSelected).map((name): ListRequest => ({ kind: 'delete', keys: [name], ifOwn: true })),
        ...locks.filter(isSelected).map((name): ListRequest => ({ kind: 'unlock', keys: [name], token: null })),
      ];
      for (const request of requests) {
        const refusal = client.login.lists!.refusal(request);
        // The usual error would name a key that the user may not see.
        if (refusal !== null) return done(refusal.code === 'access-refused' ? noPermission : errorText(refusal));
      }
      deleteKeys(client, requests, done);
    }),
  );
}

/** `onUnfit`: called instead of failing if a queue cannot be used as a list, for example because it has an exclusive consumer. */
type Step = Omit<Call, 'reply'> & { readonly onUnfit?: () => void };

/** Runs the calls. Then it continues with `next` in a later turn, or reports the first error. */
function runCalls(client: Client, calls: readonly Step[], done: Done, next: () => void): void {
  let problem: BrokerError | null = null;
  const failOf =
    ({ onUnfit }: Step) =>
    (error: BrokerError) => {
      if (onUnfit !== undefined && error.code === 'wrong-type') onUnfit();
      else problem ??= error;
    };
  const finish = () => {
    if (client.login.lists === null) return;
    if (problem === null) next();
    else done(errorText(problem));
  };
  client.ask([
    ...calls.map((call) => ({ ...call, fail: failOf(call), reply() {} })),
    { requests: [], reply: () => void client.host.after(0, finish) },
  ]);
}

function findLocks(
  client: Client,
  found: readonly string[],
  done: Done,
  next: (names: readonly string[]) => void,
): void {
  let page = '';
  const call = {
    requests: [{ kind: 'lockNames', keys: [found.at(-1) ?? ''] } as const],
    takeBytes: (bytes: Buffer) => void (page = bytes.toString()),
  };
  runCalls(client, [call], done, () =>
    page === '' ? next(found) : findLocks(client, found.concat(page.split('\n')), done, next),
  );
}

function deleteKeys(client: Client, requests: readonly ListRequest[], done: Done): void {
  if (requests.length === 0) {
    client.writer.status('OK');
    return done(null);
  }
  const { delete: deletions, unlock = [] } = Object.groupBy(requests.slice(0, keysPerStep), ({ kind }) => kind);
  // Only a transaction of its own finds a lock whose name a queue of another shard has taken.
  const calls = unlock.map((request): Step => ({ requests: [request] }));
  const next = () => deleteKeys(client, requests.slice(keysPerStep), done);
  if (deletions === undefined) return runCalls(client, calls, done, next);
  // One unfit queue fails the whole transaction. It is left to its other protocol, and the remaining keys are deleted one by one.
  let singles: Step[] | null = null;
  const onUnfit = () => (singles = deletions.map((request) => ({ requests: [request], onUnfit() {} })));
  calls.push({ requests: deletions, isDivisible: true, onUnfit });
  runCalls(client, calls, done, () => (singles === null ? next() : runCalls(client, singles, done, next)));
}

export const flushCommand: Command = { arity: -1, alone: flush };
