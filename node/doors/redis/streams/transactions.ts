// Runs MULTI and EXEC with commands on streams. The requests of these commands are planned and committed together; then each command writes its reply.
// No state.
//
// The existence of a stream is metadata, which a commit cannot change. So DEL is a step of the commit only if a later command creates the stream again:
// the step then clears the stream. Locks, lists and channels are not in the stream groups, and their commands run after the commit.

import { BrokerError, ignoreOwnError } from '../../../base/errors.ts';
import type { PlannedCommand, PlannedRequest, Steps } from '../../../broker/entries/api.ts';
import { keyOfQueue } from '../databases.ts';
import { asAbort, errorText, Refusal } from '../errors.ts';
import type { Call, Client } from '../service.ts';

/** Returns the calls that write the reply of EXEC. */
export function transactionCalls(client: Client, calls: readonly Call[]): Call[] {
  const shared: Steps = { error: null };
  if (!client.login.entries.commitsAtomically)
    return [
      { requests: [], reply: (writer) => writer.array(calls.length) },
      ...calls.map((call) => ({ ...call, steps: shared })),
    ];
  const lastCreations = new Map(calls.map(({ creates }, at) => [creates, at]));
  const own = calls.map((given, at) => {
    const call = { ...given, steps: new CallSteps(shared) };
    const kind = call.requests[0]?.kind;
    if (kind === 'delete') return withClearedStreams(call, (key) => (lastCreations.get(key) ?? 0) > at);
    return kind === 'type' ? withoutLaterStreams(client, call) : call;
  });
  return [committingCall(client, own, shared), ...own];
}

/** Commits the transaction and begins its reply. All other calls wait for this one, so none of them runs if the commit fails. */
function committingCall(client: Client, calls: readonly Call[], shared: Steps): Call {
  const { host } = client;
  const fail = (error: unknown) => {
    if (!(error instanceof BrokerError || error instanceof Refusal)) throw error;
    shared.error ??= error instanceof Refusal ? new BrokerError('precondition-failed', error.message) : error;
  };
  return {
    requests: [],
    isOfStreams: true,
    company: { name: null, key: null },
    steps: shared,
    covers: calls.length,
    // The other calls tell whether the transaction changes anything.
    onlyReads: true,
    begin: (ready) =>
      void commitCalls(client, calls).then(
        () => host.attempt(ready),
        (error) =>
          host.attempt(() => {
            fail(error);
            ready();
          }),
      ),
    reply(writer) {
      if (shared.error?.code === 'precondition-failed') throw new Refusal(asAbort(errorText(shared.error)));
      writer.array(calls.length);
    },
  };
}

/** Moves the keys of a DEL that a later command creates again into the commit. */
function withClearedStreams(call: Call, isCreatedLater: (key: string) => boolean): Call {
  const cleared = [...new Set(call.requests.map(({ keys }) => keys[0]!).filter(isCreatedLater))];
  return {
    ...call,
    requests: call.requests.filter(({ keys }) => !isCreatedLater(keys[0]!)),
    plan: () => cleared.map((key) => ({ key, use: 'delete', request: { kind: 'clear' } })),
    reply(writer, answer, list) {
      const existed = cleared.filter((key) => !call.steps!.planned!.absent.has(key));
      call.reply(writer, (answer ?? 0) + existed.length, list);
    },
  };
}

/** EXISTS and TYPE run after the commit, and must not see a stream that only a later command has created. */
function withoutLaterStreams({ login }: Client, call: Call): Call {
  const { requests, steps } = call;
  if (requests[0]?.kind !== 'type') return call;
  return {
    ...call,
    plan: () => requests.map(({ keys }) => ({ key: keys[0]!, use: 'see' })),
    reply(writer, answer, list) {
      const later = requests.filter((one) => steps!.planned?.absent.has(one.keys[0]!) && login.lists?.isOfStream(one));
      call.reply(writer, later.length === requests.length ? 0 : Math.max(0, answer! - later.length), list);
    },
  };
}

/** Each call has its own planned results, and all share the error. */
class CallSteps implements Steps {
  readonly #shared: Steps;

  constructor(shared: Steps) {
    this.#shared = shared;
  }

  get error(): BrokerError | null {
    return this.#shared.error;
  }
  set error(error: BrokerError | null) {
    this.#shared.error = error;
  }
}

/** Returns why the commands that run after the commit would make the transaction non-atomic, or null. */
function conflictOf({ login }: Client, calls: readonly Call[]): string | null {
  const named = new Set(calls.flatMap(({ streams = [] }) => streams));
  if (named.size === 0) return null;
  const createdLater = new Set<string | undefined>();
  for (const { requests, creates } of calls.toReversed()) {
    for (const request of requests) {
      const [{ kind }, key] = [request, request.keys[0]!];
      if (kind === 'delete' && (named.has(key) || login.lists?.isOfStream(request)))
        return `the transaction contains stream commands, so it cannot also delete the stream '${keyOfQueue(key)}': send DEL separately`;
      if (kind !== 'type' && createdLater.has(key))
        return `the transaction uses the key '${keyOfQueue(key)}' as a lock and as a stream: give the stream another name`;
    }
    createdLater.add(creates);
  }
  return null;
}

async function commitCalls(client: Client, calls: readonly Call[]): Promise<void> {
  // Not checked when EXEC arrives: earlier commands of the pipeline may still create or delete a stream then.
  const conflict = conflictOf(client, calls);
  if (conflict !== null) throw new BrokerError('precondition-failed', conflict);
  const commands: PlannedCommand[] = [];
  const earlier: PlannedRequest[] = [];
  for (const { plan, steps } of calls) {
    if (plan === undefined) continue;
    const planned = plan(earlier);
    const requests = planned instanceof Promise ? await planned.catch(ignoreOwnError) : planned;
    commands.push({ steps: steps!, requests });
    for (const request of requests) earlier.push(request);
  }
  await client.login.entries.commit(commands);
}
