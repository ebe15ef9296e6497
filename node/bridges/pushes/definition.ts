// The definition of a push, with the names of the management API. Times are in seconds. PURE.

import { attributesIn, effectiveTerms } from '../../broker/notifications/subscription-terms.ts';
import { parseJson } from '../../broker/topology/redrive-policy.ts';

/** A definition as it is stored: checked, and with only the fields that were given. */
export interface PushDefinition extends Partial<PushDefaults> {
  /** A queue or a stream; with a `topic`, the push's own queue. */
  readonly queue: string;
  /** The push is a subscription of this topic of SNS. */
  readonly topic?: string;
  /** The subscription's attributes, as JSON. */
  readonly attributes?: string;
  /** The address has not confirmed the subscription with `token` yet. */
  readonly pending?: boolean;
  readonly token?: string;
  readonly url: string;
  readonly user: string;
  /** The most requests a second. */
  readonly rate?: number;
  /** For a stream or a topic: where a message goes after its tries. */
  readonly 'dead-letter-queue'?: string;
  /** With all three, requests are signed for AWS Lambda. */
  readonly 'aws-region'?: string;
  readonly 'aws-access-key-id'?: string;
  readonly 'aws-secret-access-key'?: string;
}

interface PushDefaults {
  readonly format: 'plain' | 'lambda' | 'sns';
  /** For a queue: the most requests in flight. */
  readonly concurrency: number;
  /** For `lambda`: the most messages of a request. */
  readonly batch: number;
  readonly timeout: number;
  /** The delay after a message's first failure. It doubles up to `retry-max`. */
  readonly 'retry-min': number;
  readonly 'retry-max': number;
  readonly headers: Readonly<Record<string, string>>;
  /** Keys of Standard Webhooks: `whsec_` and base64. */
  readonly keys: readonly string[];
  /** For a stream: where the push begins while it has no place there. */
  readonly offset: 'first' | 'next' | number;
  /** For a stream or a topic: how often a message is sent. */
  readonly tries: number;
  readonly paused: boolean;
}

export const pushDefaults: PushDefaults = {
  format: 'plain',
  concurrency: 10,
  batch: 10,
  timeout: 30,
  'retry-min': 1,
  'retry-max': 300,
  headers: {},
  keys: [],
  offset: 'first',
  tries: 10,
  paused: false,
};

/** Many services put a token into the address. */
export const secretPushFields: readonly (keyof PushDefinition)[] = [
  'url',
  'headers',
  'keys',
  'aws-secret-access-key',
  'token',
];

export type PushTerms = PushDefinition & PushDefaults;

/** `topicPolicy`: the `DeliveryPolicy` of the push's SNS topic. */
export const termsOf = (definition: PushDefinition, topicPolicy?: string): PushTerms => ({
  ...pushDefaults,
  ...(definition.topic !== undefined &&
    effectiveTerms(attributesIn(parseJson(definition.attributes)), topicPolicy).push),
  ...definition,
  ...(definition.format !== 'lambda' && { batch: 1 }),
});

/** The name under which a stream keeps the place of a push. */
export const readerOf = (push: string): string => `push.${push}`;
