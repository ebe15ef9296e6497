// Applies the `place` command, which stores or deletes the offset of a named reader. PURE, without state.
//
// Invariant, since state-machine version 36: an offset is deleted only on request, or with its stream.

import { PlaceFlag } from '../commands.ts';
import { isInForce } from '../versions.ts';
import type { Stream } from './stream.ts';

/** Returns the number of readers beyond which the stream evicts the one that has been silent longest. */
export const evictionLimit = (version: number, placesMax: number): number =>
  isInForce('keptReaders', version) ? Number.POSITIVE_INFINITY : placesMax;

export function applyPlace(
  stream: Stream,
  name: string,
  next: number,
  flags: number,
  version: number,
  placesMax: number,
): void {
  const isFirst = (flags & PlaceFlag.first) !== 0 && isInForce('firstPlaces', version);
  const isOnward = (flags & PlaceFlag.onward) !== 0 && isInForce('pushes', version);
  if (isOnward && next < (stream.places?.get(name) ?? 0)) return;
  if (isInForce('keptReaders', version)) {
    if ((flags & PlaceFlag.remove) !== 0) return stream.removeReader(name);
    // The node of a new reader sees that the first offset is missing, and rejects the reader. Other offsets come from readers that are already
    // consuming, such as one that started beyond the stream's end, so they may exceed the limit.
    if (stream.readerCount >= (isFirst ? placesMax : 2 * placesMax) && !stream.hasReader(name)) return;
  }
  stream[isFirst ? 'storeFirstPlace' : 'storePlace'](name, next, evictionLimit(version, placesMax));
}
