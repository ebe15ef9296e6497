// Transactions of Redis clients on streams in several groups, for `entries.ts`. Each transaction adds one entry to every stream, so the streams always
// have the same entries in the same order. Each transaction also replaces the stream `latest`, which therefore has only the last of these entries.

import { since } from '../../../cluster/machine/versions.ts';
import type { Turn } from '../redis-client.ts';
import type { WorkloadContext } from '../workload.ts';

/** These are declared without the argument of Redis streams, so they are spread over the groups. */
const keys = ['debits', 'credits', 'journal'];
const lengths = keys.map((key) => `XLEN ${key}`);

export class Transfers {
  readonly #context: WorkloadContext;
  readonly #check: (isRight: boolean, problem: string) => void;
  readonly #answered: string[] = [];
  #sent = 0;

  constructor(context: WorkloadContext, check: (isRight: boolean, problem: string) => void) {
    this.#context = context;
    this.#check = check;
  }

  *transfer(): Turn {
    if (!this.#isReady()) return;
    const number = `${++this.#sent}`;
    // More than four such commands need a second entry.
    const filler = this.#context.oneIn(4) ? Array(5).fill(`XINFO GROUPS ${this.#context.pick(keys)}`) : [];
    const [first, ...others] = keys.map((key) => `XADD ${key} * number ${number}`);
    const replace = ['DEL latest', `XADD latest * number ${number}`, 'XLEN latest'];
    const replies = yield ['MULTI', first!, ...filler, ...others, ...replace, ...lengths, 'EXEC'];
    const [latest, ...found] = (replies.at(-1) as number[]).slice(-keys.length - 1);
    this.#check(latest === 1, `a transaction has replaced a stream, and saw ${latest} entries in it`);
    this.#checkEqual(found);
    this.#answered.push(number);
  }

  *audit(): Turn {
    if (!this.#isReady()) return;
    if (this.#context.oneIn(3)) return this.#checkEqual((yield ['MULTI', ...lengths, 'EXEC']).at(-1) as number[]);
    let seen = this.#answered.length;
    for (let left = 4; left > 0; left--) {
      const key = this.#context.pick(keys);
      const [length] = (yield [`XLEN ${key}`]) as [number];
      this.#check(length >= seen, `${key} has ${length} entries after ${seen} transactions were seen`);
      seen = length;
    }
  }

  *verify(): Turn {
    const replies = (yield ['latest', ...keys].map((key) => `XRANGE ${key} - +`)) as [id: string, fields: string[]][][];
    const [latest, first, ...others] = replies.map((entries) => entries.map(([, fields]) => fields[1]!));
    this.#check(
      `${latest}` === `${first!.slice(-1)}`,
      `the replaced stream has ${latest} after the transactions ${first}`,
    );
    this.#check(
      others.every((numbers) => `${numbers}` === `${first}`),
      `the streams differ: ${[first, ...others].join(' | ')}`,
    );
    this.#check(new Set(first).size === first!.length, `a transaction has happened twice: ${first}`);
    this.#check(
      this.#answered.every((number) => first!.includes(number)),
      `of the transactions ${this.#answered} only ${first} are stored`,
    );
  }

  #checkEqual(found: readonly number[]): void {
    this.#check(new Set(found).size === 1, `a transaction saw the lengths ${found}`);
  }

  /** True once every node knows the streams, and commits transactions atomically. Declares a missing stream. */
  #isReady(): boolean {
    const { world } = this.#context;
    const nodes = world.nodesToTry();
    if (this.#sent > 0) return true;
    let known = 0;
    for (const node of nodes.filter((one) => world.hasNewFeatures(one, since.twoPhaseCommits)))
      world.inProcess(node, (cluster) => {
        const name = keys.find((key) => cluster.metadata.queue('/', key) === undefined);
        if (name === undefined) return void known++;
        const options = { durable: true, autoDelete: false, exclusive: null, arguments: { 'x-queue-type': 'stream' } };
        cluster.changeMetadata(
          { kind: 'declareQueue', vhost: '/', name, home: { node, incarnation: cluster.incarnation }, ...options },
          () => {},
        );
      });
    return known === nodes.length;
  }
}
