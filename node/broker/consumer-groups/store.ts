// Finds and makes the slots of consumer groups, and passes on what their coordinators store.
//
// State owned: slots that are being made; the coordinator of this node.

import {
  type Cluster,
  crc32,
  isInForce,
  nextVersion,
  notYetInForce,
  Refusal,
  ResultCode,
} from '../../../cluster/index.ts';
import { groupSlotPrefix } from '../names.ts';
import type {
  ConsumerGroups,
  GroupCommand,
  GroupOutcome,
  GroupSlot,
  GroupStore,
  LiveGroups,
  ToldOffsets,
} from './api.ts';

/** Slots of a virtual host. A group stays in its slot for ever, so their number never changes. */
export const slotsPerVhost = 16;
const nameOf = (slot: number): string => `${groupSlotPrefix}${slot}`;

function slotAt({ metadata }: Cluster, vhost: string, number: number): GroupSlot | null {
  const queue = metadata.queue(vhost, nameOf(number));
  return queue === undefined ? null : { vhost, stream: queue.uid, group: queue.shard };
}

/** The slot of a group or a transactional id; null: it is not made yet. */
export const slotOfName = (cluster: Cluster, vhost: string, name: string): GroupSlot | null =>
  slotAt(cluster, vhost, crc32(name) % slotsPerVhost);

export const slotsOf = (cluster: Cluster, vhost: string): GroupSlot[] =>
  Array.from({ length: slotsPerVhost }, (_, number) => slotAt(cluster, vhost, number)).filter((slot) => slot !== null);

const offsetsQuestion = 'offsets of a consumer group';

const outcomes: ReadonlyMap<number, GroupOutcome> = new Map([
  [ResultCode.ok, 'stored'],
  [ResultCode.inequivalent, 'outdated'],
  // A new leader may not know yet which machine version is in force.
  [ResultCode.refused, 'outdated'],
  [ResultCode.inUse, 'in-use'],
  [ResultCode.notOpen, 'not-open'],
  [ResultCode.rejected, 'full'],
]);

export class ClusterGroupStore implements GroupStore {
  readonly #cluster: Cluster;
  readonly #wall: () => number;
  /** Null until the door for Kafka's clients is open. */
  live: LiveGroups | null = null;
  /** By virtual host. */
  readonly #making = new Map<string, Promise<'no-room' | null>>();

  constructor(cluster: Cluster, wall: () => number) {
    this.#cluster = cluster;
    this.#wall = wall;
  }

  serve(groups: LiveGroups): void {
    this.live = groups;
    this.#cluster.answer(offsetsQuestion, async (body) => {
      const { vhost, name } = body as { readonly vhost: string; readonly name: string };
      const offsets = await new Promise<ToldOffsets>((resolve) => groups.readOffsets(vhost, name, resolve));
      return offsets instanceof Map ? [...offsets] : offsets;
    });
  }

  get node(): number {
    return this.#cluster.node;
  }
  get keepsDetails(): boolean {
    return isInForce('groupDetails', this.#cluster.metadata.machineVersion);
  }
  get rowsProblem(): string | null {
    const { metadata } = this.#cluster;
    return isInForce('groupRows', metadata.machineVersion)
      ? null
      : notYetInForce('groupRows', 'group.protocol=consumer', metadata);
  }
  now(): number {
    return this.#wall();
  }

  slotOf(vhost: string, name: string, done: (slot: GroupSlot | 'no-room' | null) => void): void {
    const known = this.knownSlotOf(vhost, name);
    if (known !== null) return done(known);
    let making = this.#making.get(vhost);
    if (making === undefined) {
      making = this.#make(vhost).finally(() => this.#making.delete(vhost));
      this.#making.set(vhost, making);
    }
    void making.then((problem) => done(this.knownSlotOf(vhost, name) ?? problem));
  }

  knownSlotOf(vhost: string, name: string): GroupSlot | null {
    return slotOfName(this.#cluster, vhost, name);
  }

  slots(vhost: string): readonly GroupSlot[] {
    return slotsOf(this.#cluster, vhost);
  }

  async #make(vhost: string): Promise<'no-room' | null> {
    const { node, incarnation } = this.#cluster;
    const queue = { vhost, durable: true, autoDelete: false, exclusive: null, home: { node, incarnation } };
    const make = (number: number) =>
      new Promise<'no-room' | null>((resolve) =>
        this.#cluster.changeMetadata(
          { kind: 'declareQueue', ...queue, name: nameOf(number), arguments: { 'x-queue-type': 'stream' } },
          (result) =>
            resolve(result?.code === ResultCode.refused && result.value === Refusal.queueLimit ? 'no-room' : null),
        ),
      );
    const numbers = Array.from({ length: slotsPerVhost }, (_, number) => number);
    const [first, ...others] = numbers.filter((number) => slotAt(this.#cluster, vhost, number) === null);
    // Clients ask again and again, so find out with one whether there is room.
    const problem = first === undefined ? null : await make(first);
    if (problem !== null) return problem;
    return (await Promise.all(others.map(make))).find((one) => one !== null) ?? null;
  }

  coordinatorOf({ group }: GroupSlot): number {
    const leader = this.#cluster.leaderOf(group);
    return leader !== 0 && this.#cluster.isUp(leader) ? leader : 0;
  }
  termOf({ group }: GroupSlot): number {
    return this.#cluster.ledTerm(group);
  }
  groupsOf({ group, stream }: GroupSlot): ConsumerGroups | undefined {
    return this.#cluster.consumerGroups(group, stream);
  }
  nextVersion(version: number, term: number): number {
    return nextVersion(version, term, this.#cluster.metadata.machineVersion);
  }
  whenUpToDate({ group }: GroupSlot, done: (isUpToDate: boolean) => void): void {
    this.#cluster.pipe(group).whenUpToDate(this, (result) => done(result !== null));
  }

  askOffsets(slot: GroupSlot, name: string, milliseconds: number, done: (offsets: ToldOffsets) => void): void {
    if (!isInForce('offsetQuestions', this.#cluster.metadata.machineVersion)) return done('ask-coordinator');
    const node = this.coordinatorOf(slot);
    if (node === 0) return done(null);
    this.#cluster.ask(offsetsQuestion, { vhost: slot.vhost, name }, { milliseconds, nodes: [node] }).then(
      ({ answers, missing }) => {
        const told = missing[0]?.reason === 'tooLarge' ? 'ask-coordinator' : (answers[0]?.value ?? null);
        done(Array.isArray(told) ? new Map(told) : (told as ToldOffsets));
      },
      // The question is too large.
      () => done('ask-coordinator'),
    );
  }

  change({ group, stream }: GroupSlot, command: GroupCommand, done: (outcome: GroupOutcome) => void): void {
    this.#cluster.pipe(group).consumerGroup(this, stream, command, (result) => {
      done(result === null ? 'unknown' : (outcomes.get(result.code) ?? 'gone'));
    });
  }
}
