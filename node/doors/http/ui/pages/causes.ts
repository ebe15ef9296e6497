// Explains the state of a queue: one sentence, the step where messages wait, and what to do. Pure.

import type { Queue } from '../../../../http-answers/index.ts';
import { count, counted, duration, type Known, rate, unreachable } from './format.ts';

/** The steps that a message takes. */
export type Step = 'published' | 'ready' | 'held' | 'acknowledged';

export interface Diagnosis {
  readonly headline: string;
  /** Where messages wait; null: nowhere. */
  readonly blocked: Step | null;
  readonly advice: string | null;
}

export interface Facts {
  readonly queue: Queue;
  /** Messages a second; undefined: not known. */
  readonly growth: number | undefined;
  readonly publishRate: number | undefined;
  readonly outRate: number | undefined;
  /** Messages that all consumers together may hold; null: no limit; undefined: not known. */
  readonly prefetch: number | null | undefined;
  readonly isOnlyShovelled?: boolean;
}

/** Slower growth is ignored. In messages per second. */
const growthMin = 0.5;

export const isDown = ({ state }: Queue): boolean =>
  state !== undefined && !['running', 'idle', 'flow'].includes(state);

export const isGrowing = (growth: number | undefined): boolean => growth !== undefined && growth >= growthMin;

export const isOnlyPushed = ({ consumer_details: consumers = [], pushes }: Queue): boolean =>
  consumers.length === 0 && pushes !== undefined;

export function diagnose({ queue, growth, publishRate, outRate, prefetch, isOnlyShovelled }: Facts): Diagnosis {
  const ready = queue.messages_ready ?? 0;
  const held = queue.messages_unacknowledged ?? 0;
  const consumers: Known<number> = queue.consumers;
  if (isDown(queue)) return unavailable(queue);
  const grows = isGrowing(growth) ? `Growing by ${perSecond(growth)}` : null;
  if (isOnlyPushed(queue)) return bridged(ready + held, grows, 'HTTP push deliveries', 'pushed');
  if (isOnlyShovelled) return bridged(ready + held, grows, 'shovels', 'shoveled');
  // Clients that pop or get messages are no consumers.
  if (consumers === 0 && outRate) {
    const taken = `are fetching ${perSecond(outRate)}`;
    return {
      headline: grows === null ? `Clients ${taken}` : `${grows}: clients ${taken}`,
      blocked: grows === null ? null : 'ready',
      advice: null,
    };
  }
  if (consumers === 0) {
    if (grows !== null)
      return { headline: `${grows}: the queue has no consumers`, blocked: 'ready', advice: startConsumer };
    if (ready > 0)
      return {
        headline: `${counted(ready, 'message')} waiting: the queue has no consumers`,
        blocked: 'ready',
        advice: startConsumer,
      };
    return { headline: 'No ready messages and no consumers', blocked: null, advice: null };
  }
  const isFull = typeof prefetch === 'number' && held >= prefetch && held > 0;
  const isStuck = held > 0 && outRate === 0;
  const details = queue.consumer_details ?? [];
  if (
    ready > 0 &&
    held === 0 &&
    details.length === consumers &&
    details.every(({ selector }) => selector !== undefined)
  )
    return {
      headline: `${grows ?? `${counted(ready, 'message')} waiting`}: all consumers have selectors`,
      blocked: grows === null ? null : 'ready',
      advice:
        'Messages that match no selector remain in the queue. Start a consumer for these messages, or set a message TTL on the queue.',
    };
  if (grows !== null) {
    if (isStuck)
      return {
        headline: `${grows}: consumers are not acknowledging messages`,
        blocked: 'held',
        advice: stuckConsumer(held),
      };
    const advice = consumersNeeded(publishRate, outRate, consumers);
    if (isFull || prefetch === undefined)
      return { headline: `${grows}: consumers are too slow`, blocked: 'held', advice };
    return { headline: `${grows}: messages arrive faster than they are consumed`, blocked: 'ready', advice };
  }
  if (ready > 0 && isStuck)
    return {
      headline: `${counted(ready, 'message')} waiting: consumers are not acknowledging messages`,
      blocked: 'held',
      advice: stuckConsumer(held),
    };
  if (ready > 0 && growth !== undefined && growth <= -growthMin)
    return {
      headline: `Shrinking by ${perSecond(-growth)}: the queue will be empty in about ${duration(ready / -growth)}`,
      blocked: null,
      advice: null,
    };
  if (ready > 0)
    return {
      headline: `${counted(ready, 'message')} waiting: the backlog is stable`,
      blocked: null,
      advice: null,
    };
  if (held > 0)
    return {
      headline: `Consumers are keeping up: ${counted(held, 'unacked message')}, none waiting`,
      blocked: null,
      advice: null,
    };
  return { headline: 'Consumers are keeping up: the queue is empty', blocked: null, advice: null };
}

/** The table of pushes or shovels has the advice. */
function bridged(messages: number, grows: string | null, bridges: string, moved: string): Diagnosis {
  if (grows !== null)
    return { headline: `${grows}: the queue's ${bridges} are not keeping up`, blocked: 'ready', advice: null };
  const headline =
    messages === 0 ? `No messages waiting to be ${moved}` : `${counted(messages, 'message')} waiting to be ${moved}`;
  return { headline, blocked: null, advice: null };
}

const perSecond = (value: Known<number>): string =>
  `${rate(value)} message${rate(value) === '1' ? '' : 's'} per second`;

const startConsumer = 'Start a consumer, or find out why the last consumer stopped.';

const stuckConsumer = (held: number): string =>
  `Consumers have ${counted(held, 'unacked message')} and are not acknowledging any. Check whether a consumer is stuck or never sends acknowledgements.`;

function unavailable({ members, online }: Queue): Diagnosis {
  const gone = (members ?? []).filter((name) => !(online ?? []).includes(name));
  const [headline, advice] =
    gone.length === 0
      ? [
          "Unavailable: the queue's shard (Raft group) has no leader",
          'Electing a leader takes a few seconds. Publishers are blocked until a leader is elected.',
        ]
      : [
          `Unavailable: ${unreachable(gone)}`,
          `Start ${gone.join(' or ')}. Publishers are blocked until the queue is available again. Confirmed messages remain on disk.`,
        ];
  return { headline, blocked: 'published', advice };
}

function consumersNeeded(publishRate: Known<number>, outRate: Known<number>, consumers: Known<number>): string | null {
  if (!publishRate || !outRate || !consumers) return null;
  const needed = Math.ceil((publishRate * consumers) / outRate);
  if (needed <= consumers) return null;
  return `At the current rate per consumer, the queue needs about ${count(needed)} consumers instead of ${count(consumers)}.`;
}
