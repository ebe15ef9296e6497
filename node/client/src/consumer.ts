// Receives the messages of a queue one after the other, and keeps their leases until they are settled.
//
// State owned: the unsettled messages. Invariant: when the consumer ends, they return to their queue, except those that the program is settling.

import { WarrenError } from './errors.ts';
import { type Description, type NackOptions, ReceivedMessage } from './received.ts';

export interface ConsumeOptions {
  /** The maximum number of unacknowledged messages. Default: 10. */
  readonly prefetch?: number | undefined;
  /** If this program crashes, its messages are requeued after this time. Default: 30 000. */
  readonly leaseMilliseconds?: number | undefined;
  /** Ends the loop without an error, once its body is done with the current message. */
  readonly signal?: AbortSignal | undefined;
}

/** What a consumer asks the server about its queue. */
export interface Leases {
  receive(count: number, leaseMilliseconds: number, signal: AbortSignal): Promise<readonly Description[]>;
  /** Returns the handles whose leases have ended. */
  extend(handles: readonly string[], leaseMilliseconds: number): Promise<readonly string[]>;
  /** Returns for each handle why its message was not deleted, or null. */
  ack(handles: readonly string[]): Promise<readonly (WarrenError | null)[]>;
  /** `isUnseen`: the program did not get the messages. */
  nack(handles: readonly string[], options: NackOptions, isUnseen: boolean): Promise<void>;
}

/** Leases are extended this many times before they would end. */
const extensions = 3;

export class Consumer {
  readonly #leases: Leases;
  readonly #prefetch: number;
  readonly #leaseMilliseconds: number;
  readonly #ending = new AbortController();
  /** Messages received, and not given to the program yet. */
  #next: Description[] = [];
  /** Handles of all unsettled messages. */
  readonly #unsettled = new Set<string>();
  /** Handles of messages that the program is settling: the cluster has not answered yet. */
  readonly #settling = new Set<string>();
  /** Acknowledgements of this turn of the event loop, for one request. */
  #acks: { readonly handle: string; readonly done: (error: unknown) => void }[] = [];
  readonly #timer: NodeJS.Timeout;
  #isExtending = false;
  /** Wakes the loop that waits until a message is settled. */
  #wake: () => void = () => {};

  constructor(leases: Leases, { prefetch = 10, leaseMilliseconds = 30_000, signal }: ConsumeOptions) {
    this.#leases = leases;
    this.#prefetch = prefetch;
    this.#leaseMilliseconds = leaseMilliseconds;
    this.#timer = setInterval(() => void this.#extend(), leaseMilliseconds / extensions);
    const stop = () => this.#stop();
    if (signal?.aborted) stop();
    signal?.addEventListener('abort', stop, { once: true });
    this.#ending.signal.addEventListener('abort', () => signal?.removeEventListener('abort', stop));
  }

  async *messages(): AsyncGenerator<ReceivedMessage, void, void> {
    while (!this.#ending.signal.aborted) {
      const description = this.#next.shift();
      if (description === undefined) await this.#receive();
      // The message's lease may have ended meanwhile.
      else if (this.#unsettled.has(description.handle)) yield new ReceivedMessage(description, this);
    }
  }

  ack(handle: string): Promise<void> {
    this.#settling.add(handle);
    if (this.#acks.length === 0) setImmediate(() => void this.#sendAcks());
    return new Promise((resolve, reject) => {
      const done = (error: unknown) => {
        this.#settled(handle);
        if (error === null) resolve();
        else reject(error);
      };
      this.#acks.push({ handle, done });
    });
  }

  async nack(handle: string, options: NackOptions): Promise<void> {
    this.#settling.add(handle);
    await this.#leases.nack([handle], options, false).finally(() => this.#settled(handle));
  }

  async #sendAcks(): Promise<void> {
    const acks = this.#acks;
    this.#acks = [];
    try {
      const errors = await this.#leases.ack(acks.map(({ handle }) => handle));
      for (const [i, { done }] of acks.entries()) done(errors[i] ?? null);
    } catch (error) {
      for (const { done } of acks) done(error);
    }
  }

  /** Returns all unsettled messages to their queue. */
  async end(): Promise<void> {
    this.#stop();
    clearInterval(this.#timer);
    const unseen = this.#next.map(({ handle }) => handle).filter((handle) => this.#unsettled.delete(handle));
    const seen = [...this.#unsettled].filter((handle) => !this.#settling.has(handle));
    this.#next = [];
    this.#unsettled.clear();
    // If no node answers, the messages return when their leases end.
    const returned = [this.#leases.nack(unseen, {}, true), this.#leases.nack(seen, {}, false)];
    await Promise.allSettled(returned);
  }

  #stop(): void {
    this.#ending.abort();
    this.#wake();
  }

  #settled(handle: string): void {
    this.#unsettled.delete(handle);
    this.#settling.delete(handle);
    this.#wake();
  }

  async #receive(): Promise<void> {
    const room = this.#prefetch - this.#unsettled.size;
    if (room <= 0)
      return new Promise((resolve) => {
        this.#wake = resolve;
      });
    const { signal } = this.#ending;
    try {
      this.#next = [...(await this.#leases.receive(room, this.#leaseMilliseconds, signal))];
      for (const { handle } of this.#next) this.#unsettled.add(handle);
    } catch (error) {
      // No node answered. The next request tries all nodes again.
      const isTemporary = error instanceof WarrenError && error.code === 'unavailable';
      if (!signal.aborted && !isTemporary) throw error;
    }
  }

  async #extend(): Promise<void> {
    if (this.#isExtending || this.#unsettled.size === 0) return;
    this.#isExtending = true;
    try {
      const lost = await this.#leases.extend([...this.#unsettled], this.#leaseMilliseconds);
      for (const handle of lost) this.#settled(handle);
    } catch {
      // No node answered in time. The next extension may still be early enough.
    }
    this.#isExtending = false;
  }
}
