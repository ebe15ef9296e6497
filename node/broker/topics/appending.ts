// Stores the batches of one session's producers, and tells them the offsets.
//
// State owned: batches without an outcome, by their tags.

import { batchHeadBytes, batchKey, type ConfirmTarget, noExtras, ResultCode } from '../../../cluster/index.ts';
import type { SessionContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';
import type { Appended, TopicPartition } from './api.ts';

const noExpiration = 0xffff_ffff;
const extras = { ...noExtras, tellsPlace: true };

interface Pending {
  readonly reply: (outcome: Appended) => void;
  outcome: Appended | null;
}

export class Appending {
  readonly #session: SessionContext;
  readonly #pending = new Map<number, Pending>();
  readonly #target: ConfirmTarget;
  /** By the uid of the stream. */
  #tallies = new Map<number, RouteTally>();
  #talliesVersion = -1;
  #lastTag = 0;
  /** Batches that wait at the session's gate for a rate limit. Later batches must not overtake them. */
  #held = 0;

  constructor(session: SessionContext) {
    this.#session = session;
    this.#target = {
      confirmed: (first, last) => {
        for (let tag = first; tag <= last; tag++) this.#end(tag);
      },
      unroutable: (tag) => this.#note(tag, { kind: 'gone' }),
      placed: (tag, offset) => this.#note(tag, { kind: 'stored', offset }),
      refused: (tag, code) => this.#note(tag, refusalOf(code)),
    };
  }

  append(
    partition: TopicPartition,
    batch: Buffer,
    records: number,
    done: (outcome: Appended) => void,
    isUnacknowledged = false,
  ): void {
    const { cluster, tallies, clock } = this.#session.broker;
    const { traffic } = this.#session;
    // Bytes count as they came: most batches are compressed.
    traffic.published(records, batch.length, true);
    const reply = (outcome: Appended) => {
      traffic[outcome.kind === 'stored' ? 'confirmed' : 'refused'] += records;
      if (outcome.kind === 'too-many-producers') tallies.refusedProducer = { uid: partition.uid, at: clock.wall() };
      done(outcome);
    };
    // The batch has waited for its check, and the earlier ones have ended with their incarnation.
    if (cluster.incarnation !== this.#session.id.incarnation) return reply({ kind: 'no-majority' });
    // Clients try again later. Pausing them would also stop the heartbeats of their consumers.
    if ((cluster.alarm ?? cluster.streamsAlarm(partition.group)) !== null) return reply({ kind: 'no-room' });
    if (cluster.pipe(partition.group).isStalled) return reply({ kind: 'no-majority' });
    const session = this.#session;
    if (session.spend(records, batch.length, isUnacknowledged && session.isOpen) !== null)
      return reply({ kind: 'rate-limit' });
    if (!session.waitsForRate && this.#held === 0) return this.#publish(partition, batch, records, reply);
    this.#held++;
    const run = () => {
      this.#held--;
      this.#publish(partition, batch, records, reply);
    };
    session.hold({ run, refuse: () => false });
  }

  #publish(partition: TopicPartition, batch: Buffer, records: number, reply: Pending['reply']): void {
    const pipe = this.#session.broker.cluster.pipe(partition.group);
    const tag = ++this.#lastTag;
    this.#pending.set(tag, { reply, outcome: null });
    const message = {
      flags: 0,
      priority: 0,
      expiration: noExpiration,
      key: batchKey,
      properties: batch.subarray(0, batchHeadBytes),
      body: [batch.subarray(batchHeadBytes)],
      bodyBytes: batch.length - batchHeadBytes,
      extras,
    };
    pipe.publish(this.#session, [partition.uid], message, this.#target, tag);
    this.#count(partition, records);
    this.#session.published(pipe);
  }

  #count({ uid, group }: TopicPartition, records: number): void {
    const { cluster, tallies } = this.#session.broker;
    const { topologyVersion } = cluster.metadata;
    if (topologyVersion !== this.#talliesVersion) this.#tallies = new Map();
    this.#talliesVersion = topologyVersion;
    let tally = this.#tallies.get(uid);
    if (tally === undefined) {
      tally = tallies.newRoute(this.#session.traffic, this.#session.vhost, '', {
        shards: [{ shard: group, queues: [uid] }],
      });
      this.#tallies.set(uid, tally);
    }
    if (tally.publishes === 0) tallies.listRoute(tally);
    tally.publishes += records;
  }

  #note(tag: number, outcome: Appended): void {
    const pending = this.#pending.get(tag);
    if (pending !== undefined) pending.outcome = outcome;
  }

  #end(tag: number): void {
    const pending = this.#pending.get(tag);
    if (pending === undefined) return;
    this.#pending.delete(tag);
    pending.reply(pending.outcome ?? { kind: 'unknown' });
  }
}

function refusalOf(code: ResultCode): Appended {
  if (code === ResultCode.outOfOrder) return { kind: 'out-of-order' };
  // The producer tries again.
  if (code === ResultCode.restoring) return { kind: 'no-majority' };
  if (code === ResultCode.notOpen) return { kind: 'not-open' };
  if (code === ResultCode.tooManyProducers) return { kind: 'too-many-producers' };
  return { kind: code === ResultCode.oldEpoch ? 'old-epoch' : 'refused' };
}
