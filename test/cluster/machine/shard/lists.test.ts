// The commands of lists in random batches, among everything else that a queue knows, with the checks of `replicas.ts`; and the commands that a shard refuses.

import { expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import {
  type LearnedHash,
  type ListCommand,
  ListEnd,
  ListNote,
  type ListOperation,
} from '../../../../cluster/machine/lists/command.ts';
import type { NewLease } from '../../../../cluster/machine/machine.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { randomFrom } from './random.ts';
import { Replicas } from './replicas.ts';
import { type Command, consume, create, type FurtherCommand, nodeOrigin, Recorder, Script, settle } from './support.ts';

type Commands = (Command | FurtherCommand)[];

const keys = ['q1', 'q2', 'q3'];
/** Consumers have the higher numbers. */
const clients = 4;
const usual: ListCommand = {
  ...{ client: 1, vhost: '/', keys, transactions: [[['push', [0], ListEnd.left, 1]]] },
  ...{ elementsMax: 1_000, waits: false, watches: true, hashes: [] },
};
const list = (fields: object = {}): FurtherCommand => ({ kind: 'list', json: JSON.stringify({ ...usual, ...fields }) });

const malformed: readonly FurtherCommand[] = [
  ...['', '{', 'null', '[]'].map((json) => ({ kind: 'list', json }) as const),
  ...Object.keys(usual).map((field) => list({ [field]: null })),
  ...[{ client: 2 ** 32 }, { keys: ['q'.repeat(256)] }, { waits: true }, { hashes: [[1, 2, 3]] }].map(list),
  ...[
    null,
    ['sort', [0]],
    ['length', [3]],
    ['length', [0], 1],
    ['move', [0], 1, 1],
    ['pop', [0], 3, 1],
    ['pop', [0], 1, -1],
    ['trim', [0], 0.5, 1],
  ].map((operation) => list({ transactions: [...usual.transactions, [operation]] })),
];

const small = { debtPerEntryMax: 5, returnsPerEntryMax: 2, assignmentsPerEntryMax: 3, duePerEntryMax: 3 };
const limits = [{}, { listWorkPerEntry: 40 }, { ...small, listWorkPerEntry: 200 }];
/** A queue has each of these with a chance of one in so many. */
const terms: readonly (readonly [number, Arguments])[] = [
  [2, { 'x-dead-letter-exchange': 'dead' }],
  [2, { 'x-redis-idle': 1 }],
  [4, { 'x-message-ttl': 300 }],
  [20, { 'x-message-ttl': 0 }],
  [12, { 'x-expires': 500 }],
  [4, { 'x-max-length': 6 }],
  [6, { 'x-max-length-bytes': 12 }],
  [3, { 'x-overflow': 'reject-publish', 'x-dead-letter-strategy': 'at-least-once' }],
  [4, { 'x-overflow': 'reject-publish-dlx' }],
  [4, { 'x-delivery-limit': 1 }],
  [4, { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 9, 'x-delayed-retry-max': 30 }],
];
/** By uid: what a queue keeps for its life. */
const kinds: readonly Arguments[] = [
  ...Array(10).fill({ 'x-queue-type': 'quorum' }),
  ...Array(4).fill({ 'x-queue-type': 'classic' }),
  ...[{ 'x-max-priority': 5 }, { 'x-message-groups': true }, { 'x-single-active-consumer': true }],
];
const settlements = ['accept', 'accept', 'requeue', 'discard', 'release'] as const;

class World {
  readonly replicas: Replicas;
  readonly #random: (bound: number) => number;
  readonly #notes: Set<number>;
  readonly #hasLocks: boolean;
  /** Of `keys`. */
  readonly #uids: number[] = [];
  /** By node. */
  readonly #leases: NewLease[][] = [];
  #lastConsumer = clients;

  /** `notes`: gets the kinds of notes that clients have heard. */
  constructor(seed: number, notes: Set<number>, hasLocks: boolean) {
    this.#random = randomFrom(seed);
    this.#notes = notes;
    this.#hasLocks = hasLocks;
    this.replicas = new Replicas(this.#random, { ...shardVersions.at(-1)!, ...limits[seed % limits.length] });
    for (const node of [1, 2]) this.#listen(node);
    for (const key of keys.keys()) this.#create(key);
  }

  step(): void {
    const [random, replicas] = [this.#random, this.replicas];
    const [dice, node, key] = [random(100), 1 + random(2), random(keys.length)];
    const [uid, version] = [this.#uids[key]!, ++replicas.version];
    replicas.stamp += random(random(40) === 0 ? 1_500 : 10);
    if (replicas.machine.pendingRemovals().includes(uid)) this.#delete(uid);
    else if (!replicas.machine.queueStatus(uid)) this.#create(key);
    else if (dice < 80) this.#send(node);
    else if (dice < 85) this.#routeLetters();
    else if (dice < 89) replicas.changes({ kind: 'configure', version, uid, arguments: this.#arguments(uid) });
    else if (dice < 93)
      replicas.lead({ kind: 'suspect', node, incarnation: replicas.incarnations[node]!, suspected: random(3) === 0 });
    else if (dice === 93) this.#delete(this.#pick([...replicas.machine.queues()]).uid);
    else if (dice === 95) {
      replicas.fence(node);
      this.#listen(node);
    } else replicas.lead();
    replicas.compare();
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random(from.length)]!;
  }

  #some<T>(countMax: number, make: () => T): T[] {
    return Array.from({ length: 1 + this.#random(countMax) }, make);
  }

  #listen(node: number): void {
    const sink = new Recorder();
    this.#leases[node] = [];
    sink.lease = (lease) => {
      this.#leases[node]!.push({ ...lease });
      if (lease.entryIndex === 0) this.#notes.add(lease.ordinal);
    };
    this.replicas.machine.watch({ node, incarnation: this.replicas.incarnations[node]! }, sink);
  }

  #arguments(uid: number): Arguments {
    const chosen = terms.map(([rarity, some]) => (this.#random(rarity) === 0 ? some : {}));
    return Object.assign({ 'x-queue-type': 'quorum' }, kinds[uid % kinds.length], ...chosen);
  }

  #create(key: number): void {
    const uid = (this.#uids[key] = ++this.replicas.version);
    this.replicas.changes({ ...create(uid, uid, this.#random(10) === 0, this.#arguments(uid)), name: keys[key]! });
  }

  #delete(uid: number): void {
    this.replicas.changes({ kind: 'delete', version: this.replicas.version, uid });
  }

  #routeLetters(): void {
    const { machine } = this.replicas;
    const letters = machine.letters(100).map(() => this.#pick([[], [[4, [1]]], [[3, [this.#pick(this.#uids)]]]]));
    this.replicas.lead({ kind: 'route', json: JSON.stringify({ first: machine.lettersRouted, version: 0, letters }) });
    for (const target of machine.outbox.targets()) {
      const { row } = this.#pick(machine.outbox.rows(target, 100));
      this.replicas.lead({ kind: this.#pick(['done', 'done', 'refused'] as const), target, row });
    }
  }

  #send(node: number): void {
    const random = this.#random;
    const leases = this.#leases[node]!.slice(-40);
    const settles = leases
      .filter(({ consumer }) => random(consumer > clients ? 6 : 40) === 0)
      .map(({ consumer, leaseOrdinal }) =>
        settle(this.#pick(settlements), consumer, leaseOrdinal, 1 + random(2), random(2) === 0),
      );
    // Operations on lists gather all ready messages, so there are times with few of them.
    const commands = this.#some(4, () =>
      random(this.replicas.index % 40 < 20 ? 2 : 20) === 0 ? this.#ofLists() : this.#ofQueues(leases),
    );
    this.replicas.node(node, commands.flat(), settles);
  }

  #operation(dice = this.#random(this.#hasLocks ? 24 : 18)): ListOperation {
    const random = this.#random;
    const key = () => random(keys.length);
    const end = () => this.#pick([ListEnd.left, ListEnd.right]);
    const hash = 1 + random(2);
    if (dice < 2) return ['pop', this.#some(3, key), end(), random(random(4) === 0 ? 30 : 3)];
    if (dice < 8) return ['move', [key(), key()], end(), end()];
    if (dice < 11) return [dice === 8 ? 'pushIfThere' : 'push', [key()], end(), random(random(60) === 0 ? 300 : 4)];
    if (dice < 13) return [this.#pick(['range', 'range', 'trim'] as const), [key()], random(8) - 3, random(12) - 6];
    if (dice === 13) return ['remove', [key()], end(), random(3), random(3), hash, hash];
    if (dice === 14) return ['find', [key()], end(), random(3), random(3), hash, hash, random(2), random(9)];
    if (dice >= 18) {
      const kind = this.#pick(['lock', 'lock', 'lock', 'token', 'token', 'type', 'unlock', 'prolong'] as const);
      return [kind, [key()], 1 + random(300), kind === 'lock' ? 1 : random(8), `token${hash}`];
    }
    return [this.#pick(['length', 'delete', 'watch', 'watch', 'watch'] as const), [key()]];
  }

  #ofLists(): Commands {
    const random = this.#random;
    const [client, waits] = [1 + random(clients), random(3) === 0];
    if (random(15) === 0) return [list({ client, transactions: [], keys: keys.slice(random(4)) })];
    const transactions = this.#some(2, () => this.#some(4, () => this.#operation()).slice(1));
    if (random(4) === 0) transactions[0]!.unshift(['check', []]);
    // Brings the copies of the latest publishes together.
    if (random(3) === 0)
      for (const key of [1, 2, 1, 2]) transactions.push([['move', [key, 0], ListEnd.right, ListEnd.left]]);
    if (waits) transactions.push([this.#operation(random(4))]);
    const commands: Commands = [];
    for (const [kind, , , count = 0] of transactions.flat())
      for (let left = kind.startsWith('push') ? count : 0; left > 0; left--) {
        const parts = random(15) === 0;
        if (parts) commands.push({ kind: 'part', first: true, bytes: 1 });
        commands.push({ kind: 'element', client, bytes: random(3), hash: 1 + random(2), parts });
      }
    const hashes = this.replicas.machine
      .waitingMessages(this.#pick(this.#uids), random(4))
      .map(({ index, ordinal }): LearnedHash => [index, ordinal, 1, 1]);
    const fields = {
      client,
      transactions,
      waits,
      hashes,
      watches: random(6) > 0,
      elementsMax: this.#pick([2, 1_000, 1_000]),
    };
    return [...commands, random(25) === 0 ? this.#pick(malformed) : list(fields)];
  }

  #ofQueues(leases: readonly NewLease[]): Commands {
    const random = this.#random;
    const [dice, queue] = [random(40), this.#pick(this.#uids)];
    const queues = random(2) === 0 ? [queue] : this.#uids;
    if (dice < 18) {
      const wishes = [
        { priority: random(10) },
        { delay: 1 + random(60) },
        { expiration: random(300) },
        { group: 1 + random(2) },
      ];
      return [Object.assign({ kind: 'publish', queues, bytes: random(3) }, ...wishes.filter(() => random(4) === 0))];
    }
    if (dice < 20)
      return [
        { kind: 'part', first: true, bytes: 1 },
        { kind: 'last', queues, bytes: 1 },
      ];
    if (dice === 20) return [{ kind: 'purge', queue, received: random(2) === 0 }];
    if (dice === 21)
      return [{ kind: 'redrive', request: random(2) === 0 ? { queue } : { queue, to: null, perSecond: 100 } }];
    if (dice < 27) {
      const consumer = random(3) === 0 ? 1 + random(clients) : this.#lastConsumer - random(clients);
      return [{ kind: 'cancel', consumer, returnLeases: random(4) > 0 }];
    }
    if (dice < 30)
      return leases
        .filter(({ consumer }) => consumer > clients)
        .map(({ entryIndex: index, ordinal }) => ({
          kind: 'received',
          operation: this.#pick(settlements),
          queue,
          index,
          ordinal,
          receives: 1,
          isAny: true,
        }));
    const consumer = ++this.#lastConsumer;
    if (dice < 32) return [{ kind: 'get', consumer, queue, noAck: random(2) === 0 }];
    if (dice < 35) {
      const waiting = this.replicas.machine.waitingMessages(queue, 1 + random(9));
      return waiting.slice(-1).map(({ index, ordinal }) => ({ kind: 'pick', consumer, queue, index, ordinal }));
    }
    const credit = { unsettledMax: 1 + random(6), grantedTo: 1 + random(8) };
    return [consume(consumer, queue, { ...credit, ...(random(2) === 0 && { leaseMilliseconds: 200 }) })];
  }
}

/** Seed 25 meets an expiry that a settled receive uncovers. The others have failed under earlier rules. */
const failedSeeds = [8, 25, 27, 76, 284];

it('replicas stay equal while their queues are used as lists, beside locks', () => {
  const notes = new Set<number>();
  const seeds = testSeeds(rounds(1, 3));
  for (const [at, seed] of [...seeds, ...failedSeeds].entries()) {
    // The failed seeds keep their runs.
    const hasLocks = at < seeds.length;
    const world = new World(seed, notes, hasLocks);
    try {
      for (let step = 0; step < 600; step++) world.step();
      world.replicas.finish();
    } catch (error) {
      throw new Error(`seed ${seed}, entry ${world.replicas.index}: ${(error as Error).message}`, { cause: error });
    }
  }
  // That note needs lists of millions. `locks.test.ts` meets the notes of locks, which some seeds miss here.
  expect(Object.values(ListNote).filter((note) => note < ListNote.token && !notes.has(note))).toEqual([
    ListNote.tooMuch,
  ]);
});

/** Sends a value and a command. Returns how many of the two are refused, the length of the list, and the live messages. */
function pushed(version: number, command: FurtherCommand): number[] {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.changes(1, create(1, 1));
  const lines = script.send(nodeOrigin(1), [{ kind: 'element', client: 1, bytes: 5, hash: 1 }, command]);
  script.tick(1_000);
  const refused = lines.filter((line) => line.endsWith(`: ${ResultCode.refused} 0 0`));
  return [refused.length, script.machine.queueStatus(1)!.ready, script.machine.countLive(1, script.index)];
}

it('the version before lists refuses their commands', () => {
  expect(pushed(since.lists, list())).toEqual([0, 1, 1]);
  expect(pushed(since.lists - 1, list())).toEqual([2, 0, 0]);
});

it('no part of a malformed command is carried out', () => {
  for (const command of malformed) expect(pushed(since.lists, command), JSON.stringify(command)).toEqual([1, 0, 1]);
});

it.each([0, 2])('a command for %i values is refused after one, which is dropped', (values) => {
  expect(pushed(since.lists, list({ transactions: [[['push', [0], ListEnd.left, values]]] }))).toEqual([1, 0, 0]);
});
