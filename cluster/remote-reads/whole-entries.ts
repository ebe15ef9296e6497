// Whole entries for a node without a replica of their group. If enough of an entry's messages go to consumers of that node, the entry travels ahead of
// their leases: asking for the messages afterwards costs more than bytes that nobody reads.
//
//   serving node   a lease in a later entry than before → enough of the last ones went there → feedEntry → the leases
//   that node      feedEntry → kept until later ones push it out → read like an entry of a replica there
//
// State owned: for each feed, how much of the last entries went there; on the other side, the entries. A message whose entry is not there is asked for.
//
// Invariant: only entries that were applied are sent. These never change, so one that is kept too long does no harm.

import { readU64, viewOf, writeU64 } from '../peers/wire.ts';

/** An entry is sent if at least one in this many commands of the last ones was a message for that node. */
const shareLeast = 8;
/** Earlier entries count half after this many commands. */
const commandsRemembered = 4_096;
const headBytes = 12;

/** How much of the last entries of a group went to one node. */
export class EntryShare {
  /** The latest entry of which a message went there. */
  #latest = 0;
  /** The commands of the latest entry are part of the sum. */
  #isCounted = false;
  #leased = 0;
  #commands = 0;

  /** True: this is the first message of a later entry, so `begin` comes next. */
  isNew(entry: number): boolean {
    return entry > this.#latest;
  }

  /** Returns true if the entry is worth sending. `commands`: their number in the entry; null: the entry cannot be sent. */
  begin(entry: number, commands: number | null): boolean {
    this.#latest = entry;
    this.#isCounted = commands !== null;
    if (commands === null) return false;
    const isWorthIt = this.#leased > 0 && this.#leased * shareLeast >= this.#commands;
    this.#commands += commands;
    if (this.#commands > commandsRemembered) {
      this.#commands /= 2;
      this.#leased /= 2;
    }
    return isWorthIt;
  }

  /** A message went there. */
  leased(): void {
    if (this.#isCounted) this.#leased++;
  }
}

/** u32 group, u64 entry, then the payload. */
export function encodeEntry(group: number, entry: number, payload: Buffer): Buffer[] {
  const head = Buffer.allocUnsafe(headBytes);
  const view = viewOf(head);
  view.setUint32(0, group, true);
  writeU64(view, entry, 4);
  return [head, payload];
}

/** The entries that other nodes have sent here. */
export class ReceivedEntries {
  readonly #bytesMax: number;
  /** By group and entry, in the order of arrival. */
  readonly #payloads = new Map<string, Buffer>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** False if the frame is malformed. */
  add(frame: Buffer): boolean {
    if (frame.length <= headBytes) return false;
    const view = viewOf(frame);
    const key = keyOf(view.getUint32(0, true), readU64(view, 4));
    if (this.#payloads.has(key)) return true;
    const payload = frame.subarray(headBytes);
    this.#payloads.set(key, payload);
    this.#bytes += payload.length;
    for (const [oldest, { length }] of this.#payloads) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#payloads.delete(oldest);
      this.#bytes -= length;
    }
    return true;
  }

  get(group: number, entry: number): Buffer | null {
    return this.#payloads.size === 0 ? null : (this.#payloads.get(keyOf(group, entry)) ?? null);
  }
}

const keyOf = (group: number, entry: number): string => `${group}/${entry}`;
