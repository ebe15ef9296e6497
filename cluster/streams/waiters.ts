// Readers that wait for the next record of a stream.
//
// State owned: the readers, by stream. Those of groups that can be read here hear from the replica; for others, another node is asked to tell.
//
// Invariant: a reader that waits is called once there is a record for it. A call without reason does no harm, so whatever may have changed unnoticed calls.

import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { Clock } from '../ports.ts';
import type { AwaitQuestion } from './stream-wire.ts';

export interface WaitersContext {
  readonly clock: Pick<Clock, 'soon'>;
  /** The machine of a readable replica here. */
  machine(group: number): StreamMachine | undefined;
  exists(uid: number): boolean;
  /** Asks another node to tell when the stream has a record there. Returns a function that gives it up. */
  askElsewhere(group: number, question: AwaitQuestion, told: () => void): () => void;
}

interface Waiter extends AwaitQuestion {
  readonly readable: () => void;
  /** Another node was asked. */
  giveUp: (() => void) | null;
}

export class Waiters {
  readonly #context: WaitersContext;
  readonly #groups = new Map<number, Map<number, Set<Waiter>>>();
  /** Readers of streams that the replica here does not know yet, by group. */
  readonly #early = new Map<number, Set<Waiter>>();

  constructor(context: WaitersContext) {
    this.#context = context;
  }

  wait(group: number, { kind, uid, from }: AwaitQuestion, readable: () => void): () => void {
    const waiter: Waiter = { kind, uid, from, readable, giveUp: null };
    let streams = this.#groups.get(group);
    if (streams === undefined) this.#groups.set(group, (streams = new Map()));
    let waiters = streams.get(uid);
    if (waiters === undefined) streams.set(uid, (waiters = new Set()));
    waiters.add(waiter);
    this.#begin(group, waiter);
    return () => void this.#remove(group, waiter);
  }

  #begin(group: number, waiter: Waiter): void {
    const { kind, uid, from } = waiter;
    const { machine: machineOf, exists, askElsewhere } = this.#context;
    const machine = machineOf(group);
    if (machine === undefined) {
      waiter.giveUp = askElsewhere(group, waiter, () => this.#call(group, waiter));
      return;
    }
    const stream = machine.stream(uid);
    if (stream === undefined && exists(uid)) {
      const early = this.#early.get(group);
      if (early === undefined) this.#early.set(group, new Set([waiter]));
      else early.add(waiter);
    } else if (stream === undefined || (kind === 'await' ? stream.stable : stream.next) > from)
      this.#call(group, waiter);
    else stream.isAwaited = true;
  }

  /** False if the reader does not wait any more. */
  #remove(group: number, waiter: Waiter): boolean {
    const streams = this.#groups.get(group);
    const waiters = streams?.get(waiter.uid);
    if (waiters?.delete(waiter) !== true) return false;
    if (waiters.size === 0) streams!.delete(waiter.uid);
    if (streams!.size === 0) this.#groups.delete(group);
    this.#early.get(group)?.delete(waiter);
    waiter.giveUp?.();
    return true;
  }

  #call(group: number, waiter: Waiter): void {
    this.#context.clock.soon(() => {
      if (this.#remove(group, waiter)) waiter.readable();
    });
  }

  /** Entries of the group were applied here. */
  applied(group: number): void {
    const machine = this.#context.machine(group);
    if (machine === undefined) return;
    const early = this.#early.get(group);
    if (early !== undefined) {
      this.#early.delete(group);
      for (const waiter of early) this.#begin(group, waiter);
    }
    const streams = this.#groups.get(group);
    for (const { uid } of machine.takeAwaited())
      for (const waiter of streams?.get(uid) ?? []) this.#begin(group, waiter);
  }

  /** The replica's state was replaced, or it cannot be read any more, or can again. */
  groupChanged(group: number): void {
    for (const waiters of this.#groups.get(group)?.values() ?? [])
      for (const waiter of waiters) this.#call(group, waiter);
  }
}
