// Clients of Redis at changing nodes, which sometimes hang up before their reply. The history does not know these messages.
//
//   a producer   pushes each number to `high`, `low` and `todo`, mostly in a transaction
//   poppers      take from `high` or else `low`. Only an element that a node has sent may be gone, and it comes again only if that process has ended
//   movers       move from `todo` to `doing`, and then to `done`. Each number is in exactly one of the three, whatever has failed
//   counters     raise `counter` under WATCH, and append each value to `ledger`

import type { Reply } from '../../support/resp.ts';
import { RedisClient, type Turn } from '../redis-client.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const pushedKeys = ['low', 'high', 'todo'];
const transaction = (...commands: string[]) => ['MULTI', ...commands, 'EXEC'];
/** Elements are a word, a colon and a number. */
const partsOf = (element: string) => [element.split(':')[0]!, Number(element.split(':')[1])] as const;

export const lists: Workload = {
  name: 'lists',
  clocksAgree: true,
  start(context): RunningWorkload {
    const problems: string[] = [];
    const [jobs, counter] = [new Jobs(context, problems), new Counter(problems)];
    const client = (role: string, begin: () => Turn) => new RedisClient(context, role, problems, begin);
    const clients = [
      client('producer', () => jobs.push()),
      ...['popper1', 'popper2', 'popper3'].map((name) => client(name, () => jobs.pop())),
      ...['mover1', 'mover2'].map((name) => client(name, () => jobs.move())),
      ...['counter1', 'counter2'].map((name) => client(name, () => counter.raise())),
    ];
    return {
      pause() {
        for (const one of clients) one.isPaused = true;
      },
      get isIdle() {
        return clients.every(({ isIdle }) => isIdle);
      },
      stop() {},
      queues: () => [],
      async verify(until) {
        const reader: RedisClient = client('reader', function* () {
          const [ledger, ...left] = yield ['ledger', ...pushedKeys, 'doing', 'done'].map((key) => `LRANGE ${key} 0 -1`);
          counter.verify(ledger as string[]);
          jobs.verify(left.flat() as string[]);
          reader.isPaused = true;
        });
        if (!(await until(() => reader.isPaused, 30_000))) problems.push('the lists cannot be read');
        return problems[0] ?? null;
      },
    };
  },
};

class Jobs {
  readonly #context: WorkloadContext;
  readonly #problems: string[];
  /** By number. An acknowledged one is before all higher ones. */
  readonly #pushes: { readonly isTransaction: boolean; isAcknowledged: boolean }[] = [];
  /** By key: the highest number that a client has taken. */
  readonly #highest = new Map<string, number>();
  readonly #taken = new Set<string>();
  /** Elements that were first popped after a later one. Each must have returned from a pop without an answer. */
  readonly #late = new Set<string>();
  #unansweredPops = 0;

  constructor(context: WorkloadContext, problems: string[]) {
    this.#context = context;
    this.#problems = problems;
  }

  *push(): Turn {
    const push = { isTransaction: !this.#context.oneIn(3), isAcknowledged: false };
    const numbers = Array.from({ length: this.#context.pick([1, 1, 1, 2]) }, () => this.#pushes.push(push) - 1);
    const commands = pushedKeys.map((key) => `LPUSH ${key} ${numbers.map((number) => `${key}:${number}`).join(' ')}`);
    const replies = yield push.isTransaction
      ? transaction(...commands, ...pushedKeys.map((key) => `LLEN ${key}`))
      : commands;
    push.isAcknowledged = true;
    const lengths = replies.at(-1) as number[];
    if (push.isTransaction && `${lengths.slice(0, commands.length)}` !== `${lengths.slice(commands.length)}`)
      this.#problems.push(`lists have changed within a transaction: its lengths are ${lengths}`);
  }

  *pop(): Turn {
    const [pop, looks, highest] = ['BRPOP high low 3', this.#context.oneIn(4), new Map(this.#highest)];
    this.#unansweredPops++;
    const replies = yield looks ? transaction(pop, 'LLEN high', 'LLEN low') : [pop];
    this.#unansweredPops--;
    const [popped, high, low] = looks ? (replies.at(-1) as Reply[]) : replies;
    const [key, element] = (popped ?? []) as string[];
    if ((high && key !== 'high') || (low && key === undefined))
      this.#problems.push(`a pop got ${popped}, and left ${high} elements in high and ${low} in low`);
    if (element === undefined) return;
    if (partsOf(element)[0] !== key) this.#problems.push(`${element} was popped from ${key}`);
    if (this.#taken.has(element)) this.#late.delete(element);
    else if (!this.#take(element, highest)) this.#late.add(element);
  }

  *move(): Turn {
    const highest = new Map(this.#highest);
    const [element] = yield ['BLMOVE todo doing RIGHT LEFT 3'];
    if (typeof element !== 'string') return;
    if (this.#taken.has(element)) this.#problems.push(`${element} was moved twice`);
    if (!this.#take(element, highest)) this.#problems.push(`${element} was moved after todo:${highest.get('todo')}`);
    const [removed] = (yield transaction(`LREM doing 0 ${element}`, `LPUSH done ${element}`)).at(-1) as Reply[];
    if (removed !== 1) this.#problems.push(`${element} was in its target ${removed} times after its move`);
  }

  /** False if the element comes too late for a command that was sent when these were the `highest` numbers. */
  #take(element: string, highest: ReadonlyMap<string, number>): boolean {
    const [key, number] = partsOf(element);
    this.#taken.add(element);
    this.#highest.set(key, Math.max(number, this.#highest.get(key) ?? 0));
    return number >= (highest.get(key) ?? 0) || !this.#pushes[number]!.isAcknowledged;
  }

  /** `left`: the elements of all lists. */
  verify(left: readonly string[]): void {
    const problems = this.#problems;
    const found = new Set([...left, ...[...this.#taken].filter((element) => !element.startsWith('todo'))]);
    const forGood = [...left];
    for (const { text, hasSenderEnded } of this.#context.world.sentPops)
      for (const [element] of text.matchAll(/(high|low):\d+/g)) {
        found.add(element);
        if (!hasSenderEnded()) forGood.push(element);
      }
    for (const [at, element] of forGood.entries())
      if (forGood.indexOf(element) < at) problems.push(`${element} is doubled`);
    for (const [number, { isTransaction, isAcknowledged }] of this.#pushes.entries()) {
      const missing = pushedKeys.map((key) => `${key}:${number}`).filter((element) => !found.has(element));
      if (missing.length === 0) continue;
      if (isAcknowledged) problems.push(`acknowledged and lost: ${missing}`);
      else if (isTransaction && missing.length < pushedKeys.length) problems.push(`a transaction lacks ${missing}`);
    }
    if (this.#late.size > this.#unansweredPops)
      problems.push(`${this.#unansweredPops} pops had no answer, but these came out of order: ${[...this.#late]}`);
  }
}

class Counter {
  readonly #problems: string[];
  /** By element: whether its transaction was carried out. */
  readonly #outcomes = new Map<string, boolean>();
  #attempts = 0;

  constructor(problems: string[]) {
    this.#problems = problems;
  }

  *raise(): Turn {
    const [, last] = yield ['WATCH counter', 'LINDEX counter 0'];
    const value = Number(last) + 1;
    const element = `attempt${++this.#attempts}:${value}`;
    // Leaves time for the other client.
    if (this.#attempts % 3 === 0) yield ['BRPOP nothing 1'];
    const replies = yield transaction(`LPUSH counter ${value}`, 'LTRIM counter 0 0', `RPUSH ledger ${element}`);
    this.#outcomes.set(element, replies.at(-1) !== null);
  }

  verify(ledger: readonly string[]): void {
    for (const [at, element] of ledger.entries())
      if (partsOf(element)[1] !== at + 1) this.#problems.push(`the ledger has ${element} after ${ledger[at - 1]}`);
    for (const [element, isDone] of this.#outcomes)
      if (ledger.includes(element) !== isDone)
        this.#problems.push(`the ledger ${isDone ? 'lacks the acknowledged' : 'has the aborted'} ${element}`);
  }
}
