// The web UI sessions that users have signed out of. A session is a signed cookie that every node accepts, so every node must know of a sign-out.
//
// The list is a global parameter in the metadata. It therefore survives restarts, and reaches nodes that were down.
// A full list forgets no sign-out: it ends the oldest sessions of the user who has signed out most often. Other users are affected only if every entry
// belongs to a different user.
//
// State owned: this node's sign-outs that are not in the metadata yet.

import { createHash } from 'node:crypto';
import { type Clock, type Cluster, isInForce, ResultCode } from '../../cluster/index.ts';

export const signOutsParameter = 'web_ui_sign_outs';
/** A session ends this long after its start, so its sign-out is not needed any longer. */
export const sessionMillisecondsMax = 24 * 3_600_000;
/** An entry takes 41 bytes, and a parameter holds 64 KiB. */
export const signOutsMax = 1_500;
const userKeyLength = 8;
const allUsers = '';
const retryMilliseconds = 250;

export interface SessionId {
  readonly id: string;
  readonly principal: { readonly user: string };
  /** Milliseconds since 1970. */
  readonly openedAt: number;
}

/** Start times of sessions. The key of a session ends that session. The key of a user, or `allUsers`, ends all their sessions that began up to that time. */
type Stored = Readonly<Record<string, number>>;

export class SignOuts {
  readonly #cluster: Pick<Cluster, 'metadata' | 'changeMetadata'>;
  readonly #clock: Pick<Clock, 'after' | 'wall'>;
  readonly #pending = new Map<string, { readonly openedAt: number; readonly stored: () => void }>();
  #isWriting = false;

  constructor(cluster: Pick<Cluster, 'metadata' | 'changeMetadata'>, clock: Pick<Clock, 'after' | 'wall'>) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  has(session: SessionId): boolean {
    const [stored, key] = [parse(this.#value()), keyOf(session)];
    const isEndedBy = (entry: string) => Object.hasOwn(stored, entry) && session.openedAt <= stored[entry]!;
    return [key, key.slice(0, userKeyLength), allUsers].some(isEndedBy) || this.#pending.has(key);
  }

  /** Ends the session on this node at once. Resolves when all nodes reject the session; without a quorum, this node retries until they do. */
  add(session: SessionId): Promise<void> {
    return new Promise((stored) => {
      this.#pending.set(keyOf(session), { openedAt: session.openedAt, stored });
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
    const added = batch.map(([key, { openedAt }]) => [key, openedAt] as const);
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
      for (const [key, { stored }] of batch) {
        this.#pending.delete(key);
        stored();
      }
      this.#write();
    });
  }
}

const parse = (value: unknown): Stored => Object(value);

/** A session's key begins with the key of its user, a hash that keeps the entries short. */
const keyOf = ({ principal, id }: SessionId): string =>
  createHash('sha256').update(principal.user).digest('base64url').slice(0, userKeyLength) + id;

function withSessions(stored: Stored, added: readonly (readonly [string, number])[], now: number): Stored {
  const oldestFirst = [...new Map([...Object.entries(stored), ...added])]
    .filter(([, openedAt]) => now - openedAt <= sessionMillisecondsMax)
    .sort(([, a], [, b]) => a - b);
  const byUser = new Map<string, [string, number][]>();
  for (const entry of oldestFirst) {
    const user = entry[0].slice(0, userKeyLength);
    if (!byUser.has(user)) byUser.set(user, []);
    byUser.get(user)!.push(entry);
  }
  let excess = oldestFirst.length - signOutsMax;
  for (; excess > 0; excess--) {
    const [user, entries] = [...byUser].reduce((most, next) => (next[1].length > most[1].length ? next : most));
    if (entries.length === 1) break;
    entries.splice(0, 2, [user, entries[1]![1]]);
  }
  const kept = [...byUser.values()].flat().sort(([, a], [, b]) => a - b);
  if (excess > 0) kept.splice(0, excess + 1, [allUsers, kept[excess]![1]]);
  return Object.fromEntries(kept);
}
