// Gives each name of a client, such as MQTT's client id, to one session of the cluster.
//
//   claim ──► the earlier sessions here end, and all other processes are asked to end theirs ──► all have answered, or the time is over ──► done
//
// No log records the names: a fleet that reconnects would flood it. A process that cannot be asked keeps its session until it is fenced. What must not
// happen twice is kept by the session's queue, which has one lasting consumer.
//
// State owned: the sessions of this process by name; claims that wait for the next question.
//
// Invariant: of two claims that cross, the later one by the nodes' clocks stays.

import { BrokerError } from '../../base/errors.ts';
import type { BrokerContext } from '../context.ts';
import { firstThatFit } from './fitting.ts';

const question = 'claimed names';
/** Below the smallest value of `question.piece.bytes`. */
const questionBytesMax = 4_000;
const questionsMax = 16;
/** While a question is open, claims gather this long. A listener accepts one client a turn, and a fleet would cost all nodes a question for each. */
const gatherMilliseconds = 10;

/** `key`: the uid of the virtual host, and the name. `since`: milliseconds since 1970. */
type Told = readonly [key: string, since: number, node: number];

export interface Claim {
  readonly told: Told;
  readonly end: (error: BrokerError) => void;
  /** Other processes may not know of the claim yet. */
  isPending: boolean;
  /** Rises with each claim of this process. */
  readonly number: number;
}

/** The sessions of one name. There are several while earlier ones work off their last requests. */
interface Holders {
  /** The oldest comes first. */
  readonly all: Set<Claim>;
  /** Sessions that were not told to end. */
  readonly staying: Set<Claim>;
  /** Calls that wait for the end of all sessions up to a number. The lowest comes first. */
  readonly waiting: Set<{ readonly number: number; readonly done: () => void }>;
}

export class Claims {
  readonly #broker: Pick<BrokerContext, 'cluster' | 'clock' | 'options'>;
  readonly #holders = new Map<string, Holders>();
  readonly #untold: { readonly claim: Claim; readonly done: () => void }[] = [];
  #lastNumber = 0;
  #questions = 0;
  #isScheduled = false;

  constructor(broker: Pick<BrokerContext, 'cluster' | 'clock' | 'options'>) {
    this.#broker = broker;
  }

  /** Answers the questions of other nodes from now on. */
  answerOthers(): void {
    this.#broker.cluster.answer(question, async (body) => {
      await Promise.all((body as readonly Told[]).map((told) => this.#yieldTo(told)));
    });
  }

  #yieldTo([key, since, node]: Told): Promise<void> | null {
    const holders = this.#holders.get(key);
    if (holders === undefined || node === this.#broker.cluster.node) return null;
    for (const { isPending, told } of holders.staying) {
      const [, ownSince, ownNode] = told;
      if (isPending && (ownSince === since ? ownNode > node : ownSince > since)) return null;
    }
    return new Promise((ended) => this.#endUpTo(this.#lastNumber, holders, ended));
  }

  /** Adds a session that later claims end and wait for. `end` must end the session, which then calls `release`. */
  hold(vhost: number, name: string, end: Claim['end']): Claim {
    const { cluster, clock } = this.#broker;
    const key = `${vhost} ${name}`;
    const claim: Claim = { told: [key, clock.wall(), cluster.node], end, isPending: false, number: ++this.#lastNumber };
    const holders = this.#holders.get(key) ?? { all: new Set(), staying: new Set(), waiting: new Set() };
    this.#holders.set(key, holders);
    holders.all.add(claim);
    holders.staying.add(claim);
    return claim;
  }

  /** Ends all other sessions with the name of one that was just added. */
  claim(claim: Claim, done: () => void): void {
    claim.isPending = true;
    this.#endUpTo(claim.number - 1, this.#holders.get(claim.told[0])!, () => {
      this.#untold.push({ claim, done });
      this.#schedule();
    });
  }

  release(claim: Claim): void {
    const [key] = claim.told;
    const holders = this.#holders.get(key);
    if (!holders?.all.delete(claim)) return;
    holders.staying.delete(claim);
    if (holders.all.size === 0) this.#holders.delete(key);
    const oldest = oldestOf(holders);
    for (const { number, done } of holders.waiting) {
      if (number >= oldest) break;
      done();
    }
  }

  /** A session may need a majority for its last acknowledgements, so `ended` also follows a timeout. */
  #endUpTo(number: number, holders: Holders, ended: () => void): void {
    if (oldestOf(holders) > number) return ended();
    const { clock, options } = this.#broker;
    const done = () => {
      timer.cancel();
      holders.waiting.delete(waiting);
      ended();
    };
    const [timer, waiting] = [clock.after(options.takeoverMilliseconds, done), { number, done }];
    holders.waiting.add(waiting);
    for (const claim of holders.staying)
      if (claim.number <= number && holders.staying.delete(claim))
        claim.end(new BrokerError('connection-forced', 'another connection has taken over the client id'));
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    const ask = () => {
      this.#isScheduled = false;
      while (this.#untold.length > 0 && this.#questions < questionsMax) void this.#ask();
    };
    if (this.#questions === 0) this.#broker.clock.nextTurn(ask);
    else this.#broker.clock.after(gatherMilliseconds, ask);
  }

  async #ask(): Promise<void> {
    const { cluster, options } = this.#broker;
    const { length } = firstThatFit(this.#untold, questionBytesMax, ({ claim }) => claim.told);
    const asked = this.#untold.splice(0, length);
    // A session that has ended meanwhile must not end the one that has replaced it.
    const told = asked
      .map(({ claim }) => claim)
      .filter((claim) => this.#holders.get(claim.told[0])?.staying.has(claim));
    this.#questions++;
    await cluster.ask(
      question,
      told.map((claim) => claim.told),
      { milliseconds: options.takeoverMilliseconds },
    );
    this.#questions--;
    if (this.#untold.length > 0) this.#schedule();
    for (const { claim, done } of asked) {
      claim.isPending = false;
      done();
    }
  }
}

const oldestOf = ({ all }: Holders): number => all.values().next().value?.number ?? Number.POSITIVE_INFINITY;
