// What became of the messages of one push, and the rules for that. Pure.
//
// A message may fail once for each failure that its handler reported. The death of a node never counts. An outage may
// count only when the message has met four doubtful ones, between which the target took other messages.

export interface Source {
  readonly isStream: boolean;
  /** The number of ordered groups, which take turns; 0: there is no order. */
  readonly groups: number;
  /** So many failures make a dead letter; null: none do. */
  readonly tries: number | null;
}

/** One message in a request. */
export interface Try {
  readonly sequence: number;
  readonly id: string;
  /** Earlier failures, as the request tells them. */
  readonly failures: number;
}

interface Fate {
  readonly sequence: number;
  /** By format. */
  readonly ids: Record<string, string>;
  /** The numbers of messages that the target had taken at each doubtful outage. */
  readonly doubts: Set<number>;
  failures: number;
  isConfirmed?: true;
  isTaken?: true;
  isDead?: true;
  /** Earlier messages of its group that the handler lacked at its first arrival. */
  overtaken?: readonly Fate[];
}

const doubtsMin = 4;

export class PushLedger {
  /** The first broken rule. */
  problem: string | null = null;
  readonly #source: Source;
  readonly #fates: Fate[] = [];
  readonly #owners = new Map<string, number>();
  #taken = 0;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Returns the sequence number of a new message, from 1 on. */
  sent(): number {
    const sequence = this.#fates.length + 1;
    return this.#fates.push({ sequence, ids: {}, doubts: new Set(), failures: 0 });
  }

  confirmed(sequence: number): void {
    this.#fateOf(sequence).isConfirmed = true;
  }

  tried(format: string, { sequence, id, failures }: Try): void {
    const fate = this.#fateOf(sequence);
    const [firstId, owner] = [fate.ids[format] ?? id, this.#owners.get(id) ?? sequence];
    if (id !== firstId) this.problem ??= `message ${sequence} has the ids ${firstId} and ${id}`;
    if (owner !== sequence) this.problem ??= `messages ${owner} and ${sequence} have the id ${id}`;
    fate.ids[format] = id;
    this.#owners.set(id, sequence);
    this.#checkFailures(fate, failures, 'is sent');
  }

  /** The handler has got a request, and has taken all its messages but the failed ones. */
  handled(tries: readonly Try[], failed: readonly Try[]): void {
    const { groups } = this.#source;
    const before = new Set<Fate>();
    for (const one of tries) {
      const fate = this.#fateOf(one.sequence);
      const isOfGroup = ({ sequence }: Fate) => groups > 0 && (one.sequence - sequence) % groups === 0;
      fate.overtaken ??= this.#fates
        .slice(0, one.sequence - 1)
        .filter((earlier) => !earlier.isTaken && isOfGroup(earlier) && !before.has(earlier));
      before.add(fate);
      if (failed.includes(one)) fate.failures++;
      else fate.isTaken = true;
    }
    this.#taken += tries.length - failed.length;
  }

  /** The runner learns of an outage that the message may have caused. */
  doubted({ sequence }: Try): void {
    const fate = this.#fateOf(sequence);
    if (!this.#source.isStream && fate.doubts.add(this.#taken).size >= doubtsMin) fate.failures++;
  }

  died(sequence: number): void {
    const fate = this.#fateOf(sequence);
    fate.isDead = true;
    this.#checkFailures(fate, this.#source.tries ?? Number.POSITIVE_INFINITY, 'is a dead letter');
  }

  /** Confirmed messages that neither the target nor the dead-letter queue has. */
  missing(): number[] {
    return this.#fates.filter((fate) => isOwed(fate) && !fate.isTaken).map(({ sequence }) => sequence);
  }

  /** Call this when all dead letters are known. Returns what is wrong, or null. */
  finish(): string | null {
    const missing = this.missing();
    if (missing.length > 0)
      this.problem ??= `neither the target nor the dead-letter queue has ${missing.length} confirmed messages, such as ${missing[0]}`;
    for (const { sequence, overtaken } of this.#fates) {
      const earlier = overtaken?.find(isOwed);
      if (earlier !== undefined) this.problem ??= `message ${sequence} arrived before ${earlier.sequence} was taken`;
    }
    return this.problem;
  }

  #checkFailures({ sequence, failures: allowed }: Fate, counted: number, event: string): void {
    if (counted > allowed)
      this.problem ??= `message ${sequence} ${event} after ${counted} failures, and at most ${allowed} may count`;
  }

  #fateOf(sequence: number): Fate {
    return this.#fates[sequence - 1]!;
  }
}

const isOwed = ({ isConfirmed, isDead }: Fate): boolean => isConfirmed === true && !isDead;
