// Redis clients that remove data in other ways than by a pop or a trim. They use databases of their own. The history does not know these messages.
//
//   a timer     gives lists timeouts. Some must stay to the end, some must expire, and some end when their list becomes empty
//   a flusher   fills one database and empties it with FLUSHDB, which must leave the other database alone
//   a producer, workers and a canceller   add entries to a stream, and delete some with XDEL and XACKDEL
//
// The cluster's time can leap, so a timeout is either very short or far in the future.

import type { Reply } from '../../support/resp.ts';
import { RedisClient, type Turn } from '../redis-client.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

type Check = (isRight: boolean, problem: string) => void;
type Entries = [id: string][];

const farFuture = 2 ** 46;
/** The number of lists with a distant timeout, and of those with a short one. */
const timedListsMax = 5;

/** Runs the commands in one transaction in database 5, and returns their replies. */
function* atomically(...commands: string[]): Generator<readonly string[], Reply[], Reply[]> {
  return (yield ['SELECT 5', 'MULTI', ...commands, 'EXEC']).at(-1) as Reply[];
}

export const removals: Workload = {
  name: 'removals',
  clocksAgree: true,
  start(context): RunningWorkload {
    const problems: string[] = [];
    const check: Check = (isRight, problem) => void (isRight || problems.push(problem));
    const [keys, jobs] = [new Keys(check), new Jobs(context, check)];
    const client = (role: string, begin: () => Turn) => new RedisClient(context, role, problems, begin);
    const clients = [
      client('timer', () => keys.setTimeouts()),
      client('flusher', () => keys.flush()),
      client('producer', () => jobs.add()),
      ...['worker1', 'worker2'].map((role) => client(role, () => jobs.work(role))),
      client('canceller', () => jobs.cancel()),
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
        await until(() => false, 1_000);
        const last: RedisClient = client('last', function* () {
          yield* keys.verify();
          yield* jobs.verify();
          last.isPaused = true;
        });
        check(await until(() => last.isPaused, 30_000), 'the lists and the stream cannot be read');
        return problems[0] ?? null;
      },
    };
  },
};

class Keys {
  readonly #check: Check;
  /** The numbers of the lists and locks whose creation was acknowledged. */
  readonly #created: number[] = [];
  #timedLists = 0;
  #flushes = 0;

  constructor(check: Check) {
    this.#check = check;
  }

  *setTimeouts(): Turn {
    if (this.#timedLists < timedListsMax) {
      const number = this.#timedLists++;
      yield* atomically(
        ...[`RPUSH kept${number} x`, `PEXPIREAT kept${number} ${farFuture + number}`],
        ...[`RPUSH short${number} x`, `PEXPIRE short${number} 200`, `SET guard${number} x NX`],
      );
      this.#created.push(number);
    }
    const [, , , , whileFilled, , , afterEmptying] = yield* atomically(
      ...['DEL reply', 'RPUSH reply a', `PEXPIREAT reply ${farFuture}`, 'RPUSH reply b', 'PEXPIRETIME reply'],
      ...['LTRIM reply 1 0', 'RPUSH reply c', 'PEXPIRETIME reply'],
    );
    this.#check(whileFilled === farFuture, `a push has changed a timeout to ${whileFilled}`);
    this.#check(afterEmptying === -1, `a list that was empty has kept the timeout ${afterEmptying}`);
  }

  *flush(): Turn {
    const number = ++this.#flushes;
    const fill = [`SET lock${number} x NX`, `RPUSH list ${number}`];
    const replies = yield ['SELECT 6', ...fill, 'FLUSHDB', `EXISTS lock${number}`, `LPOS list ${number}`];
    this.#check(replies.at(-2) === 0, `FLUSHDB has left lock${number}`);
    this.#check(replies.at(-1) === null, `FLUSHDB has left the element ${number}`);
  }

  *verify(): Turn {
    for (const number of this.#created) {
      const [end, length, guard] = yield* atomically(
        `PEXPIRETIME kept${number}`,
        `LLEN short${number}`,
        `GET guard${number}`,
      );
      this.#check(end === farFuture + number, `kept${number} has the timeout ${end}`);
      this.#check(length === 0, `short${number} has not expired`);
      this.#check(guard !== null, `FLUSHDB has deleted guard${number} of another database`);
    }
  }
}

/** Only deleted entries are acknowledged, so in the end every entry that is left must be pending. */
class Jobs {
  readonly #context: WorkloadContext;
  readonly #check: Check;
  readonly #added: string[] = [];
  /** The ids that a deletion has named, with or without a reply; and those that were certainly deleted. */
  readonly #named = new Set<string>();
  readonly #deleted = new Set<string>();
  #hasGroup = false;

  constructor(context: WorkloadContext, check: Check) {
    this.#context = context;
    this.#check = check;
  }

  *add(): Turn {
    if (!this.#hasGroup) yield ['SELECT 5', 'XGROUP CREATE jobs workers 0 MKSTREAM'];
    this.#hasGroup = true;
    const add = `XADD jobs * padding ${'x'.repeat(this.#context.between(1, 300))}`;
    const [, ...ids] = yield ['SELECT 5', ...Array<string>(this.#context.pick([2, 4, 8])).fill(add)];
    this.#added.push(...(ids as string[]));
  }

  *work(consumer: string): Turn {
    if (!this.#hasGroup) return;
    const ids = (yield* this.#read(consumer, 2)).filter(() => !this.#context.oneIn(4));
    if (ids.length === 0) return;
    for (const id of ids) this.#named.add(id);
    const list = ids.join(' ');
    if (this.#context.oneIn(2)) yield* atomically(`XACK jobs workers ${list}`, `XDEL jobs ${list}`);
    else
      yield [
        'SELECT 5',
        `XACKDEL jobs workers ${this.#context.pick(['KEEPREF', 'DELREF', 'ACKED'])} IDS ${ids.length} ${list}`,
      ];
    for (const id of ids) this.#deleted.add(id);
  }

  *cancel(): Turn {
    if (this.#added.length === 0) return;
    const id = this.#context.pick(this.#added);
    this.#named.add(id);
    yield ['SELECT 5', `XDEL jobs ${id}`];
    this.#deleted.add(id);
    if (this.#context.oneIn(4)) yield* this.#list();
  }

  *verify(): Turn {
    if (!this.#hasGroup) return;
    while ((yield* this.#read('last', 1_000)).length > 0);
    const left = yield* this.#list();
    const [, rows] = yield ['SELECT 5', 'XPENDING jobs workers - + 10000'];
    const pending = new Set((rows as Entries).map(([id]) => id));
    for (const id of left)
      this.#check(pending.has(id), `${id} was never delivered, or was acknowledged and not deleted`);
  }

  *#read(consumer: string, count: number): Generator<readonly string[], string[], Reply[]> {
    const deleted = new Set(this.#deleted);
    const [, read] = yield ['SELECT 5', `XREADGROUP GROUP workers ${consumer} COUNT ${count} STREAMS jobs >`];
    const ids = ((read ?? []) as [string, Entries][]).flatMap(([, entries]) => entries.map(([id]) => id));
    for (const id of ids) this.#check(!deleted.has(id), `${id} was delivered after its deletion`);
    return ids;
  }

  *#list(): Generator<readonly string[], Set<string>, Reply[]> {
    const [added, deleted] = [[...this.#added], [...this.#deleted]];
    const [entries, length] = yield* atomically('XRANGE jobs - +', 'XLEN jobs');
    const ids = new Set((entries as Entries).map(([id]) => id));
    for (const id of deleted) this.#check(!ids.has(id), `${id} is listed after its deletion`);
    for (const id of added)
      this.#check(ids.has(id) || this.#named.has(id), `${id} is missing, and nobody has deleted it`);
    this.#check(ids.size === length, `XLEN is ${length} for ${ids.size} entries`);
    return ids;
  }
}
