// One group of the consumer protocol (KIP-848), on the node that coordinates it. The node divides the partitions, and each member steps towards its
// target alone, in its heartbeats:
//
//   the group's epoch rises ──► the member is told what to give up ──► it has done so: it gets that epoch ──► it gets new partitions as others free them
//
// State owned: the roster, the group's epoch, and the targets in that epoch.
//
// Invariants: no two members hold one partition. A member frees partitions only as its epoch rises, which refuses its late commits for them. No heartbeat is
// answered before all that the answer rests on is stored.

import type { GroupMember } from '../../../../broker/consumer-groups/api.ts';
import { ErrorCode } from '../../errors.ts';
import type { Committer, GroupContext, MemberName } from '../api.ts';
import { ofConsumers } from '../assignment.ts';
import { assignors } from './assignors.ts';
import { numberOf, topicOf } from './partitions.ts';
import { type Entry, heldBy, type Member, type Profile, Roster, sum } from './roster.ts';
import { countsOf, type Lookup, Subscription, type Wish } from './subscription.ts';

/** The epochs by which a member joins, leaves, and leaves until its restart. */
export const Epoch = { join: 0, leave: -1, away: -2 } as const;
/** A member that waits for the partitions of others asks this often. librdkafka allows an answer no more time than its interval. */
const waitingMilliseconds = 1_000;

export interface ConsumerContext extends GroupContext {
  /** The sum of `bytes` of the groups of this process. */
  totalBytes(): number;
}

/** A heartbeat. Null, and −1 for the time: as before. */
export interface Beat extends Profile {
  readonly epoch: number;
  readonly user: string;
  readonly names: readonly string[] | null;
  readonly pattern: string | null;
  readonly owned: ReadonlySet<number> | null;
}

export interface Refused {
  readonly error: ErrorCode;
  readonly message: string;
  /** For the node's log. */
  readonly warning?: string;
}

export interface Told extends Pick<Refused, 'warning'> {
  readonly member: string;
  readonly epoch: number;
  readonly intervalMilliseconds: number;
  /** Null: as before. */
  readonly assignment: readonly number[] | null;
}

export const unknownMember: Refused = {
  error: ErrorCode.unknownMemberId,
  message: 'the member is not in the group, or its partitions have been reassigned: rejoin the group',
};

/** Clients ask again after this error, and show nothing. */
export const toldToWait = (message: string): Refused => ({
  error: ErrorCode.coordinatorLoadInProgress,
  message,
  warning: message,
});

export class ConsumerGroup {
  readonly type = 'consumer';
  readonly protocolType = ofConsumers;
  /** The group's epoch. The first member makes it 2 or more. */
  generation: number;
  readonly #context: ConsumerContext;
  readonly #roster: Roster;
  /** Null: they are computed at their next use. */
  #targets: ReadonlyMap<Member, ReadonlySet<number>> | null = null;
  /** The last save. Null: one is due, because another coordinator may have changed the group. */
  #saved: Promise<ErrorCode> | null = null;

  constructor(context: ConsumerContext, generation: number, rows: Iterable<readonly [string, string]> = []) {
    this.#context = context;
    this.#roster = new Roster(rows, context.now());
    this.generation = Math.max(1, generation);
    const members = this.#members();
    const partitions = sum(countsOf(this.#roster.subscriptions()).values());
    const isAtRest =
      members.every(({ epoch }) => epoch === this.generation) &&
      sum(members.map(({ assigned }) => assigned.size)) === partitions;
    // Targets are not stored, and new ones may differ from those of the last coordinator.
    if (isAtRest) this.#targets = new Map(members.map((member) => [member, new Set(member.assigned.keys())]));
    else this.#rebalance();
  }

  get bytes(): number {
    return this.#roster.size.bytes;
  }

  get isIdle(): boolean {
    return this.#roster.members.size === 0;
  }

  get phase(): 'Empty' | 'Reconciling' | 'Stable' {
    if (this.isIdle) return 'Empty';
    return this.#members().every((member) => !member.isAway && this.#isAtTarget(member)) ? 'Stable' : 'Reconciling';
  }

  /** The one that most members ask for. */
  get assignor(): string {
    const votes = (name: string) => this.#members().filter(({ profile }) => profile.assignor === name).length;
    return [...assignors.keys()].reduce((best, name) => (votes(name) > votes(best) ? name : best));
  }

  describe() {
    return this.#members().map((member) => ({
      ...member.profile,
      epoch: member.isAway ? Epoch.away : member.epoch,
      wish: this.#roster.subscriptionOf(member).wish,
      held: heldBy(member),
      target: this.#targetOf(member),
    }));
  }

  readers(): GroupMember[] {
    return this.#members().map((member) => {
      const [{ member: id, clientId: client, host }, { topics }] = [
        member.profile,
        this.#roster.subscriptionOf(member),
      ];
      const known = heldBy(member)
        .filter((one) => topics.has(topicOf(one)))
        .sort((a, b) => a - b);
      return { id, client, host, partitions: known.map((one) => [topics.get(topicOf(one))![1], numberOf(one)]) };
    });
  }

  subscribedTopics(): ReadonlySet<string> {
    const all = [...this.#roster.subscriptions()];
    return new Set(
      all.flatMap(({ wish, topics }) => [...wish.names, ...Array.from(topics.values(), ([, name]) => name)]),
    );
  }

  // ---- heartbeats

  /** What must be looked up before this heartbeat; null: nothing. `version`: as in `Lookup`. */
  dueLookup(beat: Beat, version: string): Wish | null {
    if (beat.epoch === Epoch.join) return wishOf(beat);
    const member = this.#roster.members.get(beat.member);
    if (member === undefined || beat.epoch < Epoch.join) return null;
    const known = this.#roster.subscriptionOf(member);
    const isSame = known.wish.user === beat.user && beat.names === null && beat.pattern === null;
    return isSame && !known.isStale(version, this.#context.now()) ? null : wishOf(beat, known.wish);
  }

  /** Renews the session of a member whose heartbeat has to wait. */
  noteWaiting({ member: id }: Beat): void {
    const member = this.#roster.members.get(id);
    if (member?.isAway === false) member.heardAt = this.#context.now();
  }

  /** True if a heartbeat without a lookup needs neither the assignor nor the group's size. */
  isQuick(beat: Beat): boolean {
    const profile = this.#roster.members.get(beat.member)?.profile;
    if (profile === undefined || beat.epoch < Epoch.join) return true;
    return this.#targets !== null && isSameProfile(profileOf(beat, profile), profile);
  }

  /** `lookup`: of what `dueLookup` has returned. */
  async heartbeat(beat: Beat, lookup: Lookup | null): Promise<Told | Refused> {
    const answer = this.#answer(beat, lookup);
    // Another node may have taken over, and have given the member its epoch. A save finds that out.
    if ('error' in answer && beat.epoch > Epoch.join && !this.isIdle) this.#saved = null;
    const error = await this.#save();
    if (error === ErrorCode.none) return answer;
    const isFull = error === ErrorCode.groupMaxSizeReached;
    return {
      error,
      message: isFull ? 'there are too many groups: delete unused groups' : 'the group could not be stored',
    };
  }

  #answer(beat: Beat, lookup: Lookup | null): Told | Refused {
    const known = beat.epoch === Epoch.join ? this.#returning(beat) : this.#sender(beat);
    if (known !== undefined && 'error' in known) return known;
    if (beat.epoch < Epoch.join) return this.#depart(known!, beat.epoch);
    const member = this.#update(known, beat, lookup);
    if (!('error' in member)) return this.#tell(member, beat);
    // Beyond a limit the group goes on with the topics that it had. The empty version makes it look again: there may be room later.
    const kept = lookup && this.#roster.subscriptionWith(lookup.wish);
    const admitted = kept
      ? this.#update(known, beat, { wish: kept.wish, topics: [...kept.topics.values()], version: '' })
      : member;
    if ('error' in admitted) return admitted;
    return {
      ...this.#tell(admitted, beat),
      warning: `the group is not consuming new topics or partitions, because ${member.message}`,
    };
  }

  #tell(member: Member, beat: Beat): Told {
    member.heardAt = this.#context.now();
    this.#step(member, beat);
    // A client says everything again after it has missed an answer.
    const isWhole = beat.rebalanceMilliseconds >= 0 && beat.owned !== null && (beat.names ?? beat.pattern) !== null;
    const assignment = isWhole || !member.isTold ? [...member.assigned.keys()] : null;
    member.isTold = true;
    const { heartbeatMilliseconds: usual } = this.#context.limits;
    const isWaiting = member.assigned.size < this.#targetOf(member).size;
    const intervalMilliseconds = isWaiting ? Math.min(usual, waitingMilliseconds) : usual;
    return { member: member.profile.member, epoch: member.epoch, intervalMilliseconds, assignment };
  }

  /** The member whose place a joining client takes. Undefined: it is new. */
  #returning({ member: id, instance }: Beat): Member | Refused | undefined {
    const same = this.#roster.members.get(id);
    if (same !== undefined)
      return instance === null || same.profile.instance === instance
        ? same
        : { error: ErrorCode.invalidRequest, message: 'a member cannot change its group.instance.id' };
    const earlier = instance === null ? undefined : this.#roster.withInstance(instance);
    if (earlier === undefined || earlier.isAway) return earlier;
    const message = `the group.instance.id '${instance}' is in use by another consumer: choose a different id, or wait for that consumer's session timeout of ${this.#context.limits.sessionMilliseconds} ms`;
    return { error: ErrorCode.unreleasedInstanceId, message };
  }

  #sender(beat: Beat): Member | Refused {
    const member = this.#named(beat);
    if ('error' in member || beat.epoch < Epoch.join) return member;
    const { epoch, owned } = beat;
    const holds = (partition: number) => member.assigned.has(partition) || member.revoking.has(partition);
    const hasMissedAnswer =
      epoch >= member.knownEpoch && epoch < member.epoch && owned !== null && [...owned].every(holds);
    if (!member.isAway && (epoch === member.epoch || hasMissedAnswer)) return member;
    return {
      error: ErrorCode.fencedMemberEpoch,
      message: `epoch ${epoch} is not the member's current epoch: rejoin the group`,
    };
  }

  /** Tools name static members without their id. */
  #named({ member: id, instance }: MemberName): Member | Refused {
    const named = this.#roster.members.get(id);
    const member =
      instance === null || named?.profile.instance === instance ? named : this.#roster.withInstance(instance);
    if (member === undefined) return unknownMember;
    if (id === '' || member === named) return member;
    return {
      error: ErrorCode.fencedInstanceId,
      message: `the group.instance.id '${instance}' now belongs to another consumer`,
    };
  }

  /** Takes what a heartbeat says of its member. */
  #update(known: Member | undefined, beat: Beat, lookup: Lookup | null): Member | Refused {
    const [roster, now] = [this.#roster, this.#context.now()];
    const profile = profileOf(beat, known?.profile);
    const before = known && roster.subscriptionOf(known);
    const found = lookup === null ? before! : new Subscription(lookup);
    const subscription = found.text === before?.text ? before : found;
    if (lookup !== null) subscription.noteLookup(lookup.version, now);
    const isSame = subscription === before && isSameProfile(profile, known!.profile);
    if (isSame && !known!.isAway) return known!;
    const refused = this.#refusal([profile, subscription], known);
    if (refused !== null) return refused;
    if (subscription !== before || profile.assignor !== known!.profile.assignor) this.#rebalance();
    const epochs = { epoch: this.generation, knownEpoch: this.generation, isAway: false };
    const member =
      known ??
      roster.add({ profile, subscription: subscription.key, ...epochs, assigned: new Map(), revoking: new Map() }, now);
    member.isAway = false;
    roster.setProfile(member, profile);
    roster.subscribe(member, subscription);
    return member;
  }

  /** A group may be beyond a limit that was lowered, or after it has come from another node. So only growth is refused. */
  #refusal(added: Entry, replaced: Member | undefined): Refused | null {
    const [{ limits }, before, after] = [this.#context, this.#roster.size, this.#roster.sizeWith(added, replaced)];
    for (const unit of ['members', 'partitions', 'bytes'] as const) {
      const max = limits[`${unit}Max`];
      const message = `the group would have more than ${max} ${unit}: use several groups, or raise kafka.group.${unit}.max`;
      if (after[unit] > Math.max(max, before[unit])) return { error: ErrorCode.groupMaxSizeReached, message };
    }
    const growth = after.bytes - before.bytes;
    if (growth <= 0 || this.#context.totalBytes() + growth <= limits.totalBytesMax) return null;
    return toldToWait(
      `the consumer groups on this node would use more than ${limits.totalBytesMax} bytes: stop some consumers, or raise kafka.groups.bytes.max`,
    );
  }

  /** Brings a member as near to its target as the others allow. */
  #step(member: Member, { epoch, owned }: Beat): void {
    const [roster, target] = [this.#roster, this.#targetOf(member)];
    if (member.epoch < this.generation) {
      const isRevoking = () => [...member.revoking.keys()].some((partition) => owned?.has(partition) ?? true);
      if (isRevoking()) return;
      for (const partition of member.assigned.keys())
        if (!target.has(partition)) roster.revoke(member, partition, this.#context.now());
      if (isRevoking()) return;
      roster.release(member);
      member.knownEpoch = epoch === Epoch.join ? member.epoch : epoch;
      member.epoch = this.generation;
      roster.touch(member);
    }
    if (member.assigned.size < target.size) for (const partition of target) roster.grant(member, partition);
  }

  // ---- targets

  #rebalance(): void {
    this.generation++;
    this.#targets = null;
  }

  #targetOf(member: Member): ReadonlySet<number> {
    if (this.#targets === null) {
      // A static member keeps its place in the order when it restarts.
      const rank = ({ profile }: Member) => (profile.instance === null ? `m${profile.member}` : `i${profile.instance}`);
      const members = this.#members().sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
      const readers = members.map((one) => ({
        topics: this.#roster.subscriptionOf(one).topics,
        partitions: one.assigned.keys(),
      }));
      const shares = assignors.get(this.assignor)!(readers, countsOf(this.#roster.subscriptions()));
      this.#targets = new Map(members.map((one, at) => [one, new Set(shares[at])]));
    }
    return this.#targets.get(member)!;
  }

  #isAtTarget(member: Member): boolean {
    return member.epoch === this.generation && member.assigned.size === this.#targetOf(member).size;
  }

  // ---- members

  #members(): Member[] {
    return [...this.#roster.members.values()];
  }

  /** Returns the error of a commit, or `none`. An earlier epoch counts for partitions that the member has held ever since (KIP-1251). */
  commitProblem({ member: id, instance, generation: epoch, isTransactional, partitions }: Committer): ErrorCode {
    if (epoch < 0 && (this.isIdle || (isTransactional && id === '' && instance === null))) return ErrorCode.none;
    const member = this.#roster.members.get(id);
    if (member === undefined) return ErrorCode.unknownMemberId;
    const hasKept = (partition: number) =>
      (member.assigned.get(partition) ?? member.revoking.get(partition) ?? Number.POSITIVE_INFINITY) <= epoch;
    if (!member.isAway && (epoch === member.epoch || (epoch < member.epoch && partitions().every(hasKept))))
      return ErrorCode.none;
    return isTransactional ? ErrorCode.illegalGeneration : ErrorCode.staleMemberEpoch;
  }

  #depart(member: Member, epoch: number): Told {
    if (epoch === Epoch.away) {
      member.isAway = true;
      member.heardAt = this.#context.now();
      this.#roster.release(member);
      this.#roster.touch(member);
    } else this.#remove(member);
    return { member: member.profile.member, epoch, intervalMilliseconds: 0, assignment: null };
  }

  /** For tools that remove a member. */
  async leave(name: MemberName): Promise<ErrorCode> {
    const member = this.#named(name);
    if ('error' in member) return member.error;
    this.#remove(member);
    return this.#save();
  }

  #remove(member: Member): void {
    this.#roster.remove(member);
    this.#rebalance();
  }

  /** Call this a few times a second: removes members that are silent, or do not give up partitions in time. */
  tick(): void {
    const now = this.#context.now();
    const late = this.#members().filter(
      ({ heardAt, revoking, revokingSince, profile }) =>
        now - heardAt > this.#context.limits.sessionMilliseconds ||
        (revoking.size > 0 && now - revokingSince > profile.rebalanceMilliseconds),
    );
    for (const member of late) this.#remove(member);
    if (late.length > 0) void this.#save();
  }

  /** Resolves once the group is stored as it is now. */
  #save(): Promise<ErrorCode> {
    const [{ generation, protocolType, isIdle }, rows] = [this, this.#roster.takeChanges()];
    if (rows.length > 0 || (this.#saved === null && !isIdle))
      this.#saved = this.#context.save({ generation, protocolType, members: isIdle ? null : '', rows });
    return this.#saved ?? Promise.resolve(ErrorCode.none);
  }
}

export const wishOf = ({ user, names, pattern }: Beat, before?: Wish): Wish => ({
  user,
  names: [...(names ?? before?.names ?? [])].sort(),
  pattern: pattern ?? before?.pattern ?? '',
});

const isSameProfile = (a: Profile, b: Profile): boolean => JSON.stringify(a) === JSON.stringify(b);

const profileOf = (beat: Beat, known: Profile | undefined): Profile => ({
  member: beat.member,
  instance: known?.instance ?? beat.instance,
  rack: beat.rack ?? known?.rack ?? null,
  clientId: beat.clientId,
  host: beat.host,
  assignor: beat.epoch === Epoch.join ? beat.assignor : (beat.assignor ?? known!.assignor),
  rebalanceMilliseconds: beat.rebalanceMilliseconds < 0 ? known!.rebalanceMilliseconds : beat.rebalanceMilliseconds,
});
