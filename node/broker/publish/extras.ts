// What publishers want for their messages, as shards know it: names become hashes.

import { hash } from 'node:crypto';
import { crc32c, type Extras, isInForce, Memo, noExtras, repeatKeyBytes } from '../../../cluster/index.ts';
import type { PublishRequest, Traits } from '../api.ts';

/** Null before all nodes know the extras: the message is then stored as by earlier versions, which ignore its headers. `keptIn`: as in `Extras`. */
export function extrasOf(traits: Traits | null, machineVersion: number, keptIn = 0): Extras | null {
  if (traits === null || traits.wishes === null || !isInForce('workFeatures', machineVersion)) return null;
  const { delay, repeatId, repeatServed, group, tellsPlace } = traits.wishes;
  return {
    delay,
    repeatKey: repeatId === null ? null : repeatKeyOf(repeatServed <= 0 ? repeatId : `${repeatId}\n${repeatServed}`),
    group: group === null ? 0 : groupOf(group),
    tellsPlace,
    keptIn,
  };
}

/** For a message with `Traits.receipt`. */
export function receiptExtras({ publication, body, traits }: PublishRequest): Extras {
  const checksum = body.reduce((sum, piece) => sum ^ crc32c(piece), crc32c(publication.key)) >>> 0;
  return { ...noExtras, receipt: { ...traits!.receipt!, checksum } };
}

/**
 * Returns the hash by which queues identify a deduplication id. It is cryptographic: an attacker who finds another id with the same hash could make a queue
 * drop messages of others as repeats. The digest is read as text, because a buffer for each would be an allocation outside of the heap.
 */
export function repeatKeyOf(id: string): Buffer {
  const digest = hash('sha256', id, 'binary');
  const key = Buffer.allocUnsafe(repeatKeyBytes);
  for (let i = 0; i < repeatKeyBytes; i++) key[i] = digest.charCodeAt(i);
  return key;
}

/** Hashes of the latest groups: most messages belong to a group that had one shortly before. */
const groups = new Memo<string, number>(4_096);

/** Returns the hash by which queues know a group. */
export const groupOf = (name: string): number => groups.get(name, hashOfGroup);

const hashOfGroup = (name: string): number => 1 + hash('sha256', name, 'buffer').readUIntBE(0, 6);
