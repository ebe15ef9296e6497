// The broker for doors that handle single requests: a session with one channel, and promises.
//
// State owned: the session, the channel, and pending promises. Invariant: every promise is settled, even when the node ends its sessions. Messages
// that were got and not settled return when the client closes. Those that were received stay leased for their time.
//
// Calls made in one turn of the event loop share a log entry: start them together, and then wait.

import { BrokerError } from '../base/errors.ts';
import { composeMessage, composeMove, inFormatOf, type OutgoingMessage } from '../message/outgoing.ts';
import { bodyBytesOf } from '../message/stored.ts';
import type { StoredMessage } from '../message/types.ts';
import type {
  BrokerApi,
  BrokerChannel,
  BrokerSession,
  Got,
  LeasedMessage,
  LeaseName,
  LeaseOutcome,
  LeaseSettlement,
  MoveOutcome,
  Place,
  PublishRequest,
  ReadRecords,
  ReadRequest,
  ReceiveRequest,
  RenewedLease,
  Reply,
  SessionEvents,
  SessionInfo,
  Settlement,
} from './api.ts';
import { hiddenAfterMove } from './hidden-headers.ts';
import type { MessageId } from './search/api.ts';
import type { BrokerSubscriber } from './subscriptions/api.ts';
import type { BrokerTopics } from './topics/api.ts';
import { notStored } from './unavailable.ts';

/** Messages that a move passes over before it gives up. */
const keptMax = 10_000;
/** Maximum of messages that one commit moves. */
const movedTogetherMax = 100;
/** Maximum of the messages' bodies that one commit moves, if these are more than one message. */
const movedBytesMax = 256 * 1024;

/** What became of a chosen message. `not taken`: it was ready, but its queue did not give it. */
export type ChosenOutcome = 'moved' | 'not ready' | 'no target' | 'not taken';

/** A message that this client holds, and its publish to another queue. */
interface Moving {
  readonly got: Got;
  readonly target: string;
  readonly publish: PublishRequest;
}

/** Channels that get messages at the same time; their calls of one turn share a log entry. */
const gettersMax = 32;

/** What became of a publish. */
export interface Published {
  /** True if a queue took the message. */
  readonly isRouted: boolean;
  /** Where the message is stored. Null: it went to queues of several shards, or to none, or some node does not run this release yet. */
  readonly place: Place | null;
}

interface Publishing {
  isReturned: boolean;
  place: Place | null;
  readonly resolve: () => void;
  readonly reject: (error: BrokerError) => void;
}

/** Told when publishes have to wait, and when they may continue. */
export type PublishPressure = Pick<SessionEvents, 'pause' | 'resume' | 'blocked'>;
const noPressure: PublishPressure = { pause: () => {}, resume: () => {}, blocked: () => {} };

export class RequestClient {
  readonly #session: BrokerSession;
  readonly #channel: BrokerChannel;
  readonly #user: string;
  readonly #mayImpersonate = () => this.#channel.mayImpersonate;
  /** Functions that reject the pending promises. */
  readonly #waiting = new Set<(error: BrokerError) => void>();
  /** Publishes without a result, by their tags, which ascend. */
  readonly #publishing = new Map<number, Publishing>();
  readonly #getters: BrokerChannel[];
  #lastTag = 0;
  /** Why the node ended the session; null while it lasts. */
  #ended: BrokerError | null = null;

  /**
   * Throws a `BrokerError` if the vhost does not exist, or the node does not serve clients. `pressure`: for a client with more messages to publish
   * than those of one request.
   */
  constructor(broker: BrokerApi, info: SessionInfo, pressure: PublishPressure = noPressure) {
    const opened = broker.openSession(info, {
      pause: () => pressure.pause(),
      resume: () => pressure.resume(),
      blocked: (...alarm) => pressure.blocked(...alarm),
      unblocked: () => {},
      shutdown: (error) => {
        this.#ended = error;
        for (const fail of [...this.#waiting]) fail(error);
      },
    });
    if (!opened.ok) throw opened.error;
    this.#user = info.principal.user;
    this.#session = opened.value;
    this.#channel = opened.value.openChannel({
      confirmed: (first, last, ok) => {
        for (let tag = first; tag <= last; tag++) this.#confirmed(tag, ok);
      },
      returned: (_message, tag) => {
        const publishing = this.#publishing.get(tag);
        if (publishing !== undefined) publishing.isReturned = true;
      },
      placed: (tag, place) => {
        const publishing = this.#publishing.get(tag);
        if (publishing !== undefined) publishing.place = place;
      },
      // Publishes after the failed one will not be answered. Earlier ones are still confirmed.
      publishFailed: (error, failed) => {
        this.#ended ??= error;
        for (const [tag, { reject }] of this.#publishing) {
          if (tag < failed) continue;
          this.#publishing.delete(tag);
          reject(error);
        }
      },
      ...withoutConsumers,
    });
    this.#getters = [this.#channel];
  }

  /** The node has ended the session, or would drop further publishes: every further call rejects. */
  get isEnded(): boolean {
    return this.#ended !== null;
  }

  /** Streams as topics, with the rights of this client's user. */
  get topics(): BrokerTopics {
    return this.#session.topics;
  }

  /** Gives access to the retained messages. Call it once, and subscribe to nothing. */
  openSubscriber(): BrokerSubscriber {
    const opened = this.#session.openSubscriber({ broadcast: () => false });
    if (!opened.ok) throw opened.error;
    return opened.value;
  }

  /** Makes one call of the broker. Rejects with its `BrokerError`. */
  ask<T>(run: (channel: BrokerChannel, reply: Reply<T>) => void): Promise<T> {
    return this.#answer((reply) => run(this.#channel, reply));
  }

  #answer<T>(run: (reply: Reply<T>) => void): Promise<T> {
    return this.#wait((resolve, reject) =>
      run((outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error))),
    );
  }

  #wait<T>(begin: (resolve: (value: T) => void, reject: (error: BrokerError) => void) => void): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.#ended !== null) return reject(this.#ended);
      const fail = (error: BrokerError) => {
        this.#waiting.delete(fail);
        reject(error);
      };
      this.#waiting.add(fail);
      // The session may be older than this request.
      this.#session.received();
      begin((value) => {
        this.#waiting.delete(fail);
        resolve(value);
      }, fail);
    });
  }

  #confirmed(tag: number, ok: boolean): void {
    const publishing = this.#publishing.get(tag);
    this.#publishing.delete(tag);
    if (ok) publishing?.resolve();
    else publishing?.reject(notStored());
  }

  /** Resolves when the message is on a majority's disks, or with false if it found no queue. */
  async publish(message: OutgoingMessage): Promise<boolean> {
    return (await this.#compose({ ...message, mandatory: true })).isRouted;
  }

  /** Publishes like `publish`, and also tells where the message is stored. */
  publishPlaced(message: OutgoingMessage): Promise<Published> {
    return this.#compose({ ...message, mandatory: true, tellsPlace: true });
  }

  async #compose(message: OutgoingMessage): Promise<Published> {
    const composed = composeMessage(message, this.#user, this.#mayImpersonate);
    if (composed instanceof BrokerError) throw composed;
    return this.#publish(composed);
  }

  async #publish(request: PublishRequest): Promise<Published> {
    const tag = ++this.#lastTag;
    let publishing: Publishing | null = null;
    await this.#wait<void>((resolve, reject) => {
      publishing = { isReturned: false, place: null, resolve, reject };
      this.#publishing.set(tag, publishing);
      const result = this.#channel.publish(request, tag);
      if (result === 'routed') return;
      this.#publishing.delete(tag);
      publishing.isReturned = true;
      if (result === 'unroutable') resolve();
      else reject(result);
    });
    const { isReturned, place } = publishing!;
    return { isRouted: !isReturned, place };
  }

  /**
   * Leases messages for a time: resolves with the first that are there, at most `count`, or with none after the wait. `signal`: the client has hung
   * up, so its messages return as if never delivered; then it resolves with none. The end of its connection may have come together with the messages,
   * so they count as delivered only once the process has read its sockets again.
   */
  receive(request: ReceiveRequest, signal?: AbortSignal): Promise<readonly LeasedMessage[]> {
    if (signal?.aborted) return Promise.resolve([]);
    return this.#wait<readonly LeasedMessage[]>((resolve, reject) => {
      let giveUp: (() => void) | null = null;
      let messages: readonly LeasedMessage[] = [];
      const hungUp = () => {
        giveUp?.();
        for (const { handle } of messages)
          this.settleLease({ queue: request.queue, handle }, 'release').catch(() => {});
        resolve([]);
      };
      const answer = () => {
        if (signal?.aborted) return;
        signal?.removeEventListener('abort', hungUp);
        resolve(messages);
      };
      signal?.addEventListener('abort', hungUp, { once: true });
      giveUp = this.#session.receive(request, (outcome) => {
        if (!outcome.ok) return reject(outcome.error);
        messages = outcome.value;
        if (signal === undefined || messages.length === 0) answer();
        else setImmediate(answer);
      });
    });
  }

  /** Reads records of a stream. `signal`: the client has hung up; then it resolves with none. */
  readRecords(request: ReadRequest, signal: AbortSignal): Promise<ReadRecords> {
    return this.#wait<ReadRecords>((resolve, reject) => {
      const giveUp = this.#session.readRecords(request, (outcome) =>
        outcome.ok ? resolve(outcome.value) : reject(outcome.error),
      );
      const hungUp = () => {
        giveUp();
        resolve({ records: [], next: 0 });
      };
      if (signal.aborted) hungUp();
      else signal.addEventListener('abort', hungUp, { once: true });
    });
  }

  /** Ends a lease. */
  settleLease(lease: LeaseName, settlement: LeaseSettlement): Promise<LeaseOutcome> {
    return this.#answer((reply) => this.#session.settleLease(lease, settlement, reply));
  }

  /** Makes a lease end this long from now; 0: now, like one that expired. */
  extendLease(lease: LeaseName, milliseconds: number): Promise<LeaseOutcome> {
    return this.#answer((reply) => this.#session.extendLease(lease, milliseconds, reply));
  }

  /** Extends a lease, and reads its message once more. */
  renewLease(lease: LeaseName, milliseconds: number): Promise<RenewedLease | Exclude<LeaseOutcome, 'done'>> {
    return this.#answer((reply) => this.#session.renewLease(lease, milliseconds, reply));
  }

  /** Gets at most `count` messages of a queue, and stops after `bytesMax`. `settlement`: how they are settled. */
  async get(queue: string, count: number, bytesMax: number, settlement: Settlement): Promise<Got[]> {
    const got = await this.#take(queue, count, bytesMax);
    for (const { consumer, leaseOrdinal } of got) this.#channel.settle(settlement, consumer, leaseOrdinal, 1);
    return got;
  }

  /** Gets messages like `get`, and leaves it to the caller to settle them. */
  async #take(queue: string, count: number, bytesMax: number): Promise<Got[]> {
    const got: Got[] = [];
    let [bytes, remaining] = [0, 1];
    while (got.length < count && bytes < bytesMax) {
      // Asks for as many messages as are likely to be there, and to fit.
      const fitting = got.length === 0 ? 1 : ((bytesMax - bytes) * got.length) / Math.max(1, bytes);
      const wanted = Math.max(1, Math.floor(Math.min(count - got.length, remaining, fitting, gettersMax)));
      const next = await Promise.all(
        this.#gettersFor(wanted).map((getter) => this.#answer<Got | null>((reply) => getter.get(queue, false, reply))),
      );
      for (const one of next) {
        if (one === null) continue;
        got.push(one);
        bytes += bodyBytesOf(one.message);
        remaining = one.remaining;
      }
      if (next.includes(null)) break;
    }
    return got;
  }

  /** Returns channels for the messages, because a channel gets one message at a time. */
  #gettersFor(count: number): readonly BrokerChannel[] {
    const nothing = () => {};
    const events = { confirmed: nothing, returned: nothing, publishFailed: nothing, ...withoutConsumers };
    while (this.#getters.length < count) this.#getters.push(this.#session.openChannel(events));
    return this.#getters.slice(0, count);
  }

  /**
   * Moves at most `count` messages, each to the queue that `targetOf` names; null: it stays. Each message is in one queue, whatever happens
   * meanwhile. Only during an upgrade may one be in both after a failure (`MoveOutcome`). Rejects at the first one whose target does
   * not exist or is full.
   */
  async move(queue: string, count: number, targetOf: (message: StoredMessage) => string | null): Promise<number> {
    const held = new Set<Got>();
    let moved = 0;
    try {
      while (moved < count && held.size < keptMax) {
        const taken = await this.#take(queue, Math.min(count - moved, movedTogetherMax), movedBytesMax);
        if (taken.length === 0) break;
        for (const got of taken) held.add(got);
        const chosen: Moving[] = [];
        for (const got of taken) {
          const target = targetOf(got.message);
          if (target !== null) chosen.push(this.#movingTo(target, queue, got));
        }
        const areMoved = chosen.length > 1 && (await this.#tryMove(chosen)) === 'moved';
        for (const moving of chosen) {
          const isMoved = areMoved || (await this.#moveAlone(moving, moved));
          held.delete(moving.got);
          if (isMoved) moved++;
        }
      }
    } finally {
      for (const { consumer, leaseOrdinal } of held) this.#channel.settle('requeue', consumer, leaseOrdinal, 1);
    }
    return moved;
  }

  /** Moves the chosen messages as `move` does, oldest first. It holds one at a time, and touches no other. */
  async moveChosen(
    queue: string,
    ids: readonly MessageId[],
    targetOf: (message: StoredMessage) => string | null,
  ): Promise<ReadonlyMap<MessageId, ChosenOutcome>> {
    const outcomes = new Map(ids.map((id): [MessageId, ChosenOutcome] => [id, 'not ready']));
    const targets = new Map<MessageId, string>();
    const see = (id: MessageId, message: StoredMessage) => {
      const target = targetOf(message);
      if (target === null || target === queue) outcomes.set(id, 'no target');
      else targets.set(id, target);
    };
    const sorted = ids.toSorted((a, b) => a.index - b.index || a.ordinal - b.ordinal);
    await this.ask<void>((channel, reply) => channel.prepareMove(queue, sorted, see, reply));
    let moved = 0;
    for (const [id, target] of targets) {
      const got = await this.ask<Got | null>((channel, reply) => channel.get(queue, false, reply, id));
      // If the move fails, the message returns with the end of this client.
      const isMoved = got !== null && (await this.#moveAlone(this.#movingTo(target, queue, got), moved));
      outcomes.set(id, isMoved ? 'moved' : 'not taken');
      if (isMoved) moved++;
    }
    return outcomes;
  }

  #movingTo(target: string, from: string, got: Got): Moving {
    const hidden = hiddenAfterMove(got.whole ?? { ...got.message, flags: 0 }, from, target);
    const publish = composeMove(got.message, target, this.#user, hidden);
    if (publish instanceof BrokerError) throw publish;
    const { payload, propertiesStart, bodyStart } = got.whole ?? got.message;
    return { got, target, publish: inFormatOf(payload.subarray(propertiesStart, bodyStart), publish) };
  }

  #tryMove(all: readonly Moving[]): Promise<MoveOutcome> {
    const moves = all.map(({ got: { consumer, leaseOrdinal }, publish }) => ({ publish, consumer, leaseOrdinal }));
    return this.ask<MoveOutcome>((channel, reply) => channel.move(moves, reply));
  }

  /** Returns false if the message has left its queue meanwhile. `moved`: how many were moved before it, for the error. */
  async #moveAlone(moving: Moving, moved: number): Promise<boolean> {
    const { got, target, publish } = moving;
    let outcome = await this.#tryMove([moving]);
    if (outcome === 'divided') {
      outcome = (await this.#publish(publish)).isRouted ? 'moved' : 'no queue';
      if (outcome === 'moved') this.#channel.settle('accept', got.consumer, got.leaseOrdinal, 1);
    }
    if (outcome === 'no queue')
      throw new BrokerError('not-found', `no queue '${target}': choose another queue; messages moved so far: ${moved}`);
    if (outcome === 'full')
      throw new BrokerError('resource-error', `queue '${target}' is full; messages moved so far: ${moved}`);
    return outcome === 'moved';
  }

  /** Resolves when every node sees the results. */
  close(): Promise<void> {
    // The broker does not forget a session that it has ended.
    if (this.#ended !== null) this.#session.close();
    return this.#wait<void>((resolve) => this.#session.close(resolve)).catch(() => {});
  }
}

const withoutConsumers = {
  deliver: () => {},
  canDeliver: true,
  room: Number.POSITIVE_INFINITY,
  cancelled: () => {},
} as const;
