// The questions about the subscribers of a virtual host, and this process's answers. Patterns can make an answer take seconds, so all answers share a
// limit of work in each turn, and take turns within it.
//
// State owned: the answers that are being worked out.

import type { Answers, Route } from '../../../cluster/index.ts';
import { compileGlob, globWeight } from '../../message/glob.ts';
import type { BrokerContext } from '../context.ts';
import type { ChannelKind } from '../names.ts';
import type { Broadcasts, Hub } from '../subscriptions/broadcasts.ts';

/** `keys`: each a kind and a name. */
export type Question =
  /** The copies that a message of each channel gives. */
  | { readonly kind: 'audiences'; readonly keys: readonly string[] }
  /** The subscriptions to just each name. */
  | { readonly kind: 'counts'; readonly keys: readonly string[] }
  | { readonly kind: 'names'; readonly of: ChannelKind; readonly pattern: string | null };

export interface Answer {
  /** A number for each key, or names. Empty: the process has no subscribers. Null: the time was over. */
  readonly values: readonly (number | string)[] | null;
  /** Many messages wait for the process's subscribers. */
  readonly isBehind: boolean;
}

interface Asked {
  readonly vhost: number;
  readonly milliseconds: number;
  readonly question: Question;
}

const name = 'subscribers of channels';
/** Below the smallest value of `question.piece.bytes`. */
const keysBytesMax = 3_900;
/** In units of `globWeight`: some ten milliseconds at most. */
const workPerTurnMax = 10_000;
/** How often a question about audiences looks whether the hub has caught up. */
const behindMilliseconds = 5;

/** Returns the first keys, as many as fit into one question. */
export function keysThatFit(keys: Iterable<string>): string[] {
  const first: string[] = [];
  let bytes = 0;
  for (const key of keys) {
    if ((bytes += Buffer.byteLength(JSON.stringify(key)) + 1) > keysBytesMax) break;
    first.push(key);
  }
  return first;
}

export class Census {
  readonly #broker: BrokerContext;
  readonly #broadcasts: Broadcasts;
  /** Each does a step, and returns its work; null: it is done. */
  readonly #tasks = new Set<() => number | null>();
  #work = 0;

  constructor(broker: BrokerContext, broadcasts: Broadcasts) {
    this.#broker = broker;
    this.#broadcasts = broadcasts;
  }

  /** Asks the processes that get these broadcasts. */
  ask(vhost: number, hubs: Route['shards'], question: Question, milliseconds: number): Promise<Answers> {
    const { cluster } = this.#broker;
    const nodes = hubs.flatMap(({ queues }) => cluster.metadata.queueByUid(queues[0]!)?.home?.node ?? []);
    return cluster.ask(name, { vhost, milliseconds, question } satisfies Asked, { milliseconds, nodes });
  }

  /** Answers the questions of all processes from now on. */
  answerOthers(): void {
    this.#broker.cluster.answer(name, (body) => this.#answer(body as Asked));
  }

  async #answer({ vhost, milliseconds, question }: Asked): Promise<Answer> {
    const { clock } = this.#broker;
    const began = clock.now();
    const hub = this.#broadcasts.find(vhost);
    if (hub === undefined) return { values: [], isBehind: false };
    const values: (number | string)[] = [];
    const isWhole = await this.#finish(stepsOf(hub, question, values), began + milliseconds);
    // Publishers wait for this answer. That keeps them from filling the disk with copies that the hub cannot pass on.
    while (question.kind === 'audiences' && hub.isBehind && clock.now() < began + milliseconds / 2)
      await new Promise<void>((done) => clock.after(behindMilliseconds, done));
    return { values: isWhole ? values : null, isBehind: hub.isBehind };
  }

  /** Resolves with false if the deadline comes first. */
  #finish(steps: Iterator<number>, deadline: number): Promise<boolean> {
    return new Promise((done) => {
      this.#tasks.add(() => {
        const isLate = this.#broker.clock.now() > deadline;
        const step = isLate ? null : steps.next();
        if (step?.done === false) return step.value;
        done(!isLate);
        return null;
      });
      this.#run();
    });
  }

  #run(): void {
    for (const task of this.#tasks) {
      if (this.#work >= workPerTurnMax) return;
      if (this.#work++ === 0) this.#broker.clock.nextTurn(() => this.#beginTurn());
      this.#tasks.delete(task);
      const work = task();
      if (work !== null) this.#tasks.add(task);
      this.#work += work ?? 0;
    }
  }

  #beginTurn(): void {
    this.#work = 0;
    this.#run();
  }
}

/** Adds the answer to `values`, and yields the work of each step. */
function* stepsOf(hub: Hub, question: Question, values: (number | string)[]): Generator<number> {
  if (question.kind !== 'names') {
    for (const key of question.keys) {
      const isAudience = question.kind === 'audiences';
      const count = isAudience ? hub.audienceOf(key[0] as ChannelKind, key.slice(1)) : hub.channels.countOf(key);
      values.push(count);
      yield isAudience ? count + hub.channels.weight : 0;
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
