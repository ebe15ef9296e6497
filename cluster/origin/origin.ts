// This node as an origin of batches: its incarnation, its pipes, and the events that its sessions hear.
//
//   new → `open`: known to the metadata → serving → fenced by the other nodes → next incarnation, `open` again
//
// State owned: the incarnation, the pipes, callers waiting for `open`, the feed. Machines are only observed.
//
// Invariants: all pipes belong to the same incarnation. Sessions end before the pipes restart, so no session continues under an incarnation that it
// did not begin with. Callers waiting for `open` are kept when an incarnation ends.

import { TimeHistogram } from '../log/time-histogram.ts';
import { ResultCode } from '../machine/commands.ts';
import { isVolatileGroup, metadataGroup, nodeOfVolatileGroup, volatileGroupOf } from '../machine/groups.ts';
import type { Machine, PipeSink } from '../machine/machine.ts';
import { Refusal, refusalText } from '../machine/metadata/refusals.ts';
import type { MetadataMachine } from '../machine/metadata.ts';
import type { MetadataCommand } from '../machine/metadata-types.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import { latestVersion, machineVersions } from '../machine/versions.ts';
import type { MetadataLease } from '../metadata-lease/metadata-lease.ts';
import type { ClusterOptions, HostEvents } from '../options.ts';
import { addressInSettings } from '../peers/neighbours.ts';
import type { BatchReply } from '../peers/wire.ts';
import type { Clock } from '../ports.ts';
import type { Feed } from '../remote-reads/feed.ts';
import type { Feeds } from '../remote-reads/feeds.ts';
import type { Replica } from '../replica/replica.ts';
import { nodeOrigin, Pipe } from './pipe.ts';
import type { CommandReply, PipeHost } from './pipe-types.ts';

export interface OriginContext {
  readonly options: ClusterOptions;
  readonly clock: Clock;
  readonly metadata: MetadataMachine;
  /** The shards that have a replica here. */
  readonly shards: ReadonlyMap<number, ShardMachine>;
  readonly lease: Pick<MetadataLease, 'visibility' | 'whenVisible' | 'ended'>;
  readonly events: HostEvents;
  /** All groups that have a replica here. */
  readonly groups: ReadonlyMap<number, Replica>;
  readonly feeds: Pick<Feeds, 'remote' | 'questions'>;
  /** An incarnation has ended and this one begins: its volatile group replaces the earlier one's. */
  incarnationBegins(incarnation: number, ended: number): void;
  /** The functions of `PipeHost` that the origin cannot provide itself. */
  readonly pipeHost: Pick<PipeHost, 'isBusy' | 'hasSmallMessages' | 'isFull' | 'send'>;
  /** Asks for `flush` at the end of this turn. */
  schedule(): void;
}

export class LocalOrigin {
  /** Time from a batch's first publish to its confirm. */
  readonly confirmTimes = new TimeHistogram();
  /** Calls of `pipe`. */
  pipeUses = 0;
  readonly #context: OriginContext;
  /** Each pipe is made at its first use. */
  readonly #pipes = new Map<number, Pipe>();
  /** Machines here that this origin observes, by group. For all other groups, other nodes send the events. */
  readonly #heard = new Map<number, Machine>();
  /** Stands for all volatile groups that have ended: a request to one is answered "unknown" at the end of the turn. */
  readonly #gone: Pipe;
  #goneAsked = false;
  readonly #dirty = new Set<Pipe>();
  #incarnation: number;
  #feed: Feed | null = null;
  /** This incarnation was fenced, and the next one has not begun. */
  #ended = false;
  /** True from the end of an incarnation until a later one is open. */
  #rejoining = false;
  #diskHangs = false;
  /** Takes the next incarnation, whose number must be on disk first. Set while the disk hangs, called once it answers. */
  #nextIncarnation: (() => void) | null = null;
  /** Callers waiting for `open`. The request is repeated once the metadata answers, because the fate of the last one is unknown. */
  #unopened: (() => void)[] = [];

  constructor(incarnation: number, context: OriginContext) {
    this.#incarnation = incarnation;
    this.#context = context;
    this.#gone = this.#createGonePipe();
    this.watch();
  }

  get incarnation(): number {
    return this.#incarnation;
  }
  /** True between two incarnations. */
  get isRejoining(): boolean {
    return this.#rejoining;
  }
  /** Batches are waiting for `flush`. */
  get isDirty(): boolean {
    return this.#dirty.size > 0 || this.#goneAsked;
  }
  get sessions(): Feed | null {
    return this.#feed;
  }
  /** Requests of this node that are not applied yet: their bytes, and the age of the oldest. */
  get unapplied(): { readonly bytes: number; readonly milliseconds: number } {
    let [bytes, milliseconds] = [0, 0];
    for (const pipe of this.#pipes.values()) {
      bytes += pipe.unappliedBytes;
      milliseconds = Math.max(milliseconds, pipe.unappliedMilliseconds);
    }
    return { bytes, milliseconds };
  }

  /** The pipe to a group, which need not have a replica here. */
  pipe(group: number): Pipe {
    this.pipeUses++;
    return this.#pipes.get(group) ?? this.#newPipe(group);
  }

  #newPipe(group: number): Pipe {
    if (this.isGone(group)) return this.#gone;
    const pipe = this.#createPipe(group);
    this.#pipes.set(group, pipe);
    this.#listen(group);
    return pipe;
  }

  setFeed(feed: Feed): void {
    this.#feed = feed;
  }

  /** Observes the machines here under this incarnation. Called again after a machine's state was replaced. */
  watch(): void {
    this.#heard.clear();
    for (const group of this.#context.groups.keys()) this.#listen(group);
  }

  // ---- incarnations ----

  /** Registers this incarnation with the metadata. Calls `done` once it, or a later incarnation, may serve sessions. */
  open(done: () => void): void {
    const { options, events } = this.#context;
    const { node, nodeName: name, nodeUuid: uuid, contact } = options;
    const address = addressInSettings(options);
    const incarnation = this.#incarnation;
    // No node routes by this change, so `done` need not wait until it is visible everywhere.
    const command: MetadataCommand = {
      kind: 'openNode',
      node,
      name,
      uuid,
      incarnation,
      contact,
      machineVersion: latestVersion(options.machineVersions ?? machineVersions),
      ...(address === undefined ? {} : { address }),
    };
    this.pipe(metadataGroup).metadata(JSON.stringify(command), (result) => {
      const isOver = this.#ended || this.#incarnation !== incarnation;
      if (result === null || isOver) this.#unopened.push(done);
      else if (result.code === ResultCode.ok) done();
      else events.fatal(new Error(`node ${node} (${name}): ${refusalText(result.value)}`));
    });
  }

  /** Changes the metadata. Answers once no node routes by the state before the change. */
  change(command: MetadataCommand, reply: CommandReply, late?: CommandReply['late']): void {
    const { metadata, lease, options } = this.#context;
    const json = JSON.stringify(command);
    // A frame beyond the limit would end the node. The other half is for what shares the frame.
    if (Buffer.byteLength(json) > options.limits.transport.frameBytesMax / 2)
      return reply({ code: ResultCode.refused, value: Refusal.tooLarge, extra: 0 });
    const applied: CommandReply = (result) => {
      if (result === null) return reply(null);
      // The queue is looked at while the entry is being applied: by the time the change is visible, other clients may have used the queue.
      const isNew = command.kind === 'declareQueue' && metadata.isJustMade(result.value);
      const complete = isNew ? { ...result, extra: justMade } : result;
      const answer = (isVisible: boolean) => {
        reply(isVisible ? complete : null);
        if (!isVisible) late?.(complete);
      };
      // On success the entry is being applied, or a snapshot that contains it was installed. A refusal may depend on changes of other nodes, so those
      // must be visible first.
      if (result.code === ResultCode.ok) lease.visibility.when(metadata.appliedIndex, answer);
      else lease.whenVisible(answer);
    };
    this.pipe(metadataGroup).metadata(json, late === undefined ? applied : Object.assign(applied, { late }));
  }

  metadataFresh(): void {
    this.#feed?.metadataFresh();
  }
  metadataOverdue(): void {
    this.#feed?.metadataOverdue();
  }

  fenced(): void {
    this.#end('the cluster declared this node unreachable; closing its client connections');
  }

  /**
   * Sessions cannot do without two replicas: the metadata, by which they route, and the volatile group, which exists only here. Ends them if one of
   * these halts.
   */
  replicaHalted(group: number): void {
    // The lease ends even while this incarnation is ending: no session may route by metadata that is about to be emptied.
    if (group === metadataGroup) this.#context.lease.ended();
    if (group === metadataGroup)
      this.#end("this node's replica of the cluster metadata has halted after an error; closing client connections");
    if (group === volatileGroupOf(this.#id()))
      this.#end('the store for exclusive and non-durable queues on this node has halted; closing client connections');
  }

  /**
   * The disk has not answered for so long that clients are better off on another node. Sessions end, and the next incarnation waits until the disk
   * answers.
   */
  diskHangs(): void {
    this.#diskHangs = true;
    this.#end('the disk of this node is not responding; closing client connections');
  }

  diskAnswers(): void {
    this.#diskHangs = false;
    const next = this.#nextIncarnation;
    this.#nextIncarnation = null;
    next?.();
  }

  /** Ends all sessions, once per incarnation; this node continues under the next one. */
  #end(event: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#rejoining = true;
    const { options, clock, events, lease } = this.#context;
    lease.ended();
    events.log('error', event, { incarnation: this.#incarnation });
    clock.soon(() => {
      this.#feed?.fenced();
      const next = () => {
        options.nextIncarnation().then(
          (incarnation) => this.#rejoin(incarnation),
          (error: Error) => events.fatal(error),
        );
      };
      if (this.#diskHangs) this.#nextIncarnation = next;
      else next();
    });
  }

  #rejoin(incarnation: number): void {
    const ended = this.#incarnation;
    this.#incarnation = incarnation;
    this.#ended = false;
    this.#context.incarnationBegins(incarnation, ended);
    this.metadataApplied();
    for (const pipe of this.#pipes.values()) pipe.restart(nodeOrigin(this.#context.options.node, incarnation));
    this.watch();
    this.#context.feeds.remote.restart();
    this.open(() => {
      this.#rejoining = false;
    });
  }

  // ---- pipes ----

  /** Seals and sends the gathered batches. */
  flush(): void {
    const pipes = [...this.#dirty];
    this.#dirty.clear();
    for (const pipe of pipes) pipe.flush();
    if (!this.#goneAsked) return;
    this.#goneAsked = false;
    this.#gone.end();
  }

  /** The connections' lanes accept frames again. */
  sendAgain(): void {
    for (const pipe of this.#pipes.values()) this.#dirty.add(pipe);
    this.#context.schedule();
  }

  /**
   * A group's leader is now known or reachable by another way: sends it all batches that are not applied. False if there is no pipe to that group.
   */
  leaderLearned(group: number): boolean {
    const pipe = this.#pipes.get(group);
    pipe?.leaderChanged();
    return pipe !== undefined;
  }

  /** A leader did not append a batch of this node. */
  answered(reply: BatchReply): void {
    if (reply.answer !== 'fenced') this.#pipes.get(reply.group)?.answered(reply);
    else if (reply.incarnation === this.#incarnation) this.fenced();
  }

  tick(): void {
    for (const [group, pipe] of this.#pipes) {
      this.#listen(group);
      pipe.tick();
    }
    if (this.#unopened.length === 0 || this.#ended || this.pipe(metadataGroup).isStalled) return;
    const waiting = this.#unopened;
    this.#unopened = [];
    for (const done of waiting) this.open(done);
  }

  turnEnded(): void {
    this.#feed?.turnEnded();
  }

  #createPipe(group: number): Pipe {
    const { options, clock, metadata, events, pipeHost, schedule } = this.#context;
    const pipe: Pipe = new Pipe(group, nodeOrigin(options.node, this.#incarnation), options.limits.pipe, {
      now: () => clock.now(),
      ...pipeHost,
      metadataVersion: () => metadata.appliedIndex,
      confirming: (milliseconds) => this.confirmTimes.add(milliseconds),
      congestion: () => this.#feed?.congestionChanged(),
      refused: (refusing, sequence) => {
        events.log(
          'error',
          'a Raft group rejected a batch of commands from this node as malformed; closing client connections',
          { group: refusing, sequence },
        );
        this.fenced();
      },
      dirty: () => {
        this.#dirty.add(pipe);
        schedule();
      },
      after: (milliseconds, task) => clock.after(milliseconds, task),
    });
    return pipe;
  }

  #createGonePipe(): Pipe {
    const { options, clock, schedule } = this.#context;
    const limits = { ...options.limits.pipe, settleDelayMilliseconds: 0 };
    return new Pipe(goneGroup, nodeOrigin(options.node, 0), limits, {
      now: () => clock.now(),
      metadataVersion: () => 0,
      send: () => false,
      confirming: () => {},
      congestion: () => this.#feed?.congestionChanged(),
      refused: () => {},
      dirty: () => {
        this.#goneAsked = true;
        schedule();
      },
      isBusy: () => false,
      hasSmallMessages: () => false,
      isFull: () => false,
      after: () => {},
    });
  }

  // ---- events of the machines ----

  /** The replica's state was replaced, or it halted, or it became readable. */
  replicaChanged(group: Replica): void {
    const isHeard = group.isReadable && this.#heard.get(group.id) === group.machine;
    if (isHeard) this.#reconcile(group.id, group.machine);
    else this.#listen(group.id);
  }

  /** Observes the replica here if it is readable and no older than what sessions have seen; otherwise asks another node for the events. */
  #listen(group: number): void {
    if (this.isGone(group)) return;
    const { groups, feeds } = this.#context;
    const { remote } = feeds;
    const replica = groups.get(group);
    const machine = replica?.isReadable === true ? replica.machine : undefined;
    const heard = this.#heard.get(group);
    if (machine === heard && (heard !== undefined || remote.has(group))) return;
    const id = this.#id();
    if (heard !== undefined) {
      this.#heard.delete(group);
      heard.watch(id, null);
    }
    const seen = Math.max(remote.seen(group), heard?.appliedIndex ?? 0);
    if (machine === undefined || machine.appliedIndex < seen) return remote.want(group, seen);
    remote.leave(group);
    this.#heard.set(group, machine);
    machine.watch(id, this.#sink(group));
    this.#reconcile(group, machine);
  }

  /** Reads from the state the events that sessions have missed. */
  #reconcile(group: number, machine: Machine): void {
    const id = this.#id();
    if (machine.isFenced(id)) return this.fenced();
    machine.resume(id, (consumer) => this.#feed?.nextLease(group, consumer) ?? 0);
    this.pipe(group).applied(machine.lastSequence(id));
    const shard = this.#context.shards.get(group);
    if (shard !== undefined) this.#feed?.reconciled(group, (consumer) => shard.hasConsumer(id, consumer));
  }

  // ---- volatile groups

  /** The metadata has advanced: ends the pipes to dropped groups, and to volatile groups of incarnations that ended. */
  metadataApplied(): void {
    for (const group of this.#pipes.keys()) if (this.isGone(group)) this.#endGroup(group);
  }

  /** True if the group was dropped, or is the volatile one of an incarnation that has ended. */
  isGone(group: number): boolean {
    const { metadata } = this.#context;
    if (!isVolatileGroup(group)) return metadata.isDropped(group);
    const node = nodeOfVolatileGroup(group);
    if (node === this.#context.options.node) return group !== volatileGroupOf(this.#id());
    const incarnation = metadata.node(node)?.incarnation ?? 0;
    return group !== volatileGroupOf({ node, incarnation }) || !metadata.isOpen(node, incarnation);
  }

  /** Answers "unknown" to all waiting callers of a group that has ended, and ends its consumers. */
  #endGroup(group: number): void {
    const { feeds, schedule } = this.#context;
    const pipe = this.#pipes.get(group)!;
    this.#pipes.delete(group);
    this.#dirty.delete(pipe);
    this.#heard.delete(group);
    feeds.remote.leave(group);
    pipe.end();
    this.#feed?.reconciled(group, () => false);
    schedule();
  }

  #id() {
    return { node: this.#context.options.node, incarnation: this.#incarnation };
  }

  #sink(group: number): PipeSink {
    const pipe = this.pipe(group);
    return {
      batchApplied: (sequence) => pipe.applied(sequence),
      result: (sequence, ordinal, code, value, extra, text) => pipe.result(sequence, ordinal, code, value, extra, text),
      lease: (lease) => this.#feed?.lease(group, lease),
      consumerCancelled: (consumer) => this.#feed?.consumerCancelled(group, consumer),
      reserveRecalled: (consumer) => this.#feed?.reserveRecalled(group, consumer),
      fenced: () => this.fenced(),
    };
  }
}

/** `extra` of a declared queue that was made by this declaration or one at the same moment: the queue was empty and had no consumer. */
export const justMade = 1;

/** A number that no group has. */
const goneGroup = 0xffff_ffff;
