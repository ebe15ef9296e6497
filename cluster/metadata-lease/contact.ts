// Whether another node still hears this one. Without that contact, a node's lease on the metadata does not count. So a node that has died or was cut
// off delays declarations on other nodes only for a moment after it was fenced, not for the rest of its lease.
//
//   a status is sent → a process of another node, which holds a lease and knows an open incarnation of this node, confirms it → contact, counted from the sending
//
// The other processes of this node do not count: they die with it, or are cut off with it.
//
// State owned: when the latest statuses were sent, and the latest one that another node has confirmed.
//
// Invariant: contact counts from the *sending* of a status, on both clocks, as a lease does (`holder.ts`).

import type { Clock } from '../ports.ts';

interface Sent {
  readonly sequence: number;
  readonly at: number;
  readonly wall: number;
}

export class Contact {
  readonly #clock: Pick<Clock, 'now' | 'wall'>;
  readonly #milliseconds: number;
  #sent: Sent[] = [];
  #answered: Sent | null = null;

  constructor(clock: Pick<Clock, 'now' | 'wall'>, milliseconds: number) {
    this.#clock = clock;
    this.#milliseconds = milliseconds;
  }

  /** True while another node hears this one. Not cheap: it reads two clocks. */
  get isHeld(): boolean {
    return this.#answered !== null && this.#isRecent(this.#answered);
  }

  /** Call this before the status is sent. Sequences ascend. */
  sending(sequence: number): void {
    this.#sent = this.#sent.filter((sent) => this.#isRecent(sent));
    this.#sent.push({ sequence, at: this.#clock.now(), wall: this.#clock.wall() });
  }

  /** Another node has received the status with this sequence. */
  answered(sequence: number): void {
    const sent = this.#sent.find((one) => one.sequence === sequence);
    if (sent !== undefined && sequence > (this.#answered?.sequence ?? 0)) this.#answered = sent;
  }

  #isRecent({ at, wall }: Sent): boolean {
    const passed = Math.max(this.#clock.now() - at, this.#clock.wall() - wall);
    return passed < this.#milliseconds;
  }
}
