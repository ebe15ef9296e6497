// The questions about the subscribers of a virtual host, and this process's answers. Patterns can make an answer take seconds.

import type { Answers, Route } from '../../../cluster/index.ts';
import { compileGlob, globWeight } from '../../message/glob.ts';
import type { BrokerContext } from '../context.ts';
import type { ChannelKind } from '../names.ts';
import type { Pacer } from '../pacer.ts';
import { type Broadcasts, processesOf } from '../subscriptions/broadcasts.ts';
import { firstThatFit } from '../subscriptions/fitting.ts';
import type { Hub } from '../subscriptions/hub.ts';

/** `keys`: each a kind and a name. */
export type Question =
  /** The copies that a message of each channel gives. */
  | { readonly kind: 'audiences'; readonly keys: readonly string[] }
  /** The subscriptions to just each name. */
  | { readonly kind: 'counts'; readonly keys: readonly string[] }
  | { readonly kind: 'names'; readonly of: ChannelKind; readonly pattern: string | null };

export interface Answer {
  /** A number for each key, or names. A process without subscribers gives none. */
  readonly values: readonly (number | string)[];
  /** False: half of the asker's time was over, and the values are only the first ones. */
  readonly isWhole: boolean;
}

interface Asked {
  readonly vhost: number;
  readonly milliseconds: number;
  readonly question: Question;
}

const name = 'subscribers of channels';
/** Below the smallest value of `question.piece.bytes`. */
const keysBytesMax = 3_900;
/** How often a question about audiences looks whether the hub has caught up. */
const behindMilliseconds = 5;

/** Returns the first keys, as many as fit into one question. */
export const keysThatFit = (keys: Iterable<string>): string[] => firstThatFit(keys, keysBytesMax);

export class Census {
  readonly #broker: BrokerContext;
  readonly #broadcasts: Broadcasts;
  readonly #pacer: Pacer;

  constructor(broker: BrokerContext, broadcasts: Broadcasts, pacer: Pacer) {
    this.#pacer = pacer;
    this.#broker = broker;
    this.#broadcasts = broadcasts;
  }

  /** Returns the processes that get these broadcasts. */
  processesOf(hubs: Route['shards']): number[] {
    return processesOf(this.#broker.cluster.metadata, hubs);
  }

  ask(vhost: number, nodes: readonly number[], question: Question, milliseconds: number): Promise<Answers> {
    return this.#broker.cluster.ask(name, { vhost, milliseconds, question } satisfies Asked, { milliseconds, nodes });
  }

  /** Answers the questions of all processes from now on. */
  answerOthers(): void {
    this.#broker.cluster.answer(name, (body) => this.#answer(body as Asked));
  }

  async #answer({ vhost, milliseconds, question }: Asked): Promise<Answer> {
    const { clock } = this.#broker;
    const deadline = clock.now() + milliseconds / 2;
    const hub = this.#broadcasts.find(vhost);
    if (hub === undefined) return { values: [], isWhole: true };
    const values: (number | string)[] = [];
    const isWhole = await new Promise<boolean>((done) =>
      this.#pacer.run(stepsOf(hub, question, values), done, deadline),
    );
    // Publishers wait for this answer. That keeps them from filling the disk with copies that the hub cannot pass on.
    while (question.kind === 'audiences' && hub.isBehind && clock.now() < deadline)
      await new Promise<void>((done) => clock.after(behindMilliseconds, done));
    return { values, isWhole };
  }
}

/** Adds the answer to `values`, and yields the work of each step. */
function* stepsOf(hub: Hub, question: Question, values: (number | string)[]): Generator<number> {
  if (question.kind === 'counts') {
    for (const key of question.keys) {
      values.push(hub.channels.countOf(key));
      yield 0;
    }
    return;
  }
  if (question.kind === 'audiences') {
    for (const [at, key] of question.keys.entries())
      for (const { count, work, isWhole } of hub.audienceOf(key[0] as ChannelKind, key.slice(1))) {
        // The first key gets the count so far. Without any value the asker would repeat its question for ever.
        if (isWhole || at === 0) values[at] = count;
        yield work;
      }
    return;
  }
  const { of, pattern } = question;
  const matches = pattern === null ? null : compileGlob(Buffer.from(pattern, 'latin1'));
  const weight = pattern === null ? 0 : globWeight(pattern);
  for (const key of hub.channels.keys()) {
    if (key[0] === of && matches?.(Buffer.from(key.slice(1))) !== false) values.push(key.slice(1));
    yield weight;
  }
}
