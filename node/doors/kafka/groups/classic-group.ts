// One group of the classic protocol, on the node that coordinates it: who is a member, and who reads what.
//
//   Empty ──► PreparingRebalance: members join ──► CompletingRebalance: the leader's assignment is awaited, then stored ──► Stable
//                     ▲───────────────────────────────────────── a member comes, leaves, is silent for too long, or wants something else
//
// State owned: the members, their requests that wait for others, and when each counts as gone. An assignment is stored before its members hear of it, so that
// another node can continue as coordinator: it grants every member a fresh session, and nobody joins again.
//
// Invariants: each waiting request is answered once. Requests wait only while the group is preparing (joins) or completing (syncs).

import { createHash } from 'node:crypto';
import type { GroupMember } from '../../../broker/consumer-groups/api.ts';
import { ErrorCode } from '../errors.ts';
import type {
  Committer,
  DescribedMember,
  GroupContext,
  GroupPhase,
  Join,
  Joined,
  MemberName,
  Protocol,
  SavedGroup,
  Sync,
  Synced,
} from './api.ts';
import { isSameSubscription, noPartitions, ofConsumers, readAssignment, readSubscription } from './assignment.ts';
import { chooseProtocol, readMembers, type StoredMember, writeMembers } from './stored-members.ts';

const sessionMillisecondsMin = 6_000;
const sessionMillisecondsMax = 30 * 60_000;

interface Member extends StoredMember {
  member: string;
  sessionMilliseconds: number;
  rebalanceMilliseconds: number;
  wishes: string;
  metadata: Buffer;
  assignment: Buffer;
  /** Empty for a member that was taken over from another coordinator, until it joins again. */
  protocols: readonly Protocol[];
  /** The member counts as gone if it is silent until then. */
  deadline: number;
  joining: ((answer: Joined) => void) | null;
  syncing: ((answer: Synced) => void) | null;
}

const nothing = Buffer.alloc(0);
const refusedJoin = (error: ErrorCode, member: string): Joined => ({
  error,
  generation: -1,
  protocolType: null,
  protocol: null,
  leader: '',
  member,
  members: [],
});
const refusedSync = (error: ErrorCode): Synced => ({ error, protocolType: null, protocol: null, assignment: nothing });

export class ClassicGroup {
  readonly type = 'classic';
  phase: GroupPhase = 'Empty';
  generation: number;
  /** A group without members keeps that of its last ones. */
  protocolType: string;
  protocol = '';
  #leader = '';
  readonly #context: GroupContext;
  readonly #members = new Map<string, Member>();
  /** Ids that were given to clients which have not joined with them yet, and until when they count. */
  readonly #given = new Map<string, number>();
  /** While preparing or completing: when the group continues without those that are missing. */
  #deadline = 0;
  /** While preparing: not earlier than this. */
  #notBefore = 0;

  constructor(context: GroupContext, { generation, members, protocolType }: SavedGroup) {
    this.#context = context;
    // Earlier releases stored −1 for a group that never had members.
    this.generation = Math.max(0, generation);
    this.protocolType = protocolType;
    if (members === null) return;
    const stored = readMembers(members);
    this.phase = 'Stable';
    this.protocolType = stored.protocolType;
    this.protocol = stored.protocol;
    this.#leader = stored.leader;
    for (const member of stored.members) {
      const protocols = member.instance === null ? [] : [{ name: stored.protocol, metadata: member.metadata }];
      const deadline = context.now() + member.sessionMilliseconds;
      this.#members.set(member.member, { ...member, protocols, deadline, joining: null, syncing: null });
    }
  }

  get isIdle(): boolean {
    return this.phase === 'Empty' && this.#given.size === 0;
  }
  members(): DescribedMember[] {
    return [...this.#members.values()];
  }

  readers(): GroupMember[] {
    return this.members().map(({ member: id, clientId: client, host, assignment }) => ({
      ...{ id, client, host },
      partitions: readAssignment(assignment),
    }));
  }

  /** The topics that the members subscribe to. Null: a subscription cannot be read, or all together are too large to read at once. */
  subscribedTopics(): ReadonlySet<string> | null {
    const topics = new Set<string>();
    let bytes = 0;
    for (const { protocols, assignment } of this.#members.values()) {
      // The subscription of a member that was taken over is not stored, but each topic of the group is in some assignment.
      const subscription = protocols[0]?.metadata;
      bytes += (subscription ?? assignment).length;
      if (bytes > this.#context.limits.bytesMax) return null;
      const own =
        subscription === undefined
          ? readAssignment(assignment).map(([topic]) => topic)
          : readSubscription(subscription);
      if (own === null) return null;
      for (const topic of own) topics.add(topic);
    }
    return topics;
  }

  // ---- join

  join(request: Join, reply: (answer: Joined) => void): void {
    const { member: id, instance, sessionMilliseconds, protocolType, protocols, clientId } = request;
    const refuse = (error: ErrorCode, member = id) => reply(refusedJoin(error, member));
    if (sessionMilliseconds < sessionMillisecondsMin || sessionMilliseconds > sessionMillisecondsMax)
      return refuse(ErrorCode.invalidSessionTimeout);
    if (!this.#fits(id, protocolType, protocols)) return refuse(ErrorCode.inconsistentGroupProtocol);
    if ([...this.#members.keys()].every((other) => other === id)) this.protocolType = protocolType;
    const known = instance === null ? this.#members.get(id) : this.#instance(instance);
    if (id !== '') {
      if (known === undefined && !this.#given.delete(id)) return refuse(ErrorCode.unknownMemberId);
      if (known !== undefined && known.member !== id) return refuse(ErrorCode.fencedInstanceId);
      if (known === undefined) return this.#add(id, request, reply);
      return this.#rejoin(known, request, reply);
    }
    if (this.#members.size + this.#given.size >= this.#context.limits.membersMax && known === undefined)
      return refuse(ErrorCode.groupMaxSizeReached);
    const newId = this.#context.newId(instance ?? clientId);
    if (known !== undefined) return this.#replace(known, newId, request, reply);
    if (instance !== null || !request.learnsId) return this.#add(newId, request, reply);
    this.#given.set(newId, this.#context.now() + sessionMilliseconds);
    refuse(ErrorCode.memberIdRequired, newId);
  }

  /** True if the group can still agree on a protocol with this member. */
  #fits(id: string, protocolType: string, protocols: readonly Protocol[]): boolean {
    if (protocols.length === 0 || protocolType === '') return false;
    const others = [...this.#members.values()].filter(({ member }) => member !== id);
    if (others.length === 0) return true;
    return (
      protocolType === this.protocolType && chooseProtocol([protocols, ...others.map((one) => one.protocols)]) !== null
    );
  }

  #instance(instance: string): Member | undefined {
    for (const member of this.#members.values()) if (member.instance === instance) return member;
    return undefined;
  }

  #add(id: string, request: Join, reply: (answer: Joined) => void): void {
    const { instance, clientId, host } = request;
    const fresh = { member: id, instance, clientId, host, metadata: nothing, assignment: nothing, syncing: null };
    const member: Member = { ...fresh, ...this.#wishesOf(request), joining: null };
    this.#members.set(id, member);
    this.#awaitOthers(member, reply);
  }

  #wishesOf({ sessionMilliseconds, rebalanceMilliseconds, protocols }: Join) {
    const hash = createHash('sha256');
    for (const { name, metadata } of protocols) hash.update(`${name}\n${metadata.length}\n`).update(metadata);
    const deadline = this.#context.now() + sessionMilliseconds;
    const wishes = hash.digest('base64');
    return { sessionMilliseconds, rebalanceMilliseconds, protocols, deadline, wishes };
  }

  #rejoin(member: Member, request: Join, reply: (answer: Joined) => void): void {
    const before = member.wishes;
    Object.assign(member, this.#wishesOf(request));
    const isSame = member.wishes === before;
    // The member has not got the answer to its last request.
    if (isSame && this.phase === 'CompletingRebalance') return reply(this.#joined(member));
    const isLeader = member.member === this.#leader;
    if (isSame && this.phase === 'Stable' && !isLeader) return reply(this.#joined(member));
    this.#awaitOthers(member, reply);
  }

  /** A static member is back under a new id. It continues with its assignment, as long as that fits. */
  #replace(member: Member, id: string, request: Join, reply: (answer: Joined) => void): void {
    member.joining?.(refusedJoin(ErrorCode.fencedInstanceId, member.member));
    member.syncing?.(refusedSync(ErrorCode.fencedInstanceId));
    const old = member.member;
    this.#members.delete(old);
    Object.assign(member, this.#wishesOf(request), { member: id, joining: null, syncing: null });
    this.#members.set(id, member);
    const wasLeader = this.#leader === old;
    if (wasLeader) this.#leader = id;
    if (this.phase !== 'Stable' || !this.#keepsAssignment(member)) return this.#awaitOthers(member, reply);
    // A leader that read its own name here would assign anew.
    const answer = { ...this.#joined(member), leader: wasLeader ? old : this.#leader, members: [] };
    void this.#save().then((error) => reply(error === ErrorCode.none ? answer : refusedJoin(error, id)));
  }

  /** True if the group keeps its protocol, and a consumer its topics. The rest of a member's metadata differs after each restart. */
  #keepsAssignment({ protocols, metadata }: Member): boolean {
    if (this.#chooseProtocol() !== this.protocol) return false;
    return this.protocolType !== ofConsumers || isSameSubscription(metadata, this.#metadataIn(protocols));
  }

  #chooseProtocol(): string | null {
    return chooseProtocol(
      Array.from(this.#members.values(), ({ protocols }) => protocols),
      this.protocol,
    );
  }

  #metadataIn(protocols: readonly Protocol[]): Buffer {
    return protocols.find(({ name }) => name === this.protocol)?.metadata ?? nothing;
  }

  #awaitOthers(member: Member, reply: (answer: Joined) => void): void {
    member.joining?.(refusedJoin(ErrorCode.unknownMemberId, member.member));
    member.joining = reply;
    if (this.phase !== 'PreparingRebalance') this.#prepare();
    this.#deadline = Math.max(this.#deadline, this.#context.now() + member.rebalanceMilliseconds);
    this.#completeJoins();
  }

  /** Members hear of it by their next heartbeat. */
  #prepare(): void {
    const now = this.#context.now();
    this.#notBefore = this.phase === 'Empty' ? now + this.#context.limits.delayMilliseconds : now;
    this.phase = 'PreparingRebalance';
    this.#deadline = now;
    for (const member of this.#members.values()) {
      member.syncing?.(refusedSync(ErrorCode.rebalanceInProgress));
      member.syncing = null;
      this.#deadline = Math.max(this.#deadline, now + member.rebalanceMilliseconds);
    }
  }

  /** Begins the next generation, if nobody is missing or it has taken too long. */
  #completeJoins(): void {
    const now = this.#context.now();
    if (this.phase !== 'PreparingRebalance' || now < this.#notBefore) return;
    const isLate = now >= this.#deadline;
    const missing = [...this.#members.values()].filter(({ joining }) => joining === null);
    if ((missing.length > 0 || this.#given.size > 0) && !isLate) return;
    // Static members may be away for as long as their session.
    for (const { member, instance } of missing) if (instance === null) this.#members.delete(member);
    if (this.#members.size === 0) return this.#empty();
    const present = [...this.#members.values()].filter(({ joining }) => joining !== null);
    if (present.length === 0) return this.#wait();
    this.generation++;
    this.protocol = this.#chooseProtocol()!;
    if (!present.some(({ member }) => member === this.#leader)) this.#leader = present[0]!.member;
    this.phase = 'CompletingRebalance';
    this.#wait();
    for (const member of this.#members.values()) member.metadata = this.#metadataIn(member.protocols);
    for (const member of present) {
      const reply = member.joining!;
      member.joining = null;
      member.deadline = now + member.sessionMilliseconds;
      reply(this.#joined(member));
    }
  }

  #wait(): void {
    const longest = Math.max(...Array.from(this.#members.values(), (member) => member.rebalanceMilliseconds));
    this.#deadline = this.#context.now() + longest;
  }

  #joined({ member }: Member): Joined {
    const isLeader = member === this.#leader && this.phase === 'CompletingRebalance';
    const { generation, protocolType, protocol } = this;
    const members = isLeader ? [...this.#members.values()] : [];
    return { error: ErrorCode.none, generation, protocolType, protocol, leader: this.#leader, member, members };
  }

  #empty(): void {
    this.phase = 'Empty';
    this.generation++;
    this.protocol = this.#leader = '';
    void this.#save();
  }

  // ---- sync

  sync(request: Sync, reply: (answer: Synced) => void): void {
    const member = this.#present(request, request.generation);
    if (typeof member === 'number') return reply(refusedSync(member));
    const { protocolType, protocol } = request;
    if ((protocolType ?? this.protocolType) !== this.protocolType || (protocol ?? this.protocol) !== this.protocol)
      return reply(refusedSync(ErrorCode.inconsistentGroupProtocol));
    if (this.phase === 'PreparingRebalance') return reply(refusedSync(ErrorCode.rebalanceInProgress));
    member.deadline = this.#context.now() + member.sessionMilliseconds;
    if (this.phase === 'Stable') return reply(this.#synced(member));
    member.syncing?.(refusedSync(ErrorCode.unknownMemberId));
    member.syncing = reply;
    if (member.member !== this.#leader) return;
    const assigned = new Map(request.assignments.map((one) => [one.member, one.assignment]));
    for (const each of this.#members.values()) each.assignment = assigned.get(each.member) ?? nothing;
    const { generation } = this;
    void this.#save().then((error) => {
      const isSaved = error === ErrorCode.none;
      // Somebody may have joined meanwhile.
      if (this.generation !== generation || this.phase !== 'CompletingRebalance') return;
      if (isSaved) this.phase = 'Stable';
      for (const each of this.#members.values()) {
        each.syncing?.(isSaved ? this.#synced(each) : refusedSync(error));
        each.syncing = null;
        if (!isSaved) each.assignment = nothing;
      }
    });
  }

  #synced({ assignment }: Member): Synced {
    const { protocolType, protocol } = this;
    // Some consumers fail on an assignment without bytes.
    const whole = assignment.length === 0 && protocolType === ofConsumers ? noPartitions : assignment;
    return { error: ErrorCode.none, protocolType, protocol, assignment: whole };
  }

  /** Stores the group as it is. */
  #save(): Promise<ErrorCode> {
    const { generation, protocolType, protocol } = this;
    const members = [...this.#members.values()].map(
      ({ protocols: _, deadline: __, joining: ___, syncing: ____, ...stored }) => stored,
    );
    const text = members.length === 0 ? null : writeMembers({ protocolType, protocol, leader: this.#leader, members });
    return this.#context.save({ generation, members: text, protocolType: text === null ? protocolType : '' });
  }

  // ---- members

  /** The member with this name, or the error for a client that is none, or not in this generation. */
  #present({ member: id, instance }: MemberName, generation: number): Member | ErrorCode {
    const member = instance === null ? this.#members.get(id) : this.#instance(instance);
    if (member === undefined) return ErrorCode.unknownMemberId;
    if (member.member !== id) return ErrorCode.fencedInstanceId;
    return generation === this.generation ? member : ErrorCode.illegalGeneration;
  }

  heartbeat(name: MemberName, generation: number): ErrorCode {
    const member = this.#present(name, generation);
    if (typeof member === 'number') return member;
    member.deadline = this.#context.now() + member.sessionMilliseconds;
    return this.phase === 'PreparingRebalance' ? ErrorCode.rebalanceInProgress : ErrorCode.none;
  }

  /** Returns the error of a commit by this member, or `none`. A transaction needs no member, and can commit during a rebalance. */
  commitProblem({ generation, isTransactional, ...name }: Omit<Committer, 'partitions'>): ErrorCode {
    if (generation < 0 && this.phase === 'Empty') return ErrorCode.none;
    if (generation < 0 && name.member === '' && name.instance === null)
      return isTransactional ? ErrorCode.none : ErrorCode.unknownMemberId;
    const member = this.#present(name, generation);
    if (typeof member === 'number') return member;
    member.deadline = this.#context.now() + member.sessionMilliseconds;
    // Members commit as they let go of their partitions, but not before they know the new ones.
    return this.phase === 'CompletingRebalance' && !isTransactional ? ErrorCode.rebalanceInProgress : ErrorCode.none;
  }

  leave({ member: id, instance }: MemberName): ErrorCode {
    if (instance === null && this.#given.delete(id)) return ErrorCode.none;
    const member = instance === null ? this.#members.get(id) : this.#instance(instance);
    if (member === undefined) return ErrorCode.unknownMemberId;
    // Tools name static members without their id.
    if (id !== '' && member.member !== id) return ErrorCode.fencedInstanceId;
    this.#remove(member);
    return ErrorCode.none;
  }

  #remove(member: Member): void {
    this.#members.delete(member.member);
    member.joining?.(refusedJoin(ErrorCode.unknownMemberId, member.member));
    member.syncing?.(refusedSync(ErrorCode.unknownMemberId));
    if (this.#members.size === 0) return this.#empty();
    if (this.phase !== 'PreparingRebalance') this.#prepare();
    this.#completeJoins();
  }

  /** Call this a few times a second: removes silent members, and continues without those that are late. */
  tick(): void {
    const now = this.#context.now();
    for (const [id, until] of this.#given) if (until < now) this.#given.delete(id);
    for (const member of [...this.#members.values()])
      if (member.deadline < now && member.joining === null && member.syncing === null) this.#remove(member);
    if (this.phase === 'PreparingRebalance') this.#completeJoins();
    // The leader has not said who reads what.
    if (this.phase === 'CompletingRebalance' && now >= this.#deadline) this.#prepare();
  }

  /** This node does not coordinate the group any more: its clients look for the node that does. */
  dissolve(): void {
    for (const member of this.#members.values()) {
      member.joining?.(refusedJoin(ErrorCode.notCoordinator, member.member));
      member.syncing?.(refusedSync(ErrorCode.notCoordinator));
      member.joining = member.syncing = null;
    }
  }
}
