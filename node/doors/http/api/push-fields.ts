// Checks the fields of a push, as far as that needs no cluster. Errors name the field, and repeat no secret. Pure.

import { BrokerError } from '../../../base/errors.ts';
import { nearest } from '../../../base/nearest.ts';
import { type PushDefinition, readerOf, termsOf } from '../../../bridges/pushes/definition.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../../broker/names.ts';
import { attributesIn, checkAttributes } from '../../../broker/notifications/subscription-terms.ts';
import { parseJson } from '../../../broker/topology/redrive-policy.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, isObject } from '../../http-kit/values.ts';

export const pushBounds = {
  /** The name of a stream's reader has at most 255 bytes. */
  nameBytes: 255 - readerOf('').length,
  concurrency: 1_000,
  batch: 1_000,
  timeoutSeconds: 900,
  retrySeconds: 43_200,
  urlBytes: 4_096,
  headersBytes: 8_192,
} as const;

const seconds = (max: number) => f.optional(f.number(0.001, max, `must be a number of seconds from 0.001 to ${max}`));
const keyForm =
  'must be whsec_ followed by 24 to 64 bytes in base64; to generate a key, run: echo whsec_$(openssl rand -base64 32)';
const fields = {
  queue: f.shortText,
  topic: f.optional(f.matching(/^[\w-]{1,255}$/, 'must be the name of a standard (not FIFO) SNS topic')),
  attributes: f.optional(f.nonEmpty('must be a string that contains the subscription attributes as JSON')),
  pending: f.optional(f.boolean),
  url: f.nonEmpty('must be a URL such as https://example.com/hook'),
  user: f.shortText,
  format: f.optional(f.oneOf('plain', 'lambda', 'sns')),
  concurrency: f.optional(f.wholeNumber(1, pushBounds.concurrency)),
  batch: f.optional(f.wholeNumber(1, pushBounds.batch)),
  timeout: seconds(pushBounds.timeoutSeconds),
  rate: f.optional(f.number(0.001, Number.MAX_VALUE, 'must be a number of requests per second, at least 0.001')),
  'retry-min': seconds(pushBounds.retrySeconds),
  'retry-max': seconds(pushBounds.retrySeconds),
  headers: f.optional(f.anyObject),
  keys: f.optional(f.list(f.matching(/^whsec_[A-Za-z0-9+/]{32,86}={0,2}$/, keyForm), 0, 2, 'keys')),
  offset: f.unchecked(),
  tries: f.optional(f.wholeNumber(1)),
  'dead-letter-queue': f.optional(f.shortText),
  'aws-region': f.optional(f.matching(/^[a-z0-9-]{1,64}$/, 'must be a region such as eu-west-1')),
  'aws-access-key-id': f.optional(f.matching(/^[\w-]{1,128}$/, 'must be up to 128 letters and digits')),
  'aws-secret-access-key': f.optional(f.matching(/^[!-~]{1,256}$/, 'must be up to 256 characters, without spaces')),
  paused: f.optional(f.boolean),
} satisfies Record<Exclude<keyof PushDefinition, 'token'>, f.Schema>;
const schema = f.exactObject(fields);

const awsFields = ['aws-region', 'aws-access-key-id', 'aws-secret-access-key'] as const;
const ownHeaders =
  /^(host|via|user-agent|content-length|transfer-encoding|(proxy-)?connection|upgrade|expect|keep-alive|te|trailer|__proto__|ce-(id|specversion|subject)|(webhook|warren)-.*)$/;

/** Throws for the first fault. `what`: names the value in errors. */
export function readPushFields(value: Description, what: string): PushDefinition {
  const unknown = Object.keys(value).find((name) => !Object.hasOwn(fields, name));
  const meant = unknown === undefined ? null : nearest(unknown.toLowerCase(), Object.keys(fields));
  if (meant !== null) throw badRequest(`${what}.${unknown} is unknown: did you mean ${meant}?`);
  const given = value.topic === undefined ? value : { format: 'sns', queue: ownQueueOf(''), ...value };
  const definition = f.check(schema, given, what) as PushDefinition;
  const problem =
    urlProblem(definition.url) ??
    headersProblem(definition) ??
    topicProblem(definition) ??
    combinationProblem(definition);
  if (problem !== null) throw badRequest(`${what}.${problem}`);
  return definition;
}

function urlProblem(text: string): string | null {
  if (Buffer.byteLength(text) > pushBounds.urlBytes) return `url is longer than ${pushBounds.urlBytes} bytes`;
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text))
    return 'url must be a valid URL that starts with http:// or https://';
  if (/[\s\p{Cc}#]/u.test(text)) return 'url has a space, a control character or #: percent-encode it';
  const { username, password, hostname } = new URL(text);
  if (hostname.length > 253) return 'url has a host name of more than 253 characters';
  return username + password === ''
    ? null
    : 'url must not contain a user or password: set the authorization header instead';
}

function headersProblem({ headers = {}, 'aws-region': region }: PushDefinition): string | null {
  if (Buffer.byteLength(JSON.stringify(headers)) > pushBounds.headersBytes)
    return `headers exceed ${pushBounds.headersBytes} bytes`;
  const seen = new Set<string>();
  for (const [given, value] of Object.entries(headers)) {
    // A wrong name may be a whole line, with its secret.
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(given)) return 'headers has an invalid name: use letters, digits and hyphens';
    const name = given.toLowerCase();
    if (ownHeaders.test(name)) return `headers.${given} is reserved by Warren or HTTP: remove it`;
    if (region !== undefined && (name === 'authorization' || name === 'x-amz-date'))
      return `headers.${given} is reserved for the AWS signature: remove it`;
    if (seen.has(name)) return `headers.${given} is given twice: join the values with a comma`;
    if (typeof value !== 'string' || !/^[\t -~]*$/.test(value))
      return `headers.${given} must be one line of ASCII text`;
    seen.add(name);
  }
  return null;
}

export const ownQueueOf = (topic: string, id = '0'.repeat(16)): string => `amq.sns.${id}.${topic}`.slice(0, 255);

function topicProblem(definition: PushDefinition): string | null {
  const { topic, queue, format, attributes = '{}' } = definition;
  if (topic === undefined) {
    const field = (['attributes', 'pending'] as const).find((one) => definition[one] !== undefined);
    return field === undefined && format !== 'sns'
      ? null
      : `${field ?? "format 'sns'"} requires an SNS topic: set topic, or remove this field`;
  }
  if (!isBridgeQueue(queue))
    return 'queue: remove this field, because Warren creates the queue automatically for a push that delivers from an SNS topic';
  if (format !== 'sns')
    return 'format must be sns when the push delivers from an SNS topic: to use another format, subscribe a queue to the topic and push from that queue';
  if (definition.offset !== undefined) return 'offset applies only to streams, not to SNS topics: remove it';
  const parsed = parseJson(attributes);
  if (!isObject(parsed) || Object.values(parsed).some((one) => typeof one !== 'string'))
    return 'attributes must be a JSON object whose values are strings';
  try {
    checkAttributes(attributesIn(parsed));
    return null;
  } catch (error) {
    if (error instanceof BrokerError) return `attributes: ${error.detail}`;
    throw error;
  }
}

function combinationProblem(definition: PushDefinition): string | null {
  const { queue, format, offset, 'retry-min': min, 'retry-max': max } = termsOf(definition);
  for (const field of ['queue', 'dead-letter-queue'] as const) {
    const name = definition[field];
    if (name === '') return `${field} is empty: specify a queue`;
    if (name !== undefined && isHidden({ name }))
      return `${field}: '${name}' is an internal queue; choose another queue`;
  }
  if (definition['dead-letter-queue'] === queue)
    return 'dead-letter-queue is the same as the source: choose another queue';
  if (offset !== 'first' && offset !== 'next' && !(Number.isSafeInteger(offset) && offset >= 0))
    return 'offset must be first, next or a whole number of 0 or more';
  if (definition['retry-min'] !== undefined && min > max)
    return `retry-min is greater than retry-max (${max}): raise retry-max`;
  const missing = awsFields.filter((field) => definition[field] === undefined);
  if (missing.length % awsFields.length > 0)
    return `${missing[0]} is missing: an AWS signature requires ${f.inWords(awsFields, 'and')}`;
  if (format !== 'lambda' && (definition.batch ?? 1) > 1)
    return `batch requires the format lambda, because the format ${format} sends one message per request: remove batch`;
  return null;
}
