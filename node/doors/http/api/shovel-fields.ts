// Checks the fields of a shovel, as far as that needs no cluster. Errors name the field, and repeat no URI, which can have a password. Pure.

import { type ShovelDefinition, shovelTerms } from '../../../bridges/shovels/definition.ts';
import { type OwnBrokerTest, withoutOwnHosts } from '../../../bridges/shovels/own-ends.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { isReplyName } from '../../../broker/replies.ts';
import { offsetArgument } from '../../../broker/streams/offsets.ts';
import { parseExpiration } from '../../../message/properties.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, isNothing, readArguments } from '../../http-kit/values.ts';
import { checkSpelling, commonFields, count, flag, fromDigits, name } from './bridge-fields.ts';
import { localUri, readUris, userInUris } from './broker-uris.ts';
import { givenProperties } from './properties.ts';

const localUris = 'use amqp:///VHOST for a vhost in this cluster, or amqp:// for the vhost named "/"';

const limit = f.optional(f.lenient(fromDigits, f.anything));
const table = f.optional(f.anyObject);
const protocol = f.optional(f.oneOf('amqp091', 'amqp10', 'local'));
const fields = {
  'src-uri': f.anything,
  'src-protocol': protocol,
  'src-address': name,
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
  'dest-address': name,
  'dest-queue': name,
  'dest-queue-args': table,
  'dest-predeclared': flag,
  'dest-exchange': name,
  'dest-exchange-key': name,
  'dest-publish-properties': table,
  'dest-add-forward-headers': flag,
  'dest-add-timestamp-header': flag,
  'dest-unroutable': f.optional(f.oneOf('wait', 'drop')),
  'delete-after': limit,
  'publish-properties': table,
  'add-forward-headers': flag,
  'add-timestamp-header': flag,
  internal: flag,
  internal_owner: f.optional(
    f.exactObject({ virtual_host: f.shortText, kind: f.oneOf('queue', 'exchange'), name: f.shortText }),
  ),
  ...commonFields,
} satisfies Record<keyof ShovelDefinition, f.Schema>;
const schema = f.exactObject(fields);

const bareMessageFields = ['dest-properties', 'dest-application-properties', 'dest-message-annotations'];

export const argumentFields = ['src-queue-args', 'src-consumer-args', 'dest-queue-args'] as const;

/** Returns the user that an unchecked value names, in its field or in a URI. */
export const shovelUserIn = (value: Description): unknown =>
  isGiven(value, 'user') ? value.user : (userInUris(value['src-uri']) ?? userInUris(value['dest-uri']));

/** Throws for the first fault. `what`: names the value in errors. `kept`: as for `BridgeKind.read`. */
export function readShovelFields(value: Description, what: string, kept: ShovelDefinition | string): ShovelDefinition {
  const given = Object.fromEntries(Object.entries(value).filter(([field]) => isGiven(value, field)));
  for (const side of ['src', 'dest'] as const) {
    const field = `${side}-uri` as const;
    const present = typeof kept === 'string' ? kept : [kept[field]].flat();
    if (given[field] === undefined) throw badRequest(`${what}.${field} is missing: ${localUris}`);
    given[field] = readUris(given[field], given.user, `${what}.${field}`, present);
  }
  for (const field of bareMessageFields)
    if (field in given)
      throw badRequest(
        `${what}.${field} is not supported, because AMQP 1.0 does not allow a shovel to change the messages that it forwards. Remove this field; RabbitMQ 4.2 and later ignore it`,
      );
  checkSpelling(given, fields, what);
  const read = f.check(schema, given, what);
  for (const field of argumentFields) if (field in read) read[field] = readArguments(read[field], `${what}.${field}`);
  for (const field of ['dest-publish-properties', 'publish-properties'] as const)
    if (field in read) read[field] = readPublishProperties(read[field]!, `${what}.${field}`);
  // As it comes out of its seal, so that the two compare equal.
  const definition: ShovelDefinition = JSON.parse(JSON.stringify(read));
  const problem =
    protocolProblem(definition, 'src') ??
    protocolProblem(definition, 'dest') ??
    endsProblem(definition) ??
    limitProblem(definition);
  if (problem !== null) throw badRequest(`${what}.${problem}`);
  return definition;
}

/** Tools send empty values for the fields that their user has left out. But a key can be empty, and so is the name of the default exchange. */
function isGiven(value: Description, field: string): boolean {
  if (bareMessageFields.includes(field)) return Object.keys(value[field] ?? {}).length > 0;
  if (value[field] !== '') return !isNothing(value[field]);
  if (field === 'src-exchange-key') return isGiven(value, 'src-exchange');
  if (field !== 'dest-exchange' && field !== 'dest-exchange-key') return false;
  return !isGiven(value, 'dest-queue') && !isGiven(value, 'dest-address');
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
  if (headers !== undefined) throw badRequest(`${what}.headers cannot be set: remove it`);
  if (mode !== 1 && mode !== 2) throw badRequest(`${what}.delivery_mode must be 1 or 2`);
  const bytes = Buffer.from(`${expiration}`);
  if (parseExpiration(bytes, 0, bytes.length) < 0)
    throw badRequest(
      `${what}.expiration must be a string with a number of milliseconds, such as "60000", and cannot exceed ten years`,
    );
  if (isReplyName(`${replyTo}`))
    throw badRequest(`${what}.reply_to is a direct reply-to address, which belongs to a channel: specify a queue`);
  return properties;
}

function protocolProblem(definition: ShovelDefinition, side: 'src' | 'dest'): string | null {
  const hasAddress = `${side}-address` in definition;
  if (definition[`${side}-protocol`] !== 'amqp10')
    return hasAddress
      ? `${side}-address applies only to AMQP 1.0: set ${side}-protocol to amqp10, or use ${side}-queue`
      : null;
  if (!hasAddress) return `${side}-address is missing: AMQP 1.0 needs an address, such as /queues/orders`;
  if ([definition[`${side}-uri`]].flat().some(localUri))
    return `${side}-uri needs a host for AMQP 1.0: to use this cluster, remove ${side}-protocol and set ${side}-queue`;
  const named = ['queue', 'exchange', 'exchange-key'].find((field) => `${side}-${field}` in definition);
  if (named !== undefined) return `${side}-${named} cannot be used with AMQP 1.0: use only ${side}-address`;
  if (definition[`${side}-predeclared`] === false)
    return `${side}-predeclared cannot be false, because AMQP 1.0 cannot declare queues: declare the queue yourself and remove this field`;
  return side === 'src' ? amqp10SourceProblem(definition) : amqp10DestinationProblem(definition);
}

function amqp10SourceProblem(definition: ShovelDefinition): string | null {
  if ((definition['src-delete-after'] ?? definition['delete-after']) === 'queue-length')
    return 'src-delete-after cannot be queue-length, because AMQP 1.0 does not report the queue length: specify a number';
  if (Object.keys(definition['src-queue-args'] ?? {}).some((name) => name !== 'x-delivery-limit'))
    return 'src-queue-args can only contain x-delivery-limit, because AMQP 1.0 cannot declare queues: declare the queue yourself';
  const other = Object.keys(definition['src-consumer-args'] ?? {}).find((name) => name !== offsetArgument);
  return other === undefined
    ? null
    : `src-consumer-args can only contain ${offsetArgument} when the source uses AMQP 1.0: remove the other arguments`;
}

function amqp10DestinationProblem(definition: ShovelDefinition): string | null {
  const field = (['dest-queue-args', 'dest-publish-properties', 'publish-properties'] as const).find(
    (one) => Object.keys(definition[one] ?? {}).length > 0,
  );
  if (field !== undefined) return `${field} cannot be used with AMQP 1.0: remove it, or use dest-protocol amqp091`;
  return definition['dest-unroutable'] === 'drop'
    ? "dest-unroutable cannot be 'drop', because an AMQP 1.0 destination does not report which messages are unroutable: remove this field"
    : null;
}

function endsProblem(definition: ShovelDefinition): string | null {
  if ((definition['src-queue'] ?? definition['src-exchange'] ?? definition['src-address']) === undefined)
    return 'src-queue is missing: specify a queue or stream, or set src-exchange';
  if ('src-exchange' in definition && definition['src-queue-args']?.['x-queue-type'] === 'stream')
    return 'src-queue-args: with src-exchange, the shovel creates an internal queue, which cannot be a stream. To use a stream, declare it and bind it to the exchange. Then remove src-exchange, and set src-queue to the stream';
  for (const side of ['src', 'dest'] as const) {
    const [queue, exchange] = [definition[`${side}-queue`], definition[`${side}-exchange`]];
    if (queue !== undefined && exchange !== undefined)
      return `${side}-queue and ${side}-exchange cannot be used together: remove one of them`;
    if (/[\r\n]/.test(queue ?? exchange ?? ''))
      return `${side}-${queue === undefined ? 'exchange' : 'queue'} has a line break: remove it`;
    const isLocal = [definition[`${side}-uri`]].flat().some(localUri);
    if (isLocal && queue !== undefined && (isHidden({ name: queue }) || isReplyName(queue)))
      return `${side}-queue: '${queue}' is an internal queue; choose another queue`;
    if (exchange === 'amq.default') return `${side}-exchange: for the default exchange, use ${side}-queue instead`;
  }
  return null;
}

function limitProblem(definition: ShovelDefinition): string | null {
  for (const field of ['src-delete-after', 'delete-after'] as const) {
    const given = definition[field] ?? 'never';
    if (given !== 'never' && given !== 'queue-length' && !(Number.isSafeInteger(given) && given >= 0))
      return `${field} must be never, queue-length or a whole number of 0 or more`;
  }
  const { limit, from } = shovelTerms({ ...definition, serial: '' });
  if (from !== null && limit !== 'never' && offsetArgument in (definition['src-consumer-args'] ?? {}))
    return `src-delete-after cannot be used when the source is a stream on another broker (${offsetArgument} is set): remove src-delete-after`;
  return loopProblem(definition);
}

/** Returns the problem of a shovel that feeds its own source through an address of this cluster, or null. */
export function ownLoopProblem(definition: ShovelDefinition, isOwnBroker: OwnBrokerTest): string | null {
  const local = withoutOwnHosts(definition, isOwnBroker);
  const { from, to, limit } = shovelTerms({ ...local, serial: '' });
  if (from === null && to === null && limit === 'never') {
    // Such a source has a queue with a generated name, and such a destination routes by each message's subject.
    if ('src-address' in definition && 'src-exchange' in local)
      return undetectableLoop('src', 'an exchange or topic address');
    if ('dest-address' in definition && 'dest-exchange' in local && !('dest-exchange-key' in local))
      return undetectableLoop('dest', 'an exchange address without a routing key');
  }
  const problem = loopProblem(local);
  return 'dest-address' in definition ? problem && `dest-address ${loopAdvice}` : problem;
}

const undetectableLoop = (side: 'src' | 'dest', what: string): string =>
  `${side}-address is ${what}. A shovel with both ends in this cluster cannot use such an address, because Warren could not detect a loop. Set ${side}-protocol to amqp091, and use ${side}-exchange instead`;

const loopAdvice =
  'leads back to the source, so messages would loop forever: choose another destination, or set src-delete-after';

function loopProblem(definition: ShovelDefinition): string | null {
  const { source, binding, onward, limit, from, to: remote } = shovelTerms({ ...definition, serial: '' });
  const isOneVhost =
    from && remote ? from.uris.some((uri) => remote.uris.includes(uri)) : source.vhost === onward.vhost;
  if (limit !== 'never' || !isOneVhost) return null;
  if (from?.terminus || remote?.terminus)
    return definition['src-address'] === definition['dest-address'] ? `dest-address ${loopAdvice}` : null;
  const { exchange, routingKey } = binding ?? { exchange: '', routingKey: source.name };
  // Only for a binding is it known how the messages were published.
  const { exchange: to = binding?.exchange, routingKey: key = binding?.routingKey } = onward;
  if (to !== exchange || key !== routingKey) return null;
  const field = definition['dest-queue'] === undefined ? 'dest-exchange' : 'dest-queue';
  return `${field} ${loopAdvice}`;
}
