// The web UI sessions that users have signed out of. A session is a signed cookie that every node accepts, so every node must know of a sign-out.
//
// The list is a global parameter in the metadata. It therefore survives restarts, and reaches nodes that were down.
//
// State owned: this node's sign-outs that are not in the metadata yet.

import { type Clock, type Cluster, isInForce, ResultCode } from '../../cluster/index.ts';

export const signOutsParameter = 'web_ui_sign_outs';
/** A session ends this long after its start, so its sign-out is not needed any longer. */
export const sessionMillisecondsMax = 24 * 3_600_000;
/** Bounds the size of the parameter, which each sign-out rewrites. */
export const signOutsMax = 1_000;
const retryMilliseconds = 250;

export interface SessionId {
  readonly id: string;
  /** Milliseconds since 1970. */
  readonly openedAt: number;
}

type Stored = {
  /** All sessions that began at or before this time have ended. It rises when the list overflows, so that no sign-out is forgotten. */
  readonly endedUpTo: number;
  /** The start time of each session, by its id. */
  readonly sessions: Readonly<Record<string, number>>;
};

export class SignOuts {
  readonly #cluster: Pick<Cluster, 'metadata' | 'changeMetadata'>;
  readonly #clock: Pick<Clock, 'after' | 'wall'>;
  readonly #pending = new Map<string, { readonly openedAt: number; readonly stored: () => void }>();
  #isWriting = false;

  constructor(cluster: Pick<Cluster, 'metadata' | 'changeMetadata'>, clock: Pick<Clock, 'after' | 'wall'>) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  has({ id, openedAt }: SessionId): boolean {
    const { endedUpTo, sessions } = parse(this.#value());
    return openedAt <= endedUpTo || Object.hasOwn(sessions, id) || this.#pending.has(id);
  }

  /** Ends the session on this node at once. Resolves when all nodes reject the session; without a quorum, this node retries until they do. */
  add({ id, openedAt }: SessionId): Promise<void> {
    return new Promise((stored) => {
      this.#pending.set(id, { openedAt, stored });
      if (!this.#isWriting) this.#write();
    });
  }

  #value() {
    return this.#cluster.metadata.parameters.parameter(null, '', signOutsParameter)?.value ?? null;
  }

  #write(): void {
    this.#isWriting = this.#pending.size > 0;
    if (!this.#isWriting) return;
    const retry = () => void this.#clock.after(retryMilliseconds, () => this.#write());
    // `expects` protects the sign-outs that other nodes write at the same time. Its value null needs this version.
    if (!isInForce('notifications', this.#cluster.metadata.machineVersion)) return retry();
    const expects = this.#value();
    const batch = [...this.#pending];
    const added = batch.map(([id, { openedAt }]) => [id, openedAt] as const);
    const value = withSessions(parse(expects), added, this.#clock.wall());
    const command = {
      kind: 'setParameter',
      vhost: null,
      component: '',
      name: signOutsParameter,
      value,
      expects,
    } as const;
    this.#cluster.changeMetadata(command, (result) => {
      if (result?.code !== ResultCode.ok) return retry();
      for (const [id, { stored }] of batch) {
        this.#pending.delete(id);
        stored();
      }
      this.#write();
    });
  }
}

function parse(value: unknown): Stored {
  const { endedUpTo, sessions } = Object(value);
  return { endedUpTo: typeof endedUpTo === 'number' ? endedUpTo : -1, sessions: Object(sessions) };
}

function withSessions(
  { endedUpTo, sessions }: Stored,
  added: readonly (readonly [string, number])[],
  now: number,
): Stored {
  const newestFirst = [...new Map([...Object.entries(sessions), ...added])]
    .filter(([, openedAt]) => now - openedAt <= sessionMillisecondsMax)
    .sort(([, a], [, b]) => b - a);
  return {
    endedUpTo: Math.max(endedUpTo, newestFirst[signOutsMax]?.[1] ?? endedUpTo),
    sessions: Object.fromEntries(newestFirst.slice(0, signOutsMax)),
  };
}
