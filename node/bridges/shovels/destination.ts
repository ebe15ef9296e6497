// Decides which of a shovel's messages can go now, or why the first one cannot.
//
// State owned: the room that queues with limits had lately, less what was chosen for them since.

import {
  forwardedMax,
  isStream,
  partBytesMax,
  type QueueRecord,
  type QueueStatus,
  type Route,
  streamBounds,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, Publication, PublishRequest } from '../../broker/api.ts';
import type { Forward, Routed } from '../../broker/consume/api.ts';
import { dropLimits } from '../../broker/consume/room.ts';
import { heldAmong, type Limited, limitsOf, roomIn } from '../../broker/publish/room.ts';
import { metadataUnavailable } from '../../broker/unavailable.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { type Course, courseOf } from './circles.ts';
import type { ShovelTerms } from './definition.ts';
import type { Hindrance, Pending } from './ends.ts';

/** Undefined: the queue has not answered. */
type Room = { messages: number; bytes: number; isUsed: boolean } | undefined;

/** Where the messages of one publication go. */
interface Way {
  readonly routed: Routed;
  readonly copies: number;
  readonly limited: readonly Limited[];
  readonly stream: QueueRecord | null;
}

/** A forward ends with the message that reaches one of these bounds. */
const copiesMax = 4_096;
const routingMillisecondsMax = 5;

const byItself = 'forwarding resumes automatically once the cause is resolved';
export const blocked = (until: Hindrance['until'], reason: string, hint: string): Hindrance => ({
  state: 'blocked',
  until,
  reason,
  hint,
});
const alarmed = (alarm: string) =>
  blocked('time', `publishing is blocked: ${alarm}`, 'run `warren status` to check for disk problems');
export const unreachable: Obstacle = {
  state: 'down',
  reason: 'a destination queue is not responding',
  hint: 'run `warren status` to check for node problems; no messages are lost in the meantime',
};

export const unmeasured: Hindrance = { ...unreachable, until: 'measured' };

export const copiesOf = ({ route }: Routed): number => route.shards.reduce((sum, { queues }) => sum + queues.length, 0);

export function loopErrorOf(course: Course, routingKey: string): Hindrance | null {
  if (course === 'round')
    return blocked(
      'change',
      `a message with the routing key '${routingKey}' would be routed back to the source and loop forever`,
      'break the loop: pause or change one of the shovels in the loop, or change a binding',
    );
  if (course === 'unknown')
    return blocked(
      'change',
      'loop detection could not finish, because the next message would pass through too many queues (limit: bridges.shovel.circle.queues.max)',
      'raise the limit, or pause a downstream shovel',
    );
  return null;
}

export class Destination {
  /** The room counts for the next choice, however long the shovel waits for its turn. */
  isJustMeasured = false;
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #channel: BrokerChannel;
  #rooms = new Map<number, Room>();
  /** Other publishers use the room too. */
  #roomsUntil = 0;

  constructor(run: BareRun, terms: ShovelTerms, channel: BrokerChannel) {
    this.#run = run;
    this.#terms = terms;
    this.#channel = channel;
  }

  /** Returns the next forward of the messages from `first` on; it ends with the message that reaches `bytesMax`. */
  choose(pending: readonly Pending[], first: number, bytesMax: number): readonly Forward[] | Hindrance {
    const { cluster, clock } = this.#run.node;
    if (!cluster.isFresh) return blocked('time', metadataUnavailable().detail, byItself);
    if (cluster.alarm !== null) return alarmed(cluster.alarm);
    const began = clock.now();
    if (began > this.#roomsUntil && !this.isJustMeasured) this.#rooms.clear();
    this.isJustMeasured = false;
    const ways = new Map<Publication, Way>();
    const chosen: Forward[] = [];
    for (let bytes = 0, copies = 0; bytes < bytesMax && copies < copiesMax && chosen.length < forwardedMax;) {
      const next = pending[first + chosen.length];
      if (next === undefined || (next.isHollow && chosen.length > 0)) break;
      const { publish, leaseOrdinal, position, fault } = next;
      const known = ways.get(publish.publication);
      const isLate = known === undefined && clock.now() > began + routingMillisecondsMax;
      if (chosen.length > 0 && (isLate || publish.bodyBytes > partBytesMax)) break;
      const way = this.#takeRoom(fault ?? known ?? this.#findWay(publish, ways), publish);
      if ('until' in way) return chosen.length === 0 ? way : chosen;
      chosen.push({ publish, leaseOrdinal, position, routed: way.routed });
      bytes += next.bytes;
      copies += way.copies;
    }
    return chosen;
  }

  /** Asks the queues of these messages for their room. All earlier messages must have arrived. */
  measure(pending: readonly Pending[], done: () => void): void {
    const { node, compartment } = this.#run;
    const { cluster, clock, options } = node;
    const asked = this.#limitedAhead(pending);
    const rooms = new Map<number, Room>();
    if (asked.size === 0) return done();
    for (const [uid, limits] of asked) {
      const { queue } = limits;
      const note = (status: QueueStatus | undefined) => {
        rooms.set(uid, status && { ...roomIn(limits, status), isUsed: false });
        if (rooms.size < asked.size) return;
        this.#rooms = rooms;
        this.isJustMeasured = true;
        this.#roomsUntil = clock.now() + options.patienceMilliseconds;
        compartment.run(done);
      };
      // The latest status costs an entry. This node's replica has it already if nothing was sent since.
      if (this.#rooms.get(uid)?.isUsed === false) cluster.queueStatus(queue.shard, uid, note);
      else cluster.latestQueueStatus(this, queue.shard, uid, note);
    }
  }

  #limitedAhead(pending: readonly Pending[]): Map<number, Limited> {
    const { clock } = this.#run.node;
    const deadline = clock.now() + routingMillisecondsMax;
    const [ways, found] = [new Map<Publication, Way>(), new Map<number, Limited>()];
    for (const { publish } of pending) {
      if (ways.has(publish.publication)) continue;
      const way = this.#findWay(publish, ways);
      if ('until' in way) break;
      for (const one of way.limited) found.set(one.queue.uid, one);
      if (clock.now() > deadline || found.size >= copiesMax) break;
    }
    return found;
  }

  /** Adds the way to `ways` if it does not depend on headers or selectors. */
  #findWay(publish: PublishRequest, ways: Map<Publication, Way>): Way | Hindrance {
    const { cluster, options } = this.#run.node;
    const { metadata } = cluster;
    const { loopOnward } = this.#terms;
    const { publication } = publish;
    const routed = this.#channel.route(publication, publish.properties, publish.traits);
    if (routed instanceof BrokerError) return blocked('change', routed.detail, byItself);
    const { route } = routed;
    const unroutable = route.shards.length === 0 ? this.#unroutable(publication, route) : null;
    if (unroutable !== null) return unroutable;
    const course = loopOnward === undefined ? 'open' : courseOf(this.#run, loopOnward, publish, route);
    const loop = loopErrorOf(course, publication.routingKey);
    if (loop !== null) return loop;
    const held = heldAmong(metadata, route.shards);
    if (held !== undefined) return blocked('time', `'${held.name}' is being restored`, byItself);
    const way = { routed, copies: copiesOf(routed), limited: [] as Limited[], stream: null as QueueRecord | null };
    for (const { shard, queues } of route.shards) {
      const alarm = cluster.streamsAlarm(shard);
      if (alarm !== null) return alarmed(alarm);
      if (cluster.pipe(shard).unappliedMilliseconds > options.patienceMilliseconds)
        return { ...unreachable, until: 'time' };
      if (isStream(metadata, shard)) way.stream = metadata.queueByUid(queues[0]!)!;
      else way.limited = way.limited.concat(queues.flatMap((uid) => this.#limitsOf(uid) ?? []));
    }
    if (course === 'open' && !route.isNarrowed && !route.dependsOnHeaders) ways.set(publication, way);
    return way;
  }

  #limitsOf(uid: number): Limited | null {
    const { metadata } = this.#run.node.cluster;
    if (this.#terms.avoidsDrops !== true) return limitsOf(metadata, uid);
    const queue = metadata.queueByUid(uid)!;
    const limits = dropLimits(metadata, queue);
    return limits === null ? limitsOf(metadata, uid) : { queue, ...limits };
  }

  /** Null: the message is dropped. */
  #unroutable({ exchange, routingKey }: Publication, { isNarrowed }: Route): Hindrance | null {
    const { target, definition } = this.#terms;
    if (target !== null) return blocked('change', `queue '${target.name}' does not exist`, 'declare the queue');
    if (definition['dest-unroutable'] === 'drop') return null;
    if (isNarrowed)
      return blocked(
        'change',
        `exchange '${exchange}' cannot route the next message (routing key '${routingKey}'): the matching bindings have selectors (message filters), and the message passes none of them`,
        'bind a queue without a selector, or set dest-unroutable to drop',
      );
    return blocked(
      'change',
      `exchange '${exchange || 'amq.default'}' cannot route the next message (routing key '${routingKey}') to any queue`,
      'bind a queue, configure an alternate exchange, or set dest-unroutable to drop',
    );
  }

  #takeRoom(way: Way | Hindrance, { bodyBytes }: PublishRequest): Way | Hindrance {
    if ('until' in way) return way;
    const tooLarge = ({ name }: QueueRecord, bytes: number) =>
      blocked(
        'change',
        `the next message is ${bodyBytes} bytes, but '${name}' accepts at most ${bytes} bytes`,
        'change the destination, or pause the shovel and remove the message from the source',
      );
    const { stream, limited } = way;
    if (stream !== null && bodyBytes > streamBounds.bodyBytesMax) return tooLarge(stream, streamBounds.bodyBytesMax);
    for (const { queue, bytes } of limited) {
      if (bodyBytes > bytes) return tooLarge(queue, bytes);
      const room = this.#rooms.get(queue.uid);
      if (room === undefined) return unmeasured;
      if (room.messages > 0 && room.bytes >= bodyBytes) continue;
      const hint =
        'forwarding resumes when consumers free up space in the queue, or when the length limit of the queue is raised';
      return { state: 'down', until: 'measured', reason: `queue '${queue.name}' is full`, hint };
    }
    for (const { queue } of limited) {
      const room = this.#rooms.get(queue.uid)!;
      room.messages--;
      room.bytes -= bodyBytes;
      room.isUsed = true;
    }
    return way;
  }
}
