// Checks topics of SNS: an answered publish is once in each of its queues, any other one in all or none, and FIFO queues keep the order of each group.
// A `PushJudge` checks what arrives at the HTTP address. Pure.
//
// State owned: the publishes with their arrivals, and the highest number of each group in each FIFO queue.

import { createHash } from 'node:crypto';
import type { Violation, ViolationKind } from '../test/history/violations.ts';
import { idOf, sequenceOf } from './bodies.ts';
import { PushJudge } from './push-judge.ts';
import type { SnsCounts } from './types.ts';

interface Publish {
  readonly queues: readonly string[];
  readonly isPushed: boolean;
  readonly reached: Set<string>;
  isAnswered: boolean;
}

const largeEvery = 25;
const largeBytes = 200 * 1024;
const violationsMax = 100;

/** SNS takes only text. An id is a group, `/`, and a number. */
export function textOf(id: string): string {
  const bytes = sequenceOf(id) % largeEvery === 0 ? largeBytes : 100;
  return `${id} ${createHash('shake128', { outputLength: bytes / 2 })
    .update(id)
    .digest('hex')}`;
}

const isTextOf = (id: string, body: Buffer): boolean => body.toString() === textOf(id);

export class SnsJudge {
  readonly address = new PushJudge(isTextOf);
  readonly #violations: Violation[] = [];
  readonly #publishes = new Map<string, Publish>();
  readonly #highest = new Map<string, number>();
  #copies = 0;

  get violations(): Violation[] {
    return [...this.#violations, ...this.address.violations];
  }

  get counts(): SnsCounts {
    const unanswered = [...this.#publishes.values()].filter(({ isAnswered }) => !isAnswered);
    return {
      answered: this.#publishes.size - unanswered.length,
      unanswered: unanswered.length,
      unansweredStored: unanswered.filter(({ reached }) => reached.size > 0).length,
      copies: this.#copies,
      address: this.address.counts,
    };
  }

  /** The missing copies of publishes that were answered or have arrived anywhere. */
  get awaited(): (readonly [id: string, place: string])[] {
    return [...this.#publishes].flatMap(([id, { queues, isPushed, reached, isAnswered }]) => {
      if (!isAnswered && reached.size === 0 && !this.address.has(id)) return [];
      const places = queues.filter((queue) => !reached.has(queue));
      if (isPushed && !this.address.has(id)) places.push('the HTTP endpoint or its dead-letter queue');
      return places.map((place) => [id, place] as const);
    });
  }

  sent(id: string, queues: readonly string[], isPushed: boolean): void {
    this.#publishes.set(id, { queues, isPushed, reached: new Set(), isAnswered: false });
    if (isPushed) this.address.sent(id);
  }

  /** Status 503 leaves the outcome unknown. */
  answered(id: string, status: number, text = ''): void {
    if (status === 503) return;
    if (status !== 200)
      return this.#report('nonsense', id, `(a message) got the unexpected publish status ${status}: ${text}`);
    const publish = this.#publishes.get(id)!;
    publish.isAnswered = true;
    if (publish.isPushed) this.address.confirmed(id);
  }

  /** Call this in the queue's order, after the last answer. */
  found(queue: string, body: Buffer): void {
    const id = idOf(body);
    const publish = this.#publishes.get(id);
    this.#copies++;
    if (!publish?.queues.includes(queue))
      return this.#report('phantom', id, `(a message) reached queue "${queue}", but should not have`);
    if (publish.reached.has(queue)) return this.#report('duplicate', id, `is in queue "${queue}" twice`);
    publish.reached.add(queue);
    if (!isTextOf(id, body))
      this.#report('corrupt', id, `arrived in queue "${queue}" with a body that differs from the published body`);
    if (!queue.endsWith('.fifo')) return;
    const group = `${queue} ${id.slice(0, id.lastIndexOf('/'))}`;
    const highest = Math.max(this.#highest.get(group) ?? 0, sequenceOf(id));
    this.#highest.set(group, highest);
    // An unanswered publish may be stored after later ones.
    if (publish.isAnswered && highest > sequenceOf(id))
      this.#report('order', id, `arrived in queue "${queue}" after the later message with sequence number ${highest}`);
  }

  /** Call this when nothing more arrives. */
  finish(): void {
    for (const [id, place] of this.awaited)
      this.#report(this.#publishes.get(id)!.isAnswered ? 'lost' : 'torn', id, `did not reach ${place}`);
  }

  #report(kind: ViolationKind, subject: string, text: string): void {
    if (this.#violations.length < violationsMax) this.#violations.push({ kind, place: this.#copies, subject, text });
  }
}
