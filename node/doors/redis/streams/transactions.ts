// Runs MULTI and EXEC with commands on streams. The requests of these commands are planned and committed together; then each command writes its reply.
// No state.
//
// Keys and locks are not in the stream groups. Commands on them run in their turn, after the commit of the stream commands before them.

import { BrokerError, ignoreOwnError } from '../../../base/errors.ts';
import type { PlannedCommand, PlannedRequest, Steps } from '../../../broker/entries/api.ts';
import type { Call, Client } from '../service.ts';

/** Returns the calls to make for those of the transaction. */
export function transactionCalls(client: Client, calls: readonly Call[]): Call[] {
  const shared: Steps = { error: null };
  if (!client.login.entries.commitsAtomically) return calls.map((call) => ({ ...call, steps: shared }));
  return segmentsOf(calls).flatMap((segment) => {
    let committed: Promise<void> | undefined;
    const commit = () => (committed ??= commitCalls(client, own, shared));
    const own: Call[] = segment.map((call) =>
      withoutLaterStreams(client, { ...call, steps: new CallSteps(shared), commit }),
    );
    return own;
  });
}

/** EXISTS and TYPE can run after the commit, and must not see a stream that a later command has created. */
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

/** Later commands on a stream must not be committed before a command that deletes or locks its key. */
function segmentsOf(calls: readonly Call[]): Call[][] {
  const lastUses = new Map(calls.flatMap(({ streams = [] }, at) => streams.map((key) => [key, at] as const)));
  const segments: Call[][] = [[]];
  for (const [at, call] of calls.entries()) {
    segments.at(-1)!.push(call);
    if (call.requests.some(({ kind, keys }) => kind !== 'type' && (lastUses.get(keys[0]!) ?? 0) > at))
      segments.push([]);
  }
  return segments;
}

async function commitCalls(client: Client, calls: readonly Call[], shared: Steps): Promise<void> {
  const commands: PlannedCommand[] = [];
  const earlier: PlannedRequest[] = [];
  try {
    for (const { plan, steps } of calls) {
      if (plan === undefined) continue;
      const planned = plan(earlier);
      const requests = planned instanceof Promise ? await planned.catch(ignoreOwnError) : planned;
      commands.push({ steps: steps!, requests });
      for (const request of requests) earlier.push(request);
    }
    await client.login.entries.commit(commands);
  } catch (error) {
    if (error instanceof BrokerError) shared.error ??= error;
    throw error;
  }
}
