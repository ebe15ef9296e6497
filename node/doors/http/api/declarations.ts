// Reads the declarations of queues, exchanges and bindings, from requests and from definitions. Pure.

import type { Binding, ExchangeDeclaration, QueueDeclaration } from '../../../broker/api.ts';
import { exchangeTypes, isExchangeType, unknownExchangeType, withoutLineBreaks } from '../../../broker/names.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, readArguments, shortText, Unsupported } from '../../http-kit/values.ts';
import { listed } from './limits.ts';

export type Given = { readonly [name: string]: unknown };

export const queueBody = f.object({ durable: f.flag, auto_delete: f.flag, arguments: f.table });
export const exchangeBody = f.object({
  type: f.nullish(f.about(f.text, listed(exchangeTypes)), 'direct'),
  ...{ durable: f.flag, auto_delete: f.flag, internal: f.flag, arguments: f.table },
});
export const bindingBody = f.object({ routing_key: f.nullish(f.shortText, ''), arguments: f.table });

/** `within`: put before names in errors. */
export function readQueue(name: unknown, given: f.Output<typeof queueBody>, within: string): QueueDeclaration {
  const declaration = {
    name: withoutLineBreaks(shortText(name, `${within}name`)),
    durable: given.durable,
    exclusive: false,
    autoDelete: given.auto_delete,
    arguments: readArguments(given.arguments, `${within}arguments`),
  };
  if (declaration.name === '') throw badRequest(`${within}name is empty`);
  return declaration;
}

export function readExchange(name: unknown, given: f.Output<typeof exchangeBody>, within: string): ExchangeDeclaration {
  const { type, durable, auto_delete: autoDelete, internal } = given;
  if (!isExchangeType(type))
    throw new Unsupported(unknownExchangeType(type, `it must be one of ${exchangeTypes.join(', ')}`));
  return {
    name: withoutLineBreaks(shortText(name, `${within}name`)),
    ...{ type, durable, autoDelete, internal },
    arguments: readArguments(given.arguments, `${within}arguments`),
  };
}

export function readBinding(
  source: unknown,
  { kind, name }: { readonly kind: 'queue' | 'exchange'; readonly name: unknown },
  given: f.Output<typeof bindingBody>,
  within: string,
): Binding {
  return {
    source: withoutLineBreaks(shortText(source, `${within}source`)),
    destination: { kind, name: withoutLineBreaks(shortText(name, `${within}destination`)) },
    routingKey: given.routing_key,
    arguments: readArguments(given.arguments, `${within}arguments`),
  };
}
