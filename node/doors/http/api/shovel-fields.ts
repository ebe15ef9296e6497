// Checks the fields of a shovel, as far as that needs no cluster. Errors name the field, and repeat no URI, which can have a password. Pure.

import { nearest } from '../../../base/nearest.ts';
import { readLocalUri } from '../../../bridges/remote/uris.ts';
import { type ShovelDefinition, shovelTerms } from '../../../bridges/shovels/definition.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { isReplyName } from '../../../broker/replies.ts';
import { parseExpiration } from '../../../message/properties.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, isNothing, readArguments } from '../../http-kit/values.ts';
import { givenProperties } from './properties.ts';

const urisMax = 16;
const uriLengthMax = 2_048;
const localUris = 'amqp:///VHOST means this cluster, and amqp:// its vhost /';

const fromDigits = (value: unknown) => (typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value);
const name = f.optional(f.shortText);
const flag = f.optional(
  f.lenient((value) => (value === 'true' || value === 'false' ? value === 'true' : value), f.boolean),
);
const count = f.optional(f.lenient(fromDigits, f.wholeNumber(0)));
const limit = f.optional(f.lenient(fromDigits, f.anything));
const table = f.optional(f.anyObject);
const protocol = f.optional(f.oneOf('amqp091', 'local'));
const fields = {
  'src-uri': f.anything,
  'src-protocol': protocol,
  'src-queue': name,
  'src-queue-args': table,
  'src-predeclared': flag,
  'src-exchange': name,
  'src-exchange-key': name,
  'src-consumer-args': table,
  'src-consumer-name': name,
  'src-prefetch-count': count,
  'src-delete-after': limit,
  'dest-uri': f.anything,
  'dest-protocol': protocol,
  'dest-queue': name,
  'dest-queue-args': table,
  'dest-predeclared': flag,
  'dest-exchange': name,
  'dest-exchange-key': name,
  'dest-publish-properties': table,
  'dest-add-forward-headers': flag,
  'dest-add-timestamp-header': flag,
  'dest-unroutable': f.optional(f.oneOf('wait', 'drop')),
  'prefetch-count': count,
  'delete-after': limit,
  'publish-properties': table,
  'add-forward-headers': flag,
  'add-timestamp-header': flag,
  'ack-mode': f.optional(f.oneOf('on-confirm', 'on-publish', 'no-ack')),
  'reconnect-delay': f.optional(f.lenient(fromDigits, f.number(0, Number.MAX_VALUE, 'must be a number of seconds'))),
  'trust-user-id': flag,
  'max-hops': count,
  user: f.shortText,
  paused: flag,
} satisfies Record<keyof ShovelDefinition, f.Schema>;
const schema = f.exactObject(fields);

export const argumentFields = ['src-queue-args', 'src-consumer-args', 'dest-queue-args'] as const;

/** Returns the user that an unchecked value names, in its field or in a URI. */
export function shovelUserIn(value: Description): unknown {
  if (isGiven(value, 'user')) return value.user;
  const uris = [value['src-uri'], value['dest-uri']].flatMap((one) =>
    Array.isArray(one) ? one.slice(0, urisMax) : one,
  );
  return uris.map((uri) => localUri(uri)?.user).find((user) => typeof user === 'string');
}

/** Throws for the first fault. `what`: names the value in errors. */
export function readShovelFields(value: Description, what: string): ShovelDefinition {
  const given = Object.fromEntries(Object.entries(value).filter(([field]) => isGiven(value, field)));
  for (const side of ['src', 'dest']) {
    if (given[`${side}-protocol`] === 'amqp10')
      throw badRequest(`${what}.${side}-protocol: Warren has no AMQP 1.0; use amqp091`);
    given[`${side}-uri`] = readUris(given[`${side}-uri`], given.user, `${what}.${side}-uri`);
  }
  const unknown = Object.keys(given).find((field) => !Object.hasOwn(fields, field));
  const meant = unknown === undefined ? null : nearest(unknown.toLowerCase(), Object.keys(fields));
  if (meant !== null) throw badRequest(`${what}.${unknown} is unknown: is ${meant} meant?`);
  const read = f.check(schema, given, what);
  for (const field of argumentFields) if (field in read) read[field] = readArguments(read[field], `${what}.${field}`);
  for (const field of ['dest-publish-properties', 'publish-properties'] as const)
    if (field in read) read[field] = readPublishProperties(read[field]!, `${what}.${field}`);
  // As it comes out of its seal, so that the two compare equal.
  const definition: ShovelDefinition = JSON.parse(JSON.stringify(read));
  const problem = endsProblem(definition) ?? limitProblem(definition);
  if (problem !== null) throw badRequest(`${what}.${problem}`);
  return definition;
}

/** Tools send empty values for the fields that their user has left out. But a key can be empty, and so is the name of the default exchange. */
function isGiven(value: Description, field: string): boolean {
  if (value[field] !== '') return !isNothing(value[field]);
  if (field === 'src-exchange-key') return isGiven(value, 'src-exchange');
  return (field === 'dest-exchange' || field === 'dest-exchange-key') && !isGiven(value, 'dest-queue');
}

const localUri = (uri: unknown) => (typeof uri === 'string' && uri.length <= uriLengthMax ? readLocalUri(uri) : null);

/** Returns them without passwords, which no shovel within the cluster needs. */
function readUris(given: unknown, user: unknown, what: string): string | string[] {
  if (given === undefined) throw badRequest(`${what} is missing: ${localUris}`);
  const uris = [given].flat();
  if (uris.length > urisMax) throw badRequest(`${what} has more than ${urisMax} URIs: one is enough`);
  const read = uris.map((uri) => {
    const local = localUri(uri);
    if (local === null)
      throw badRequest(
        `${what} must be a URI without a host, as shovels to other brokers are not there yet: ${localUris}`,
      );
    if (local.vhost !== localUri(uris[0])!.vhost) throw badRequest(`${what} names several vhosts: keep one`);
    if ((local.user ?? user) !== user)
      throw badRequest(`${what} names a second user, and a shovel acts as one: leave it out`);
    return (uri as string).replace(/^(\w+:\/\/[^:@/?]*):[^@]*@/, '$1@').replace(/([?&]password=)[^&]*/gi, '$1');
  });
  return Array.isArray(given) ? read : read[0]!;
}

function readPublishProperties(given: Description, what: string): Description {
  const entries = Object.entries(given)
    .filter(([, value]) => !isNothing(value))
    .map(([name, value]) => [
      name,
      ['delivery_mode', 'priority', 'timestamp'].includes(name) ? fromDigits(value) : value,
    ]);
  const properties = f.check(givenProperties, Object.fromEntries(entries), what);
  const { headers, delivery_mode: mode = 2, expiration = '0', reply_to: replyTo = '' } = properties;
  if (headers !== undefined) throw badRequest(`${what}.headers cannot be set: leave it out`);
  if (mode !== 1 && mode !== 2) throw badRequest(`${what}.delivery_mode must be 1 or 2`);
  const bytes = Buffer.from(`${expiration}`);
  if (parseExpiration(bytes, 0, bytes.length) < 0)
    throw badRequest(`${what}.expiration must be milliseconds as a text, such as "60000", and at most ten years`);
  if (isReplyName(`${replyTo}`)) throw badRequest(`${what}.reply_to belongs to a channel: name a queue`);
  return properties;
}

function endsProblem(definition: ShovelDefinition): string | null {
  if ((definition['src-queue'] ?? definition['src-exchange']) === undefined)
    return 'src-queue is missing: name a queue or stream, or give src-exchange';
  if ('src-exchange' in definition && definition['src-queue-args']?.['x-queue-type'] === 'stream')
    return 'src-queue-args: the own queue of a shovel cannot be a stream; bind a stream, and name it as src-queue';
  for (const side of ['src', 'dest'] as const) {
    const [queue, exchange] = [definition[`${side}-queue`], definition[`${side}-exchange`]];
    if (queue !== undefined && exchange !== undefined)
      return `${side}-queue and ${side}-exchange exclude each other: leave one out`;
    if (/[\r\n]/.test(queue ?? exchange ?? ''))
      return `${side}-${queue === undefined ? 'exchange' : 'queue'} has a line break: remove it`;
    if (queue !== undefined && (isHidden({ name: queue }) || isReplyName(queue)))
      return `${side}-queue: '${queue}' is Warren's own; name another one`;
    if (exchange === 'amq.default') return `${side}-exchange: for the default exchange, give ${side}-queue instead`;
  }
  return null;
}

function limitProblem(definition: ShovelDefinition): string | null {
  for (const field of ['src-delete-after', 'delete-after'] as const) {
    const given = definition[field] ?? 'never';
    if (given !== 'never' && given !== 'queue-length' && !(Number.isSafeInteger(given) && given >= 0))
      return `${field} must be never, queue-length or a whole number from 0`;
  }
  const { source, binding, onward, limit } = shovelTerms({ ...definition, serial: '' });
  if (limit !== 'never' || source.vhost !== onward.vhost) return null;
  const { exchange, routingKey } = binding ?? { exchange: '', routingKey: source.name };
  // Only for a binding is it known how the messages were published.
  const { exchange: to = binding?.exchange, routingKey: key = binding?.routingKey } = onward;
  if (to !== exchange || key !== routingKey) return null;
  const field = definition['dest-queue'] === undefined ? 'dest-exchange' : 'dest-queue';
  return `${field} leads back to the source, so messages would go round for ever: name another one, or set src-delete-after`;
}
