// The members of a group and their subscriptions, and the rows in which they are stored. PURE.
//
//   m<id of the member>           `StoredMember`
//   s<key of the subscription>    its wish and topics
//
// State owned: both; who holds each partition; which rows have changed since they were last taken.

import type { MemberName } from '../api.ts';
import { topicOf } from './partitions.ts';
import { countsOf, keyOf, Subscription, storedBytes, type Wish } from './subscription.ts';

/** What a member says of itself. */
export interface Profile extends MemberName {
  readonly rack: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly assignor: string | null;
  /** Longest time that it may take to give up partitions. */
  readonly rebalanceMilliseconds: number;
}

interface StoredMember {
  profile: Profile;
  /** The key. */
  subscription: string;
  epoch: number;
  /** The epoch that it still has if answers were lost. */
  knownEpoch: number;
  /** A static member has left, and keeps its partitions for its return. */
  isAway: boolean;
  /** What it may read, each partition with the epoch since which it has it. */
  readonly assigned: Map<number, number>;
  /** What it was told to give up, and may still be reading. */
  readonly revoking: Map<number, number>;
}

export interface Member extends StoredMember {
  heardAt: number;
  revokingSince: number;
  /** False: the next answer must have its partitions. */
  isTold: boolean;
}

export type Entry = readonly [Profile, Subscription];
/** As the limits count it. */
type Size = Readonly<Record<'members' | 'partitions' | 'bytes', number>>;

/** Upper bounds for the parts of rows that have no text of a client. */
const [memberBytes, partitionBytes] = [400, 32];

export class Roster {
  readonly #members = new Map<string, Member>();
  readonly #subscriptions = new Map<string, Subscription>();
  readonly #held = new Set<number>();
  readonly #changed = new Set<string>();
  /** Null: it is computed at its next use. */
  #size: Size | null = null;

  constructor(rows: Iterable<readonly [key: string, text: string]>, now: number) {
    for (const [key, text] of rows) {
      const row = JSON.parse(text);
      if (key.startsWith('s')) this.#subscriptions.set(key.slice(1), new Subscription(row));
      else this.add({ ...row, assigned: new Map(row.assigned), revoking: new Map(row.revoking) }, now);
    }
    this.#changed.clear();
  }

  get members(): ReadonlyMap<string, Member> {
    return this.#members;
  }

  withInstance(instance: string): Member | undefined {
    for (const member of this.#members.values()) if (member.profile.instance === instance) return member;
    return undefined;
  }

  subscriptionOf(member: Member): Subscription {
    return this.#subscriptions.get(member.subscription)!;
  }

  subscriptionWith(wish: Wish): Subscription | undefined {
    return this.#subscriptions.get(keyOf(wish));
  }

  subscriptions(): Iterable<Subscription> {
    return this.#subscriptions.values();
  }

  add(stored: StoredMember, now: number): Member {
    const member = { ...stored, heardAt: now, revokingSince: now, isTold: false };
    this.#members.set(member.profile.member, member);
    for (const partition of heldBy(member)) this.#held.add(partition);
    this.touch(member);
    return member;
  }

  remove(member: Member): void {
    this.#members.delete(member.profile.member);
    for (const partition of heldBy(member)) this.#held.delete(partition);
    this.touch(member);
    this.#dropUnused(member.subscription);
  }

  /** A static member comes back under another id. */
  setProfile(member: Member, profile: Profile): void {
    this.touch(member);
    this.#members.delete(member.profile.member);
    member.profile = profile;
    this.#members.set(profile.member, member);
    this.touch(member);
  }

  /** Also gives the subscription's topics to the other members with that wish. */
  subscribe(member: Member, subscription: Subscription): void {
    const [before, { key, text }] = [member.subscription, subscription];
    if (this.#subscriptions.get(key)?.text !== text) this.#changed.add(`s${key}`);
    this.#subscriptions.set(key, subscription);
    member.subscription = key;
    this.touch(member);
    this.#dropUnused(before);
  }

  #dropUnused(key: string): void {
    for (const { subscription } of this.#members.values()) if (subscription === key) return;
    this.#subscriptions.delete(key);
    this.#changed.add(`s${key}`);
  }

  /** Gives the member a partition, unless somebody holds it. */
  grant(member: Member, partition: number): void {
    if (this.#held.has(partition)) return;
    this.#held.add(partition);
    member.assigned.set(partition, member.epoch);
    member.isTold = false;
    this.touch(member);
  }

  revoke(member: Member, partition: number, now: number): void {
    member.revoking.set(partition, member.assigned.get(partition)!);
    member.assigned.delete(partition);
    member.revokingSince = now;
    member.isTold = false;
    this.touch(member);
  }

  /** Frees what the member has given up. */
  release(member: Member): void {
    if (member.revoking.size === 0) return;
    for (const partition of member.revoking.keys()) this.#held.delete(partition);
    member.revoking.clear();
    this.touch(member);
  }

  /** Marks the member's row as changed. */
  touch({ profile }: Member): void {
    this.#changed.add(`m${profile.member}`);
    this.#size = null;
  }

  takeChanges(): (readonly [key: string, text: string | null])[] {
    const rows = Array.from(this.#changed, (key) => {
      const name = key.slice(1);
      const text = key.startsWith('s') ? this.#subscriptions.get(name)?.text : rowOf(this.#members.get(name));
      return [key, text ?? null] as const;
    });
    this.#changed.clear();
    return rows;
  }

  get size(): Size {
    return (this.#size ??= this.#measure(this.#entries()));
  }

  sizeWith(added: Entry, replaced: Member | undefined): Size {
    return this.#measure([...this.#entries(replaced), added]);
  }

  #entries(without?: Member): Entry[] {
    const members = [...this.#members.values()].filter((member) => member !== without);
    return members.map((member) => [member.profile, this.subscriptionOf(member)]);
  }

  #measure(entries: readonly Entry[]): Size {
    const subscriptions = [...new Map(entries.map(([, one]) => [one.key, one])).values()];
    const counts = countsOf(subscriptions);
    const partitions = sum(counts.values());
    const unwanted = [...this.#held].filter((partition) => !counts.has(topicOf(partition)));
    const bytes = sum([
      // The id is in the key too, and a description has the wish of each member.
      ...entries.map(([profile, { wishBytes }]) => memberBytes + 2 * storedBytes(profile) + wishBytes),
      ...subscriptions.map(({ topicsBytes }) => topicsBytes),
      (partitions + unwanted.length) * partitionBytes,
    ]);
    return { members: entries.length, partitions, bytes };
  }
}

export const sum = (numbers: Iterable<number>): number => [...numbers].reduce((all, one) => all + one, 0);

export const heldBy = ({ assigned, revoking }: Member): number[] => [...assigned.keys(), ...revoking.keys()];

function rowOf(member: Member | undefined): string | undefined {
  if (member === undefined) return undefined;
  const { profile, subscription, epoch, knownEpoch, isAway } = member;
  const [assigned, revoking] = [[...member.assigned], [...member.revoking]];
  return JSON.stringify({ profile, subscription, epoch, knownEpoch, isAway, assigned, revoking });
}
