// Lets the requests of one receiver read their messages a few entries at a time. A lease does not tell its message's size, and a client with many
// requests can give the others up once the first messages have filled its memory.
//
// State owned: the requests that wait for their turn, and those that are being read.

interface Request {
  readonly leases: readonly { readonly entryIndex: number }[];
  readonly isOver: boolean;
}

const entriesMax = 4;

export class ReadingLine<R extends Request> {
  readonly #read: (request: R) => void;
  readonly #waiting: R[] = [];
  #reading: readonly R[] = [];

  constructor(read: (request: R) => void) {
    this.#read = read;
  }

  get isEmpty(): boolean {
    return this.#waiting.length + this.#reading.length === 0;
  }

  /** Call this again, in a later step, whenever a request is over. */
  advance(added: readonly R[] = []): void {
    this.#waiting.push(...added);
    while (this.#waiting.length > 0 && this.#reading.every(({ isOver }) => isOver)) {
      const entries = new Set<number>();
      const end = this.#waiting.findIndex(({ leases }) => entries.add(leases[0]!.entryIndex).size > entriesMax);
      this.#reading = this.#waiting.splice(0, end < 0 ? this.#waiting.length : end);
      for (const request of this.#reading) this.#read(request);
    }
    this.#reading = this.#reading.filter(({ isOver }) => !isOver);
  }

  /** Returns the requests that have not begun. */
  clear(): R[] {
    return this.#waiting.splice(0);
  }
}
