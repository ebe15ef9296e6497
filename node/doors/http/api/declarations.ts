// Reads the declarations of queues, exchanges and bindings, from requests and from definitions. Pure.

import type { Binding, ExchangeDeclaration, QueueDeclaration } from '../../../broker/api.ts';
import { exchangeTypes, isExchangeType, withoutLineBreaks } from '../../../broker/names.ts';
import { badRequest, readArguments, shortText, Unsupported } from '../../http-kit/values.ts';

export type Given = { readonly [name: string]: unknown };

/** An omitted flag is false, as in RabbitMQ. Some tools write flags as text. Any other value might mean true, so it is refused. */
export function flagOf(value: unknown, what: string): boolean {
  if (value === true || value === 'true') return true;
  if (value === undefined || value === null || value === false || value === 'false') return false;
  throw badRequest(`${what} must be true or false`);
}

export function readQueue(name: unknown, given: Given, what: string): QueueDeclaration {
  const declaration = {
    name: withoutLineBreaks(shortText(name, `${what}.name`)),
    durable: flagOf(given.durable, `${what}.durable`),
    exclusive: false,
    autoDelete: flagOf(given.auto_delete, `${what}.auto_delete`),
    arguments: readArguments(given.arguments, `${what}.arguments`),
  };
  if (declaration.name === '') throw badRequest(`${what}.name is empty`);
  return declaration;
}

export function readExchange(name: unknown, given: Given, what: string): ExchangeDeclaration {
  const type = given.type ?? 'direct';
  if (typeof type !== 'string') throw badRequest(`${what}.type must be text`);
  if (!isExchangeType(type))
    throw new Unsupported(`unknown exchange type '${type}': it must be one of ${exchangeTypes.join(', ')}`);
  return {
    name: withoutLineBreaks(shortText(name, `${what}.name`)),
    type,
    durable: flagOf(given.durable, `${what}.durable`),
    autoDelete: flagOf(given.auto_delete, `${what}.auto_delete`),
    internal: flagOf(given.internal, `${what}.internal`),
    arguments: readArguments(given.arguments, `${what}.arguments`),
  };
}

/** `given`: the binding's routing key and arguments. */
export function readBinding(
  source: unknown,
  { kind, name }: { readonly kind: 'queue' | 'exchange'; readonly name: unknown },
  given: Given,
  what: string,
): Binding {
  return {
    source: withoutLineBreaks(shortText(source, `${what}.source`)),
    destination: { kind, name: withoutLineBreaks(shortText(name, `${what}.destination`)) },
    routingKey: shortText(given.routing_key ?? '', `${what}.routing_key`),
    arguments: readArguments(given.arguments, `${what}.arguments`),
  };
}
