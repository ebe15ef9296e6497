// Messages that identify themselves: an id, and a body and properties derived from it, so that a receiver can detect damage.
//
// An id ends with the length of its body: `publisher/sequence:bytes`. PURE.

import { PropertyScan, readHeaders } from '../../node/message/properties.ts';
import { encodeTable } from '../../node/message/table.ts';

/** Body bytes are a window of this; its length is a prime, so that windows of messages differ. */
const noise = Buffer.from(Array.from({ length: 65_537 }, (_, i) => Math.imul(i + 1, 2_654_435_761) >>> 24));

export const messageId = (publisher: string, sequence: number, bytes: number): string =>
  `${publisher}/${sequence}:${bytes}`;

export function bodyOf(id: string): Buffer {
  const bytes = Number(id.slice(id.lastIndexOf(':') + 1));
  const sequence = Number(id.slice(id.lastIndexOf('/') + 1, id.lastIndexOf(':')));
  const body = Buffer.allocUnsafe(Math.max(bytes, id.length + 1));
  const head = body.write(`${id}\n`, 'latin1');
  let from = Math.imul(sequence, 7919) % 32_768;
  for (let at = head; at < body.length;) {
    at += noise.copy(body, at, from);
    from = 0;
  }
  return body;
}

/** The id that a body names, or null for an unknown body. */
export function idOf(body: Buffer): string | null {
  const end = body.indexOf(0x0a);
  return end < 0 || end > 200 ? null : body.toString('latin1', 0, end);
}

const headersFlag = 0x2000;
const messageIdFlag = 0x0080;
const expirationFlag = 0x0100;
const priorityFlag = 0x0800;
const deliveryModeFlag = 0x1000;

/** What a message asks for by its properties. */
export interface Wishes {
  /** In milliseconds; 0: none. */
  readonly delay?: number;
  /** Its ordered group. */
  readonly group?: string;
  readonly priority?: number;
  /** The header `label`, for selectors. */
  readonly label?: string;
  /** Its id is also its deduplication id. */
  readonly deduplicates?: boolean;
}

/** Persistent, with the id as message-id, and an optional expiration. */
export function propertiesOf(
  id: string,
  expirationMilliseconds: number | null = null,
  { delay = 0, group, priority, label, deduplicates = false }: Wishes = {},
): Buffer {
  const short = (text: string) => Buffer.concat([Buffer.from([text.length]), Buffer.from(text, 'latin1')]);
  const table = {
    ...(delay === 0 ? {} : { 'x-delay': delay }),
    ...(group === undefined ? {} : { 'x-group-id': group }),
    ...(label === undefined ? {} : { label }),
    ...(deduplicates ? { 'x-deduplication-id': id } : {}),
  };
  const hasWishes = Object.keys(table).length > 0;
  const flags =
    deliveryModeFlag |
    messageIdFlag |
    (priority === undefined ? 0 : priorityFlag) |
    (expirationMilliseconds === null ? 0 : expirationFlag) |
    (hasWishes ? headersFlag : 0);
  const headers = hasWishes ? [encodeTable(table)] : [];
  const expiration = expirationMilliseconds === null ? [] : [short(String(expirationMilliseconds))];
  return Buffer.concat([
    Buffer.from([flags >>> 8, flags & 0xff]),
    ...headers,
    Buffer.from(priority === undefined ? [2] : [2, priority]),
    ...expiration,
    short(id),
  ]);
}

const scan = new PropertyScan();

/** Whether properties and body equal those sent under this id. The broker may have added headers, or removed an expiration. */
export function isIntact(id: string, properties: Buffer, body: Buffer): boolean {
  return (
    scan.scan(properties, 0, properties.length) &&
    scan.deliveryMode === 2 &&
    properties.includes(id, 0, 'latin1') &&
    body.equals(bodyOf(id))
  );
}

/** x-delivery-count, 0 if there is none. */
export function deliveryCountOf(properties: Buffer): number {
  const count = readHeaders(properties)['x-delivery-count'];
  return typeof count === 'number' ? count : 0;
}
