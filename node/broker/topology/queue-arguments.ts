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
  return value === true && other !== undefined ? `it cannot be combined with '${other}'` : null;
}

/** Which returned messages wait before their next delivery. */
const retryTypes = ['disabled', 'all', 'failed', 'returned'] as const;

function needsShortest(value: ArgumentValue, all: Arguments): string | null {
  if (value === 'disabled' || all['x-delayed-retry-min'] !== undefined) return null;
  return 'you must also set x-delayed-retry-min, the delay before the first retry in milliseconds';
}

function isNotLess(value: ArgumentValue, { 'x-delayed-retry-min': min }: Arguments): string | null {
  const isLess = typeof min === 'number' && typeof value === 'number' && value < min;
  return isLess ? `it must not be less than x-delayed-retry-min (${min})` : null;
}

const withoutEffect = 'Accepted for compatibility with RabbitMQ. It has no effect in Warren.';

/** The arguments of queues, in the order in which declarations are checked, and the manual tells them. */
export const queueArguments = {
  'x-queue-type': {
    value: oneOf(['classic', 'quorum', 'jms', 'stream'], (type) => `"unsupported queue type '${type}'"`),
    of: 'queues and streams',
    about:
      '`classic` (default), `quorum`, `jms` or `stream`. The first three types are stored and replicated in the same way. Quorum queues have [priorities](../guides/ordering.md#priorities) by default, and report [delivery counts](../guides/retries.md#find-out-which-attempt-this-is) to consumers. JMS queues have [priorities and groups](../protocols/jms.md#priorities-and-groups). `stream` declares a [stream](../guides/streams.md).',
  },
  'x-message-ttl': {
    value: time,
    policy: 'lower',
    about:
      'The [time to live](../guides/expiry.md#set-a-time-to-live) of each message, in milliseconds. If a message also has an `expiration`, the shorter time applies.',
  },
  'x-expires': {
    value: positiveTime,
    policy: 'lower',
    about:
      'Warren [deletes the queue](../guides/expiry.md#queues-that-delete-themselves) after this many milliseconds without a consumer or a `basic.get`.',
  },
  'x-max-length': {
    value: count,
    policy: 'lower',
    about: 'The maximum number of ready and delayed messages.',
  },
  'x-max-length-bytes': {
    value: count,
    of: 'queues and streams',
    policy: 'lower',
    about:
      "The maximum total body size of the ready and delayed messages, in bytes. A stream removes its oldest records at this size. If a policy sets `max-length-bytes` for a stream, [the policy overrides this argument](../guides/topics.md#set-the-retention), even if the policy's limit is higher.",
  },
  'x-max-age': {
    value: age,
    of: 'streams',
    policy: 'policy',
    about:
      'How long a stream keeps its records: a number followed by Y, M, D, h, m or s, such as `7D`. For streams only.',
  },
  'x-overflow': {
    value: oneOf(['drop-head', 'reject-publish', 'reject-publish-dlx'], () => 'invalid_overflow'),
    policy: 'by type',
    about:
      'What a [full queue](../guides/expiry.md#limit-the-length-of-a-queue) does: `drop-head` (default) drops the message at its head, `reject-publish` nacks the new message, and `reject-publish-dlx` nacks and dead-letters the new message.',
  },
  'x-dead-letter-exchange': {
    value: text,
    policy: 'declared',
    about: 'The exchange that receives the [dead letters](../guides/dead-letters.md) from this queue.',
  },
  'x-dead-letter-routing-key': {
    value: text,
    beside: needsExchange,
    policy: 'declared',
    about: 'The routing key for dead letters. By default, dead letters keep their original routing keys.',
  },
  'x-dead-letter-strategy': {
    value: oneOf(['at-most-once', 'at-least-once'], () => 'invalid_dlx_strategy'),
    policy: 'declared',
    about:
      'What happens when no queue accepts a dead letter: `at-most-once` (default) drops it, and `at-least-once` [keeps it and retries](../guides/dead-letters.md#avoid-losing-dead-letters).',
  },
  'x-delivery-limit': {
    // Negative: no limit.
    value: integer,
    policy: 'lower',
    about:
      'The maximum number of [retries](../guides/retries.md) after failed deliveries. A message that exceeds the limit is dead-lettered or dropped. A delivery fails when the consumer disconnects or sends `basic.reject` with requeue; `basic.nack` with requeue does not count. By default there is no limit.',
  },
  'x-max-priority': {
    value: priorities,
    about: 'Enables [priorities](../guides/ordering.md#priorities) from 0 to this value, which can be up to 255.',
  },
  'x-single-active-consumer': {
    value: flag,
    about:
      'If `true`, one consumer receives all messages in order. When that consumer leaves, the next consumer takes over.',
  },
  'x-message-groups': {
    value: flag,
    beside: excludesOrders,
    since: 'workFeatures',
    about:
      'If `true`, messages with the same `x-group-id` header are delivered [in order](../guides/ordering.md#keep-order-per-key-with-ordered-groups), to one consumer at a time.',
  },
  'x-delayed-retry-type': {
    value: oneOf(retryTypes, () => `it must be one of ${retryTypes.join(', ')}`),
    beside: needsShortest,
    since: 'workFeatures',
    policy: 'policy',
    about:
      'Which requeued messages [wait](../guides/retries.md#choose-the-delays) before their next delivery: `failed` (after `basic.reject` or a disconnect), `returned` (after `basic.nack`), `all`, or `disabled` (default).',
  },
  'x-delayed-retry-min': {
    value: positiveTime,
    policy: 'lower',
    about: 'The delay before the first retry, in milliseconds.',
  },
  'x-delayed-retry-max': {
    value: positiveTime,
    beside: isNotLess,
    policy: 'lower',
    about: 'The maximum delay before a retry, in milliseconds.',
  },
  'x-delayed-retry-multiplier': {
    value: positiveTime,
    policy: 'policy',
    about: 'The integer factor by which the delay grows after each retry. For example, 2 doubles the delay.',
  },
  'x-deduplication-window': {
    value: positiveTime,
    of: 'queues and streams',
    about:
      'How long the queue or stream remembers a [deduplication ID](../guides/deduplication.md), in milliseconds. The default is five minutes.',
  },
  'x-consumer-timeout': {
    value: count,
    of: 'queues and streams',
    policy: 'lower',
    about:
      'The maximum time that a consumer may keep a message unacked, in milliseconds. After this time, Warren requeues the message. The timeout does not apply to stream consumers.',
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
    about:
      'Accepted for compatibility with RabbitMQ. It has no effect, because Warren applies stream filters to each record.',
  },
} as const satisfies Readonly<Record<string, QueueArgument>>;
export type QueueArgumentName = keyof typeof queueArguments;

/** The rows with their names. */
export const queueArgumentRows: readonly (readonly [name: string, argument: QueueArgument])[] =
  Object.entries<QueueArgument>(queueArguments);
