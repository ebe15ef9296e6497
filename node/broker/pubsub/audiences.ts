// How many subscriptions get a message of a channel, in all processes. They are asked while the message is on its way, once for all messages of a turn.
//
// State owned: the channels that wait for a question, by virtual host.

import type { Answers, Route } from '../../../cluster/index.ts';
import type { BrokerContext } from '../context.ts';
import { type Answer, type Census, keysThatFit } from './census.ts';

/** Open questions about one virtual host. */
const questionsMax = 8;
/** The shortest timeout of a first request, whatever `broadcast.wait.milliseconds` says. */
const answerMillisecondsMin = 100;

/** `isWhole`: every process has answered. */
type Counted = (count: number, isWhole: boolean) => void;

interface Asking {
  hubs: Route['shards'];
  /** By the kind and the name of a channel. */
  readonly waiting: Map<string, Counted[]>;
  questions: number;
}

export class Audiences {
  readonly #broker: BrokerContext;
  readonly #census: Census;
  readonly #asking = new Map<number, Asking>();

  constructor(broker: BrokerContext, census: Census) {
    this.#broker = broker;
    this.#census = census;
  }

  /** `key`: the kind and the name of the channel. A process that cannot be reached counts as 0. */
  count(vhost: number, hubs: Route['shards'], key: string, done: Counted): void {
    const asking = this.#asking.get(vhost) ?? { hubs, waiting: new Map(), questions: 0 };
    this.#asking.set(vhost, asking);
    asking.hubs = hubs;
    if (asking.waiting.size === 0) this.#broker.clock.soon(() => this.#proceed(vhost, asking));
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
    asking.questions++;
    const all = this.#census.processesOf(asking.hubs);
    const answers = await this.#collect(vhost, asking.hubs, all, keys);
    asking.questions--;
    const told = answers.map(({ value }) => value as Answer);
    const known = Math.min(keys.length, ...told.map(({ values, isWhole }) => (isWhole ? keys.length : values.length)));
    for (const [at, key] of keys.entries())
      if (at >= known) asking.waiting.set(key, waiting[at]!.concat(asking.waiting.get(key) ?? []));
    this.#proceed(vhost, asking);
    for (let at = 0; at < known; at++) {
      const count = told.reduce((sum, { values }) => sum + Number(values[at] ?? 0), 0);
      for (const done of waiting[at]!) done(count, answers.length === all.length);
    }
  }

  /** A slow process still delivers the message, and the confirm waits for that. So the request is repeated until the process answers or is fenced. */
  async #collect(vhost: number, hubs: Route['shards'], all: number[], keys: string[]): Promise<Answers['answers']> {
    const collected = [];
    let milliseconds = Math.max(answerMillisecondsMin, this.#broker.options.broadcastMilliseconds);
    for (let nodes = all; nodes.length > 0; milliseconds *= 2) {
      const { answers, missing } = await this.#census.ask(vhost, nodes, { kind: 'audiences', keys }, milliseconds);
      collected.push(...answers);
      nodes = missing.flatMap(({ node, reason }) =>
        reason === 'slow' && this.#census.processesOf(hubs).includes(node) ? node : [],
      );
    }
    return collected;
  }
}
