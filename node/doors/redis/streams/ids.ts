// The ids of entries, as clients write them. Redis's have 64 bits in each half; no entry has more than 53 here, so larger numbers count as the largest. PURE,
// without state.

import type { EntryId } from '../../../../cluster/index.ts';
import { Refusal } from '../errors.ts';
import { textOf } from '../words.ts';

const largest = Number.MAX_SAFE_INTEGER;
const largestOfRedis = 2n ** 64n - 1n;

export const firstId: EntryId = [0, 0];
export const lastId: EntryId = [largest, largest];

const halfText = (half: number) => (half === largest ? largestOfRedis : half);
export const idText = ([time, offset]: EntryId): string => `${halfText(time)}-${halfText(offset)}`;

export const idAfter = ([time, offset]: EntryId): EntryId => [time, Math.min(offset + 1, largest)];

/** Null: the word is no id. `missing`: the second half of an id without one. */
export function readId(word: Buffer | undefined, missing = 0): EntryId | null {
  const halves = word!.length > 127 ? null : /^\s*\+?(\d+)(?:-\s*\+?(\d+))?$/.exec(word!.toString('latin1'));
  if (halves === null || halves.some((half, at) => at > 0 && half?.length > 19 && BigInt(half) > largestOfRedis))
    return null;
  return [
    Math.min(Number(halves[1]), largest),
    halves[2] === undefined ? missing : Math.min(Number(halves[2]), largest),
  ];
}

export function idOf(word: Buffer | undefined, missing = 0): EntryId {
  const id = readId(word, missing);
  if (id === null) throw new Refusal('ERR Invalid stream ID specified as stream command argument');
  return id;
}

/** Also takes `-` and `+`. */
export function boundOf(word: Buffer | undefined, missing = 0): EntryId {
  const text = word!.length === 1 ? textOf(word) : '';
  return text === '-' ? firstId : text === '+' ? lastId : idOf(word, missing);
}

const excludes = (word: Buffer): boolean => word.length > 1 && word[0] === 0x28;

/** The first id of a range. `(` before it excludes it. */
export function startOf(word: Buffer | undefined): EntryId {
  if (!excludes(word!)) return boundOf(word);
  const id = idOf(word!.subarray(1));
  if (id[0] === largest && id[1] === largest) throw new Refusal('ERR invalid start ID for the interval');
  return idAfter(id);
}

/** The last id of a range. */
export function stopOf(word: Buffer | undefined): EntryId {
  if (!excludes(word!)) return boundOf(word, largest);
  const [time, offset] = idOf(word!.subarray(1), largest);
  if (time + offset === 0) throw new Refusal('ERR invalid end ID for the interval');
  return offset > 0 ? [time, offset - 1] : [time - 1, largest];
}
