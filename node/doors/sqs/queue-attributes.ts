// The attributes of a queue as Amazon SQS has them: names, ranges, defaults. PURE.

import { tableDepthMax } from '../../message/table.ts';
import { exceededBound } from '../http-kit/json-bounds.ts';
import { asNumber, asText } from '../http-kit/values.ts';
import { policyProblem } from './access-policy.ts';
import { SqsError } from './errors.ts';
import type { Input } from './protocol.ts';

/** Attributes that were set, as texts. The others have their defaults. */
export type QueueAttributes = { readonly [name: string]: string };

interface Rule {
  /** The default value. Undefined: the attribute has no value until it is set. */
  readonly usual?: string;
  readonly isFifoOnly?: boolean;
  /** An empty text removes the attribute. */
  readonly isRemovable?: boolean;
  /** Returns what is wrong with a value; null: the value is good. */
  readonly problem: (value: string) => string | null;
  /** Capitals do not count: Python writes True. */
  readonly isTruth?: boolean;
}

const whole =
  (least: number, most: number) =>
  (value: string): string | null =>
    /^\d{1,9}$/.test(value) && Number(value) >= least && Number(value) <= most
      ? null
      : `the value must be an integer from ${least} to ${most}`;
const oneOf =
  (...values: readonly string[]) =>
  (value: string): string | null =>
    values.includes(value) ? null : `the value must be ${values.join(' or ')}`;
const truth = { isTruth: true, problem: oneOf('true', 'false') };
const policyBounds = { depthMax: tableDepthMax, valuesMax: Number.POSITIVE_INFINITY };
const json = (value: string): string | null => {
  if (exceededBound(Buffer.from(value), policyBounds) !== null)
    return `the value is nested more than ${tableDepthMax} levels deep`;
  try {
    return typeof JSON.parse(value) === 'object' ? null : 'the value must be a JSON object';
  } catch {
    return 'the value must be a JSON object';
  }
};

export const kmsProblem =
  'Warren does not use KMS keys. Omit the attribute, and set encryption.key on the nodes to encrypt all stored messages';

const rules: { readonly [name: string]: Rule } = {
  VisibilityTimeout: { usual: '30', problem: whole(0, 43_200) },
  DelaySeconds: { usual: '0', problem: whole(0, 900) },
  ReceiveMessageWaitTimeSeconds: { usual: '0', problem: whole(0, 20) },
  MessageRetentionPeriod: { usual: '345600', problem: whole(60, 1_209_600) },
  MaximumMessageSize: { usual: '1048576', problem: whole(1024, 1_048_576) },
  // Terraform sends this flag by default. Either value is accepted, and `GetQueueAttributes` reports whether the disk is encrypted.
  SqsManagedSseEnabled: truth,
  KmsMasterKeyId: { isRemovable: true, problem: () => kmsProblem },
  KmsDataKeyReusePeriodSeconds: { problem: whole(60, 86_400) },
  Policy: { isRemovable: true, problem: json },
  RedrivePolicy: { isRemovable: true, problem: json },
  RedriveAllowPolicy: { isRemovable: true, problem: json },
  FifoQueue: { isFifoOnly: true, isTruth: true, problem: oneOf('true') },
  ContentBasedDeduplication: { usual: 'false', isFifoOnly: true, ...truth },
  DeduplicationScope: { usual: 'queue', isFifoOnly: true, problem: oneOf('queue', 'messageGroup') },
  FifoThroughputLimit: { usual: 'perQueue', isFifoOnly: true, problem: oneOf('perQueue', 'perMessageGroupId') },
};
/** Attributes that people can read and not set. */
const readOnly = [
  'QueueArn',
  'CreatedTimestamp',
  'LastModifiedTimestamp',
  'ApproximateNumberOfMessages',
  'ApproximateNumberOfMessagesNotVisible',
  'ApproximateNumberOfMessagesDelayed',
];

/** Returns what is wrong with a stored attribute, or null. */
export const attributeProblem = (name: string, text: string): string | null =>
  Object.hasOwn(rules, name) ? rules[name]!.problem(text) : 'the attribute is unknown';

/** Reads attributes to set. An empty text stands for one that is removed. `before`: those that the queue has. */
export function readAttributes(given: Input, isFifo: boolean, before: QueueAttributes = {}): QueueAttributes {
  const read: Record<string, string> = {};
  for (const [name, value] of Object.entries(given)) {
    const rule = Object.hasOwn(rules, name) ? rules[name]! : undefined;
    if (rule === undefined || (rule.isFifoOnly === true && !isFifo))
      throw new SqsError('InvalidAttributeName', `Unknown Attribute ${name}.`);
    const text = rule.isTruth === true ? asText(value).toLowerCase() : asText(value);
    if (name === 'SqsManagedSseEnabled' && rule.problem(text) === null) continue;
    const isRemoved = text === '' && rule.isRemovable === true;
    const problem = isRemoved ? null : (rule.problem(text) ?? (name === 'Policy' ? policyProblem(text) : null));
    if (problem !== null)
      throw new SqsError('InvalidAttributeValue', `Invalid value for the parameter ${name}. Reason: ${problem}.`);
    read[name] = text;
  }
  const after = { ...before, ...read };
  if (after.FifoThroughputLimit === 'perMessageGroupId' && after.DeduplicationScope !== 'messageGroup')
    throw new SqsError(
      'InvalidAttributeValue',
      'Invalid value for the parameter FifoThroughputLimit. Reason: perMessageGroupId requires DeduplicationScope to be messageGroup.',
    );
  return read;
}

/** The stored attributes after a change. */
export function withAttributes(before: QueueAttributes, changes: QueueAttributes): QueueAttributes {
  return Object.fromEntries(Object.entries({ ...before, ...changes }).filter(([, value]) => value !== ''));
}

/** Returns the value of an attribute; null: it has none. */
export const attributeOf = (attributes: QueueAttributes, name: string): string | null =>
  attributes[name] ?? rules[name]?.usual ?? null;

export const secondsOf = (attributes: QueueAttributes, name: string): number => Number(attributeOf(attributes, name));

/** Names of the wanted attributes. Throws for an unknown one. */
export function wantedAttributes(names: readonly string[]): ReadonlySet<string> {
  const known = [...readOnly, ...Object.keys(rules)];
  if (names.includes('All')) return new Set(known);
  for (const name of names)
    if (!known.includes(name)) throw new SqsError('InvalidAttributeName', `Unknown Attribute ${name}.`);
  return new Set(names);
}

/** The wanted attributes that were set or have a default. */
export function describeAttributes(
  attributes: QueueAttributes,
  isFifo: boolean,
  wanted: ReadonlySet<string>,
): Record<string, string> {
  const described: Record<string, string> = {};
  for (const [name, { isFifoOnly = false }] of Object.entries(rules)) {
    const value = attributeOf(attributes, name);
    if (wanted.has(name) && value !== null && (isFifo || !isFifoOnly)) described[name] = value;
  }
  return described;
}

export interface RedrivePolicy {
  readonly deadLetterTargetArn: string;
  readonly maxReceiveCount: number;
}

/** Returns the queue's redrive policy; null: there is none. */
export function redrivePolicyOf(attributes: QueueAttributes): RedrivePolicy | null {
  const text = attributes.RedrivePolicy;
  return text === undefined ? null : (JSON.parse(text) as RedrivePolicy);
}

/** The written policy, with a number as the service returns it. */
export function readRedrivePolicy(text: string): RedrivePolicy {
  const { deadLetterTargetArn, maxReceiveCount } = (JSON.parse(text) ?? {}) as Input;
  const count = asNumber(maxReceiveCount);
  if (typeof deadLetterTargetArn !== 'string' || !Number.isInteger(count) || count < 1 || count > 1000)
    throw new SqsError(
      'InvalidParameterValueException',
      `Value ${text} for parameter RedrivePolicy is invalid. Reason: the policy requires a deadLetterTargetArn and a maxReceiveCount from 1 to 1000.`,
    );
  return { deadLetterTargetArn, maxReceiveCount: count };
}

const allowPermissions = ['allowAll', 'denyAll', 'byQueue'];
const allowedSourcesMax = 10;

interface RedriveAllowPolicy {
  readonly redrivePermission: string;
  readonly sourceQueueArns: readonly string[];
}

/** Reads which queues may send their dead letters to this one. Throws if the policy is none. */
export function readRedriveAllowPolicy(text: string): RedriveAllowPolicy {
  const refuse = (reason: string) =>
    new SqsError(
      'InvalidParameterValueException',
      `Value ${text} for parameter RedriveAllowPolicy is invalid. Reason: ${reason}.`,
    );
  const given = JSON.parse(text) as { readonly [name: string]: unknown } | null;
  const { redrivePermission = 'allowAll', sourceQueueArns = [] } = given ?? {};
  if (typeof redrivePermission !== 'string' || !allowPermissions.includes(redrivePermission))
    throw refuse(`redrivePermission must be one of ${allowPermissions.join(', ')}`);
  if (!Array.isArray(sourceQueueArns) || !sourceQueueArns.every((arn) => typeof arn === 'string'))
    throw refuse('sourceQueueArns must be a list of ARNs');
  const isByQueue = redrivePermission === 'byQueue';
  if (
    isByQueue ? sourceQueueArns.length === 0 || sourceQueueArns.length > allowedSourcesMax : sourceQueueArns.length > 0
  )
    throw refuse(
      `sourceQueueArns must list 1 to ${allowedSourcesMax} queues if redrivePermission is byQueue, and none otherwise`,
    );
  return { redrivePermission, sourceQueueArns };
}

/** True if a queue with these attributes takes the dead letters of a source. */
export function allowsSource(attributes: QueueAttributes, account: string, source: string): boolean {
  const text = attributes.RedriveAllowPolicy;
  if (text === undefined) return true;
  const { redrivePermission, sourceQueueArns } = readRedriveAllowPolicy(text);
  if (redrivePermission === 'byQueue') return sourceQueueArns.some((arn) => arn.endsWith(`:${account}:${source}`));
  return redrivePermission !== 'denyAll';
}
