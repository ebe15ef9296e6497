// The arguments of queues: one row for each. What a declaration may set, what a policy may set, and the manual's table follow from it.
//
// To add an argument, add a row. The shards must act on it too (`cluster/machine/queue/terms.ts`), and on the policies that set it
// (`cluster/machine/metadata/effective.ts`). Those rules belong to machine versions, so they stay where they are; a test compares them with this
// table.

import type { Arguments, ArgumentValue, Novelty } from '../../../cluster/index.ts';
import {
  age,
  count,
  flag,
  integer,
  oneOf,
  positiveTime,
  priorities,
  size,
  text,
  time,
  type ValueRule,
} from './argument-values.ts';

/**
 * What counts if a queue's declaration and its policy both set the argument: the lower value, the declared one, or that of the policy. `by type`: the
 * policy's for quorum queues, the declared one for others. Where the declared value counts, operators cannot set a limit.
 */
export type PolicyRule = 'lower' | 'declared' | 'policy' | 'by type';

export interface QueueArgument {
  readonly value: ValueRule;
  /** Absent: streams do not have it. */
  readonly of?: 'streams' | 'queues and streams';
  /** Returns the problem of a valid value beside the queue's other arguments, or null. */
  readonly beside?: (value: ArgumentValue, all: Arguments) => string | null;
  /** The argument is available once all nodes know this feature. Absent: every release in use has the argument. */
  readonly since?: Novelty;
  /** How a policy sets the argument. Absent: only a declaration can. */
  readonly policy?: PolicyRule;
  /** The effect, for the manual. */
  readonly about: string;
}

const needsExchange = (_: ArgumentValue, all: Arguments) =>
  all['x-dead-letter-exchange'] === undefined ? 'routing_key_but_no_dlx_defined' : null;

/** A group is in order and has one consumer at a time. These arguments set another order, or one consumer for all messages. */
function excludesOrders(value: ArgumentValue, all: Arguments): string | null {
  const other = ['x-max-priority', 'x-single-active-consumer'].find((name) => (all[name] ?? false) !== false);
  return value === true && other !== undefined ? `ordered groups exclude '${other}'` : null;
}

/** Which returned messages wait before their next delivery. */
const retryTypes = ['disabled', 'all', 'failed', 'returned'] as const;

function needsShortest(value: ArgumentValue, all: Arguments): string | null {
  if (value === 'disabled' || all['x-delayed-retry-min'] !== undefined) return null;
  return 'it needs x-delayed-retry-min, the shortest delay in milliseconds';
}

function isNotLess(value: ArgumentValue, { 'x-delayed-retry-min': min }: Arguments): string | null {
  const isLess = typeof min === 'number' && typeof value === 'number' && value < min;
  return isLess ? `it is less than x-delayed-retry-min, ${min}` : null;
}

const withoutEffect = 'accepted, without effect: all queues are replicated alike';

/** The arguments of queues, in the order in which declarations are checked, and the manual tells them. */
export const queueArguments = {
  'x-queue-type': {
    value: oneOf(['classic', 'quorum', 'jms', 'stream'], (type) => `"unsupported queue type '${type}'"`),
    of: 'queues and streams',
    about:
      '`classic` (default), `quorum`, `jms`, or `stream` for a [stream](streams.md). The first three are stored alike. Those of type `quorum` have [priorities](#priorities) by default, and tell consumers [which try it is](#which-try-is-it); those of type `jms` have [priorities and groups](../protocols/jms.md#priorities-and-groups)',
  },
  'x-message-ttl': {
    value: time,
    policy: 'lower',
    about: 'milliseconds until a message expires. If the message has an `expiration`, the shorter time counts',
  },
  'x-expires': {
    value: positiveTime,
    policy: 'lower',
    about: 'milliseconds without consumers and `basic.get` until the queue is deleted',
  },
  'x-max-length': { value: count, policy: 'lower', about: 'how many messages may be ready or delayed' },
  'x-max-length-bytes': {
    value: count,
    of: 'queues and streams',
    policy: 'lower',
    about:
      'the same for the bytes of their bodies. A stream removes its oldest records, and [a policy replaces](topics.md#retention-how-long-records-stay) its declared value',
  },
  'x-max-age': {
    value: age,
    of: 'streams',
    policy: 'policy',
    about: 'how long a stream keeps its records: a number and Y, M, D, h, m or s, such as `7D`',
  },
  'x-overflow': {
    value: oneOf(['drop-head', 'reject-publish', 'reject-publish-dlx'], () => 'invalid_overflow'),
    policy: 'by type',
    about:
      'what a full queue does: `drop-head` (default), `reject-publish` (nack), `reject-publish-dlx` (nack and dead letter)',
  },
  'x-dead-letter-exchange': { value: text, policy: 'declared', about: 'where [dead letters](#dead-letters) go' },
  'x-dead-letter-routing-key': {
    value: text,
    beside: needsExchange,
    policy: 'declared',
    about: 'their routing key; without it they keep their own',
  },
  'x-dead-letter-strategy': {
    value: oneOf(['at-most-once', 'at-least-once'], () => 'invalid_dlx_strategy'),
    policy: 'declared',
    about: '`at-most-once` (default) or `at-least-once`',
  },
  'x-delivery-limit': {
    // Negative: no limit.
    value: integer,
    policy: 'lower',
    about:
      'a message that failed more often becomes a dead letter, or is dropped. Failures: `basic.reject` with requeue, and a consumer that went with the message. A `basic.nack` with requeue is none',
  },
  'x-max-priority': { value: priorities, about: '[priorities](#priorities) from 0 to this one, 255 at most' },
  'x-single-active-consumer': {
    value: flag,
    about: '`true`: one consumer gets all messages, in order; the next one takes over when it goes',
  },
  'x-message-groups': {
    value: flag,
    beside: excludesOrders,
    since: 'workFeatures',
    about: '`true`: messages with the same header `x-group-id` are processed [in order](#ordered-groups)',
  },
  'x-delayed-retry-type': {
    value: oneOf(retryTypes, () => `it must be one of ${retryTypes.join(', ')}`),
    beside: needsShortest,
    since: 'workFeatures',
    policy: 'policy',
    about:
      'which returned messages [wait](#delayed-retries) before their next delivery: `failed` (`basic.reject` with requeue, or a consumer that went), `returned` (`basic.nack` with requeue), `all`, or `disabled` (default)',
  },
  'x-delayed-retry-min': { value: positiveTime, policy: 'lower', about: 'milliseconds before the first retry' },
  'x-delayed-retry-max': {
    value: positiveTime,
    beside: isNotLess,
    policy: 'lower',
    about: 'the longest delay in milliseconds',
  },
  'x-delayed-retry-multiplier': {
    value: positiveTime,
    policy: 'policy',
    about: 'each further return multiplies the delay by this number: 2 doubles it',
  },
  'x-deduplication-window': {
    value: positiveTime,
    of: 'queues and streams',
    about: 'milliseconds for which the [id of a message](#deduplication) counts; five minutes by default',
  },
  'x-consumer-timeout': {
    value: count,
    of: 'queues and streams',
    policy: 'lower',
    about:
      'milliseconds that a consumer may keep a message; then the message returns. Readers of streams may take any time',
  },
  'x-queue-mode': {
    value: oneOf(['default', 'lazy'], (mode) => `"unsupported queue mode '${mode}'"`),
    about: withoutEffect,
  },
  'x-quorum-initial-group-size': { value: size, about: withoutEffect },
  'x-stream-max-segment-size-bytes': { value: size, of: 'streams', about: withoutEffect },
  'x-stream-filter-size-bytes': {
    value: size,
    of: 'streams',
    about: 'accepted, without effect: filters look at each record',
  },
} as const satisfies Readonly<Record<string, QueueArgument>>;
export type QueueArgumentName = keyof typeof queueArguments;

/** The rows with their names. */
export const queueArgumentRows: readonly (readonly [name: string, argument: QueueArgument])[] =
  Object.entries<QueueArgument>(queueArguments);
