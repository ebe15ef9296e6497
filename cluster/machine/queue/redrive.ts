// A redrive moves the messages of a dead-letter queue back to the queues that they came from, or to another one, at a given pace. Since machine
// version 7. PURE.
//
//   begun → some messages with each entry, at the given pace → done, cancelled, or failed
//
// The messages leave like dead letters of the strategy at-least-once (`messages/kept-letters.ts`): each reaches its queue once, whichever leaders die
// meanwhile. If a message has no queue to go to, it returns, and the redrive has failed. Only as many leave as were ready at the beginning: some may
// die again.

import type { ByteReader, ByteWriter } from '../bytes.ts';
import type { RedriveRequest } from '../commands.ts';
import { Policy } from '../messages/letters.ts';

const states = ['running', 'done', 'cancelled', 'failed'] as const;
export type RedriveState = (typeof states)[number];

/** The queue that the messages leave. */
interface Source {
  readonly uid: number;
  readonly vhost: string;
  readonly name: string;
}

/** The status of a redrive, for the queue's status. */
export interface RedriveStatus {
  /** The target queue; null: the queue in which each message died. */
  readonly to: string | null;
  readonly perSecond: number;
  readonly state: RedriveState;
  /** Number of messages that were ready at the beginning. */
  readonly total: number;
  /** Number of messages that the redrive has taken out of the queue. */
  readonly moved: number;
  /** Moved messages that have not arrived: their queue may be full. Absent: none. */
  readonly departing?: number;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
}

export const perSecondMax = 1_000_000;
/** Messages on their way at once. */
export const underwayMax = 4_096;
/** Pause while earlier messages of the redrive have not arrived yet. */
const pauseMilliseconds = 10;

export class Redrive implements RedriveStatus {
  readonly to: string | null;
  readonly perSecond: number;
  readonly total: number;
  readonly startedAt: number;
  state: RedriveState = 'running';
  moved = 0;
  /** The policy of the redrive's messages that are on their way. */
  policy: Policy;

  constructor(queue: Source, to: string | null, perSecond: number, total: number, startedAt: number) {
    this.to = to;
    this.perSecond = perSecond;
    this.total = total;
    this.startedAt = startedAt;
    const { uid, vhost, name: queueName } = queue;
    this.policy = new Policy({ uid, vhost, queueName, exchange: '', routingKey: to, kind: 'redriven' });
  }

  get status(): RedriveStatus {
    const { to, perSecond, state, total, moved, startedAt } = this;
    return { to, perSecond, state, total, moved, startedAt };
  }

  /** The stamp at which the next message may leave; Infinity: none will. */
  next(now: number): number {
    if (this.state !== 'running') return Number.POSITIVE_INFINITY;
    const time = this.startedAt + Math.ceil((this.moved * 1000) / this.perSecond);
    return this.policy.kept >= underwayMax ? Math.max(time, now + pauseMilliseconds) : time;
  }

  serialise(writer: ByteWriter): void {
    writer.u8(states.indexOf(this.state));
    writer.text(this.to ?? '');
    writer.u32(this.perSecond);
    writer.u64(this.total);
    writer.u64(this.moved);
    writer.u64(this.startedAt);
    writer.u32(this.policy.id);
  }
}

export function restoreRedrive(reader: ByteReader, queue: Source): Redrive {
  const state = states[reader.u8()]!;
  const [to, perSecond] = [reader.text(), reader.u32()];
  const [total, moved, startedAt] = [reader.u64(), reader.u64(), reader.u64()];
  const redrive = new Redrive(queue, to === '' ? null : to, perSecond, total, startedAt);
  redrive.state = state;
  redrive.moved = moved;
  // The policy itself follows with the dead letters, as long as the redrive is running.
  redrive.policy.id = reader.u32();
  return redrive;
}

/** Null if the text is no `RedriveRequest`. */
export function parseRedrive(json: string): RedriveRequest | null {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch {
    return null;
  }
  const { queue, to, perSecond } = Object(value) as { readonly [name: string]: unknown };
  const isPace = Number.isInteger(perSecond) && (perSecond as number) >= 1 && (perSecond as number) <= perSecondMax;
  if (!Number.isInteger(queue) || (to !== undefined && !isPace)) return null;
  if (to !== undefined && to !== null && (typeof to !== 'string' || to === '')) return null;
  return value as RedriveRequest;
}
