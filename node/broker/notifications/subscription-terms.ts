// What the attributes of a subscription of Amazon SNS mean. PURE.

import { BrokerError } from '../../base/errors.ts';
import { fieldOf, parseJson, readArn } from '../topology/redrive-policy.ts';
import { type Filter, readFilter } from './filter-policy.ts';
import { isObject } from './filter-values.ts';

export type Attributes = { readonly [name: string]: string };

export interface SubscriptionTerms {
  readonly contentType: string;
  /** What `DeliveryPolicy` and `RedrivePolicy` say, as the fields of a push. */
  readonly push: {
    readonly tries?: number;
    readonly 'retry-min'?: number;
    readonly 'retry-max'?: number;
    readonly rate?: number;
    readonly 'dead-letter-queue'?: string;
  };
}

const names = [
  'RawMessageDelivery',
  'FilterPolicy',
  'FilterPolicyScope',
  'DeliveryPolicy',
  'RedrivePolicy',
  'SubscriptionRoleArn',
];
const invalid = (reason: string) => new BrokerError('precondition-failed', reason);

/** Returns the texts of an object that any client may have written. */
export const attributesIn = (value: unknown): Attributes =>
  Object.fromEntries(
    Object.entries(typeof value === 'object' ? (value ?? {}) : {}).filter(
      (entry): entry is [string, string] => typeof entry[1] === 'string',
    ),
  );

/** Throws for the first fault. */
export function checkAttributes(attributes: Attributes): void {
  const unknown = Object.keys(attributes).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw invalid(`AttributeName: ${unknown} is unknown; the valid names are ${names.join(', ')}`);
  readTerms(attributes);
  filterOf(attributes);
}

export const isRaw = ({ RawMessageDelivery }: Attributes): boolean => RawMessageDelivery?.toLowerCase() === 'true';

/** Throws for the first fault. Null: all messages pass. */
export function filterOf({ FilterPolicy, FilterPolicyScope: scope = 'MessageAttributes' }: Attributes): Filter | null {
  if (scope !== 'MessageAttributes' && scope !== 'MessageBody')
    throw invalid(`FilterPolicyScope: Invalid value [${scope}]. Please use either MessageBody or MessageAttributes`);
  return FilterPolicy === undefined ? null : readFilter(FilterPolicy, scope);
}

/**
 * Returns the terms of an HTTP subscription, with the defaults of its topic's `DeliveryPolicy`. An invalid policy of the topic has no effect: SNS rejects
 * such a policy, but an earlier release or an import may have stored one.
 */
export function effectiveTerms(attributes: Attributes, topicPolicy: string | undefined): SubscriptionTerms {
  try {
    return readTerms(attributes, topicPolicy);
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return readTerms(attributes);
  }
}

export const forbidsOverrides = (topicPolicy: string | undefined): boolean =>
  fieldOf(fieldOf(parseJson(topicPolicy), 'http'), 'disableSubscriptionOverrides') === true;

/** Throws for the first fault. `topicPolicy`: the `DeliveryPolicy` of the topic. */
export function readTerms(attributes: Attributes, topicPolicy?: string): SubscriptionTerms {
  const { RawMessageDelivery: raw = 'false' } = attributes;
  if (!/^(true|false)$/i.test(raw)) throw invalid(`RawMessageDelivery: Invalid value [${raw}]. Must be true or false.`);
  const own = forbidsOverrides(topicPolicy) ? {} : objectIn(attributes, 'DeliveryPolicy');
  const defaults = fieldOf(parseJson(topicPolicy), 'http');
  const delivery = {
    healthyRetryPolicy: fieldOf(own, 'healthyRetryPolicy') ?? fieldOf(defaults, 'defaultHealthyRetryPolicy'),
    throttlePolicy: fieldOf(own, 'throttlePolicy') ?? fieldOf(defaults, 'defaultThrottlePolicy'),
    requestPolicy: fieldOf(own, 'requestPolicy') ?? fieldOf(defaults, 'defaultRequestPolicy'),
  };
  const number = (policy: keyof typeof delivery, name: string, least: number, most: number) => {
    const value = fieldOf(delivery[policy], name) ?? undefined;
    if (
      value === undefined ||
      (typeof value === 'number' && Number.isInteger(value) && value >= least && value <= most)
    )
      return value;
    throw invalid(`DeliveryPolicy: ${name} must be an integer from ${least} to ${most}`);
  };
  const retries = number('healthyRetryPolicy', 'numRetries', 0, 100);
  const min = number('healthyRetryPolicy', 'minDelayTarget', 1, 3_600);
  const max = number('healthyRetryPolicy', 'maxDelayTarget', min ?? 1, 3_600);
  const rate = number('throttlePolicy', 'maxReceivesPerSecond', 1, 2 ** 31);
  const contentType = fieldOf(delivery.requestPolicy, 'headerContentType') ?? 'text/plain; charset=UTF-8';
  if (typeof contentType !== 'string' || !/^[\w.+-]{1,40}\/[ -~]{1,80}$/.test(contentType))
    throw invalid('DeliveryPolicy: headerContentType must be a media type such as application/json');
  const deadLetters = deadLetterArn(attributes);
  const push = {
    ...(retries !== undefined && { tries: retries + 1 }),
    ...(min !== undefined && { 'retry-min': min }),
    ...(max !== undefined && { 'retry-max': max }),
    ...(rate !== undefined && { rate }),
    ...(deadLetters !== null && { 'dead-letter-queue': readArn(deadLetters)!.name }),
  };
  return { contentType, push };
}

/** Throws if the `RedrivePolicy` names no queue. Null: there is none. */
export function deadLetterArn(attributes: Attributes): string | null {
  if (attributes.RedrivePolicy === undefined) return null;
  const arn = fieldOf(objectIn(attributes, 'RedrivePolicy'), 'deadLetterTargetArn');
  if (typeof arn === 'string' && readArn(arn) !== null) return arn;
  throw invalid('RedrivePolicy: deadLetterTargetArn is an invalid arn');
}

/** Throws unless the attribute is absent, or an object in JSON. */
export function objectIn(attributes: Attributes, name: string): object {
  const value = parseJson(attributes[name] ?? '{}');
  if (isObject(value)) return value;
  throw invalid(`${name}: failed to parse JSON. It must be an object.`);
}
