// Counts connections and channels of each user and virtual host, for their limits. A limit covers all nodes: each node knows its own counts exactly,
// and asks the others once a second while any limit exists. So a burst through several nodes at once can exceed a limit for a moment.
//
// State owned: this node's counts, and the last answers of the other nodes.

import type { Clock, Cluster } from '../../cluster/index.ts';
import { BrokerError, ConnectionLimitError } from '../base/errors.ts';

const question = 'connection-counts';
const roundMilliseconds = 1_000;

type Counts = Map<string, number>;
interface Told {
  readonly users: readonly (readonly [name: string, count: number])[];
  readonly channels: readonly (readonly [user: string, count: number])[];
  readonly vhosts: readonly (readonly [name: string, count: number])[];
}

function add(counts: Counts, name: string, change: number): number {
  const count = (counts.get(name) ?? 0) + change;
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
  return count;
}

export class ConnectionCounts {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #own: Readonly<Record<keyof Told, Counts>> = { users: new Map(), channels: new Map(), vhosts: new Map() };
  /** Sessions of each `SessionInfo.connection`, by kind and name. */
  readonly #sessions = new WeakMap<object, Counts>();
  #others: Told[] = [];
  #isAsking = false;
  /** Called after the next round that begins. */
  #waiting: (() => void)[] = [];

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Answers the questions of other nodes from now on. */
  answerOthers(): void {
    this.#cluster.answer(question, () => ({
      users: [...this.#own.users],
      channels: [...this.#own.channels],
      vhosts: [...this.#own.vhosts],
    }));
  }

  /** `change`: 1 for an opened one, -1 for a closed one. */
  count(kind: keyof Told, name: string, change: 1 | -1): void {
    add(this.#own[kind], name, change);
  }

  countSession(kind: 'users' | 'vhosts', name: string, change: 1 | -1, connection?: object): void {
    if (connection === undefined) return this.count(kind, name, change);
    const sessions = this.#sessions.get(connection) ?? new Map();
    this.#sessions.set(connection, sessions);
    if (add(sessions, `${kind} ${name}`, change) === (change === 1 ? 1 : 0)) this.count(kind, name, change);
  }

  /** Returns the reason why no further connection may open, or null. `connection` keeps the places that it has. */
  refusal(user: string, vhost: string, connection?: object): BrokerError | null {
    const own = connection && this.#sessions.get(connection);
    const { metadata } = this.#cluster;
    const ofUser = metadata.access.user(user)?.limits['max-connections'];
    if (!own?.has(`users ${user}`) && this.#isReached('users', user, ofUser))
      return new ConnectionLimitError(
        `connection refused for user '${user}': user connection limit (${ofUser}) is reached`,
      );
    const ofVhost = metadata.vhost(vhost)?.limits['max-connections'];
    if (own?.has(`vhosts ${vhost}`) || !this.#isReached('vhosts', vhost, ofVhost)) return null;
    const what = `access to vhost '${vhost}' refused for user '${user}'`;
    return new ConnectionLimitError(`${what}: connection limit (${ofVhost}) is reached`);
  }

  /** True if the user has a connection, and would get another one in its place. */
  mayReplace(user: string, vhost: string): boolean {
    const { metadata } = this.#cluster;
    const limits = [metadata.access.user(user), metadata.vhost(vhost)].map((one) => one?.limits['max-connections']);
    return !limits.includes(0) && this.#total('users', user) > 0;
  }

  /** Calls `done` when the counts of the other nodes are newer than this call. */
  whenAskedAgain(done: () => void): void {
    this.#waiting.push(done);
    if (!this.#isAsking) void this.#askOthers();
  }

  /** Returns the reason why no further channel may open, or null. */
  channelRefusal(user: string): BrokerError | null {
    const limit = this.#cluster.metadata.access.user(user)?.limits['max-channels'];
    if (!this.#isReached('channels', user, limit)) return null;
    const text = `number of channels opened for user '${user}' has reached the maximum allowed user limit of (${limit})`;
    return new BrokerError('not-allowed', text);
  }

  #isReached(kind: keyof Told, name: string, limit = -1): boolean {
    if (limit < 0) return false;
    return this.#total(kind, name) >= limit;
  }

  #total(kind: keyof Told, name: string): number {
    const own = this.#own[kind].get(name) ?? 0;
    const countIn = (told: Told) => told[kind].find(([known]) => known === name)?.[1] ?? 0;
    return this.#others.reduce((sum, told) => sum + countIn(told), own);
  }

  /** Call this when users or virtual hosts may have changed. */
  followLimits(): void {
    if (!this.#isAsking && this.#hasLimits) void this.#askOthers();
  }

  get #hasLimits(): boolean {
    const { metadata } = this.#cluster;
    const hasLimit = ({ limits }: { readonly limits: object }) =>
      'max-connections' in limits || 'max-channels' in limits;
    return [...metadata.access.users(), ...metadata.vhostRecords()].some(hasLimit);
  }

  async #askOthers(): Promise<void> {
    this.#isAsking = true;
    const waiting = this.#waiting.splice(0);
    const { answers } = await this.#cluster.ask(question, null, { milliseconds: roundMilliseconds });
    this.#others = answers.filter(({ node }) => node !== this.#cluster.node).map(({ value }) => value as Told);
    const isNeeded = this.#hasLimits;
    this.#clock.after(roundMilliseconds, () => {
      if (isNeeded || this.#waiting.length > 0) void this.#askOthers();
      else this.#isAsking = false;
    });
    for (const done of waiting) done();
  }
}
