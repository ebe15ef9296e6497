// Hashes for the state hash and for the checksums of snapshots. They detect divergence and damage, not tampering. PURE.

import { dataViewOf } from '../bytes.ts';

/** Returns a 32-bit hash of a text: FNV-1a over its UTF-16 units, then mixed, so that hashes can be added up. */
export function textHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return mix(hash);
}

/**
 * Returns a 32-bit hash of bytes, four at a time. `start`: the hash of the bytes before them. Every step is reversible, so damage in a single place
 * always changes the hash.
 */
export function bytesHash(start: number, bytes: Buffer): number {
  const view = dataViewOf(bytes);
  const wordsEnd = bytes.length & ~3;
  let hash = start ^ 0x811c9dc5;
  for (let i = 0; i < wordsEnd; i += 4) {
    hash = Math.imul(hash ^ view.getInt32(i, true), 0x85ebca6b);
    // The low bits of a product depend only on low bits, so mix the high bits into them.
    hash ^= hash >>> 15;
  }
  for (let i = wordsEnd; i < bytes.length; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return mix(hash);
}

function mix(hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
