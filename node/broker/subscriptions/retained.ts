// The retained messages of a virtual host, for one session: last values of a queue that the broker declares for itself.
//
// State owned: calls that wait for that declaration; the batch that replicas must have applied before they answer a read.
//
// Invariant: calls reach the queue in their order.

import {
  type Cluster,
  type ConfirmTarget,
  type Extras,
  isInForce,
  type LastValue,
  type LastValuePage,
  type LastValueSearch,
  type MessageViews,
  noExtras,
  notYetInForce,
  type QueueRecord,
  ResultCode,
  retainedQueue,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest, Reply, StoredMessage } from '../api.ts';
import { askReplicas } from '../consume/peek.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { noCutoff } from '../names.ts';
import { repeatKeyOf } from '../publish/extras.ts';
import { newMessage } from '../publish/publishing.ts';
import { unavailable } from '../topology/topology.ts';
import { beingRestored, mayBeApplied, metadataUnavailable, nothingChanged } from '../unavailable.ts';
import type { RetainedPage } from './api.ts';
import { deletionMarkerOf } from './retained-deletions.ts';
import { deliverImported } from './retained-imports.ts';

const question = 'last values';
/** A page ends once its bodies have this size. */
const pageBytes = 64 * 1024;
/** A message that is this many times smaller than its entry is copied, so that a page keeps little else in memory. */
const copiedRatio = 4;
const superseded = new BrokerError(
  'precondition-failed',
  'a client has already replaced or cleared the retained message of this topic',
);
const tooManyDeletions = new BrokerError(
  'precondition-failed',
  'this retained message was not imported, because the import could restore a message that a client has deleted. Clients have cleared more topics than Warren can track (retained.messages.max). If you still need the message, publish it to Warren',
);

/** Lets other nodes search the last values of this node's replicas. */
export function answerLastValues(cluster: Cluster): void {
  cluster.answer(question, (search) => cluster.lastValues(search as LastValueSearch));
}

/** `done` is called also if that has failed. */
export function declareRetained(cluster: Cluster, vhost: string, done: () => void): void {
  const declaration = { durable: true, autoDelete: false, exclusive: null, arguments: {}, near: [] };
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  cluster.changeMetadata({ kind: 'declareQueue', vhost, name: retainedQueue, home, ...declaration }, () => done());
}

export class Retained {
  readonly #session: SessionContext;
  /** Null: no declaration is in flight. */
  #waiting: ((queue: QueueRecord | undefined) => void)[] | null = null;
  /** Null: the next read must ask the shard first. */
  #after: Pick<LastValueSearch, 'group' | 'after'> | null = null;

  constructor(session: SessionContext) {
    this.#session = session;
  }

  store(request: PublishRequest, isWill: boolean, reply: Reply<void>): void {
    const { retainedMax } = this.#session.broker.options;
    const lastValuesMax = isWill ? Number.MAX_SAFE_INTEGER : retainedMax;
    this.withQueue(reply, (queue) => {
      const marker = deletionMarkerOf(this.#session.broker, request);
      // The marker and the deletion take the same pipe, so the deletion's result also covers the marker.
      if (marker !== null) this.#store(queue, marker, { ...noExtras, lastValuesMax: retainedMax }, () => {});
      this.#store(queue, request, { ...noExtras, lastValuesMax }, reply);
    });
  }

  /** As `BrokerSubscriber.importRetained`. */
  import(request: PublishRequest, position: number, reply: Reply<boolean>): void {
    const { cluster, options } = this.#session.broker;
    if (!isInForce('conditionalLastValues', cluster.metadata.machineVersion)) {
      const text = notYetInForce('conditionalLastValues', 'importing retained messages', cluster.metadata);
      return reply({ ok: false, error: new BrokerError('precondition-failed', text) });
    }
    const repeatKey = repeatKeyOf(request.publication.routingKey);
    const extras = { ...noExtras, lastValuesMax: options.retainedMax, group: position, repeatKey };
    const stored: Reply<void> = (outcome) => {
      if (outcome.ok) deliverImported(this.#session, request, reply);
      else reply(outcome.error === superseded ? { ok: true, value: false } : outcome);
    };
    this.withQueue(reply, (queue) => this.#store(queue, request, extras, stored));
  }

  #store(queue: QueueRecord, request: PublishRequest, extras: Extras, reply: Reply<void>): void {
    const session = this.#session;
    const { cluster } = session.broker;
    const stop = session.stopByAlarm([queue], request.bodyBytes);
    if (stop === 'held') return whenFresh(session, reply, () => this.#store(queue, request, extras, reply));
    const pipe = cluster.pipe(queue.shard);
    if (stop !== null || pipe.isStalled) return reply({ ok: false, error: stop ?? unavailable(queue, nothingChanged) });
    let error: BrokerError | null = null;
    const target: ConfirmTarget = {
      refused: (_tag, code) => {
        if (code === ResultCode.rejected) error = tooManyRetained(queue.vhost, extras.lastValuesMax!);
        if (code === ResultCode.inUse) error = superseded;
        if (code === ResultCode.locked) error = tooManyDeletions;
        if (code === ResultCode.restoring) error = beingRestored(queue);
      },
      unroutable: () => {
        error = new BrokerError('unavailable', `the retained messages of vhost '${queue.vhost}' are being deleted`);
      },
      confirmed: (_first, _last, ok) =>
        reply(
          ok && error === null
            ? { ok: true, value: undefined }
            : { ok: false, error: error ?? unavailable(queue, mayBeApplied) },
        ),
    };
    pipe.publish(
      session,
      [queue.uid],
      { ...newMessage(request, cluster.metadata.machineVersion, 0), extras },
      target,
      1,
    );
    session.published(pipe);
  }

  refresh(): void {
    this.#after = null;
  }

  read(pattern: string, from: string, cutoff: number, reply: Reply<RetainedPage>): void {
    const session = this.#session;
    const { cluster, clock } = session.broker;
    this.withQueue(reply, (queue) => {
      const { shard: group, uid } = queue;
      const read = (after: LastValueSearch['after']) =>
        void this.#readPage(queue, { group, uid, pattern, from, bytesMax: pageBytes, after }, cutoff, reply);
      const known = this.#after;
      // A reader may ask for page after page, and other clients need their turns.
      if (known?.group === group) return clock.nextTurn(() => read(known.after));
      const pipe = cluster.pipe(group);
      if (pipe.isStalled) return reply({ ok: false, error: unavailable(queue, nothingChanged) });
      const after = { node: session.id.node, incarnation: session.id.incarnation, sequence: 0 };
      this.#after = { group, after };
      pipe.whenUpToDate(session, (result) => {
        if (result === null) this.refresh();
        if (result === null) return reply({ ok: false, error: unavailable(queue, mayBeApplied) });
        after.sequence = pipe.appliedSequence;
        clock.nextTurn(() => read(after));
      });
    });
  }

  async #readPage(
    queue: QueueRecord,
    search: LastValueSearch,
    cutoff: number,
    reply: Reply<RetainedPage>,
  ): Promise<void> {
    const { cluster } = this.#session.broker;
    const page =
      cluster.lastValues(search) ?? ((await askReplicas(cluster, queue, question, search)) as LastValuePage | null);
    if (page === null) return reply({ ok: false, error: unavailable(queue) });
    const messages: StoredMessage[] = [];
    const isWanted = () => this.#session.isOpen;
    const values = page.values.filter(({ index }) => index <= cutoff).sort((a, b) => a.index - b.index);
    for (let at = 0; at < values.length;) {
      const { index } = values[at]!;
      const ordinals = ordinalsOfEntry(values, at);
      const views = await new Promise<MessageViews>((done) =>
        cluster.readMessages(queue.shard, index, ordinals, isWanted, done),
      );
      // A message that is gone was replaced after the subscription began, so the subscriber gets the new one.
      for (const view of views) if (view !== null) messages.push(compact(view));
      at += views.length;
    }
    reply({ ok: true, value: { messages, next: page.next, position: page.appliedIndex ?? noCutoff } });
  }

  /** Readers declare the queue too: a queue that this node does not know yet could have messages already. */
  withQueue<T>(reply: Reply<T>, run: (queue: QueueRecord) => void): void {
    const session = this.#session;
    const { cluster } = session.broker;
    const { vhost } = session;
    const proceed = (queue: QueueRecord | undefined) =>
      queue === undefined || !session.isOpen
        ? reply({ ok: false, error: metadataUnavailable() })
        : whenFresh(session, reply, () => run(queue));
    if (this.#waiting !== null) return void this.#waiting.push(proceed);
    const known = cluster.metadata.queue(vhost, retainedQueue);
    if (known !== undefined) return proceed(known);
    const waiting = [proceed];
    this.#waiting = waiting;
    declareRetained(cluster, vhost, () => {
      // The loop also visits calls that are added meanwhile.
      for (const next of waiting) next(cluster.metadata.queue(vhost, retainedQueue));
      this.#waiting = null;
    });
  }
}

export const tooManyRetained = (vhost: string, most: number): BrokerError =>
  new BrokerError(
    'limit-reached',
    `vhost '${vhost}' has reached the limit of ${most} retained messages: clear some by publishing empty retained messages, or raise retained.messages.max`,
  );

function ordinalsOfEntry(values: readonly LastValue[], first: number): number[] {
  const ordinals: number[] = [];
  for (let at = first; values[at]?.index === values[first]!.index; at++) ordinals.push(values[at]!.ordinal);
  return ordinals;
}

function compact(message: StoredMessage): StoredMessage {
  const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
  if ((bodyEnd - keyStart) * copiedRatio > payload.length) return message;
  return {
    payload: Buffer.from(payload.subarray(keyStart, bodyEnd)),
    keyStart: 0,
    propertiesStart: propertiesStart - keyStart,
    bodyStart: bodyStart - keyStart,
    bodyEnd: bodyEnd - keyStart,
    before,
  };
}
