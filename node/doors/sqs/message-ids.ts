// Names of stored messages: ids and sequence numbers. Both follow from a message's place, so a repeat gets those of the first message. PURE.

import type { Arguments } from '../../../cluster/index.ts';
import type { Place } from '../../broker/api.ts';
import type { SqsQueue } from './queues.ts';

type PlaceInLog = Pick<Place, 'index' | 'ordinal'>;

/** The header with the first id of a dead letter, until the message leaves its dead-letter queue again (`withoutDeaths`). */
export const idHeader = 'x-death-message-id';

/** The id that SQS gives a message at this place. */
export function idOf({ tag }: SqsQueue, { index, ordinal }: PlaceInLog): string {
  const hex = (value: number, digits: number) => value.toString(16).padStart(digits, '0');
  const entry = hex(index, 12);
  return `${hex(tag, 8)}-${entry.slice(0, 4)}-4${entry.slice(4, 7)}-8${entry.slice(7, 10)}-${entry.slice(10)}${hex(ordinal, 10)}`;
}

/** The id of a received message. */
export function messageIdOf(queue: SqsQueue, place: PlaceInLog, headers: Arguments): string {
  const id = headers[idHeader];
  return typeof id === 'string' ? id : idOf(queue, place);
}

/** A message's sequence number: 20 digits, rising. */
export const sequenceOf = ({ index, ordinal }: PlaceInLog): string =>
  (10n ** 19n + BigInt(index) * 65_536n + BigInt(ordinal)).toString();
