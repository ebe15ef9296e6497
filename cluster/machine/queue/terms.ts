// The meaning of a queue's arguments. PURE.

import { Memo } from '../memo.ts';
import { type RetryTerms, retryTermsOf } from './retries.ts';

/** Priorities of quorum queues without `x-max-priority`, as in RabbitMQ 4.3. */
const quorumPriorityMax = 31;
const quorumPriorityUsual = 4;
const jmsPriorityMax = 9;

/** Milliseconds. A longer time never ends in practice, and the sum of this and a stamp is still exact. */
const timeMax = 2 ** 50;

/** The known arguments of a queue. Values of a wrong type are refused elsewhere, and ignored here. */
export interface QueueTerms {
  readonly deadLetterExchange: string | null;
  readonly deadLetterRoutingKey: string | null;
  /** The strategy at-least-once: dead letters stay until all their targets have them. */
  readonly keepsLetters: boolean;
  /** Time to live of a message in milliseconds; -1: unlimited. */
  readonly messageTtl: number;
  /** Milliseconds after which an unused queue is deleted; -1: never. */
  readonly expires: number;
  /** Milliseconds after which an empty and unused queue is deleted; -1: never. Counts from machine version 23 on. */
  readonly idle: number;
  /** Maximum of ready messages; -1: unlimited. */
  readonly lengthMax: number;
  /** Maximum bytes of the bodies of ready messages; -1: unlimited. */
  readonly bytesMax: number;
  /** Whether a full queue refuses messages or drops its first ones. */
  readonly overflow: Overflow;
  /** True if the queue has a maximum length or size. */
  readonly isLimited: boolean;
  /** A message with more failed deliveries leaves the queue; -1: unlimited. */
  readonly failuresMax: number;
  /** True if only one consumer of the queue gets messages at a time. */
  readonly singleActive: boolean;
  /** The highest priority (`x-max-priority`); 0: none. Messages of a higher priority come first. */
  readonly priorityMax: number;
  /** The highest priority, from machine version 5 on: since then quorum queues have priorities by default. */
  readonly rankMax: number;
  /** The priority of messages whose publisher gave none. */
  readonly rankUsual: number;
  /** Milliseconds for which a deduplication id counts. */
  readonly repeatWindow: number;
  /** How retries are delayed; null: returned messages are ready at once. Counts from machine version 7 on. */
  readonly retry: RetryTerms | null;
  /** Messages of a group are handed out in order, to one consumer at a time. From machine version 7 on; their priorities have no effect. */
  readonly hasGroups: boolean;
  /** Priorities still count for the messages without a group. Only for the type `jms`; since version 36, `StoreBounds` extends it to all types. */
  readonly ranksUngrouped: boolean;
  /** SQS has created the queue, so `messageTtl` is its retention period. */
  readonly isOfSqs: boolean;
  /** A restore is filling the queue. It rejects publishers, and neither it nor its messages are removed by a limit or for lack of consumers. */
  readonly isHeld: boolean;
}
export type Overflow = 'drop-head' | 'reject-publish' | 'reject-publish-dlx';

/** The argument of `QueueTerms.idle`. */
export const idleArgument = 'x-redis-idle';
/** `true`: the stream belongs to Redis clients, so their commands list and delete it. */
export const redisStreamArgument = 'x-redis-stream';
/** Marks a stream that a Redis client has created. Since state-machine version 36, `configureQueue` can remove it. */
export const redisOwnedArgument = 'x-redis-owned';

/** Only in the rows of the metadata: marks a queue or stream that a restore is filling (`metadata/restore-hold.ts`). No client's argument can have a value such as `{ series }`. */
export const heldTerm = 'x-held-by-restore';

/** Returns the series of the restore, if this is the value of a `heldTerm` that the metadata has written. */
export const heldSeriesOf = (value: unknown): number | undefined => Object(value).series;

/** Five minutes, as in Amazon SQS. */
export const repeatWindowUsual = 300_000;

const noTerms: QueueTerms = {
  deadLetterExchange: null,
  deadLetterRoutingKey: null,
  keepsLetters: false,
  messageTtl: -1,
  expires: -1,
  idle: -1,
  lengthMax: -1,
  bytesMax: -1,
  overflow: 'drop-head',
  isLimited: false,
  failuresMax: -1,
  singleActive: false,
  priorityMax: 0,
  rankMax: 0,
  rankUsual: 0,
  repeatWindow: repeatWindowUsual,
  retry: null,
  hasGroups: false,
  ranksUngrouped: false,
  isOfSqs: false,
  isHeld: false,
};
/** A limit of 0 closes the queue. */
const heldTerms = { isHeld: true, isLimited: true, lengthMax: 0, bytesMax: -1, overflow: 'reject-publish' } as const;
const understood =
  /"x-(queue-type|dead-letter-exchange|message-ttl|expires|max-(length|length-bytes|priority)|delivery-limit|single-active-consumer|deduplication-window|delayed-retry-type|message-groups|redis-idle|held-by-restore)"/;

/** A queue's arguments, as JSON made by `keptArguments`, and their meaning. */
export interface ParsedArguments {
  readonly json: string;
  readonly terms: QueueTerms;
}

/** Distinct arguments whose meaning is kept. A policy gives thousands of queues the same ones, one queue after the other. */
const keptMax = 256;
const kept = new Memo<string, ParsedArguments>(keptMax);

/** Returns one object, with one string, for queues with equal arguments: at 100,000 queues that saves time and memory. */
export const parseArguments = (json: string): ParsedArguments => kept.get(json, parse);

const parse = (json: string): ParsedArguments => ({ json, terms: termsOf(json) });

function termsOf(argumentsJson: string): QueueTerms {
  if (!understood.test(argumentsJson)) return noTerms;
  const all = new Map<string, unknown>(Object.entries(JSON.parse(argumentsJson)));
  const text = (name: string) => {
    const value = all.get(name);
    return typeof value === 'string' ? value : null;
  };
  const count = (name: string, min: number, max: number) => {
    const value = all.get(name);
    return Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max ? (value as number) : -1;
  };
  const overflow = all.get('x-overflow');
  const priorityMax = Math.max(0, count('x-max-priority', 0, 255));
  const repeatWindow = count('x-deduplication-window', 1, timeMax);
  const singleActive = all.get('x-single-active-consumer') === true;
  const lengthMax = count('x-max-length', 0, Number.MAX_SAFE_INTEGER);
  const bytesMax = count('x-max-length-bytes', 0, Number.MAX_SAFE_INTEGER);
  const isJms = all.get('x-queue-type') === 'jms';
  const isRankedUnasked = (isJms || all.get('x-queue-type') === 'quorum') && all.get('x-max-priority') === undefined;
  return {
    deadLetterExchange: text('x-dead-letter-exchange'),
    deadLetterRoutingKey: text('x-dead-letter-routing-key'),
    keepsLetters: all.get('x-dead-letter-strategy') === 'at-least-once',
    messageTtl: count('x-message-ttl', 0, timeMax),
    isOfSqs: all.has('x-sqs'),
    expires: count('x-expires', 1, timeMax),
    idle: count(idleArgument, 1, timeMax),
    lengthMax,
    bytesMax,
    overflow: overflow === 'reject-publish' || overflow === 'reject-publish-dlx' ? overflow : 'drop-head',
    isLimited: lengthMax >= 0 || bytesMax >= 0,
    failuresMax: count('x-delivery-limit', 0, Number.MAX_SAFE_INTEGER),
    singleActive,
    priorityMax,
    rankMax: isRankedUnasked ? (isJms ? jmsPriorityMax : quorumPriorityMax) : priorityMax,
    rankUsual: isRankedUnasked ? quorumPriorityUsual : 0,
    repeatWindow: repeatWindow < 0 ? repeatWindowUsual : repeatWindow,
    retry: retryTermsOf(
      all.get('x-delayed-retry-type'),
      count('x-delayed-retry-min', 1, timeMax),
      count('x-delayed-retry-max', 1, timeMax),
      count('x-delayed-retry-multiplier', 1, timeMax),
    ),
    hasGroups: (all.get('x-message-groups') ?? isJms) === true && !singleActive && priorityMax === 0,
    ranksUngrouped: isJms,
    ...(heldSeriesOf(all.get(heldTerm)) !== undefined ? heldTerms : { isHeld: false }),
  };
}
