// How many subscriptions get a message of a channel, in all processes. The numbers are asked for while the message is on its way, and kept for a second.
//
// State owned: the numbers; the channels that wait for a question, by virtual host; the processes that are silent.
//
// Invariant: 0 is never kept, because publishers take it to mean that nobody has their message.

import type { Route } from '../../../cluster/index.ts';
import type { BrokerContext } from '../context.ts';
import type { Broadcasts } from '../subscriptions/broadcasts.ts';
import { type Answer, type Census, keysThatFit } from './census.ts';

const keptMilliseconds = 1_000;
/** After so many messages the processes are asked again, and can hold the publishers back. This also bounds the numbers that are kept. */
const messagesMax = 8_192;
/** Open questions about one virtual host. */
const questionsMax = 8;
/** A process has this long for its answer, even if publishers are not to wait for its pipe. */
const answerMillisecondsMin = 100;

interface Asking {
  hubs: Route['shards'];
  /** By the kind and the name of a channel. */
  readonly waiting: Map<string, ((count: number) => void)[]>;
  questions: number;
}

export class Audiences {
  readonly #broker: BrokerContext;
  readonly #broadcasts: Broadcasts;
  readonly #census: Census;
  readonly #asking = new Map<number, Asking>();
  /** They have not answered in time, and no publisher waits for them until they do. */
  readonly #silent = new Set<number>();
  /** By the uid of the virtual host and the key. Replaced when its numbers may be wrong. */
  #kept = { counts: new Map<string, number>(), until: 0, changes: 0, messages: 0 };

  constructor(broker: BrokerContext, broadcasts: Broadcasts, census: Census) {
    this.#broker = broker;
    this.#broadcasts = broadcasts;
    this.#census = census;
  }

  /** `key`: the kind and the name of the channel. A process that does not answer counts as 0. `done` may be called before this returns. */
  count(vhost: number, hubs: Route['shards'], key: string, done: (count: number) => void): void {
    const { clock, cluster } = this.#broker;
    const [now, changes] = [clock.now(), this.#broadcasts.changes + cluster.metadata.topologyVersion];
    if (now >= this.#kept.until || changes !== this.#kept.changes || ++this.#kept.messages > messagesMax)
      this.#kept = { counts: new Map(), until: now + keptMilliseconds, changes, messages: 0 };
    const count = this.#kept.counts.get(vhost + key);
    if (count !== undefined) return done(count);
    const asking = this.#asking.get(vhost) ?? { hubs, waiting: new Map(), questions: 0 };
    this.#asking.set(vhost, asking);
    asking.hubs = hubs;
    if (asking.waiting.size === 0) clock.soon(() => this.#proceed(vhost, asking));
    if (asking.waiting.get(key)?.push(done) === undefined) asking.waiting.set(key, [done]);
  }

  #proceed(vhost: number, asking: Asking): void {
    while (asking.waiting.size > 0 && asking.questions < questionsMax) void this.#ask(vhost, asking);
    if (asking.questions === 0 && this.#asking.get(vhost) === asking) this.#asking.delete(vhost);
  }

  async #ask(vhost: number, asking: Asking): Promise<void> {
    const keys = keysThatFit(asking.waiting.keys());
    const waiting = keys.map((key) => asking.waiting.get(key)!);
    for (const key of keys) asking.waiting.delete(key);
    const { counts } = this.#kept;
    asking.questions++;
    const nodes = this.#census.processesOf(asking.hubs).filter((node) => !this.#silent.has(node));
    const told = await this.#audiences(vhost, nodes, keys);
    asking.questions--;
    const isBehind = told.some((answer) => answer.isBehind);
    const known = Math.min(keys.length, ...told.map(({ values, isWhole }) => (isWhole ? keys.length : values.length)));
    for (const [at, key] of keys.entries())
      if (at >= known) asking.waiting.set(key, waiting[at]!.concat(asking.waiting.get(key) ?? []));
    this.#proceed(vhost, asking);
    for (const [at, key] of keys.slice(0, known).entries()) {
      const count = told.reduce((sum, { values }) => sum + Number(values[at] ?? 0), 0);
      if (count > 0 && !isBehind && counts.size < messagesMax) counts.set(vhost + key, count);
      for (const done of waiting[at]!) done(count);
    }
  }

  async #audiences(vhost: number, nodes: readonly number[], keys: readonly string[]): Promise<Answer[]> {
    const { answers, missing } = await this.#census.ask(vhost, nodes, { kind: 'audiences', keys }, this.#milliseconds);
    for (const { node, reason } of missing)
      if (reason === 'slow' && !this.#silent.has(node)) void this.#await(vhost, node);
    return answers.map(({ value }) => value as Answer);
  }

  get #milliseconds(): number {
    return Math.max(answerMillisecondsMin, this.#broker.options.broadcastMilliseconds);
  }

  async #await(vhost: number, node: number): Promise<void> {
    this.#silent.add(node);
    const ask = () => this.#census.ask(vhost, [node], { kind: 'counts', keys: [] }, this.#milliseconds);
    while ((await ask()).missing[0]?.reason === 'slow');
    this.#silent.delete(node);
    this.#kept.until = 0;
  }
}
