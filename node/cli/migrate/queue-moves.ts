// Counts and moves the messages of many queues of another broker, a few queues at a time.
//
// State owned: the number of moved messages, when each queue last gave some, the marks of its messages, its turns, the moves that wait for room, and the queues that are left for good.
// Invariant: a queue that could not be counted or moved is returned with its problem, never as empty.
//
// A queue with a delivery limit counts a failure for each message in flight when a connection breaks, and drops the message at the limit. AMQP cannot avoid
// that, so the failed tries of such a queue are counted and bounded. Invariant: the migration has caused no more failures of a message than that count.
// A successful try does not lower the count, because a half-open connection of a failed try may still hold a message.

import { randomUUID } from 'node:crypto';
import {
  type AmqpSource,
  openSource,
  type QueueCount,
  type SourceAddress,
  SourceRefusal,
} from '../../migration/amqp-source.ts';
import { hasMark, type Mark, moveQueue, type Store } from '../../migration/mover.ts';
import { Turns } from '../../migration/queue-order.ts';
import {
  deliveryLimitOf,
  dropsBursts,
  expiryOf,
  hasDeadLetters,
  labelOf,
  needsRequests,
  type QueueRow,
  triesMaxOf,
} from '../../migration/queue-rules.ts';
import { countOf } from '../format.ts';
import { type MigrateTarget, type OnFull, QueueLeft, TooLarge, usesPerExpiry } from './target.ts';

/** Queues that are moved at the same time. */
const workers = 4;
/** Moving pauses after this time, so that new queues, policies and bindings are noticed during a long backlog; sooner if a queue is urgent. */
const moveMillisecondsMax = { usual: 30_000, urgent: 3_000 };
/** Each round's count keeps a classic queue alive. One with a longer `expires`, such as an MQTT session, needs no shorter rounds. */
const urgentExpiryMilliseconds = 3_600_000;
/** The most moves that wait for room. Each keeps a connection and its messages in flight. */
const blockedMax = 32;
/** What the first moved message with a mark means for the operator. */
const markNotes: ReadonlyMap<Mark, string> = new Map([
  [
    'reply_to',
    'expect a reply (reply_to is set), but replies published on Warren do not reach RPC clients on the source ' +
      'broker. Keep an RPC server on the source broker until all RPC clients have moved to Warren',
  ],
  ['expiration', 'have an expiration time. They expire on Warren, as on the source broker, unless consumed in time'],
]);

export interface MoveOptions {
  readonly address: SourceAddress;
  readonly target: MigrateTarget;
  readonly ignoresDeliveryLimits: boolean;
  readonly note: (text: string) => void;
  /** No further message is requested. */
  readonly stopping: AbortSignal;
  /** Messages in flight are given up. */
  readonly aborting: AbortSignal;
}

/** Rejects if this cluster could drop messages of the queue that the other broker keeps. */
export type LimitCheck = (queue: QueueRow, source: AmqpSource, hasExpirations: boolean) => Promise<void>;

/** Why queues could not be counted or moved. */
export type Problems = ReadonlyMap<QueueRow, string>;

/** A worker needs a new connection for each change of the virtual host. */
const byVhost = (queues: readonly QueueRow[]) =>
  queues.toSorted((a, b) => (a.vhost < b.vhost ? -1 : a.vhost > b.vhost ? 1 : 0));

export class QueueMoves {
  /** The name of this command's connections in the other broker's list. */
  readonly name = `warren migrate ${randomUUID()}`;
  /** Why queues are not tried again, by their labels. */
  readonly left = new Map<string, string>();
  /** When a batch was last stored, by the queue's label. */
  readonly movedAt = new Map<string, number>();
  /** The moves that found their queue full here and continue in the background, by the queue's label. `ended` never rejects. */
  readonly blocked = new Map<string, { readonly reason: string; readonly ended: Promise<void> }>();
  /** When a move last failed in the background. */
  failedAt = 0;
  readonly #options: MoveOptions;
  /** By the queue's label. */
  readonly #marks = new Map<string, Set<Mark>>();
  readonly #turns = new Turns();
  #moved = 0;

  constructor(options: MoveOptions) {
    this.#options = options;
  }

  /** Number of stored messages. */
  get moved(): number {
    return this.#moved;
  }

  /** Whether the queue loses messages that wait too long for their move. */
  readonly isUrgent = (queue: QueueRow): boolean =>
    needsRequests(queue) ||
    expiryOf(queue) < urgentExpiryMilliseconds ||
    ((dropsBursts(queue) || this.#canExpire(queue)) && !hasDeadLetters(queue));

  /** Whether an empty queue needs a turn now, so that it does not expire there. */
  readonly needsTurn = (queue: QueueRow): boolean =>
    needsRequests(queue) && !this.hadTurn(queue, performance.now() - expiryOf(queue) / usesPerExpiry);

  /** Whether the queue had a turn after this time. */
  hadTurn(queue: QueueRow, since: number): boolean {
    return this.#turns.lastOf(queue) > since;
  }

  #canExpire(queue: QueueRow): boolean {
    return this.#marks.get(labelOf(queue))?.has('expiration') === true;
  }

  /** Asks each queue for its count. */
  async count(queues: readonly QueueRow[]): Promise<{ counts: ReadonlyMap<QueueRow, QueueCount>; problems: Problems }> {
    const counts = new Map<QueueRow, QueueCount>();
    const problems = await this.#each(byVhost(queues), 1, this.#options.stopping, async (source, queue) => {
      counts.set(queue, await source.count(queue.name));
      return false;
    });
    return { counts, problems };
  }

  /** Moves ready messages of these queues, for a limited time. `hasUrgent`: an urgent queue may get messages meanwhile. */
  async move(queues: readonly QueueRow[], hasUrgent: boolean, checkLimits: LimitCheck): Promise<Problems> {
    const { target, stopping, aborting } = this.#options;
    const movedBefore = this.#moved;
    let endAt = performance.now() + moveMillisecondsMax.usual;
    const isStopped = () => {
      // The short time begins with the first stored batch, so that a slow link makes progress too.
      if (hasUrgent && this.#moved > movedBefore)
        endAt = Math.min(endAt, performance.now() + moveMillisecondsMax.urgent);
      return stopping.aborted || performance.now() > endAt;
    };
    const order = this.#turns.begin(byVhost(queues), this.isUrgent);
    const problems = await this.#each(order, workers, aborting, async (source, queue) => {
      if (isStopped()) return false;
      this.#turns.take(queue, performance.now());
      // An empty batch shows that the cluster takes messages for this queue, before any is in flight.
      await target.store(queue, Buffer.alloc(0), { series: 'empty', first: 0 });
      const hadExpirations = this.#canExpire(queue);
      await checkLimits(queue, source, hadExpirations);
      // The first expiration calls for another look at the dead letters.
      const isCheckStale = () => hasDeadLetters(queue) && this.#canExpire(queue) !== hadExpirations;
      return this.#moveUntilBlocked(source, queue, () => isStopped() || isCheckStale());
    });
    // A connection that could not be opened counts as a turn too.
    for (const queue of problems.keys()) this.#turns.take(queue, performance.now());
    return problems;
  }

  /** Resolves with true if the queue is full here. The move then keeps the connection, because returning its messages would count as a failure. */
  #moveUntilBlocked(source: AmqpSource, queue: QueueRow, isStopped: () => boolean): Promise<boolean> {
    const label = labelOf(queue);
    const fail = (error: unknown) => {
      this.failedAt = performance.now();
      this.#options.note(`${label}: ${this.#noteProblem(queue, error)}`);
    };
    const release = async () => {
      await source.close();
      this.blocked.delete(label);
    };
    return new Promise((resolve, reject) => {
      const moving = this.#moveQueue(source, queue, isStopped, (reason) => {
        if (this.blocked.has(label)) return;
        if (this.blocked.size >= blockedMax) throw new QueueLeft(reason);
        this.blocked.set(label, { reason, ended: moving.catch(fail).then(release) });
        resolve(true);
      });
      moving.then(() => resolve(false), reject);
    });
  }

  async #moveQueue(source: AmqpSource, queue: QueueRow, isStopped: () => boolean, onFull: OnFull): Promise<void> {
    const { target, ignoresDeliveryLimits, note } = this.#options;
    const label = labelOf(queue);
    await target.keepAlive(queue);
    const limit = deliveryLimitOf(queue);
    const isLimited = Number.isFinite(limit);
    const failedTries = isLimited ? await target.readTries(queue) : 0;
    if (failedTries >= triesMaxOf(limit) && !ignoresDeliveryLimits) {
      const failed = failedTries === 0 ? '' : `${countOf(failedTries, 'attempt')} to move the messages failed, and `;
      throw new QueueLeft(
        `${failed}the delivery limit of ${limit} may drop messages if the next attempt to move them fails. ` +
          "Each failed attempt adds to a message's delivery count, which may already be near the limit. Raise the " +
          'limit on the source broker, or add --ignore-delivery-limits to accept the risk',
      );
    }
    // The try counts as failed until it ends, because a killed command cannot count it afterwards.
    if (isLimited) await target.writeTries(queue, failedTries + 1);
    const marks = this.#marks.get(label) ?? new Set();
    this.#marks.set(label, marks);
    const store: Store = async (body, messages, place) => {
      try {
        await target.store(queue, body, place, onFull);
      } catch (error) {
        if (error instanceof TooLarge && messages.length > 1) return false;
        throw error;
      }
      this.#moved += messages.length;
      this.movedAt.set(label, performance.now());
      for (const [mark, meaning] of markNotes) {
        if (marks.has(mark) || !messages.some((message) => hasMark(message, mark))) continue;
        marks.add(mark);
        note(`${label}: moved messages ${meaning}`);
      }
      return true;
    };
    await moveQueue(source, queue, store, isStopped);
    if (isLimited) await target.writeTries(queue, failedTries);
  }

  /** Runs through the queues in order, with one connection for each worker. `signal` destroys the connections. `run` resolves with true if it keeps its connection. */
  async #each(
    queues: readonly QueueRow[],
    count: number,
    signal: AbortSignal,
    run: (source: AmqpSource, queue: QueueRow) => Promise<boolean>,
  ): Promise<Problems> {
    const { address, stopping } = this.#options;
    const problems = new Map<QueueRow, string>();
    const waiting = [...queues];
    const work = async () => {
      // A connection that could not be opened fails all queues of its virtual host, so that each does not wait for the timeout.
      let opening: Promise<AmqpSource> | null = null;
      const close = async () => {
        await (await opening?.catch(() => null))?.close();
        opening = null;
      };
      for (let vhost = '', queue = waiting.shift(); queue !== undefined && !stopping.aborted; queue = waiting.shift()) {
        if (queue.vhost !== vhost) await close();
        vhost = queue.vhost;
        let source: AmqpSource | null = null;
        try {
          source = await (opening ??= openSource(address, vhost, this.name, signal));
          if (await run(source, queue)) opening = null;
        } catch (error) {
          problems.set(queue, this.#noteProblem(queue, error));
          if (source !== null) await close();
        }
      }
      await close();
    };
    await Promise.all(Array.from({ length: Math.min(count, queues.length) }, work));
    return problems;
  }

  /** Returns the problem as a text, and remembers it if further tries cannot help. */
  #noteProblem(queue: QueueRow, error: unknown): string {
    if (error instanceof QueueLeft) this.left.set(labelOf(queue), error.message);
    const { message, code } = error as NodeJS.ErrnoException;
    const { user } = this.#options.address;
    if (error instanceof SourceRefusal && [403, 530].includes(error.replyCode) && !message.includes('connection limit'))
      return (
        `${message}. To give the user access to the vhost, run this on the source broker: ` +
        `rabbitmqctl set_permissions -p ${queue.vhost} ${user} '.*' '.*' '.*'`
      );
    return `${message || code}${code === undefined ? '' : '. Use --from-amqp to specify another AMQP address'}`;
  }
}
