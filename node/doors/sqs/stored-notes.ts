// Reads what is stored for an SQS queue. Other doors can write anything there, so only what SQS itself would have stored counts. PURE.

import { readArn } from '../../broker/topology/redrive-policy.ts';
import { asText, isObject } from '../http-kit/values.ts';
import { SqsError } from './errors.ts';
import {
  attributeProblem,
  type QueueAttributes,
  readRedriveAllowPolicy,
  readRedrivePolicy,
} from './queue-attributes.ts';

/** What is stored for a queue. */
export interface QueueNotes {
  readonly attributes: QueueAttributes;
  readonly tags: { readonly [key: string]: string };
  /** Seconds since 1970; 0: the queue was not made through SQS. */
  readonly createdAt: number;
  readonly changedAt: number;
}

/** Ignores invalid attributes, because clients of other protocols can write anything into the argument `x-sqs`. */
export function readNotes(stored: unknown): QueueNotes {
  const { attributes, tags, createdAt, changedAt } = isObject(stored) ? stored : ({} as Partial<QueueNotes>);
  return {
    attributes: Object.fromEntries(textsOf(attributes).filter(isAttribute)),
    tags: Object.fromEntries(textsOf(tags)),
    createdAt: typeof createdAt === 'number' ? createdAt : 0,
    changedAt: typeof changedAt === 'number' ? changedAt : 0,
  };
}

const textsOf = (table: unknown): [string, string][] =>
  Object.entries(isObject(table) ? table : {}).flatMap(([name, value]): [string, string][] =>
    typeof value === 'object' ? [] : [[name, asText(value)]],
  );

function isAttribute([name, text]: readonly [string, string]): boolean {
  if (attributeProblem(name, text) !== null) return false;
  try {
    if (name === 'RedriveAllowPolicy') readRedriveAllowPolicy(text);
    return name !== 'RedrivePolicy' || readArn(readRedrivePolicy(text).deadLetterTargetArn) !== null;
  } catch (error) {
    if (error instanceof SqsError) return false;
    throw error;
  }
}
