// Reads what a queue or stream has stored. It knows a message by its place, so a redelivery differs from a second copy.
//
// State owned: the messages seen so far.

import type { BrokerSession, StoredMessage } from '../../../node/broker/api.ts';
import { bodyOf as storedBodyOf } from '../../../node/message/stored.ts';
import { bodyOf, idOf } from '../bodies.ts';
import { InvariantError } from '../invariants.ts';
import { stretch } from '../pace.ts';
import type { WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from '../workloads/leasing.ts';

export interface Store {
  readonly vhost: string;
  readonly name: string;
  readonly isStream: boolean;
}

const atOnce = { bytesMax: 1e7, waitMilliseconds: 0 };
/** Only the final checks request more messages than this. */
const largeCount = 100;
const leaseMilliseconds = 2_000 * stretch;

export class Reader {
  readonly store: Store;
  readonly #context: WorkloadContext;
  readonly #ids = new Map<number, string>();
  readonly #expectedBody: (id: string) => Buffer;
  #offset = 0;

  constructor(context: WorkloadContext, store: Store, expectedBody = bodyOf) {
    this.#expectedBody = expectedBody;
    this.#context = context;
    this.store = store;
  }

  /** In the order of their places. */
  get ids(): string[] {
    return [...this.#ids].sort(([a], [b]) => a - b).map(([, id]) => id);
  }

  /** Makes one request at any node. The messages of a queue leave it. */
  read(count: number): void {
    const { world } = this.#context;
    world.request(this.#context.pick(world.nodesToTry()), (broker) => {
      const opened = broker.openSession({ ...sessionInfo, vhost: this.store.vhost }, noEvents);
      if (!opened.ok) return;
      if (this.store.isStream) this.#readRecords(opened.value, count);
      else this.#receive(opened.value, count);
    });
  }

  #readRecords(session: BrokerSession, count: number): void {
    const from = this.#offset;
    session.readRecords({ ...atOnce, queue: this.store.name, from, count }, (outcome) => {
      if (outcome.ok) {
        for (const { offset, message } of outcome.value.records) this.#note(offset, message);
        this.#offset = outcome.value.next;
      }
      session.close();
    });
  }

  #receive(session: BrokerSession, count: number): void {
    const queue = this.store.name;
    session.receive({ ...atOnce, queue, count, leaseMilliseconds }, (outcome) => {
      if (!outcome.ok || outcome.value.length === 0) return session.close();
      let left = outcome.value.length;
      // With tiny limits a receive gets only a few messages, and a check would end before it has read all.
      const missing = count - left;
      const next = () => (missing > largeCount ? this.#receive(session, missing) : session.close());
      for (const { place, message, handle } of outcome.value) {
        this.#note(place.index * 2 ** 16 + place.ordinal, message);
        session.settleLease({ queue, handle }, 'accept', () => --left === 0 && next());
      }
    });
  }

  #note(place: number, message: StoredMessage): void {
    const body = storedBodyOf(message);
    const id = idOf(body);
    if (id === null || !body.equals(this.#expectedBody(id)))
      throw new InvariantError('workload', `${this.store.name} has a damaged body of ${id}`);
    this.#ids.set(place, id);
  }
}
