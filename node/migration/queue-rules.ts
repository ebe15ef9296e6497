// What the other broker's list says about a queue: how its messages can be taken without loss, and how many it still has. PURE.

import { importedQueueOf, isSessionQueue } from '../broker/mqtt-imports.ts';

type Settings = Readonly<Record<string, unknown>>;

/** A queue in the words of the management API. RabbitMQ leaves out the fields for which it has no statistics yet. */
export interface QueueRow {
  readonly name: string;
  readonly vhost: string;
  readonly type?: string;
  readonly durable?: boolean;
  readonly exclusive?: boolean | null;
  readonly auto_delete?: boolean;
  readonly arguments?: Settings;
  readonly policy?: string | null;
  readonly operator_policy?: string | null;
  readonly effective_policy_definition?: Settings;
  /** Not of the API: the part of the effective definition that is certain, if an operator policy had to be guessed. */
  readonly certainDefinition?: Settings;
  readonly messages?: number;
  readonly messages_ready?: number;
  readonly messages_unacknowledged?: number;
}

export const queueColumns =
  'name,vhost,type,durable,exclusive,auto_delete,arguments,policy,operator_policy,effective_policy_definition,messages,messages_ready,messages_unacknowledged';

/** The limit of RabbitMQ 4 for quorum queues that name none. Other brokers are treated alike. */
const defaultDeliveryLimit = 20;
const lengthSettings = ['max-length', 'max-length-bytes'];
/** Settings by which a queue without consumers drops messages. */
export const droppingSettings = ['expires', 'message-ttl', ...lengthSettings];

/** Returns the queue under the name that it has in this cluster. */
export const importedRowOf = (queue: QueueRow): QueueRow => ({ ...queue, name: importedQueueOf(queue.name) });

export const isMqttSession = ({ name }: QueueRow): boolean => isSessionQueue(name);

/** RabbitMQ has up to two queues for one session. */
export const countSessions = (queues: readonly QueueRow[]): number =>
  new Set(queues.filter(isMqttSession).map(({ vhost, name }) => `${vhost}\0${importedQueueOf(name)}`)).size;

export const labelOf = ({ vhost, name }: QueueRow): string => `'${name}' in '${vhost}'`;

/** Returns the values that the queue's arguments and its policies give to a setting. */
const valuesOf = (queue: QueueRow, setting: string): readonly unknown[] =>
  [queue.arguments?.[`x-${setting}`], queue.effective_policy_definition?.[setting]].filter((value) => value != null);

/** Returns the one value that counts. In both brokers the argument overrides the policy, except for `overflow` of a quorum queue. */
const textOf = (queue: QueueRow, setting: string) =>
  valuesOf(queue, setting).at(setting === 'overflow' && queue.type === 'quorum' ? -1 : 0) as string | undefined;

export const deadLetterTargetOf = (queue: QueueRow) => ({
  exchange: textOf(queue, 'dead-letter-exchange'),
  key: textOf(queue, 'dead-letter-routing-key'),
});

export const hasDeadLetters = (queue: QueueRow): boolean => deadLetterTargetOf(queue).exchange !== undefined;

export const shownSetting = (text: string | undefined): string => (text === undefined ? 'not set' : `set to '${text}'`);

const hasSingleConsumer = (queue: QueueRow): boolean => valuesOf(queue, 'single-active-consumer').includes(true);

const has = (queue: QueueRow, setting: string): boolean => valuesOf(queue, setting).length > 0;

export const hasTimeToLive = (queue: QueueRow): boolean => has(queue, 'message-ttl');

/** Whether the queue keeps its messages only for consumers that are connected, or come soon. */
export const dropsWithoutConsumers = (queue: QueueRow): boolean =>
  Boolean(queue.exclusive || queue.auto_delete) || droppingSettings.some((one) => has(queue, one));

/** Whether the queue can lose messages that come faster than its consumers take them. */
export const dropsBursts = (queue: QueueRow): boolean =>
  lengthSettings.some((one) => has(queue, one)) || hasTimeToLive(queue);

const refusesWhenFull = (queue: QueueRow): boolean => `${textOf(queue, 'overflow')}`.startsWith('reject-publish');

/** Whether the queue makes room for a new message by dropping its oldest. */
export const dropsHead = (queue: QueueRow): boolean =>
  lengthSettings.some((one) => has(queue, one)) && !refusesWhenFull(queue);

/** Kinds of queues that go with a client or a node. Consumers of a stream do not get the records from before their start. */
const lesserKinds: Readonly<Record<string, (queue: QueueRow) => boolean>> = {
  exclusive: ({ exclusive }) => exclusive === true,
  'not durable': ({ durable }) => durable === false,
  'auto-delete': ({ auto_delete }) => auto_delete === true,
  'a stream': ({ type }) => type === 'stream',
};

/** Describes a kind that a queue or exchange has only in this cluster, and by which consumers could miss messages; or returns null. */
export function lesserKindOf(there: QueueRow, here: QueueRow): string | null {
  const [kind] = Object.entries(lesserKinds).find(([, is]) => is(here) && !is(there)) ?? [];
  return kind === undefined ? null : `'${here.name}' is ${kind} on Warren, unlike on the source broker`;
}

export const isPolicyKnown = (queue: QueueRow): boolean =>
  queue.effective_policy_definition !== undefined || !(queue.policy || queue.operator_policy);

/**
 * Returns a setting by which the queue could drop messages in this cluster that the other broker keeps, or null. `getsDeadLetters`: what the queue refuses
 * is lost too, while a refused batch of the migration waits.
 */
export function stricterSettingOf(there: QueueRow, here: QueueRow, getsDeadLetters = false): string | null {
  const limitOf = (queue: QueueRow, setting: string) => Math.min(...valuesOf(queue, setting).map(Number));
  const isLengthSafe = !getsDeadLetters && refusesWhenFull(here);
  for (const setting of droppingSettings) {
    const [own, other] = [limitOf(here, setting), limitOf(there, setting)];
    if (own < other && !(isLengthSafe && lengthSettings.includes(setting)))
      return `${setting} is ${own} on Warren, but ${Number.isFinite(other) ? other : 'not set'} on the source broker`;
  }
  const age = valuesOf(here, 'max-age').find((own) => !valuesOf(there, 'max-age').includes(own));
  if (here.type === 'stream' && age !== undefined)
    return `max-age of stream '${here.name}' is '${age}' on Warren, but is different or not set on the source broker`;
  const canOverflow = !isLengthSafe && lengthSettings.some((setting) => Number.isFinite(limitOf(here, setting)));
  const isAtLeastOnce = hasDeadLetters(there) && textOf(there, 'dead-letter-strategy') === 'at-least-once';
  const mustBeEqual = {
    // Also without any limit, because a message may be rejected, or have an expiration of its own.
    'dead-letter-exchange': hasDeadLetters(there),
    'dead-letter-routing-key': hasDeadLetters(there),
    'dead-letter-strategy': isAtLeastOnce,
    overflow: canOverflow || isAtLeastOnce,
  };
  for (const [setting, counts] of Object.entries(mustBeEqual)) {
    const usual = setting === 'overflow' ? 'drop-head' : undefined;
    const [own, other] = [here, there].map((queue) => textOf(queue, setting) ?? usual);
    if (counts && own !== other)
      return `${setting} is ${shownSetting(own)} on Warren, but is ${shownSetting(other)} on the source broker`;
  }
  return null;
}

/** Returns after how many failed deliveries the queue may drop a message. Infinite: never. */
export function deliveryLimitOf(queue: QueueRow): number {
  const limits = valuesOf(queue, 'delivery-limit').map(Number);
  if (limits.length === 0) return queue.type === 'quorum' ? defaultDeliveryLimit : Number.POSITIVE_INFINITY;
  return Math.min(...limits.filter((limit) => limit >= 0));
}

/** Returns after how many milliseconds without use the queue deletes itself. Infinite: never. */
export const expiryOf = (queue: QueueRow): number => Math.min(...valuesOf(queue, 'expires').map(Number));

export const hasExpiry = (queue: QueueRow): boolean => Number.isFinite(expiryOf(queue));

/** A count keeps a classic queue from expiring. A quorum queue needs a request for a message, also while it is empty. */
export const needsRequests = (queue: QueueRow): boolean => queue.type === 'quorum' && hasExpiry(queue);

/** Returns why no message may be taken from the queue now, or null. */
export function obstacleOf(queue: QueueRow, consumers: number): string | null {
  if (consumers > 0)
    return 'the queue has consumers on the source broker: its messages will move after the last consumer stops';
  // A cancelled consumer may still return older messages. A quorum queue counts it as a consumer until then, and the list has late numbers for that type.
  if (queue.type !== 'quorum' && (queue.messages_unacknowledged ?? 0) > 0)
    return 'not moved yet, because a client of the source broker has older unacked messages. The move continues after the client acknowledges or rejects those older messages';
  return isPolicyKnown(queue)
    ? null
    : "not moved yet, because the source broker's management API does not report the settings of the queue's policy. The migration needs these settings to check that no messages can be lost";
}

/** Returns how many failures the migration may cause for one message. The rest of the limit is for failures that the message had before. */
export const triesMaxOf = (limit: number): number => Math.ceil(limit / 2);

/** RabbitMQ refuses `basic.get` for these queues. */
export const needsConsumer = (queue: QueueRow): boolean =>
  queue.type === 'quorum' && hasSingleConsumer(queue) && allowsConsumer(queue);

/** An auto-delete queue is deleted with its messages when its last consumer goes. */
export const allowsConsumer = (queue: QueueRow): boolean => queue.auto_delete === false;
