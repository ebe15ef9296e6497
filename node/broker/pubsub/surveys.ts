// Asks all processes which channels have subscribers, and how many. Nothing is kept: socket.io waits for as many replies as it is told.
//
// State owned: the surveys that wait for their turn. Their answers can have megabytes.

import { type Route, Turns } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Outcome } from '../api.ts';
import type { SessionContext } from '../context.ts';
import type { ChannelKind } from '../names.ts';
import { type Answer, type Census, keysThatFit, type Question } from './census.ts';

const countsAtOnceMax = 64;
const listsAtOnceMax = 4;

type Values = Answer['values'];

export class Surveys {
  readonly #census: Census;
  readonly #turns = { counts: new Turns(countsAtOnceMax), lists: new Turns(listsAtOnceMax) };

  constructor(census: Census) {
    this.#census = census;
  }

  /** `keys`: each a kind and a name. */
  async count(session: SessionContext, hubs: Route['shards'], keys: readonly string[]): Promise<Outcome<number[]>> {
    const counts: number[] = [];
    while (counts.length < keys.length) {
      const page = keysThatFit(keys.slice(counts.length));
      const told = await this.#turns.counts.run(() => this.#ask(session, hubs, { kind: 'counts', keys: page }));
      if (told instanceof BrokerError) return { ok: false, error: told };
      for (const at of page.keys()) counts.push(told.reduce((sum, values) => sum + Number(values[at] ?? 0), 0));
    }
    return { ok: true, value: counts };
  }

  async list(
    session: SessionContext,
    hubs: Route['shards'],
    of: ChannelKind,
    pattern: string | null,
  ): Promise<Outcome<string[]>> {
    const told = await this.#turns.lists.run(() => this.#ask(session, hubs, { kind: 'names', of, pattern }));
    return told instanceof BrokerError
      ? { ok: false, error: told }
      : { ok: true, value: [...new Set(told.flat() as string[])] };
  }

  /** A process that cannot be reached gets no messages, and an earlier release has no channels: both count as without subscribers. */
  async #ask(session: SessionContext, hubs: Route['shards'], question: Question): Promise<Values[] | BrokerError> {
    if (!session.isOpen) return [];
    const { questionMilliseconds } = session.broker.options.pubSub;
    const { answers, missing } = await this.#census.ask(
      session.vhostUid,
      this.#census.processesOf(hubs),
      question,
      questionMilliseconds,
    );
    const all = answers.map(({ value }) => value as Answer);
    if (missing.some(({ reason }) => reason === 'tooLarge'))
      return new BrokerError(
        'content-too-large',
        'there are too many channel names to return (question.answer.bytes.max): use a more specific pattern',
      );
    if (all.some(({ isWhole }) => !isWhole) || missing.some(({ reason }) => reason === 'slow' || reason === 'failed'))
      return new BrokerError(
        'unavailable',
        'a node of the cluster did not report its subscribers in time (question.milliseconds): try again',
      );
    return all.map(({ values }) => values);
  }
}
