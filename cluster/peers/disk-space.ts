// The room left on disks: this node checks its own every now and then, and the others report theirs.
//
//   ok ──► publishers to streams with a replica there are paused ──► low: publishers of the whole cluster are paused ──► full: groups with a replica there take no more messages
//
// The first two stop publishers before their pipes. The third stops the messages that are already in a pipe (`origin/pipe.ts`).
// Everything else continues: acknowledgements, deletions, declarations, logins. A write that finds no room waits for it (`log/spare-room.ts`).
// Between two checks this node counts the bytes that it accepts, in every turn, because publishers can fill a small disk in that time.
//
// State owned: the last check of this node's disk, and the nodes that publishers wait for. Both bounds are smaller on a small disk, so that it is
// usable at all. A node that is silent for so long that it counts as dead blocks no publisher.

import type { ClusterLimits, ReportEvent } from '../options.ts';
import type { Clock, Disk } from '../ports.ts';
import type { Peers } from './peers.ts';
import type { DiskRoom } from './wire.ts';

/** The limit for low disk space is at most this fraction (1/n) of the disk. */
const lowShareMax = 10;
/** The limit for a full disk is at most this fraction (1/n) of the disk. */
const fullShareMax = 50;
/** While a disk has this many times the bound for low space free, one turn cannot reach that bound. */
const amplePart = 8;
/** Streams stop at this many times the lower bound: they grow as long as publishers work, and must not stop those of queues. */
const streamsPart = 2;
/** An alarm ends only when the free room exceeds the bound by 1/8. */
const hysteresis = 8;

export interface RoomContext {
  readonly node: number;
  readonly disk: Pick<Disk, 'space'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly limits: Pick<ClusterLimits, 'disk' | 'nodeDeadMilliseconds'>;
  readonly peers: Peers;
  readonly report: ReportEvent;
  /** The nodes with a replica of any group. */
  replicas(group: number): readonly number[];
  /** The nodes with a replica of a group of streams; none for any other group. */
  streamReplicas(group: number): readonly number[];
  /** Bytes that the logs on this disk have written since the start. */
  written(): number;
  /** Bytes that the logs on this disk have accepted and not written yet. */
  accepted(): number;
  /** This node's state (`own`) has changed. */
  changed(): void;
  /** Publishers must pause from now on, or may resume. */
  alarmChanged(): void;
}

export interface Space {
  readonly free: number;
  readonly total: number;
}

export class Room {
  readonly #context: RoomContext;
  #own: DiskRoom = 'ok';
  #space: Space | null = null;
  /** Value of `written` when the last check began. */
  #writtenThen = 0;
  #looking = false;
  #lookAt = 0;
  #failed = '';
  /** Nodes whose disks are low, ascending. */
  #low: readonly number[] = [];
  #refusesStreams = false;
  /** Nodes whose disks have no room for more records of streams. */
  #withoutStreams: readonly number[] = [];

  constructor(context: RoomContext) {
    this.#context = context;
  }

  get own(): DiskRoom {
    return this.#own;
  }
  /** The result of the last check; null if there was none. */
  get space(): Space | null {
    return this.#space;
  }
  /** Below this many free bytes the disk counts as low; null if it was not checked yet. */
  get lowBytes(): number | null {
    return this.#space === null ? null : boundsOf(this.#space.total, this.#context.limits.disk).low;
  }
  /** Nodes whose disks are low: publishers are paused because of them. */
  get low(): readonly number[] {
    return this.#low;
  }

  /** This node's disk has no room for more records of streams. */
  get refusesStreams(): boolean {
    return this.#refusesStreams;
  }
  /** The nodes among these whose disks have no room for more records of streams. */
  withoutStreams(nodes: readonly number[]): readonly number[] {
    return nodes.filter((node) => this.#withoutStreams.includes(node));
  }
  /** The nodes because of which publishers to this group wait, while those to queues need not. */
  stoppingStreams(group: number): readonly number[] {
    return this.#withoutStreams.length === 0
      ? this.#withoutStreams
      : this.withoutStreams(this.#context.streamReplicas(group));
  }

  /** True if a node with a replica of this group has no room for messages. */
  isFull(group: number): boolean {
    if (this.#low.length === 0) return false;
    return this.#context.replicas(group).some((node) => this.#roomOf(node) === 'full');
  }

  tick(): void {
    const { clock, limits } = this.#context;
    const now = clock.now();
    if (!this.#looking && now >= this.#lookAt) {
      this.#lookAt = now + limits.disk.checkMilliseconds;
      this.#check();
      // A replica may have moved away from such a disk.
      if (this.#withoutStreams.length > 0) this.#context.alarmChanged();
    }
    this.#updateLow();
  }

  /** Takes the peers' latest reports into account at once, instead of with the next tick. */
  followPeers(): void {
    this.#updateLow();
  }

  /** Called in every turn: lowers the state if the bytes written since the last check, and those accepted, leave less room than a bound. */
  count(): void {
    if (this.#space === null || this.#own === 'full') return;
    const { written, accepted, limits } = this.#context;
    const { total } = this.#space;
    const { low, full } = boundsOf(total, limits.disk);
    const left = this.#space.free - (written() - this.#writtenThen);
    // Accepted bytes are bounded, and do not matter while so much is free.
    if (left > amplePart * low) return;
    const free = Math.max(0, left - accepted());
    // Only a check can improve the state.
    if (free < (this.#own === 'ok' ? low : full)) this.#setOwn(free < full ? 'full' : 'low', { free, total });
  }

  #check(): void {
    this.#looking = true;
    const writtenThen = this.#context.written();
    this.#context.disk.space().then(
      (space) => {
        this.#looking = false;
        this.#failed = '';
        this.#writtenThen = writtenThen;
        this.#seen(space);
      },
      (error: Error) => {
        this.#looking = false;
        // After a failed check the last state stays: a broken disk shows itself by failing writes.
        if (error.message !== this.#failed)
          this.#context.report('warn', 'cannot determine the free disk space', { error: error.message });
        this.#failed = error.message;
      },
    );
  }

  #seen(space: Space): void {
    this.#space = space;
    this.#checkStreams(space);
    this.#setOwn(roomOf(space, this.#context.limits.disk, this.#own), space);
  }

  #checkStreams({ free, total }: Space): void {
    const refuses = free < threshold(boundsOf(total, this.#context.limits.disk).streams, this.#refusesStreams);
    if (refuses === this.#refusesStreams) return;
    const { report, changed } = this.#context;
    this.#refusesStreams = refuses;
    if (refuses) report('warn', 'disk space is too low for streams; stream publishers are blocked', { free, total });
    else report('info', 'there is enough disk space for streams again', { free, total });
    changed();
    this.#updateLow();
  }

  #setOwn(room: DiskRoom, { free, total }: Space): void {
    const { report, changed } = this.#context;
    if (this.#own === room) return;
    this.#own = room;
    if (this.#own === 'ok') report('info', 'there is enough disk space again', { free, total });
    else if (this.#own === 'low') report('warn', 'disk space is low; publishers are blocked', { free, total });
    else report('error', 'the disk is full; no more messages are accepted', { free, total });
    changed();
    this.#updateLow();
  }

  #updateLow(): void {
    const { node, peers, alarmChanged } = this.#context;
    const [wasOn, stopped] = [this.#low.length > 0, this.#withoutStreams.length];
    const all = [node, ...Array.from(peers.all(), (peer) => peer.node)];
    const low = all.filter((other) => this.#roomOf(other) !== 'ok').sort((a, b) => a - b);
    // An empty list is not replaced by another one: this runs at every tick.
    if (low.length > 0 || wasOn) this.#low = low;
    this.#withoutStreams = all.filter((other) =>
      other === node ? this.#refusesStreams : this.#statusOf(other)?.refusesStreams === true,
    );
    if (low.length > 0 !== wasOn || this.#withoutStreams.length !== stopped) alarmChanged();
  }

  #roomOf(node: number): DiskRoom {
    return node === this.#context.node ? this.#own : (this.#statusOf(node)?.disk ?? 'ok');
  }

  #statusOf(node: number) {
    const { peers, limits } = this.#context;
    return peers.silentMilliseconds(node) >= limits.nodeDeadMilliseconds ? undefined : peers.get(node)?.status;
  }
}

function boundsOf(total: number, { freeBytesMin, reserveBytes }: ClusterLimits['disk']) {
  const low = Math.min(freeBytesMin, total / lowShareMax);
  return { streams: streamsPart * low, low, full: Math.min(reserveBytes, total / fullShareMax) };
}

/** The free room below which an alarm with this bound is on, given whether it is on now. */
const threshold = (bound: number, isOn: boolean): number => (isOn ? bound + bound / hysteresis : bound);

/** Returns the state of a disk with this free space. `before`: its present state, because leaving a worse state takes more room than entering it. */
export function roomOf({ free, total }: Space, limits: ClusterLimits['disk'], before: DiskRoom): DiskRoom {
  const { low, full } = boundsOf(total, limits);
  if (free < threshold(full, before === 'full')) return 'full';
  return free < threshold(low, before !== 'ok') ? 'low' : 'ok';
}

/** The free room beyond that at which streams take records again; 0: there is none. */
export function roomForStreams({ free, total }: Space, limits: ClusterLimits['disk']): number {
  return Math.max(0, free - threshold(boundsOf(total, limits).streams, true));
}
