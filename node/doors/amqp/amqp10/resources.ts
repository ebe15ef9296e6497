// The requests of `/management`, with RabbitMQ's paths, fields and statuses. The manual has the table. PURE, without state.

import { type Fault, faultOf, invalidField } from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError, type ErrorCode } from '../../../base/errors.ts';
import type { Arguments, Binding, QueueState, Reply } from '../../../broker/api.ts';
import { isExchangeType, withoutLineBreaks } from '../../../broker/names.ts';
import { percentDecoded } from '../../../message/amqp10/addresses.ts';
import { Fields } from '../../../message/amqp10/fields.ts';
import { argumentsOf, isShort, mapOfArguments } from '../../../message/amqp10/tables.ts';
import { array, entriesOf, entryOf, map, textOf, uint, ulong, type Value } from '../../../message/amqp10/values.ts';
import { encodeTable } from '../../../message/table.ts';
import type { LinkHost } from './hosts.ts';

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body: Value;
}

interface Call extends Pick<LinkHost, 'backend' | 'connection'> {
  /** The `*` of the path, or its query; percent-encoded. */
  readonly part: string;
  readonly body: Value;
  answer(status: number, body?: Value): void;
  /** Returns a reply that answers a refusal by itself. Without `next` success is 204. */
  reply<T>(next?: (value: T) => void): Reply<T>;
}

export const routes: Readonly<Record<string, (call: Call) => void>> = {
  'GET /queues/*': (call) => call.backend.checkQueue(nameIn(call), answerQueue(call, 200)),
  'PUT /queues/*': declareQueue,
  'DELETE /queues/*': (call) => call.backend.deleteQueue(nameIn(call), false, false, answerCount(call)),
  'DELETE /queues/*/messages': (call) => call.backend.purgeQueue(nameIn(call), answerCount(call)),
  'PUT /exchanges/*': declareExchange,
  'DELETE /exchanges/*': (call) => call.backend.deleteExchange(nameIn(call), false, call.reply()),
  'POST /bindings': bind,
  'GET /bindings': listBindings,
  'DELETE /bindings/*': unbind,
  'PUT /auth/tokens': ({ body, connection, reply }) => {
    if (!Buffer.isBuffer(body)) throw invalidField('the body must be a binary value that contains the token');
    connection.renewToken(body.toString(), reply());
  },
};

export function serve(
  { backend, connection }: LinkHost,
  { method, path, body }: Request,
  done: (status: number, body: Value) => void,
): void {
  const [, kind = '', segment, rest = '', query = ''] =
    /^(\/auth\/tokens|\/\w+)(?:\/([^/?]*))?(\/[^?]*)?(?:\?(.*))?$/s.exec(path) ?? [];
  const statuses: { readonly [Code in ErrorCode]?: number } = {
    'resource-locked': 400,
    'not-found': method === 'POST' ? 400 : 404,
    'precondition-failed': method === 'PUT' ? 409 : 400,
  };
  const refuse = ({ code, httpStatus, detail }: Fault) => done(statuses[code] ?? httpStatus, detail);
  const answer = (status: number, value: Value = null) => done(status, value);
  const reply: Call['reply'] =
    (next = () => answer(204)) =>
    (outcome) =>
      outcome.ok ? next(outcome.value) : refuse(outcome.error);
  const route = routes[`${method} ${kind}${segment === undefined ? '' : '/*'}${rest}`];
  if (route === undefined) return answer(404, `/management supports only ${Object.keys(routes).join(', ')}`);
  try {
    route({ backend, connection, part: segment ?? query, body, answer, reply });
  } catch (error) {
    refuse(faultOf(error));
  }
}

function declareQueue(call: Call): void {
  const name = nameIn(call);
  if (name === '') throw invalidField('the queue needs a name');
  const fields = fieldsIn(call, 'a queue', [...sharedFields, 'exclusive']);
  const status = call.backend.describeQueue(name) === null ? 201 : 200;
  call.backend.declareQueue(
    { name, ...sharedIn(fields), exclusive: fields.flag(3, 'exclusive') },
    answerQueue(call, status),
  );
}

function declareExchange(call: Call): void {
  const name = nameIn(call);
  const fields = fieldsIn(call, 'an exchange', [...sharedFields, 'internal', 'type']);
  const type = fields.text(4, 'type') ?? 'direct';
  if (!isExchangeType(type)) throw invalidField(`unknown exchange type '${type}'`);
  if (name === '') throw new BrokerError('access-refused', 'operation not permitted on the default exchange');
  call.backend.declareExchange({ name, type, ...sharedIn(fields), internal: fields.flag(3, 'internal') }, call.reply());
}

const sharedFields = ['arguments', 'durable', 'auto_delete'];
const sharedIn = (fields: Fields) => ({
  arguments: argumentsOf(fields.map(0, 'arguments')),
  durable: fields.value(1) === null || fields.flag(1, 'durable'),
  autoDelete: fields.flag(2, 'auto_delete'),
});

const answerCount = ({ reply, answer }: Call) =>
  reply<{ readonly messages: number }>(({ messages }) => answer(200, map([['message_count', ulong(messages)]])));

const answerQueue = ({ backend, connection: { vhost }, reply, answer }: Call, status: number) =>
  reply<QueueState>(({ name, messages, consumers }) => {
    const queue = backend.describeQueue(name);
    if (queue === null) return answer(404, `no queue '${name}' in vhost '${vhost}'`);
    const { durable, exclusive, type, replicas, leader = replicas[0] ?? '' } = queue;
    const counts = { message_count: ulong(messages), consumer_count: uint(consumers) };
    const terms = {
      durable,
      exclusive,
      auto_delete: queue.autoDelete,
      type,
      arguments: mapOfArguments(queue.arguments),
    };
    answer(status, map(Object.entries({ name, vhost, ...counts, ...terms, leader, replicas: array(replicas) })));
  });

function bind(call: Call): void {
  const names = ['source', 'destination_queue', 'destination_exchange', 'binding_key'];
  const fields = fieldsIn(call, 'a binding', [...names, 'arguments']);
  const ends = bindingOf(names.map((name, place) => fields.text(place, name)));
  call.backend.bind({ ...ends, arguments: argumentsOf(fields.map(names.length, 'arguments')) }, call.reply());
}

function listBindings({ backend, part, reply, answer }: Call): void {
  const { binding } = readParameters(part.replaceAll('+', ' '), '&');
  const { source, destination, routingKey } = binding;
  const [src, dst, key] = [source, destination.name, routingKey].map(encodeURIComponent);
  const describe = (table: Arguments) => {
    const location = `/bindings/src=${src};dst${destination.kind[0]}=${dst};key=${key};args=${nameOfArguments(table)}`;
    const ends = { source, [`destination_${destination.kind}`]: destination.name, binding_key: routingKey };
    return map(Object.entries({ ...ends, arguments: mapOfArguments(table), location }));
  };
  backend.boundArguments(
    binding,
    reply((all) => answer(200, all.map(describe))),
  );
}

function unbind({ backend, part, reply, answer }: Call): void {
  const { binding, args = '' } = readParameters(part, ';');
  backend.boundArguments(
    binding,
    reply((all) => {
      const table = all.find((one) => nameOfArguments(one) === args);
      if (table === undefined) answer(204);
      else backend.unbind({ ...binding, arguments: table }, reply());
    }),
  );
}

/** Clients make the location of a binding without arguments by themselves. */
const nameOfArguments = (table: Arguments): string => encodeTable(table).subarray(4).toString('base64url');

function readParameters(text: string, separator: string) {
  const pairs = text.split(separator);
  const [args, ...ends] = ['args=', 'src=', 'dstq=', 'dste=', 'key='].map((prefix) => {
    const pair = pairs.find((one) => one.startsWith(prefix));
    return pair && decoded(pair.slice(prefix.length));
  });
  return { binding: bindingOf(ends), args };
}

function bindingOf([source, queue, exchange, routingKey = '']: readonly (string | undefined)[]): Binding {
  const name = queue ?? exchange;
  if (source === undefined || name === undefined) throw invalidField('a binding needs a source and a destination');
  if (!isShort(routingKey)) throw invalidField('the binding key is longer than 255 bytes');
  const destination = { kind: queue === undefined ? 'exchange' : 'queue', name: checked(name) } as const;
  return { source: checked(source), destination, routingKey, arguments: {} };
}

/** Returns the entries of the body at the places of their names. */
function fieldsIn({ body }: Call, what: string, names: readonly string[]): Fields {
  const entries = entriesOf(body);
  if (entries === undefined) throw invalidField(`the body must be a map with the fields of ${what}`);
  const unknown = entries.find(([key]) => !names.includes(textOf(key) ?? ''));
  if (unknown !== undefined)
    throw invalidField(
      `${what} has an unknown field '${textOf(unknown[0])}': the valid fields are ${names.join(', ')}`,
    );
  return new Fields(
    what,
    names.map((name) => entryOf(entries, name) ?? null),
  );
}

const nameIn = ({ part }: Call): string => checked(decoded(part));

function checked(name: string): string {
  if (isShort(name) && withoutLineBreaks(name) === name) return name;
  throw invalidField(`the name '${name.slice(0, 255)}' cannot be longer than 255 bytes or contain a line break`);
}

function decoded(text: string): string {
  const plain = percentDecoded(text);
  if (plain === null) throw invalidField(`invalid percent-encoding in '${text}'`);
  return plain;
}
