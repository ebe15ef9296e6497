// Clients of Redis's streams at changing nodes, which sometimes hang up before their reply. The history does not know these messages.
//
//   producers   add entries to `whole`, and to `capped` with MAXLEN, also in transactions
//   workers     read for the group `quick` or `slow`, and acknowledge most entries. `slow` stays behind, so it reads from closed ranges
//   a claimer   takes over idle entries, and looks at the pending ones
//   a reader    follows both streams by XREAD
//   lockers     take turns at one lock
//   tellers     add to streams of several groups in transactions, and an auditor reads these (`transfers.ts`)
//
// The cluster's time can leap, so idle times are judged by the times in ids.

import type { Reply } from '../../support/resp.ts';
import { stretch } from '../pace.ts';
import { RedisClient, type Turn } from '../redis-client.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';
import { Transfers } from './transfers.ts';

/** A pending entry that was trimmed has no fields. */
type Entry = [id: string, fields: string[] | null];
type Read = [key: string, entries: Entry[]][] | null;
type Check = (isRight: boolean, problem: string) => void;

const keys = ['whole', 'capped'];
const groupNames = ['quick', 'slow'];
const cappedLength = 40;
const idleMilliseconds = 4_000;
/** Without faults, a waiting client gets a new entry within this time. */
const wakeMilliseconds = 1_000;
const releaseScript = 'c3f8721cbb97f72bc19e972846bd7aaf91901658';

/** The id `0` is before all entries. */
const timeOf = (id: string) => Number(id.split('-')[0]);
const offsetOf = (id: string) => Number(id.split('-')[1] ?? -1);

export const entries: Workload = {
  name: 'entries',
  clocksAgree: true,
  start(context): RunningWorkload {
    const problems: string[] = [];
    const check: Check = (isRight, problem) => void (isRight || problems.push(problem));
    const [work, lock] = [new Work(context, check), new Lock(context, check)];
    const transfers = new Transfers(context, check);
    const client = (role: string, begin: (role: string) => Turn) =>
      new RedisClient(context, role, problems, () => begin(role));
    let clients = [
      ...['producer1', 'producer2'].map((role) => client(role, () => work.produce())),
      ...['quick1', 'quick2', 'quick3'].map((role) => client(role, () => work.consume('quick', role))),
      ...['slow1', 'slow2'].map((role) => client(role, () => work.consume('slow', role))),
      client('claimer', () => work.claim()),
      client('reader', () => work.follow()),
      ...['locker1', 'locker2', 'locker3'].map((role) => client(role, () => lock.take(role))),
      ...['teller1', 'teller2'].map((role) => client(role, () => transfers.transfer())),
      client('auditor', () => transfers.audit()),
    ];
    const pause = () => {
      for (const one of clients) one.isPaused = true;
    };
    const isIdle = () => clients.every(({ isIdle }) => isIdle);
    return {
      pause,
      get isIdle() {
        return isIdle();
      },
      stop() {},
      queues: () => [],
      async verify(until) {
        // A group has one consumer now: another one would take the entry that the first has missed.
        work.isCalm = true;
        clients = [
          client('calm-producer', () => work.produce()),
          client('calm-worker', (role) => work.consume('quick', role)),
          client('calm-reader', () => work.follow()),
        ];
        await until(() => false, 6_000);
        pause();
        if (!(await until(isIdle, 10_000))) return 'commands on streams get no answer';
        const last: RedisClient = client('last', function* () {
          yield* work.verify();
          yield* transfers.verify();
          last.isPaused = true;
        });
        check(await until(() => last.isPaused, 30_000), 'the streams cannot be read');
        return problems[0] ?? null;
      },
    };
  },
};

/** The turns of the clients of streams. */
class Work {
  /** The faults are over. */
  isCalm = false;
  readonly #context: WorkloadContext;
  readonly #check: Check;
  readonly #streams: readonly Stream[];
  readonly #groups: readonly Group[];
  /** By key: the last id that XREAD has given. */
  readonly #followed = new Map(keys.map((key) => [key, '0']));
  /** XREAD has found nothing that was added before this time. */
  #emptyAt = 0;
  #hasGroups = false;

  constructor(context: WorkloadContext, check: Check) {
    this.#context = context;
    this.#check = check;
    this.#streams = keys.map((key) => new Stream(key, context, check));
    this.#groups = this.#streams.flatMap((stream) => groupNames.map((name) => new Group(stream, name, check)));
  }

  *produce(): Turn {
    const context = this.#context;
    const stream = context.pick(this.#streams);
    const isTransaction = this.#hasGroups && context.oneIn(3);
    const adding = stream.add(context.pick([1, 1, 2, 5]));
    const replies = yield isTransaction ? ['MULTI', ...adding.commands, 'EXEC'] : adding.commands;
    const ids = (isTransaction ? replies.at(-1) : replies) as string[];
    adding.answered(ids);
    const isTogether = offsetOf(ids.at(-1)!) - offsetOf(ids[0]!) === ids.length - 1;
    this.#check(isTogether || !isTransaction, `${stream.key} has other entries between ${ids} of a transaction`);
  }

  *consume(name: string, consumer: string): Turn {
    const context = this.#context;
    yield* this.#makeGroups();
    const all = this.#groups.filter((group) => group.name === name);
    const groups = this.isCalm || context.oneIn(2) ? all : [context.pick(all)];
    const isHistory = !this.isCalm && context.oneIn(5);
    const count = this.isCalm ? 1_000 : context.pick(name === 'slow' ? [1, 2] : [1, 3, 20]);
    yield* this.#read(groups, consumer, `COUNT ${count} BLOCK ${this.#blockMilliseconds()}`, isHistory);
  }

  *claim(): Turn {
    yield* this.#makeGroups();
    const group = this.#context.pick(this.#groups);
    if (this.#context.oneIn(3)) return void (yield* group.list());
    const { stream, name } = group;
    const [asked, adding] = [group.ask(), stream.add(1)];
    const command = `XAUTOCLAIM ${stream.key} ${name} claimer ${idleMilliseconds} 0 COUNT 5`;
    const [claimed, id] = (yield [command, ...adding.commands]) as [[string, Entry[]], string];
    adding.answered([id]);
    for (const entry of claimed[1]) group.claimed(entry, asked, timeOf(id));
    yield* this.#acknowledge(group, claimed[1]);
  }

  *follow(): Turn {
    const [sentAt, emptyAt] = [this.#now(), this.#emptyAt];
    const after = [...this.#followed.values()];
    const options = `COUNT ${this.isCalm ? 1_000 : 10} BLOCK ${this.#blockMilliseconds()}`;
    const [read] = (yield [`XREAD ${options} STREAMS ${keys.join(' ')} ${after.join(' ')}`]) as [Read];
    if (read === null) this.#emptyAt = this.#emptyTime(sentAt);
    for (const [key, entries] of read ?? [])
      for (const [id, fields] of entries) {
        const [stream, last] = [this.#streams[keys.indexOf(key)]!, this.#followed.get(key)!];
        stream.see(id, fields);
        const gap = offsetOf(id) - offsetOf(last) - 1;
        const isNext = gap === 0 || (gap > 0 && stream.mayBeTrimmed(offsetOf(id) - 1));
        this.#check(isNext, `XREAD gave ${id} of ${key} after ${last}`);
        this.#check(!stream.wasAddedBefore(id, emptyAt), `XREAD has waited beside ${id} of ${key}`);
        this.#followed.set(key, id);
      }
  }

  *verify(): Turn {
    yield* this.#makeGroups();
    for (const stream of this.#streams) {
      const ids = yield* stream.verify();
      for (const group of this.#groups.filter((one) => one.stream === stream)) yield* group.verify(ids);
    }
  }

  *#makeGroups(): Turn {
    if (this.#hasGroups) return;
    yield this.#groups.map(({ stream, name }) => `XGROUP CREATE ${stream.key} ${name} 0 MKSTREAM`);
    this.#hasGroups = true;
  }

  *#read(groups: readonly Group[], consumer: string, options: string, isHistory: boolean): Turn {
    const [sentAt, asked] = [this.#now(), groups.map((group) => group.ask())];
    const streams = [...groups.map(({ stream }) => stream.key), ...groups.map(() => (isHistory ? '0' : '>'))];
    const command = `XREADGROUP GROUP ${groups[0]!.name} ${consumer} ${options} STREAMS ${streams.join(' ')}`;
    const [read] = (yield [command]) as [Read];
    const got = groups.map(({ stream }) => read?.find(([key]) => key === stream.key)?.[1] ?? []);
    for (const [at, group] of groups.entries()) {
      if (read === null) group.emptyAt = Math.max(group.emptyAt, this.#emptyTime(sentAt));
      for (const entry of got[at]!) group[isHistory ? 'repeated' : 'delivered'](entry, asked[at]!);
    }
    for (const [at, group] of groups.entries()) yield* this.#acknowledge(group, got[at]!);
  }

  #acknowledge(group: Group, entries: readonly Entry[]): Turn {
    return group.acknowledge(entries.filter(() => !this.#context.oneIn(5)).map(([id]) => id));
  }

  #blockMilliseconds(): number {
    return stretch * (this.isCalm ? 2 * wakeMilliseconds : this.#context.pick([20, 600]));
  }

  /** The entries that were added before this time cannot be new to a read that has just found nothing. */
  #emptyTime(sentAt: number): number {
    return this.isCalm ? this.#now() - wakeMilliseconds : sentAt;
  }

  #now(): number {
    return this.#context.world.clock.now();
  }
}

/** What clients know of one stream. The first value of an entry is its number. */
class Stream {
  readonly key: string;
  /** The highest id that a client has seen. */
  last = '0';
  readonly #context: WorkloadContext;
  readonly #check: Check;
  /** By number: the fields, and the id once a client has seen it. */
  readonly #added: { readonly fields: string; id?: string }[] = [];
  /** By offset. */
  readonly #ids = new Map<number, string>();
  /** By id. */
  readonly #numbers = new Map<string, number>();
  readonly #answeredAt = new Map<string, number>();

  constructor(key: string, context: WorkloadContext, check: Check) {
    this.key = key;
    this.#context = context;
    this.#check = check;
  }

  get #lengthMax(): number {
    return this.key === 'capped' ? cappedLength : Number.POSITIVE_INFINITY;
  }

  add(count: number): { readonly commands: string[]; answered(ids: readonly string[]): void } {
    const context = this.#context;
    const added = Array.from({ length: count }, () => {
      const padding = context.oneIn(2) ? '' : ` padding ${'x'.repeat(context.between(1, 600))}`;
      const fields = `number ${this.#added.length}${padding}`;
      this.#added.push({ fields });
      return fields;
    });
    const [before, trim] = [this.last, this.key === 'capped' ? ` MAXLEN ${cappedLength}` : ''];
    return {
      commands: added.map((fields) => `XADD ${this.key}${trim} * ${fields}`),
      answered: (ids) => {
        for (const [at, id] of ids.entries()) {
          const earlier = ids[at - 1] ?? before;
          const isLater = offsetOf(id) > offsetOf(earlier) && timeOf(id) >= timeOf(earlier);
          this.#check(isLater, `XADD to ${this.key} gave ${id} after ${earlier}`);
          this.see(id, added[at]!.split(' '));
          this.#answeredAt.set(id, context.world.clock.now());
        }
      },
    };
  }

  /** All replies must agree on the id of an offset, and on the fields of an id. */
  see(id: string, fields: readonly string[] | null): void {
    const { key } = this;
    const known = this.#ids.get(offsetOf(id)) ?? id;
    this.#check(known === id, `an entry of ${key} has the ids ${known} and ${id}`);
    this.#ids.set(offsetOf(id), id);
    if (offsetOf(id) > offsetOf(this.last)) this.last = id;
    if (fields === null) return;
    const number = Number(fields[1]);
    const added = this.#added[number];
    const isRight = added?.fields === fields.join(' ') && (this.#numbers.get(id) ?? number) === number;
    this.#check(isRight, `${id} of ${key} has the wrong fields ${fields}`);
    this.#numbers.set(id, number);
    if (added !== undefined) this.#check((added.id ??= id) === id, `${key} has one entry as ${added.id} and ${id}`);
  }

  mayBeTrimmed(offset: number): boolean {
    return offset < this.#added.length - this.#lengthMax;
  }

  wasAddedBefore(id: string, time: number): boolean {
    return (this.#answeredAt.get(id) ?? time) < time;
  }

  /** Returns the ids that are left. */
  *verify(): Generator<readonly string[], string[], Reply[]> {
    const [entries] = (yield [`XRANGE ${this.key} - +`]) as [Entry[]];
    for (const [id, fields] of entries) this.see(id, fields);
    const [ids, next] = [entries.map(([id]) => id), offsetOf(this.last) + 1];
    const length = Math.min(next, this.#lengthMax);
    const isWhole = ids.length === length && ids.every((id, at) => offsetOf(id) === next - length + at);
    this.#check(isWhole, `${this.key} has ${ids.length} entries from ${ids[0]} to ${ids.at(-1)}, of ${next} in all`);
    return ids;
  }
}

/** What was known when a command was sent. */
interface Asked {
  /** The cluster's time was not before this. */
  readonly time: number;
  readonly answers: number;
  readonly emptyAt: number;
}

/** What clients know of one group of one stream. */
class Group {
  readonly stream: Stream;
  readonly name: string;
  /** `>` has found nothing that was added before this time. */
  emptyAt = 0;
  readonly #check: Check;
  /** Counts the entries in answers, to tell which of them came before a command. */
  #answers = 0;
  readonly #delivered = new Set<string>();
  /** By id: its deliveries and claims, each with the earliest time at which it can have happened. */
  readonly #given = new Map<string, { readonly time: number; readonly answer: number }[]>();
  /** Ids that an XACK has named, with or without an answer. */
  readonly #named = new Set<string>();
  /** By id: the first answer to its XACK. */
  readonly #acknowledged = new Map<string, number>();
  #settled = 0;

  constructor(stream: Stream, name: string, check: Check) {
    this.stream = stream;
    this.name = name;
    this.#check = (isRight, problem) => check(isRight, `the group ${name} of ${stream.key}: ${problem}`);
  }

  ask(): Asked {
    return { time: timeOf(this.stream.last), answers: this.#answers, emptyAt: this.emptyAt };
  }

  delivered(entry: Entry, asked: Asked): void {
    const [id] = entry;
    this.#check(!this.#delivered.has(id), `${id} was delivered twice`);
    this.#check(!this.stream.wasAddedBefore(id, asked.emptyAt), `a consumer has waited beside ${id}`);
    this.#delivered.add(id);
    this.repeated(entry, asked);
  }

  repeated([id, fields]: Entry, asked: Asked): void {
    this.#check(fields !== null || this.stream.mayBeTrimmed(offsetOf(id)), `${id} has no fields`);
    this.#pending([id, fields], asked);
    const given = { time: Math.max(asked.time, timeOf(id)), answer: ++this.#answers };
    this.#given.set(id, [...(this.#given.get(id) ?? []), given]);
  }

  /** `latest`: the cluster's time after the claim. */
  claimed(entry: Entry, asked: Asked, latest: number): void {
    const [id] = entry;
    const earlier = (this.#given.get(id) ?? []).filter(({ answer }) => answer <= asked.answers);
    const idle = latest - Math.max(timeOf(id), ...earlier.map(({ time }) => time));
    this.#check(idle >= idleMilliseconds, `${id} was claimed after ${idle} ms at most`);
    this.repeated(entry, asked);
  }

  *acknowledge(ids: readonly string[]): Turn {
    if (ids.length === 0) return;
    for (const id of ids) this.#named.add(id);
    const [count] = yield [`XACK ${this.stream.key} ${this.name} ${ids.join(' ')}`];
    for (const id of ids) if (!this.#acknowledged.has(id)) this.#acknowledged.set(id, ++this.#answers);
    this.#settled += count as number;
    this.#check(this.#settled <= this.#acknowledged.size, `XACK of ${ids} has counted an entry again`);
  }

  /** Returns the pending ids. */
  *list(): Generator<readonly string[], string[], Reply[]> {
    const asked = this.ask();
    const [rows] = (yield [`XPENDING ${this.stream.key} ${this.name} - + 10000`]) as [string[][]];
    for (const [id] of rows) this.#pending([id!, null], asked);
    return rows.map(([id]) => id!);
  }

  /** Reads the rest; then each of the stream's `ids` must be acknowledged or pending. */
  *verify(ids: readonly string[]): Turn {
    for (let read: Read = []; read !== null;) {
      const asked = this.ask();
      [read] = (yield [`XREADGROUP GROUP ${this.name} last STREAMS ${this.stream.key} >`]) as [Read];
      for (const entry of read?.[0]?.[1] ?? []) this.delivered(entry, asked);
    }
    const pending = new Set(yield* this.list());
    const lost = ids.filter((id) => !pending.has(id) && !this.#named.has(id));
    this.#check(lost.length === 0, `neither acknowledged nor pending: ${lost}`);
  }

  #pending([id, fields]: Entry, { answers }: Asked): void {
    this.stream.see(id, fields);
    const answer = this.#acknowledged.get(id);
    this.#check(answer === undefined || answer > answers, `${id} is pending after its XACK`);
  }
}

class Lock {
  readonly #context: WorkloadContext;
  readonly #check: Check;
  /** By client: the token of its present turn. Any client releases an earlier one. */
  readonly #tokens = new Map<string, string>();
  /** The token that has got the lock, until its release is sent. */
  #holder: string | null = null;
  #turns = 0;

  constructor(context: WorkloadContext, check: Check) {
    this.#context = context;
    this.#check = check;
  }

  *take(client: string): Turn {
    const [earlier, token] = [this.#tokens.get(client), `token${++this.#turns}`];
    this.#tokens.set(client, token);
    if (earlier !== undefined && this.#context.oneIn(2)) yield* this.#release(earlier);
    // Longer than any leap of the cluster's time.
    const time = this.#context.pick(['', ` PX ${2 ** 40}`]);
    const [answer, found] = yield [`SET lock ${token} NX${time}`, 'GET lock'];
    if (answer === null) {
      if (found !== null && ![...this.#tokens.values()].includes(`${found}`)) yield* this.#release(`${found}`);
      return;
    }
    this.#check(this.#holder === null, `${token} has got the lock that ${this.#holder} holds`);
    this.#holder = token;
    const [, later] = yield ['BRPOP nothing 1', 'GET lock'];
    this.#check(found === token && later === token, `the lock of ${token} has had the tokens ${found} and ${later}`);
    this.#check((yield* this.#release(token)) === 1, `${token} has lost its lock`);
  }

  *#release(token: string): Generator<readonly string[], Reply, Reply[]> {
    if (this.#holder === token) this.#holder = null;
    return (yield [`EVALSHA ${releaseScript} 1 lock ${token}`])[0]!;
  }
}
