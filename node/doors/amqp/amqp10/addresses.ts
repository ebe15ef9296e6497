// What the address of a link or a message names. The manual has the table. Throws for a wrong one. PURE, without state.

import { subscribersExchange } from '../../../broker/names.ts';
import { percentDecoded, queuePrefix, topicPrefix } from '../../../message/amqp10/addresses.ts';
import { isShort } from '../../../message/amqp10/tables.ts';
import { invalidField } from './composites.ts';

export const managementAddress = '/management';

/** A queue is a routing key of the default exchange. */
export interface Address {
  readonly exchange: string;
  /** Null: the subject of each message. */
  readonly routingKey: string | null;
  /** A link declares the queue if it is missing. */
  readonly mayDeclare: boolean;
}

const forms = '/queues/QUEUE, /exchanges/EXCHANGE or /exchanges/EXCHANGE/KEY, percent-encoded';

/** `capabilities`: of the link's source or target. */
export function readAddress(text: string, capabilities: readonly string[] = []): Address {
  const prefix = [queuePrefix, topicPrefix].find((one) => text.startsWith(one)) ?? '';
  const rest = text.slice(prefix.length);
  const isTopic = prefix === '' ? capabilities.includes('topic') : prefix === topicPrefix;
  const address = rest.startsWith('/')
    ? readPath(rest)
    : isTopic
      ? to(subscribersExchange, rest)
      : to('', withSlashes(rest), true);
  const wrong = (rule: string) => invalidField(`the address '${text.slice(0, 200)}' ${rule}`);
  if (address === null || (address.exchange === '' && address.routingKey === '')) throw wrong(`must be ${forms}`);
  if (!isShort(address.exchange) || !isShort(address.routingKey ?? ''))
    throw wrong('has a name or key of more than 255 bytes');
  if (address.mayDeclare && /[\r\n]/.test(address.routingKey!)) throw wrong('has a line break in the name of a queue');
  return address;
}

const to = (exchange: string, routingKey: string | null, mayDeclare = false): Address => ({
  exchange,
  routingKey,
  mayDeclare,
});

/** RabbitMQ's older addresses encode only the slash. */
const withSlashes = (text: string): string => text.replaceAll('%2F', '/');

function readPath(path: string): Address | null {
  if (path === '/queue') return to('', null);
  const decode = /^\/(queues|exchanges)\//.test(path) ? percentDecoded : withSlashes;
  const [kind, name, key, further] = path.slice(1).split('/', 4).map(decode);
  if (name == null || key === null || further !== undefined) return null;
  if (kind === 'exchanges') return name === '' || name === 'amq.default' ? null : to(name, key ?? '');
  if (kind === 'exchange') return to(name, key ?? null);
  if (key !== undefined) return kind === 'amq' && name === 'queue' ? to('', key) : null;
  if (kind === 'topic') return to(subscribersExchange, name);
  return kind === 'queues' || kind === 'queue' ? to('', name, kind === 'queue') : null;
}
