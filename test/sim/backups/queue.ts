// A queue that is backed up: its publisher, its receiver, and the check of its copies. State owned: the fate of each message.

import type { MessageView, QueueRecord } from '../../../cluster/index.ts';
import type { BrokerSession, LeasedMessage, Reply } from '../../../node/broker/api.ts';
import { newMessage } from '../../support/new-message.ts';
import { bodyOf, idOf, messageId } from '../bodies.ts';
import { stretch } from '../pace.ts';
import type { WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from '../workloads/leasing.ts';
import { type Fate, momentProblem, newFate, type Original, type Period } from './moment.ts';
import { ask, askLeader, askOnce, type Request, sleep } from './requests.ts';

const holdMillisecondsMax = 2_000;

/** -1: the body is damaged. */
export function numberOf({
  payload,
  bodyStart,
  bodyEnd,
  before,
}: Pick<MessageView, 'payload' | 'bodyStart' | 'bodyEnd' | 'before'>): number {
  const body = Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]);
  const id = idOf(body);
  return id !== null && body.equals(bodyOf(id)) ? Number.parseInt(id.slice(id.indexOf('/') + 1), 10) : -1;
}

export class OriginalQueue implements Original {
  readonly record: QueueRecord;
  readonly #context: WorkloadContext;
  readonly #fates: Fate[] = [];

  constructor(context: WorkloadContext, record: QueueRecord) {
    this.#context = context;
    this.record = record;
  }

  step(): void {
    if (this.#context.oneIn(3)) void this.#receive();
    else this.#publish();
  }

  async observe() {
    return async (copy: QueueRecord, period: Period) => momentProblem(this.#fates, await this.#read(copy), period);
  }

  #publish(): void {
    const context = this.#context;
    const { clock } = context.world;
    const { shard, uid, name } = this.record;
    void askOnce(context, (cluster) => {
      const pipe = cluster.pipe(shard);
      if (pipe.isStalled || pipe.isCongestedFor()) return;
      const confirmed = (first: number, last: number, isStored: boolean) => {
        for (let id = first; isStored && id <= last; id++) this.#fates[id]!.confirmed = clock.now();
      };
      const target = { confirmed, unroutable() {} };
      for (let left = context.between(1, 6); left > 0; left--) {
        const id = this.#fates.length;
        this.#fates.push(newFate(id, clock.now()));
        pipe.publish(this, [uid], newMessage(bodyOf(messageId(name, id, context.between(50, 3_000)))), target, id);
      }
    });
  }

  /** Receives with leases, because the acceptance of a lease is confirmed, unlike an ack. */
  async #receive(): Promise<void> {
    const context = this.#context;
    const { clock } = context.world;
    const queue = this.record.name;
    const terms = {
      count: 8,
      bytesMax: 1e6,
      waitMilliseconds: 0,
      leaseMilliseconds: 2 * holdMillisecondsMax * stretch,
    };
    const leased = await askOnce(
      context,
      inSession<readonly LeasedMessage[]>((session, reply) => session.receive({ queue, ...terms }, reply)),
    );
    const held = (leased ?? []).map(({ handle, message }) => ({ handle, fate: this.#fates[numberOf(message)]! }));
    await sleep(context, context.between(0, holdMillisecondsMax));
    for (const { handle, fate } of held) {
      fate.removable = Math.min(fate.removable, clock.now());
      const accept = inSession<string>((session, reply) => session.settleLease({ queue, handle }, 'accept', reply));
      void askOnce(context, accept).then((answer) => {
        if (answer === 'done') fate.removed = Math.min(fate.removed, clock.now());
      });
    }
  }

  async #read({ shard, uid }: QueueRecord): Promise<number[]> {
    const context = this.#context;
    const places = await askLeader(
      context,
      shard,
      (cluster) => cluster.waitingMessages(shard, uid, Infinity) ?? undefined,
    );
    const read = ({ index, ordinal }: (typeof places)[number]) =>
      ask<number>(
        context,
        (cluster) =>
          new Promise((done) =>
            cluster.readMessages(
              shard,
              index,
              [ordinal],
              () => true,
              ([view]) => done(view ? numberOf(view) : -1),
            ),
          ),
      );
    return Promise.all(places.map(read));
  }
}

export const inSession =
  <T>(run: (session: BrokerSession, reply: Reply<T>) => void): Request<T> =>
  (_, broker) =>
    new Promise((done) => {
      const opened = broker.openSession(sessionInfo, noEvents);
      if (!opened.ok) return done(undefined);
      run(opened.value, (outcome) => {
        opened.value.close();
        done(outcome.ok ? outcome.value : undefined);
      });
    });
