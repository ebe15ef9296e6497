// Drives all groups of one node: one timer, one log, one set of peers.
//
// A turn: sockets and disk completions step raft cores and gather commands; at its end `#flush` seals batches, takes every `Ready`, gives
// all groups' writes to the log as one, sends messages while the disk works, and applies what is committed.
//
// State owned: turns, the timer, writes in flight. The parts (`parts.ts`) come from `wiring.ts`. The host sees the world through ports, log and
// transport alone.
// Invariant: no message is handed to the transport before the write that it depends on: the cores hold those back until `persisted`.

import type { Ready } from '#raft-ts';
import type { Backups, Restores } from '../backup/api.ts';
import type { DeadLetterCounts } from '../leading/outbox-driver.ts';
import { LogError } from '../log/index.ts';
import type { EntryData, GroupWrite, RecoveredGroup } from '../log/types.ts';
import { isVolatileGroup } from '../machine/groups.ts';
import { isUpgradeHeld } from '../machine/metadata/upgrade-hold.ts';
import type { MetadataMachine } from '../machine/metadata.ts';
import type { MetadataCommand } from '../machine/metadata-types.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import type { MetadataLease } from '../metadata-lease/metadata-lease.ts';
import type { NodeLog } from '../node-log.ts';
import type { ClusterOptions, HostEvents } from '../options.ts';
import type { LocalOrigin } from '../origin/origin.ts';
import type { Room } from '../peers/disk-space.ts';
import { isWithoutRoom, type Ports, type Timer } from '../ports.ts';
import type { Questions } from '../questions/questions.ts';
import type { Feeds } from '../remote-reads/feeds.ts';
import { livenessOf } from '../replica/liveness.ts';
import type { Replica, Turn } from '../replica/replica.ts';
import { restoreMachine } from '../replica/restore.ts';
import type { StreamService } from '../streams/stream-service.ts';
import type { HostContext, Parts } from './parts.ts';
import type { Traffic } from './traffic.ts';
import { createParts } from './wiring.ts';

/** Rounds of work per turn: a step in one group may give another group work in the same turn. */
const roundsPerTurn = 4;
const catchUpPollMilliseconds = 10;
const collectMilliseconds = 1_000;

interface GatheredWrite {
  readonly group: Replica;
  readonly write: GroupWrite;
  readonly sequence: number;
}

export class Host {
  readonly metadata: MetadataMachine;
  /** The shards that have a replica here. */
  readonly shards: ReadonlyMap<number, ShardMachine>;
  /** All groups that have a replica here. */
  readonly groups: ReadonlyMap<number, Replica>;
  /** Replicas that have not caught up since the start. */
  readonly catchingUp = new Set<Replica>();
  readonly origin: LocalOrigin;
  /** Groups that sessions read, from a replica here or on another node. */
  readonly feeds: Feeds;
  readonly questions: Questions;
  readonly lease: MetadataLease;
  readonly room: Room;
  readonly traffic: Traffic;
  readonly streams: StreamService;
  /** The machines of groups with queues or streams. */
  readonly holders: Parts['replicas']['holders'];
  readonly #options: ClusterOptions;
  readonly #ports: Ports;
  readonly #log: NodeLog;
  readonly #events: HostEvents;
  readonly #parts: Parts;
  readonly #damaged: readonly RecoveredGroup[];
  readonly #dirtyGroups = new Set<Replica>();
  /** The start time of each write in flight, oldest first. */
  readonly #writesInFlight: { readonly since: number }[] = [];
  #scheduled = false;
  /** What one turn of the event loop may apply. Refilled only after a pause, however many flushes the turn has. */
  readonly #turn: Turn;
  #timer: Timer | null = null;
  #ticks = 0;
  #collecting = false;
  #isScrubTold = false;
  #stopped = false;

  constructor(context: HostContext) {
    const { options, ports, log, events, recovered, recoveredStreams } = context;
    this.#options = options;
    this.#ports = ports;
    this.#log = log;
    this.#events = events;
    this.#turn = { budget: options.limits.applyBytesPerTurn, usedUpBy: null };
    this.#damaged = [...recovered, ...recoveredStreams].filter(({ damage }) => damage.length > 0);
    this.#parts = createParts(context, {
      turn: this.#turn,
      dirty: (group) => this.#dirty(group),
      dropped: (group) => this.#dirtyGroups.delete(group),
      schedule: () => this.#schedule(),
      collect: () => this.#collect(),
    });
    const { replicas, origin, feeds, questions, lease, room, traffic, streams } = this.#parts;
    this.metadata = replicas.metadata;
    this.shards = replicas.shards;
    this.groups = replicas.groups;
    this.origin = origin;
    this.feeds = feeds;
    this.questions = questions;
    this.lease = lease;
    this.room = room;
    this.traffic = traffic;
    this.streams = streams;
    this.holders = replicas.holders;
  }

  /** Calls `done` once the metadata can place what this command declares, or refuses it. */
  whenPlaceable(command: MetadataCommand, done: () => void): void {
    this.#parts.firstStreamGroups.whenPlaceable(command, done);
  }

  get backups(): Backups {
    return this.#parts.backups;
  }
  get restores(): Restores {
    return this.#parts.restores;
  }

  get deadLetters(): DeadLetterCounts {
    return this.#parts.outbox.deadLetters;
  }

  /** Elections this node started, and elections it won, since its process began. */
  get elections(): { readonly begun: number; readonly won: number } {
    return this.#parts.leadership.elections;
  }

  /** The connection to this node is open. */
  isUp(node: number): boolean {
    return this.#parts.mail.isUp(node);
  }
  /** Why this node refuses the certificate of another one; null: it does not. */
  certificateProblem(node: number): string | null {
    return this.#parts.mail.certificateProblem(node);
  }
  /** Frames reach this node, over its connection or through a relay. */
  reaches(node: number): boolean {
    return this.#parts.mail.reaches(node);
  }
  /** True for a node that cannot be reached or has announced that it stops. */
  isInDoubt(node: number): boolean {
    return !this.#parts.mail.reaches(node) || this.#parts.peers.get(node)?.leaving === true;
  }
  silentMilliseconds(node: number): number {
    return this.#parts.peers.silentMilliseconds(node);
  }
  isolate(on: boolean): void {
    // What a rescued node decides alone must reach no other node.
    if (!on && this.#options.isRescue === true) return;
    this.#parts.mail.isolate(on);
    this.#events.log(
      'warn',
      on
        ? 'this node is isolated from all other nodes on purpose, either to simulate a network partition or because it is in rescue mode (cluster.rescue)'
        : 'no longer isolated from the other nodes',
      {},
    );
  }
  /** The address (host:port) at which this node calls the other one; '' if unknown. */
  addressOf(node: number): string {
    return this.#parts.neighbours.addressOf(node);
  }
  /** The node that leads a group, which need not have a replica here; 0 if unknown. */
  leaderOf(group: number): number {
    return this.#parts.leaders.leaderOf(group);
  }

  /** Loads the machines' snapshots, listens, dials and starts the timer. */
  async start(): Promise<void> {
    for (const { group, damage } of this.#damaged)
      this.groups.get(group)?.halt(new LogError('corrupt', `the replica is damaged: ${damage.join('; ')}`));
    // A volatile group has no snapshot, and may have begun to apply while others are being loaded.
    for (const group of this.groups.values()) {
      if (group.appliedIndex > 0 && !isVolatileGroup(group.id)) await this.#restore(group);
    }
    this.#parts.replicas.sync();
    this.origin.watch();
    this.#parts.neighbours.sync();
    if (this.#options.isRescue === true) this.isolate(true);
    await this.#parts.mail.start();
    this.#armTimer();
    for (const group of this.groups.values()) {
      const { voters, outgoing } = group.raft.status().configuration;
      const isAlone = outgoing.length === 0 && voters.length === 1 && voters[0] === this.#options.node;
      if (isAlone && group.halted === null) group.raft.campaign();
      this.#dirty(group);
    }
  }

  /**
   * Resolves once every working replica here has a leader and has applied all entries that it knew to be committed, or after a time limit. Never
   * resolves if the node stops first. The other replicas stay in `catchingUp`.
   */
  caughtUp(): Promise<void> {
    const { clock } = this.#ports;
    const until = clock.now() + this.#options.limits.catchUpMilliseconds;
    const behind = this.catchingUp;
    for (const group of this.groups.values()) if (!isVolatileGroup(group.id)) behind.add(group);
    return new Promise((resolve) => {
      const look = () => {
        if (this.#stopped) return;
        for (const group of behind)
          if (this.groups.get(group.id) !== group || group.halted !== null || group.isLearning || group.hasCaughtUp)
            behind.delete(group);
        // Changes that need a later machine version are refused until that version is in force. During a hold that takes hours.
        const { metadata } = this;
        const isRaising = metadata.knownVersion > metadata.machineVersion && !isUpgradeHeld(metadata);
        const isDone = (behind.size === 0 && !isRaising) || clock.now() >= until;
        if (isDone) resolve();
        if (!isDone || behind.size > 0) clock.after(catchUpPollMilliseconds, look);
      };
      look();
    });
  }

  /** This node serves clients from now on. */
  serves(): void {
    this.#parts.leadership.serves();
  }

  /** Halts the group if its state is missing, damaged or not understood. The other groups continue, and this one can be rebuilt. */
  async #restore(group: Replica): Promise<void> {
    const problem = await restoreMachine(this.#log, group.id, group.machine, group.appliedIndex);
    if (problem !== null) group.halt(problem);
  }

  /** Why a damaged replica is not being rebuilt yet; null if nothing holds it up. */
  waitsFor(group: number): string | null {
    return this.#parts.rebuilds.waitsFor(group);
  }
  /** Other nodes that report their replica of this group as damaged. */
  damagedOn(group: number): number[] {
    const damaged = [...this.#parts.peers.all()].filter(({ status }) => status?.damaged.includes(group) === true);
    return damaged.map(({ node }) => node).sort((a, b) => a - b);
  }

  /** Rebuilds this node's replica of a group from its peers. Resolves with null once it has begun to catch up, else with the reason why it cannot. */
  rebuild(group: number): Promise<string | null> {
    return this.#parts.rebuilds.rebuild(group);
  }

  /** Tells the other nodes that this node stops, and hands its leaderships to nodes that stay and take them in time. */
  handOver(): Promise<void> {
    return this.#parts.leadership.handOver(() => {
      for (const { node } of this.#parts.peers.all()) this.#parts.mail.tellLeaving(node);
    });
  }

  get isDrained(): boolean {
    return this.#parts.leadership.isDrained;
  }

  /** On: hands leaderships to other nodes, and takes none as long as others can lead. Off: takes its share again. */
  drain(on: boolean): void {
    const { leadership, mail } = this.#parts;
    if (leadership.isDrained === on) return;
    leadership.isDrained = on;
    // Tell the other nodes first, so that they hand no leadership back to this one.
    mail.statusChanged();
    leadership.balance();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.streams.stop();
    await this.#parts.mail.close();
    await this.#log.close();
  }

  // ---- turns ----

  #dirty(group: Replica): void {
    this.#dirtyGroups.add(group);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#ports.clock.soon(() => this.#flush());
  }

  get clock(): Ports['clock'] {
    return this.#ports.clock;
  }

  get #isDirty(): boolean {
    const { outbox, selection } = this.#parts;
    return this.origin.isDirty || outbox.isDirty || selection.isDirty || this.#dirtyGroups.size > 0;
  }

  #flush(): void {
    if (this.#stopped) return;
    for (let round = 0; round < roundsPerTurn && this.#isDirty; round++) {
      if (this.#parts.outbox.isDirty) this.#parts.outbox.flush();
      if (this.#parts.selection.isDirty) this.#parts.selection.flush();
      if (this.origin.isDirty) this.origin.flush();
      const groups = [...this.#dirtyGroups];
      this.#dirtyGroups.clear();
      this.#advance(groups);
    }
    this.room.count();
    this.feeds.turnEnded();
    this.#parts.mail.flush();
    this.origin.turnEnded();
    if (this.#turn.budget <= 0) return this.#pauseApplying();
    this.#scheduled = false;
    if (this.#isDirty) this.#schedule();
  }

  /** Ends applying for this turn: sockets and timers come first, then the groups that got no share of the budget. */
  #pauseApplying(): void {
    this.#ports.clock.nextTurn(() => {
      const { usedUpBy } = this.#turn;
      this.#turn.budget = this.#options.limits.applyBytesPerTurn;
      this.#turn.usedUpBy = null;
      if (usedUpBy !== null && this.#dirtyGroups.delete(usedUpBy)) this.#dirtyGroups.add(usedUpBy);
      this.#flush();
    });
  }

  /** One `Ready` of each group: all writes as one, then messages, then applying. */
  #advance(groups: readonly Replica[]): void {
    const readies: { readonly group: Replica; readonly ready: Ready<EntryData> }[] = [];
    const durable: GatheredWrite[] = [];
    const volatile: GatheredWrite[] = [];
    const streams: GatheredWrite[] = [];
    for (const group of groups) {
      if (!group.hasReady()) {
        group.apply();
        continue;
      }
      const { ready, write } = group.takeReady();
      readies.push({ group, ready });
      if (write === null) continue;
      const isApart = this.#log.isApart(group.id);
      const gathered = isVolatileGroup(group.id) ? volatile : isApart ? streams : durable;
      gathered.push({ group, write, sequence: ready.write!.sequence });
    }
    // Separate writes: a volatile one is done at once, and must not wait for the disk.
    this.#append(volatile);
    this.#append(durable);
    this.#append(streams);
    for (const { ready } of readies) for (const message of ready.messages) this.#parts.mail.send(message);
    for (const { group, ready } of readies) group.finishReady(ready);
  }

  #append(gathered: readonly GatheredWrite[]): void {
    if (gathered.length === 0) return;
    const inFlight = { since: this.#ports.clock.now() };
    this.#writesInFlight.push(inFlight);
    const writes = gathered.map(({ write }) => write);
    this.#log.append(writes, () => {
      this.#writesInFlight.splice(this.#writesInFlight.indexOf(inFlight), 1);
      for (const { group, sequence } of gathered) group.persisted(sequence);
    });
  }

  // ---- the timer ----

  /** A late tick counts as one, and runs after the sockets were read, so a pause of this process alone never starts an election. */
  #armTimer(): void {
    const { clock } = this.#ports;
    this.#timer = clock.after(this.#options.limits.tickMilliseconds, () => {
      clock.soon(() => {
        if (this.#stopped) return;
        this.#tick();
        this.#armTimer();
      });
    });
  }

  #tick(): void {
    const { limits } = this.#options;
    const { clock } = this.#ports;
    this.#ticks++;
    this.#parts.time.tick(clock.now(), clock.wall());
    for (const group of this.groups.values()) {
      group.tick();
      this.#parts.batches.tick(group);
      this.#parts.outbox.tick(group);
      this.#parts.transactions.drive(group);
    }
    this.#parts.duties.tick();
    this.#parts.selection.tick();
    this.traffic.tick();
    this.origin.tick();
    this.feeds.tick();
    this.questions.tick();
    this.streams.tick();
    this.#parts.mail.tick();
    this.lease.tick();
    this.room.tick();
    this.#checkDisk();
    const every = (milliseconds: number) =>
      this.#ticks % Math.max(1, Math.round(milliseconds / limits.tickMilliseconds)) === 0;
    if (every(limits.balanceMilliseconds)) {
      this.#parts.rebuilds.tick();
      this.#parts.leadership.balance();
      this.#parts.duties.drive();
      this.#parts.policySweep.drive();
      this.#parts.deadLetterLists.drive();
      this.#parts.replicas.sync();
      this.#parts.members.drive();
      this.#parts.selfDescription.drive();
      this.#parts.neighbours.tick();
      this.#parts.streams.drive();
      this.#parts.copies.drive();
    }
    if (every(collectMilliseconds)) this.#collect();
    if (every(1_000)) this.#scrub();
  }

  #scrub(): void {
    this.#log.scrub();
    if (this.#isScrubTold) return;
    const { scrubsDisk } = this.#log.status();
    this.#isScrubTold = scrubsDisk !== null;
    if (scrubsDisk === false)
      this.#events.log(
        'info',
        'the file system does not support direct I/O; corruption checks read through the page cache',
        {},
      );
  }

  /**
   * A leader whose disk does not answer would stay in office by its heartbeats, and its sessions would hear nothing new. So it first gives up its
   * leaderships, later its sessions.
   */
  #checkDisk(): void {
    const oldest = this.#writesInFlight[0];
    if (oldest === undefined) return this.origin.diskAnswers();
    const { diskStallMilliseconds, nodeDeadMilliseconds } = this.#options.limits;
    const stalled = this.#ports.clock.now() - oldest.since;
    if (stalled >= diskStallMilliseconds)
      this.#parts.leadership.resign('the disk is not responding; giving up leadership');
    if (stalled >= nodeDeadMilliseconds) this.origin.diskHangs();
  }

  #collect(): void {
    if (this.#collecting) return;
    this.#collecting = true;
    this.#log.roomChanged(this.room.own === 'ok', !this.room.refusesStreams);
    // An idle group keeps whole entries for slow followers; without this they would keep old files for ever.
    for (const group of this.groups.values()) group.compact();
    const live = livenessOf(this.groups, (group) => this.#parts.copies.keptTo(group));
    this.#log.collect(live).then(
      () => {
        this.#collecting = false;
        // If the disk has no room for the rewritten files, compaction is retried later: nothing depends on it.
        this.#log.compact(live).catch((error: NodeJS.ErrnoException) => {
          if (isWithoutRoom(error))
            this.#events.log('warn', 'not enough disk space to compact log files', { error: error.message });
          else this.#log.onFatal(error);
        });
      },
      (error: Error) => this.#log.onFatal(error),
    );
  }
}
