// Gives each name of a client, such as MQTT's client id, to one session of the cluster.
//
//   claim ──► the earlier session here ends, and all other processes are asked to end theirs ──► all have answered, or the time is over ──► done
//
// No log records the names: a fleet that reconnects would flood it. A process that cannot be asked keeps its session until it is fenced. What must not
// happen twice is kept by the session's queue, which has one lasting consumer.
//
// State owned: the sessions of this process by name; claims that wait for the next question.
//
// Invariant: of two claims that cross, the later one by the nodes' clocks stays.

import { BrokerError } from '../../base/errors.ts';
import type { BrokerContext } from '../context.ts';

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
  /** Called when the session has ended. */
  readonly onRelease: (() => void)[];
}

export class Claims {
  readonly #broker: Pick<BrokerContext, 'cluster' | 'clock' | 'options'>;
  readonly #claims = new Map<string, Claim>();
  readonly #untold: { readonly claim: Claim; readonly done: () => void }[] = [];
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
    const claim = this.#claims.get(key);
    if (claim === undefined || node === this.#broker.cluster.node) return null;
    const [, ownSince, ownNode] = claim.told;
    const isLater = ownSince === since ? ownNode > node : ownSince > since;
    return claim.isPending && isLater ? null : new Promise((ended) => this.#end(claim, ended));
  }

  /** `end` must end the session, which then calls `release`. */
  claim(vhost: number, name: string, end: Claim['end'], done: () => void): Claim {
    const { cluster, clock } = this.#broker;
    const key = `${vhost} ${name}`;
    const claim: Claim = { told: [key, clock.wall(), cluster.node], end, isPending: true, onRelease: [] };
    const earlier = this.#claims.get(key);
    this.#claims.set(key, claim);
    const tell = () => {
      this.#untold.push({ claim, done });
      this.#schedule();
    };
    if (earlier === undefined) tell();
    else this.#end(earlier, tell);
    return claim;
  }

  release(claim: Claim): void {
    const [key] = claim.told;
    if (this.#claims.get(key) === claim) this.#claims.delete(key);
    for (const ended of claim.onRelease.splice(0)) ended();
  }

  /** Ends the session of a claim. It may need a majority for its last acknowledgements, so `ended` also follows a timeout. */
  #end(claim: Claim, ended: () => void): void {
    const { clock, options } = this.#broker;
    let isCalled = false;
    const once = () => {
      timer.cancel();
      if (!isCalled) ended();
      isCalled = true;
    };
    const timer = clock.after(options.takeoverMilliseconds, once);
    claim.onRelease.push(once);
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
    let bytes = 0;
    const over = this.#untold.findIndex(
      ({ claim }) => (bytes += Buffer.byteLength(JSON.stringify(claim.told)) + 1) > questionBytesMax,
    );
    const asked = this.#untold.splice(0, over < 0 ? this.#untold.length : Math.max(1, over));
    // A session that has ended meanwhile must not end the one that has replaced it.
    const told = asked.map(({ claim }) => claim).filter((claim) => this.#claims.get(claim.told[0]) === claim);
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
