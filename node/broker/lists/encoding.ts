// Requests and their values as a shard reads them. No state.

import { createHash, hash } from 'node:crypto';
import {
  ExpireFlag,
  type Fingerprint,
  type ListCommand,
  ListEnd,
  type ListOperation,
  type MessageView,
  type NewMessage,
  ProlongFlag,
} from '../../../cluster/index.ts';
import { encodeProperties } from '../../message/fields.ts';
import { publicationOf } from '../../message/outgoing.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { ListRequest, ListTransaction } from './api.ts';

const wordAt = (digest: string, at: number): number =>
  digest.charCodeAt(at) |
  (digest.charCodeAt(at + 1) << 8) |
  (digest.charCodeAt(at + 2) << 16) |
  (digest.charCodeAt(at + 3) << 24);

/** 63 bits of SHA-256, so that nobody can make up a value that removes another one. Shards store them: they never change. */
const shortened = (bytes: number, digest: string): Fingerprint => [
  bytes,
  (wordAt(digest, 0) | 1) >>> 0,
  wordAt(digest, 4) >>> 0,
];

export const fingerprintOf = (value: Buffer): Fingerprint => shortened(value.length, hash('sha256', value, 'binary'));

export function fingerprintOfStored(message: MessageView): Fingerprint {
  const { before, payload, bodyStart, bodyEnd } = message;
  const sum = createHash('sha256');
  for (const piece of [...before, payload.subarray(bodyStart, bodyEnd)]) sum.update(piece);
  return shortened(bodyBytesOf(message), sum.digest('binary'));
}

const properties = encodeProperties({ deliveryMode: 2 });

/** The pushed values in their order, as persistent messages to the default exchange. */
export function* messagesOf(transactions: readonly ListTransaction[]): Generator<NewMessage, undefined> {
  let publication = null;
  for (const { requests } of transactions)
    for (const request of requests) {
      if (!('values' in request)) continue;
      const name = request.keys[0]!;
      if (publication?.routingKey !== name) publication = publicationOf('', name, false);
      const { key } = publication;
      for (const value of request.values)
        yield {
          flags: 0,
          priority: 0,
          expiration: 0xffff_ffff,
          key,
          properties,
          body: [value],
          bodyBytes: value.length,
          extras: null,
        };
    }
}

/** `locksMax` null: shards know no locks yet. */
export function encode(
  given: readonly ListTransaction[],
  locksMax: number | null,
): Pick<ListCommand, 'keys' | 'transactions'> {
  const places = new Map<string, number>();
  const placeOf = (key: string) => places.get(key) ?? places.set(key, places.size).size - 1;
  const transactions = given.map(({ requests }) =>
    requests.map((request) => operationOf(request, request.keys.map(placeOf), locksMax)),
  );
  return { keys: [...places.keys()], transactions };
}

function operationOf(request: ListRequest, keys: readonly number[], locksMax: number | null): ListOperation {
  switch (request.kind) {
    case 'push':
    case 'pushIfThere':
      return [request.kind, keys, ListEnd[request.end], request.values.length];
    case 'pop':
      return ['pop', keys, ListEnd[request.end], request.count];
    case 'move':
      return ['move', keys, ListEnd[request.end], ListEnd[request.to]];
    case 'range':
    case 'trim':
      return [request.kind, keys, request.first, request.last];
    case 'remove':
      return ['remove', keys, ListEnd[request.end], request.count, ...fingerprintOf(request.value)];
    case 'find':
      return [
        'find',
        keys,
        ListEnd[request.end],
        request.count,
        ...fingerprintOf(request.value),
        request.skip,
        request.lengthMax,
      ];
    case 'type':
    case 'token':
      return locksMax === null ? ['length', keys] : [request.kind, keys, 0, 0, ''];
    case 'lock':
      return ['lock', keys, request.milliseconds, locksMax!, request.token.toString('latin1')];
    case 'unlock':
      return ['unlock', keys, 0, Number(request.token === null), request.token?.toString('latin1') ?? ''];
    case 'lockNames':
      return ['lockNames', keys, 0, 0, ''];
    case 'prolong': {
      const { milliseconds, adds, ifTimed, neverEnds, token } = request;
      const flags =
        (adds ? ProlongFlag.adds : 0) | (ifTimed ? ProlongFlag.ifTimed : 0) | (neverEnds ? ProlongFlag.neverEnds : 0);
      return ['prolong', keys, milliseconds, flags, token.toString('latin1')];
    }
    case 'expire': {
      const flags = request.conditions.reduce((sum, name) => sum | ExpireFlag[name], 0);
      return ['expire', keys, request.milliseconds, flags | (request.isAbsolute ? ExpireFlag.absolute : 0)];
    }
    case 'persist':
      return ['persist', keys, 0, 0];
    case 'timeout':
      return ['timeout', keys, 0, request.isAbsolute ? ExpireFlag.absolute : 0];
    case 'unwatch':
      throw new Error('internal error: an UNWATCH request cannot be sent to a shard');
    default:
      return [request.kind, keys];
  }
}
