// A hash table of places: numbers under which its user has stored rows. PURE.
//
// A slot has a row's hash beside its place, so that other rows are not looked at: with a million of them each look would miss the processor's cache.
// The table consists of small ones, chosen by the first bits of the hash. A full one is split, so that no step is long. A place takes 11 to 22 bytes.

/** Slots of the first table. At most three quarters of any table are used. */
const firstSlots = 16;
/** A table of this size is split instead of doubled. */
const slotsPerTable = 2048;
/** First bits of the hash that can choose a table. The others choose the slot. */
const depthMax = 21;

/** Words of a slot: the hash, then the place plus 1; 0: free. */
const wordsPerSlot = 2;

interface Table {
  /** Number of first bits that the hashes here have in common. */
  readonly depth: number;
  slots: Uint32Array;
  used: number;
}

const emptyTable = (depth: number, slots: number): Table => ({
  depth,
  slots: new Uint32Array(wordsPerSlot * slots),
  used: 0,
});

export class Places {
  /** Tables by the first bits of the hash; neighbours may be the same table. */
  #tables: Table[] = [emptyTable(0, firstSlots)];
  /** The hash that the cursor looks for. */
  #hash = 0;
  /** The slots of the table that the cursor searches. */
  #slots = this.#tables[0]!.slots;
  /** The word of the cursor's next slot. */
  #at = 0;

  /** Returns the first place with this hash, or -1. The user compares its row, and calls `next` if that is another one. */
  first(hash: number): number {
    this.#hash = hash;
    this.#slots = this.#tableOf(hash).slots;
    this.#at = homeOf(hash, this.#slots);
    return this.next();
  }

  /** Returns the next place with this hash, or -1. Nothing may have changed since `first`. */
  next(): number {
    const slots = this.#slots;
    let at = this.#at;
    while (slots[at + 1] !== 0 && slots[at] !== this.#hash) at = after(at, slots);
    this.#at = after(at, slots);
    return slots[at + 1]! - 1;
  }

  /** Adds a place. `hash`: all 32 bits are used. */
  add(hash: number, place: number): void {
    let table = this.#tableOf(hash);
    while (4 * wordsPerSlot * (table.used + 1) > 3 * table.slots.length) {
      this.#makeRoom(table, hash);
      table = this.#tableOf(hash);
    }
    put(table, hash, place + 1);
  }

  /** Removes a place, which must have been added with this hash. */
  remove(hash: number, place: number): void {
    const table = this.#tableOf(hash);
    const { slots } = table;
    let hole = homeOf(hash, slots);
    while (slots[hole + 1] !== place + 1) hole = after(hole, slots);
    // Moves later places into the hole, unless that would put them before the slot where their search begins.
    const mask = slots.length - 1;
    for (let at = after(hole, slots); slots[at + 1] !== 0; at = after(at, slots)) {
      const home = homeOf(slots[at]!, slots);
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      slots[hole] = slots[at]!;
      slots[hole + 1] = slots[at + 1]!;
      hole = at;
    }
    slots[hole + 1] = 0;
    table.used--;
  }

  #tableOf(hash: number): Table {
    const tables = this.#tables;
    return tables[tableNumber(hash, tables.length)]!;
  }

  /** Enlarges a table, or splits it in two. */
  #makeRoom(table: Table, hash: number): void {
    const { slots } = table;
    if (slots.length < wordsPerSlot * slotsPerTable || table.depth === depthMax) {
      table.slots = new Uint32Array(2 * slots.length);
      table.used = 0;
      for (let at = 0; at < slots.length; at += wordsPerSlot)
        if (slots[at + 1] !== 0) put(table, slots[at]!, slots[at + 1]!);
      return;
    }
    const depth = table.depth + 1;
    if (2 ** depth > this.#tables.length) this.#tables = this.#tables.flatMap((each) => [each, each]);
    const halves = [emptyTable(depth, slotsPerTable), emptyTable(depth, slotsPerTable)];
    for (let at = 0; at < slots.length; at += wordsPerSlot)
      if (slots[at + 1] !== 0) put(halves[(slots[at]! >>> (32 - depth)) & 1]!, slots[at]!, slots[at + 1]!);
    const span = this.#tables.length / 2 ** depth;
    const from = Math.floor(tableNumber(hash, this.#tables.length) / (2 * span)) * 2 * span;
    for (let i = 0; i < 2 * span; i++) this.#tables[from + i] = halves[i < span ? 0 : 1]!;
  }
}

/** Returns the number of the table for a hash. `count`: the number of tables, a power of 2. */
const tableNumber = (hash: number, count: number): number => Math.floor((hash / 0x1_0000_0000) * count);

/** The word of the slot where the search for a hash begins. */
const homeOf = (hash: number, slots: Uint32Array): number => (wordsPerSlot * hash) & (slots.length - 1);
/** The word of the slot after the one at `at`. */
const after = (at: number, slots: Uint32Array): number => (at + wordsPerSlot) & (slots.length - 1);

function put(table: Table, hash: number, placeWord: number): void {
  const { slots } = table;
  let at = homeOf(hash, slots);
  while (slots[at + 1] !== 0) at = after(at, slots);
  slots[at] = hash;
  slots[at + 1] = placeWord;
  table.used++;
}
