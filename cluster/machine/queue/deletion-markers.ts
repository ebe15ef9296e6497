// Markers of deleted last values. While `warren migrate` copies retained messages, a client's deletion stores a marker, so that a copy cannot restore
// the message. A marker is a last value with a key that no client can name. Since state-machine version 36. PURE, without state.

import { ResultCode } from '../commands.ts';
import type { Extras } from '../extras.ts';
import { type LastValues, markerPrefix } from './last-values.ts';

/** `keyHash`: a hash of the deleted value's key. */
export const markerKeyOf = (keyHash: Buffer): string => markerPrefix + keyHash.toString('base64url');

/** The marker that stands for all deletions beyond the limit of markers. */
export const overflowKey = `${markerPrefix}overflow`;

/**
 * Returns why a copy must not be stored, or null. `inUse`: a client has deleted the key's value, or stored it after the log index `position`. `locked`:
 * some deletions have no marker of their own. The copy's extras carry the position and the hash of its key.
 */
export function copyRejectionOf(
  values: LastValues,
  key: string,
  { group: position, repeatKey: keyHash }: Extras,
): ResultCode | null {
  const isDeleted = keyHash !== null && values.has(markerKeyOf(keyHash));
  if (isDeleted || (values.get(key)?.index ?? 0) > position) return ResultCode.inUse;
  return values.has(overflowKey) ? ResultCode.locked : null;
}
