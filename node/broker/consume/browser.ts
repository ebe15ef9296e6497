// A consumer that gets copies of a queue's ready messages (`ConsumeRequest.isBrowser`). Order, depth and delivery counts of the queue stay.
//
//   a step: ask a replica for a page of places ──► read their entries one by one ──► deliver what is selected, while credit and socket allow
//
// State owned: the place of the last message that it has passed, and the credit. It keeps no message between steps.
//
// Invariants: the browser sees every message that was confirmed before it began and is ready all the time, and none twice. The end of a drain follows
// the last delivery.

import type { MessageViews, QueueRecord, WaitingPage } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { ChannelEvents, ConsumeRequest } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { unavailable } from '../topology/topology.ts';
import { askReplicas, pageQuestion, peekedMax, waitFor } from './peek.ts';

type Waiting = WaitingPage['messages'];

export class Browser {
  readonly number: number;
  readonly #session: SessionContext;
  readonly #events: ChannelEvents;
  readonly #queue: QueueRecord;
  readonly #selects: ConsumeRequest['selects'];
  /** Null before the first step. */
  #after: { readonly index: number; readonly ordinal: number } | null = null;
  #credit = 0;
  #drained: (() => void) | null = null;
  #delivered = 0;
  /** Messages since the last delivery. A page has as many more. */
  #passedOver = 0;
  #stage: 'idle' | 'stepping' | 'at the end' | 'closed' = 'idle';

  constructor(session: SessionContext, events: ChannelEvents, queue: QueueRecord, selects: ConsumeRequest['selects']) {
    this.number = session.broker.newConsumerNumber();
    this.#session = session;
    this.#events = events;
    this.#queue = queue;
    this.#selects = selects;
  }

  /** As `BrokerChannel.credit`. */
  credit(count: number, drained?: () => void): void {
    this.#credit = count;
    this.#drained = drained ?? null;
    this.pump();
  }

  /** Ends a drain, or asks for the next step. */
  pump(): void {
    if (this.#stage === 'closed') return;
    const drained = this.#drained;
    if (drained !== null && (this.#credit === 0 || this.#stage === 'at the end')) {
      [this.#credit, this.#drained] = [0, null];
      drained();
    } else if (this.#stage === 'idle' && this.#takesMore) {
      this.#stage = 'stepping';
      this.#session.broker.browsingLine.enter(this.#step);
    }
  }

  close(): void {
    this.#stage = 'closed';
    this.#session.broker.browsingLine.leave(this.#step);
  }

  get #takesMore(): boolean {
    return this.#stage !== 'closed' && this.#credit > 0 && this.#events.canDeliver;
  }

  readonly #step = async (): Promise<void> => {
    const { clock } = this.#session.broker;
    try {
      // This node may answer and read without a pause.
      await new Promise<void>((next) => clock.nextTurn(next));
      const isAtEnd = this.#takesMore && (await this.#passPage());
      if (this.#stage === 'closed') return;
      this.#stage = isAtEnd ? 'at the end' : 'idle';
      this.#session.attempt(() => this.pump());
    } catch (error) {
      this.#session.attempt(() => this.#fail(error));
    }
  };

  #fail(error: unknown): void {
    if (!(error instanceof BrokerError)) throw error;
    if (this.#stage === 'closed') return;
    this.close();
    const isDeleted = this.#session.broker.cluster.metadata.queueByUid(this.#queue.uid) === undefined;
    this.#events.cancelled(this.number, isDeleted ? undefined : error);
  }

  /** Resolves with true after the queue's last message. */
  async #passPage(): Promise<boolean> {
    const [session, queue] = [this.#session, this.#queue];
    const { cluster, clock, readingTurns } = session.broker;
    const isCaughtUp =
      this.#after !== null ||
      (await waitFor<unknown>(clock, (done) => cluster.pipe(queue.shard).whenUpToDate(session, done)));
    const after = (this.#after ??= { index: 0, ordinal: 0 });
    const count = Math.min(peekedMax, this.#credit + 1 + this.#passedOver);
    const page = isCaughtUp ? await askReplicas(cluster, queue, pageQuestion, { ...after, count }) : null;
    // The page of a deleted queue is empty.
    if (page === null || cluster.metadata.queueByUid(queue.uid) === undefined) throw unavailable(queue);
    const { messages } = page as WaitingPage;
    for (let at = 0, end = 0; at < messages.length;) {
      if (!this.#takesMore) return false;
      const { index } = messages[at]!;
      while (messages[end]?.index === index) end++;
      const waiting = messages.slice(at, end);
      const ordinals = waiting.map(({ ordinal }) => ordinal);
      const views = await waitFor<MessageViews>(clock, (done, isWanted) =>
        cluster.readMessages(queue.shard, index, ordinals, isWanted, done),
      );
      if (views === undefined) throw unavailable(queue);
      if (readingTurns.isSpent) await new Promise<void>((next) => readingTurns.run(next, true));
      at += readingTurns.measure(() => this.#pass(waiting, views));
    }
    return messages.length < count;
  }

  /** Returns how many of the messages it has passed. */
  #pass(waiting: Waiting, views: MessageViews): number {
    const refused = this.#session.rights.refusal('look at waiting messages', 'queue', this.#queue.name);
    if (refused !== null) throw refused;
    let passed = 0;
    for (const view of views) {
      if (!this.#takesMore) break;
      const { index, ordinal, wasOut } = waiting[passed++]!;
      this.#after = { index, ordinal };
      // Without a view, the message has been consumed since.
      const message = view && shownMessage(view, Boolean(this.#events.takesForeign));
      this.#passedOver++;
      if (message === null || this.#selects?.(message) === false) continue;
      this.#passedOver = 0;
      this.#credit--;
      this.#events.deliver(this.number, ++this.#delivered, message, wasOut, 0);
    }
    return passed;
  }
}
