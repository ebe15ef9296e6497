// The slow twin of the shard machine: the same rules with plain objects and arrays, as simple as possible. It gets batches as objects, so it shares
// no code with the machine except the names of codes.

import { type Origin, OriginKind } from '../../../../cluster/machine/batch.ts';
import { ResultCode, restOrdinals } from '../../../../cluster/machine/commands.ts';
import type { Arguments, ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import type { StoreBounds } from '../../../../cluster/machine/queue/bounds.ts';
import { type Batch, type Command, Recorder, type Settle } from './support.ts';

interface Message {
  readonly index: number;
  readonly ordinal: number;
  readonly bytes: number;
  /** The message's priority in the queue. Infinity: it was leased before it had one. */
  priority: number;
  /** The message's ordered group; undefined: none. */
  readonly group: number | undefined;
  /** The message was leased, and comes before messages that never were: before version 5 before all of them, then before those of its priority. */
  isBack: boolean;
  redelivered: boolean;
  /** How often the message has failed. */
  count: number;
  /** How often a consumer returned the message; counted from version 5 on. */
  acquired: number;
  /** The message was in the reserve of a consumer that has ended, and has not returned yet. */
  wasReserved?: boolean;
  /** The message's delay ends then; 0: it has none. */
  due: number;
  /** The entry that gives the message its place in the queue: its own, or the one with which it became due. */
  place: number;
}

interface Retry {
  readonly type: string;
  readonly min: number;
  readonly max: number;
  readonly multiplier: number;
}

export interface TwinConsumer {
  readonly node: number;
  readonly number: number;
  readonly queue: TwinQueue;
  mode: 'active' | 'draining' | 'polled';
  readonly priority: number;
  readonly exclusive: boolean;
  /** The consumer's messages are leased for a time, and not to it. */
  readonly isReceiver: boolean;
  /** The present receive, which holds its groups as a consumer does. */
  receive?: object | undefined;
  unsettledMax: number;
  reserveMax: number;
  grantedTo: number;
  next: number;
  leases: { readonly ordinal: number; readonly message: Message }[];
}

interface TwinQueue {
  readonly uid: number;
  readonly autoDelete: boolean;
  /** Allowed failures of a message; -1: no limit. */
  readonly failuresMax: number;
  readonly singleActive: boolean;
  /** The queue respects groups, from version 7 on. */
  readonly hasGroups: boolean;
  /** Messages without a group have priorities beside the groups. */
  readonly isJms: boolean;
  /** The maximum of priorities, as declared. */
  readonly priorityMax: number;
  /** The maximum of priorities that counts from version 5 on. */
  readonly rankMax: number;
  /** The priority of messages without one, from version 5 on. */
  readonly rankUsual: number;
  readonly retry: Retry | null;
  /** The active consumer of a queue with a single one. */
  single: TwinConsumer | null;
  sealed: boolean;
  ready: Message[];
  /** Active consumers with credit, in the order in which they got it or were last served. */
  waiting: TwinConsumer[];
  /** Consumers whose reserve has room, in the same order. */
  reserving: TwinConsumer[];
  /** Why no reserve is filled. No pause ends, because a history takes less than a second. */
  pause?: 'request' | 'urgent';
  /** Messages leased for a time, each with its receiver and the ordinal there, unless the lease was extended since. */
  timed: {
    readonly message: Message;
    readonly receiver: TwinConsumer | null;
    readonly ordinal: number;
    readonly holder: object | null;
  }[];
  /** Messages of ended consumers that were too many to return at once. */
  leaving: Message[];
  /** Messages that are not due yet. */
  delayed: Message[];
  /** The queue is examined at this time at the latest. */
  look: number;
  /** The first message with each deduplication id. */
  readonly ids: Map<number, Message>;
}

interface TwinPipe {
  fencedTo: number;
  incarnation: number;
  last: number;
  results: { readonly sequence: number; readonly text: string }[];
}

const inOrder = (a: Message, b: Message): number => a.index - b.index || a.ordinal - b.ordinal;
const earliestFirst = (a: Message, b: Message): number => a.due - b.due || inOrder(a, b);
/** Due messages come before those that were published with the same entry. */
const inPlace = (a: Message, b: Message): number => {
  if (a.isBack || a.place !== b.place) return a.isBack ? inOrder(a, b) : a.place - b.place;
  return Number(b.due > 0) - Number(a.due > 0) || earliestFirst(a, b);
};
const backFirst = (a: Message, b: Message): number => Number(b.isBack) - Number(a.isBack);
const highestFirst = (a: Message, b: Message): number => (a.priority === b.priority ? 0 : b.priority - a.priority);

const before = (a: Message, b: Message): number => highestFirst(a, b) || backFirst(a, b) || inPlace(a, b);
const beforeInOlderVersions = (a: Message, b: Message): number =>
  backFirst(a, b) || (a.isBack ? 0 : highestFirst(a, b)) || inOrder(a, b);

/** Moves each message that is back behind those of its priority that were published earlier, and have waited ever since. */
function behindEarlierOnes(sorted: readonly Message[]): Message[] {
  const ready = [...sorted];
  for (const back of sorted.filter(({ isBack, group }) => isBack && group === undefined).reverse()) {
    const isEarlier = (other: Message) =>
      other.priority === back.priority &&
      other.group === undefined &&
      !other.isBack &&
      other.due === 0 &&
      inOrder(other, back) < 0;
    const last = ready.findLastIndex(isEarlier);
    if (last >= 0) ready.splice(last, 0, ...ready.splice(ready.indexOf(back), 1));
  }
  return ready;
}

/** A message of the usual priority that was never delivered. */
const isFresh = ({ rankUsual }: TwinQueue, message: Message): boolean =>
  message.group === undefined && message.priority === rankUsual && !message.redelivered;

/** The leases of a consumer with a reserve beyond its limit. */
const reserveOf = ({ mode, leases, unsettledMax, reserveMax }: TwinConsumer) =>
  mode === 'active' && unsettledMax > 0 && reserveMax > 0 ? leases.slice(unsettledMax) : [];

function retryOf(table: Arguments): Retry | null {
  const [type, min] = [table['x-delayed-retry-type'], table['x-delayed-retry-min']];
  const [max = min, multiplier = 0] = [table['x-delayed-retry-max'], table['x-delayed-retry-multiplier']];
  return type === undefined ? null : ({ type, min, max, multiplier } as Retry);
}

export class Twin {
  readonly sink = new Recorder();
  queues: TwinQueue[] = [];
  consumers: TwinConsumer[] = [];
  readonly pipes = new Map<string, TwinPipe>();
  pending: number[] = [];
  /** Messages that are dropped, and still live. */
  debt: Message[] = [];
  /** Queues to be served, in the order in which they came to need it. */
  #dirty: TwinQueue[] = [];
  /** Queues with returning messages, in the order in which these came. */
  #leaving: TwinQueue[] = [];
  /** Receivers that got something with this entry. */
  #served: TwinConsumer[] = [];
  #returnsLeft = 0;
  #assignmentsLeft = 0;
  #now = 0;
  #bounds: StoreBounds;
  metadataVersion = 0;
  readonly #watched: { readonly node: number; readonly incarnation: number };
  #told = false;

  constructor(watched: { readonly node: number; readonly incarnation: number }, bounds: StoreBounds) {
    this.#watched = watched;
    this.#bounds = bounds;
  }

  pipe(kind: number, id: number): TwinPipe {
    const key = `${kind}/${id}`;
    let pipe = this.pipes.get(key);
    if (pipe === undefined) this.pipes.set(key, (pipe = { fencedTo: -1, incarnation: -1, last: 0, results: [] }));
    return pipe;
  }

  /** Applies these bounds from now on. They may bring ranks, and nothing else that changes the queue's behaviour. */
  raise(bounds: StoreBounds): void {
    const begins = bounds.keepsRanks && !this.#bounds.keepsRanks;
    this.#bounds = bounds;
    for (const queue of begins ? this.queues : []) {
      const out = this.consumers.filter((consumer) => consumer.queue === queue).flatMap(({ leases }) => leases);
      const back = queue.ready.filter(({ isBack }) => isBack);
      for (const message of [...back, ...queue.leaving, ...out.map((lease) => lease.message)]) {
        if (queue.priorityMax > 0) message.priority = Number.POSITIVE_INFINITY;
        message.acquired = message.redelivered ? Math.max(1, message.count) : 0;
      }
    }
  }

  /** There is work left for later entries. */
  get hasWork(): boolean {
    return this.debt.length > 0 || this.#leaving.length > 0 || this.#dirty.length > 0;
  }

  apply(index: number, now: number, batch: Batch): void {
    const { returnsPerEntryMax, debtPerEntryMax, workPerMillisecond } = this.#bounds;
    const workMax = workPerMillisecond * Math.max(1, now - this.#now);
    this.#now = now;
    this.#returnsLeft = Math.min(returnsPerEntryMax, workMax);
    this.#assignmentsLeft = this.#bounds.assignmentsPerEntryMax;
    for (const queue of this.queues.filter(({ look }) => look <= now).sort((a, b) => a.look - b.look || a.uid - b.uid))
      this.#endDelays(queue, index);
    this.#apply(index, batch);
    this.#returnLeaving();
    this.debt.splice(0, Math.min(debtPerEntryMax, workMax));
    this.#assign();
    for (const receiver of this.#served.splice(0)) {
      while ((receiver.next - 1) % receiver.unsettledMax > 0) receiver.next++;
      receiver.receive = undefined;
      if (this.consumers.includes(receiver)) this.#update(receiver, true);
    }
  }

  #endDelays(queue: TwinQueue, place: number): void {
    const due = queue.delayed.filter((message) => message.due <= this.#now);
    queue.delayed = queue.delayed.filter((message) => message.due > this.#now);
    queue.look = Math.min(...queue.delayed.map((message) => message.due));
    for (const message of due) {
      message.place = place;
      if (!isFresh(queue, message)) message.isBack = true;
      queue.ready.push(message);
    }
    this.#sort(queue);
    if (queue.ready.length > 0 && this.#next(queue) !== undefined) this.#mark(queue);
  }

  #delay(queue: TwinQueue, message: Message, delay: number): void {
    message.due = this.#now + delay;
    message.isBack = false;
    queue.delayed.push(message);
    queue.look = Math.min(queue.look, message.due);
  }

  /** Makes a returned message ready, at once or after a delay. */
  #retry(queue: TwinQueue, message: Message, failed: boolean): void {
    const { retry } = queue;
    message.isBack = true;
    if (!this.#bounds.hasWorkFeatures || retry === null || retry.type === (failed ? 'returned' : 'failed'))
      queue.ready.push(message);
    else {
      const { min, max, multiplier } = retry;
      const grown = multiplier === 0 ? min * Math.max(1, message.count) : min * multiplier ** (message.acquired - 1);
      this.#delay(queue, message, Math.min(grown, max));
    }
  }

  /** Drops all messages that wait. Returns their number. */
  #empty(queue: TwinQueue): number {
    const isDue = (message: Message) => message.due > 0 && !message.isBack && isFresh(queue, message);
    const isGrouped = ({ group }: Message) => group !== undefined;
    const fresh = [...queue.ready.filter(isDue), ...queue.delayed.filter((message) => isFresh(queue, message))];
    const others = queue.delayed.filter((message) => !fresh.includes(message));
    const all = [
      queue.ready.filter((message) => !isDue(message) && !isGrouped(message)),
      fresh.sort(earliestFirst),
      others.sort(earliestFirst),
      queue.ready.filter(isGrouped).sort(inOrder),
    ];
    this.debt.push(...all.flat());
    queue.ready = [];
    queue.delayed = [];
    return all.flat().length;
  }

  #apply(index: number, batch: Batch): void {
    const { origin, sequence } = batch;
    const pipe = this.pipe(origin.kind, origin.id);
    if (origin.incarnation <= pipe.fencedTo) return;
    const last = pipe.incarnation === origin.incarnation ? pipe.last : 0;
    if (sequence !== last + 1) return;
    if (pipe.incarnation !== origin.incarnation) {
      this.#end(origin.kind, origin.id, origin.incarnation - 1);
      pipe.incarnation = origin.incarnation;
    }
    pipe.last = sequence;
    pipe.results = pipe.results.filter((result) => result.sequence > batch.acknowledged);
    this.#assign();
    if (origin.kind === OriginKind.node) for (const settle of batch.settles) this.#settle(origin.id, settle);
    this.#assign();
    for (const [ordinal, command] of batch.commands.entries()) {
      const [code, value, extra] = this.#command(origin, index, ordinal, command);
      this.#assign();
      const withValue = command.kind === 'purge' || command.kind === 'remove';
      if (code === ResultCode.ok && !withValue) continue;
      const line = `result ${sequence}/${ordinal}: ${code} ${value} ${extra}`;
      pipe.results.push({ sequence, text: line });
      if (this.#isWatched(origin)) this.sink.lines.push(line);
    }
    if (this.#isWatched(origin)) this.sink.batchApplied(sequence);
  }

  resume(): string[] {
    const { node, incarnation } = this.#watched;
    const pipe = this.pipe(OriginKind.node, node);
    if (pipe.incarnation !== incarnation) return [];
    const recorder = new Recorder();
    for (const result of pipe.results) recorder.lines.push(result.text);
    const own = this.consumers.filter((consumer) => consumer.node === node).sort((a, b) => a.number - b.number);
    for (const { number, leases } of own)
      for (const { ordinal, message } of leases) this.#tell(recorder, number, ordinal, message);
    for (const consumer of own)
      for (const { receiver, ordinal, message } of consumer.queue.timed.toSorted((a, b) => a.ordinal - b.ordinal))
        if (receiver === consumer) this.#tell(recorder, consumer.number, ordinal, message);
    return recorder.lines;
  }

  status(): string[] {
    return this.queues.map((queue) => {
      const own = this.consumers.filter((consumer) => consumer.queue === queue);
      const timed = queue.timed.map(({ message }) => message);
      const leased = own.flatMap(({ leases }) => leases.map(({ message }) => message)).concat(queue.leaving, timed);
      const bytes = [...queue.ready, ...queue.delayed, ...leased].reduce((sum, message) => sum + message.bytes, 0);
      const active = own.filter((consumer) => consumer.mode === 'active').length;
      const reserved = this.#reservedOf(queue);
      const [ready, unsettled] = [queue.ready.length + reserved, leased.length - reserved];
      return `${queue.uid}: ${ready} ready, ${queue.delayed.length} delayed, ${unsettled} unsettled, ${active} consumers, ${bytes} bytes`;
    });
  }

  /** Messages that consumers have been leased beyond their limits. */
  #reservedOf(queue: TwinQueue): number {
    const own = this.consumers.filter((consumer) => consumer.queue === queue && consumer.mode === 'active');
    return own.reduce((sum, { leases, unsettledMax, reserveMax }) => {
      return sum + (unsettledMax === 0 ? 0 : Math.min(reserveMax, Math.max(0, leases.length - unsettledMax)));
    }, 0);
  }

  live(): number[] {
    const messages = this.queues
      .flatMap((queue) => [...queue.ready, ...queue.delayed, ...queue.leaving])
      .concat(this.debt);
    for (const { leases } of [...this.consumers, ...this.queues.map(({ timed }) => ({ leases: timed }))])
      messages.push(...leases.map(({ message }) => message));
    return [...new Set(messages.map((message) => message.index))].sort((a, b) => a - b);
  }

  consumer(node: number, number: number): TwinConsumer | undefined {
    return this.consumers.find((consumer) => consumer.node === node && consumer.number === number);
  }

  #tell(recorder: Recorder, consumer: number, lease: number, message: Message): void {
    const { index: entryIndex, ordinal, redelivered, count: deliveryCount, acquired: acquiredCount } = message;
    recorder.lease({
      consumer,
      leaseOrdinal: lease,
      entryIndex,
      ordinal,
      redelivered,
      deliveryCount,
      acquiredCount,
    });
  }

  #sort(queue: TwinQueue): void {
    queue.ready.sort(this.#bounds.keepsRanks ? before : beforeInOlderVersions);
    if (this.#bounds.hasSelectors) queue.ready = behindEarlierOnes(queue.ready);
  }

  #isWatched(origin: Origin): boolean {
    const { node, incarnation } = this.#watched;
    return origin.kind === OriginKind.node && origin.id === node && origin.incarnation === incarnation;
  }

  #isWatchedConsumer(consumer: TwinConsumer): boolean {
    const { node, incarnation } = this.#watched;
    return consumer.node === node && this.pipe(OriginKind.node, node).incarnation === incarnation;
  }

  #command(
    origin: Origin,
    index: number,
    ordinal: number,
    command: Command,
  ): [code: number, value: number, extra: number] {
    const queue = 'queue' in command ? this.queues.find((q) => q.uid === command.queue && !q.sealed) : undefined;
    const consumer = 'consumer' in command ? this.consumer(origin.id, command.consumer) : undefined;
    const ok: [number, number, number] = [ResultCode.ok, 0, 0];
    const fromNode = origin.kind === OriginKind.node;
    switch (command.kind) {
      case 'publish': {
        const open = this.queues.filter((q) => command.queues.includes(q.uid) && !q.sealed);
        open.sort((a, b) => command.queues.indexOf(a.uid) - command.queues.indexOf(b.uid));
        const repeated: Message[] = [];
        for (const target of open) {
          const first = command.id === undefined ? undefined : target.ids.get(command.id);
          if (this.#bounds.hasWorkFeatures && first !== undefined) {
            repeated.push(first);
            continue;
          }
          const isGrouped = target.hasGroups && this.#bounds.hasWorkFeatures;
          const isServed = isGrouped ? this.#pick(target) === undefined : target.ready.length === 0;
          const behind = !isServed || target.leaving.length > 0;
          const isRanked = !isGrouped || ((target.isJms || this.#bounds.ranksUngrouped) && command.group === undefined);
          const max = !isRanked ? 0 : this.#bounds.keepsRanks ? target.rankMax : target.priorityMax;
          const priority = max === 0 ? target.rankUsual : Math.min(command.priority ?? target.rankUsual, max);
          if (this.#bounds.hidesReserves && priority > target.rankUsual) this.#recall(target);
          const fresh = { isBack: false, redelivered: false, count: 0, acquired: 0, due: 0, place: index };
          const group = isGrouped ? command.group : undefined;
          const message = { index, ordinal, bytes: command.bytes, priority, group, ...fresh };
          if (command.id !== undefined && this.#bounds.hasWorkFeatures) target.ids.set(command.id, message);
          if (command.delay !== undefined && this.#bounds.hasWorkFeatures) {
            this.#delay(target, message, command.delay);
            continue;
          }
          target.ready.push(message);
          this.#sort(target);
          if (!behind) this.#serveNext(target);
        }
        if (open.length === 0) return [ResultCode.noQueue, 0, 0];
        if (command.tellsPlace !== true || !this.#bounds.hasWorkFeatures) return ok;
        if (repeated.length < open.length) return [ResultCode.placed, index, ordinal];
        return [ResultCode.repeated, repeated[0]!.index, repeated[0]!.ordinal];
      }
      case 'consume': {
        if (!fromNode) return [ResultCode.refused, 0, 0];
        if (queue === undefined) return [ResultCode.noQueue, 0, 0];
        if (consumer !== undefined) return [ResultCode.refused, 0, 0];
        const others = this.consumers.filter((other) => other.queue === queue && other.mode === 'active');
        if (others.some((other) => other.exclusive) || (command.exclusive && others.length > 0))
          return [ResultCode.exclusive, 0, 0];
        const isReceiver = command.leaseMilliseconds !== undefined && this.#bounds.hasWorkFeatures;
        if (isReceiver && (queue.singleActive || command.unsettledMax === 0)) return [ResultCode.refused, 0, 0];
        const { consumer: number, unsettledMax, grantedTo, priority, exclusive } = command;
        const made = {
          node: origin.id,
          number,
          queue,
          mode: 'active' as const,
          priority,
          exclusive,
          isReceiver,
          unsettledMax,
          reserveMax: 0,
          grantedTo,
        };
        this.consumers.push({ ...made, next: 1, leases: [] });
        this.#update(this.consumers.at(-1)!);
        return ok;
      }
      case 'cancel':
        if (!fromNode) return [ResultCode.refused, 0, 0];
        if (consumer !== undefined) this.#cancel(consumer, command.returnLeases);
        return ok;
      case 'credit':
        if (!fromNode) return [ResultCode.refused, 0, 0];
        if (consumer === undefined) return ok;
        if (consumer.isReceiver) consumer.grantedTo = command.grantedTo;
        else {
          if (this.#bounds.fillsReserves) consumer.reserveMax = command.reserveMax ?? 0;
          consumer.unsettledMax = command.unsettledMax;
          consumer.grantedTo = Math.max(consumer.grantedTo, command.grantedTo);
        }
        this.#update(consumer);
        return ok;
      case 'received':
        if (!fromNode || !this.#bounds.hasWorkFeatures) return [ResultCode.refused, 0, 0];
        if (queue === undefined) return [ResultCode.noQueue, 0, 0];
        return [this.#received(queue, command), 0, 0];
      case 'get': {
        if (!fromNode) return [ResultCode.refused, 0, 0];
        if (queue === undefined) return [ResultCode.noQueue, 0, 0];
        if (consumer !== undefined && (consumer.mode !== 'polled' || consumer.queue !== queue))
          return [ResultCode.refused, 0, 0];
        if (queue.leaving.length > 0)
          return [this.#bounds.tellsReturning ? ResultCode.returning : ResultCode.empty, 0, 0];
        if (this.#waitsForReserves(queue)) return [ResultCode.returning, 0, 0];
        if (this.#firstFor(queue, consumer) === undefined) return [ResultCode.empty, 0, 0];
        const polled: TwinConsumer = consumer ?? {
          ...{
            node: origin.id,
            number: command.consumer,
            queue,
            mode: 'polled',
            priority: 0,
            exclusive: false,
            isReceiver: false,
          },
          ...{ unsettledMax: 0, reserveMax: 0, grantedTo: 0, next: 1, leases: [] },
        };
        if (consumer === undefined) this.consumers.push(polled);
        const leaseOrdinal = this.#lease(polled);
        if (command.noAck) polled.leases.pop();
        return [ResultCode.leased, leaseOrdinal, queue.ready.length + this.#reservedOf(queue)];
      }
      case 'purge': {
        if (queue === undefined) return [ResultCode.noQueue, 0, 0];
        if (this.#waitsForReserves(queue) || (this.#bounds.hidesReserves && queue.leaving.length > 0))
          return [ResultCode.returning, 0, 0];
        if (command.received === true && this.#bounds.purgesRepeats) queue.ids.clear();
        const received = command.received === true && this.#bounds.hasWorkFeatures ? queue.timed : [];
        this.debt.push(...received.map(({ message }) => message).sort(inOrder));
        queue.timed = queue.timed.filter((lease) => !received.includes(lease));
        return [ResultCode.ok, received.length + this.#empty(queue), 0];
      }
      case 'remove': {
        if (queue === undefined) return [ResultCode.noQueue, 0, 0];
        const count = queue.ready.length + queue.delayed.length + this.#reservedOf(queue);
        if (command.ifEmpty && count + queue.leaving.length > 0) return [ResultCode.notEmpty, 0, 0];
        const used = this.consumers.some((other) => other.queue === queue && other.mode === 'active');
        if (command.ifUnused && used) return [ResultCode.inUse, 0, 0];
        this.#seal(queue, true);
        return [ResultCode.ok, count, 0];
      }
      case 'changes':
        if (fromNode) return [ResultCode.refused, 0, 0];
        if (command.version <= this.metadataVersion) return ok;
        for (const change of command.changes) if (change.version > this.metadataVersion) this.#change(change);
        this.metadataVersion = command.version;
        return ok;
      case 'metadata':
        return [ResultCode.refused, 0, 0];
    }
  }

  #waitsForReserves(queue: TwinQueue): boolean {
    if (!this.#bounds.hidesReserves || this.#reservedOf(queue) === 0) return false;
    queue.pause ??= 'request';
    return true;
  }

  #recall(queue: TwinQueue): void {
    const own = queue.pause === 'urgent' ? [] : this.consumers.filter((consumer) => consumer.queue === queue);
    queue.pause = 'urgent';
    for (const consumer of own.sort((a, b) => a.number - b.number))
      if (reserveOf(consumer).length > 0 && this.#isWatchedConsumer(consumer))
        this.sink.reserveRecalled(consumer.number);
  }

  #change(change: ShardChange): void {
    const { kind } = change;
    if (kind === 'fence') {
      if (change.incarnation > this.pipe(OriginKind.node, change.node).fencedTo)
        this.#end(OriginKind.node, change.node, change.incarnation);
      return;
    }
    const queue = this.queues.find((q) => q.uid === change.uid);
    if (kind === 'create') {
      const { uid, autoDelete, arguments: table } = change;
      const minds = this.#bounds.heedsDeliveryTerms;
      const failuresMax = minds ? ((table['x-delivery-limit'] as number | undefined) ?? -1) : -1;
      const singleActive = minds && table['x-single-active-consumer'] === true;
      const declaredMax = table['x-max-priority'] as number | undefined;
      const priorityMax = minds ? (declaredMax ?? 0) : 0;
      const isQuorum = table['x-queue-type'] === 'quorum' && declaredMax === undefined;
      const isJms = table['x-queue-type'] === 'jms';
      const [rankMax, rankUsual] = isQuorum ? [31, 4] : isJms ? [9, 4] : [priorityMax, 0];
      const hasGroups = (isJms || table['x-message-groups'] === true) && !singleActive && priorityMax === 0;
      const retry = retryOf(table);
      const terms = { failuresMax, singleActive, hasGroups, isJms, priorityMax, rankMax, rankUsual, retry };
      const lists = { ready: [], waiting: [], reserving: [], timed: [], leaving: [], delayed: [], ids: new Map() };
      const empty = { sealed: false, single: null, look: Number.POSITIVE_INFINITY, ...lists };
      if (queue === undefined) this.queues.push({ uid, autoDelete, ...terms, ...empty });
    } else if (queue !== undefined) {
      if (!queue.sealed) this.#seal(queue, false);
      this.queues = this.queues.filter((q) => q !== queue);
      this.pending = this.pending.filter((uid) => uid !== queue.uid);
    }
  }

  #end(kind: number, id: number, upTo: number): void {
    const pipe = this.pipe(kind, id);
    pipe.fencedTo = upTo;
    const open = pipe.incarnation >= 0 && pipe.incarnation <= upTo;
    if (open && kind === OriginKind.node)
      for (const consumer of this.consumers.filter((c) => c.node === id).sort((a, b) => a.number - b.number))
        if (this.consumers.includes(consumer)) this.#cancel(consumer, true, true);
    if (open) {
      pipe.incarnation = -1;
      pipe.last = 0;
      pipe.results = [];
    }
    const { node, incarnation } = this.#watched;
    if (kind === OriginKind.node && id === node && incarnation <= upTo && !this.#told) {
      this.#told = true;
      this.sink.fenced();
    }
  }

  #cancel(consumer: TwinConsumer, returnLeases: boolean, isOutage = false): void {
    const { queue } = consumer;
    const wasActive = consumer.mode === 'active';
    if (returnLeases && this.#bounds.hidesReserves)
      for (const { message } of reserveOf(consumer)) message.wasReserved = true;
    if (wasActive) consumer.mode = 'draining';
    this.#update(consumer);
    const messages = consumer.leases.map(({ message }) => message);
    if (returnLeases && messages.length > this.#returnsLeft) {
      if (queue.leaving.length === 0) this.#leaving.push(queue);
      queue.leaving.push(...messages);
    } else if (returnLeases) {
      this.#returnsLeft -= messages.length;
      for (const message of messages) this.#giveBack(queue, message);
      if (messages.length > 0) this.#mark(queue);
    }
    if (returnLeases) consumer.leases = [];
    if (returnLeases || (wasActive && consumer.leases.length === 0))
      this.consumers = this.consumers.filter((other) => other !== consumer);
    if (queue.single === consumer) {
      queue.single = null;
      this.#mark(queue);
    }
    const left = this.consumers.some((other) => other.queue === queue && other.mode === 'active' && !other.isReceiver);
    // No run of the model lasts as long as the grace period after an outage.
    const waits = isOutage && this.#bounds.survivesOutages;
    if (wasActive && queue.autoDelete && !left && !consumer.isReceiver && !waits) this.#seal(queue, true);
  }

  #seal(queue: TwinQueue, pending: boolean): void {
    const own = this.consumers.filter((consumer) => consumer.queue === queue);
    for (const consumer of own.sort((a, b) => a.node - b.node || a.number - b.number))
      if (consumer.mode === 'active' && this.#isWatchedConsumer(consumer)) this.sink.consumerCancelled(consumer.number);
    for (const consumer of own) this.debt.push(...consumer.leases.map(({ message }) => message));
    this.debt.push(...queue.leaving, ...queue.timed.map(({ message }) => message).sort(inOrder));
    this.#empty(queue);
    this.consumers = this.consumers.filter((consumer) => consumer.queue !== queue);
    queue.sealed = true;
    queue.single = null;
    queue.timed = [];
    queue.leaving = [];
    queue.look = Number.POSITIVE_INFINITY;
    queue.waiting = [];
    queue.reserving = [];
    if (pending) this.pending = [...this.pending, queue.uid].sort((a, b) => a - b);
  }

  #received(queue: TwinQueue, command: Command & { readonly kind: 'received' }): ResultCode {
    const { operation, index, ordinal, receives, isAny, milliseconds = 0 } = command;
    const isNamed = (message: Message) => message.index === index && message.ordinal === ordinal;
    const lease = queue.timed.find(({ message }) => isNamed(message));
    const back = queue.ready.find((message) => message.isBack && isNamed(message));
    const message = lease?.message ?? back;
    if (message === undefined) {
      const others = this.consumers.some((consumer) => consumer.queue === queue && consumer.leases.length > 0);
      return others || queue.leaving.length + queue.delayed.length > 0 ? ResultCode.lost : ResultCode.gone;
    }
    if (!isAny && (lease === undefined || message.acquired + 1 !== receives)) return ResultCode.lost;
    queue.timed = queue.timed.filter((other) => other !== lease);
    queue.ready = queue.ready.filter((other) => other !== back);
    if (operation === 'extend' && milliseconds > 0)
      queue.timed.push({ message, receiver: null, ordinal: 0, holder: null });
    else if (operation === 'extend') this.#return(queue, message, 'requeue', true);
    else if (operation === 'requeue' || operation === 'release')
      this.#return(queue, message, operation, command.failed === true);
    else if (this.#isGrouped(queue)) this.#mark(queue);
    return ResultCode.ok;
  }

  /** True if the queue has messages of groups: what was settled may have held up others. */
  #isGrouped(queue: TwinQueue): boolean {
    const leased = this.consumers.filter((other) => other.queue === queue).flatMap(({ leases }) => leases);
    const out = [...leased, ...queue.timed].map(({ message }) => message);
    return [...queue.ready, ...queue.delayed, ...queue.leaving, ...out].some(({ group }) => group !== undefined);
  }

  #return(queue: TwinQueue, message: Message, operation: 'requeue' | 'release', failed: boolean): void {
    if (operation === 'requeue' && failed) this.#giveBack(queue, message);
    else {
      if (operation === 'requeue') this.#wasShown(message);
      message.isBack = true;
      if (operation === 'requeue') this.#retry(queue, message, false);
      else queue.ready.push(message);
      this.#sort(queue);
    }
    this.#mark(queue);
  }

  #settle(node: number, settle: Settle): void {
    const consumer = this.consumer(node, settle.consumer);
    if (consumer === undefined) return;
    const { queue } = consumer;
    if (settle.rest && settle.operation === 'release' && this.#bounds.fillsReserves) {
      if (!consumer.isReceiver) this.#returnRest(consumer, settle.first);
      return;
    }
    const chosen = consumer.leases.filter(
      ({ ordinal }) => ordinal >= settle.first && ordinal < settle.first + settle.count,
    );
    if (chosen.length === 0) return;
    consumer.leases = consumer.leases.filter((lease) => !chosen.includes(lease));
    if (settle.operation === 'requeue' || settle.operation === 'release')
      for (const { message } of chosen) this.#return(queue, message, settle.operation, settle.failed);
    this.#sort(queue);
    if (queue.single === consumer && consumer.leases.length === 0) this.#mark(queue);
    if (this.#isGrouped(queue)) this.#mark(queue);
    this.#update(consumer);
    if (consumer.mode === 'draining' && consumer.leases.length === 0)
      this.consumers = this.consumers.filter((other) => other !== consumer);
  }

  #returnRest(consumer: TwinConsumer, first: number): void {
    const { queue } = consumer;
    const chosen = consumer.leases.filter(({ ordinal }) => ordinal >= first);
    consumer.leases = consumer.leases.filter(({ ordinal }) => ordinal < first);
    for (const { message } of chosen) this.#return(queue, message, 'release', false);
    consumer.reserveMax = 0;
    consumer.next = Math.max(consumer.next, first + restOrdinals);
    this.#update(consumer);
    if (consumer.mode === 'draining' && consumer.leases.length === 0)
      this.consumers = this.consumers.filter((other) => other !== consumer);
  }

  /** Adds the consumer at the end of the waiting list, or removes it. */
  #update(consumer: TwinConsumer, served = false): void {
    const { queue } = consumer;
    const below = consumer.unsettledMax === 0 || consumer.leases.length < consumer.unsettledMax;
    const should = consumer.mode === 'active' && below && consumer.next <= consumer.grantedTo;
    const waits = queue.waiting.includes(consumer);
    this.#updateReserving(consumer, served);
    if (should && !waits) {
      queue.waiting.push(consumer);
      if (!served) this.#mark(queue);
    }
    if (should || !waits) return;
    queue.waiting = queue.waiting.filter((other) => other !== consumer);
    // The active consumer got nothing while another one waited to replace it.
    if (queue.single !== null && !served) this.#mark(queue);
  }

  /** Adds the consumer to the line of those whose reserve has room, or removes it. A consumer that was served moves to the end. */
  #updateReserving(consumer: TwinConsumer, served: boolean): void {
    const { queue, leases, unsettledMax, reserveMax, grantedTo } = consumer;
    const isOver = unsettledMax > 0 && leases.length >= unsettledMax;
    const hasRoom = leases.length < unsettledMax + reserveMax && consumer.next <= grantedTo;
    const should = consumer.mode === 'active' && isOver && hasRoom;
    const isIn = queue.reserving.includes(consumer);
    if (isIn && (served || !should)) queue.reserving = queue.reserving.filter((other) => other !== consumer);
    if (should && (served || !isIn)) queue.reserving.push(consumer);
  }

  /** Leases to reserves what nobody may have at once. */
  #fillReserves(queue: TwinQueue): void {
    if (queue.pause !== undefined || (this.#bounds.hidesReserves && queue.priorityMax > 0)) return;
    for (;;) {
      const own = this.consumers.filter((consumer) => consumer.queue === queue && consumer.mode === 'active');
      const isMixed = own.some(({ priority }) => priority !== 0) || this.#isGrouped(queue);
      const hasRanks = queue.ready.some(({ priority }) => priority !== queue.rankUsual);
      const next = queue.reserving.find((consumer) => queue.single === null || consumer === queue.single);
      if (next === undefined || queue.ready.length === 0 || queue.leaving.length > 0 || isMixed || hasRanks) return;
      this.#lease(next);
      this.#update(next, true);
    }
  }

  #mark(queue: TwinQueue): void {
    if (!this.#dirty.includes(queue)) this.#dirty.push(queue);
  }

  /** Returns a message as a failed delivery, unless it exceeds the limit. */
  #giveBack(queue: TwinQueue, message: Message): void {
    if (message.wasReserved) {
      Object.assign(message, { wasReserved: false, redelivered: true, isBack: true });
      message.acquired ||= 1;
      queue.ready.push(message);
      return this.#sort(queue);
    }
    this.#wasShown(message);
    message.count++;
    if (queue.failuresMax >= 0 && message.count > queue.failuresMax) return;
    this.#retry(queue, message, true);
    this.#sort(queue);
  }

  #wasShown(message: Message): void {
    message.redelivered = true;
    if (this.#bounds.keepsRanks) message.acquired++;
  }

  #returnLeaving(): void {
    while (this.#leaving.length > 0 && this.#returnsLeft > 0) {
      const queue = this.#leaving[0]!;
      const returned = queue.leaving.splice(0, this.#returnsLeft);
      this.#returnsLeft -= returned.length;
      for (const message of returned) this.#giveBack(queue, message);
      if (queue.leaving.length > 0) return;
      if (!queue.sealed) this.#mark(queue);
      this.#leaving.shift();
    }
  }

  #assign(): void {
    for (let queue = this.#dirty[0]; queue !== undefined; queue = this.#dirty[0]) {
      while (queue.leaving.length === 0 && this.#pick(queue) !== undefined) {
        if (this.#assignmentsLeft === 0) return;
        this.#assignmentsLeft--;
        this.#serveNext(queue);
      }
      this.#dirty.shift();
    }
    if (this.#bounds.fillsReserves) for (const queue of this.queues) this.#fillReserves(queue);
  }

  #next({ waiting, single }: TwinQueue): TwinConsumer | undefined {
    const highest = Math.max(...waiting.map((consumer) => consumer.priority));
    const first = waiting.find((candidate) => candidate.priority === highest);
    if (single === null || first === undefined) return first;
    if (highest > single.priority) return single.leases.length === 0 ? first : undefined;
    return waiting.find((consumer) => consumer === single);
  }

  /** The consumer that is served next, if there is a message for one. */
  #pick(queue: TwinQueue): TwinConsumer | undefined {
    const next = this.#next(queue);
    if (next === undefined || queue.ready.length === 0) return undefined;
    if (this.#firstFor(queue, undefined) !== undefined) return next;
    // No message is free for every consumer.
    const awaited = [...queue.ready].sort(inOrder).flatMap((message) => {
      return queue.waiting.filter((consumer) => this.#mayHave(consumer, message));
    });
    return awaited[0];
  }

  /** Only the next message of a group is handed out: to anybody if none is out, or to the consumer with the others if these are all earlier. */
  #mayHave(consumer: TwinConsumer | undefined, message: Message): boolean {
    const { group } = message;
    if (group === undefined) return true;
    const queue = this.queues.find(({ ready }) => ready.includes(message))!;
    const others = [...queue.ready, ...queue.delayed].filter((other) => other.group === group);
    if (others.some((other) => inOrder(other, message) < 0)) return false;
    const leased: { readonly message: Message; readonly holder: unknown }[] = [...queue.timed];
    for (const other of this.consumers.filter((each) => each.queue === queue))
      leased.push(...other.leases.map((lease) => ({ message: lease.message, holder: other })));
    const holder = consumer?.isReceiver ? consumer.receive : consumer;
    return leased
      .filter((lease) => lease.message.group === group)
      .every((lease) => lease.holder === holder && inOrder(lease.message, message) < 0);
  }

  /** The first message that a consumer may have; undefined: a new consumer. */
  #firstFor({ ready, timed, isJms }: TwinQueue, consumer: TwinConsumer | undefined): Message | undefined {
    const single = ready.find(({ group }) => group === undefined);
    const grouped = ready.filter((message) => message.group !== undefined && this.#mayHave(consumer, message));
    const first = grouped.sort(inOrder)[0];
    if (this.#bounds.fillsFromOneGroup && consumer?.receive !== undefined) {
      // A receive gets the rest of its groups first.
      const holds = ({ group }: Message) =>
        timed.some(({ message, holder }) => holder === consumer.receive && message.group === group);
      const own = grouped.find(holds);
      if (own !== undefined) return own;
    }
    if (single === undefined || first === undefined) return single ?? first;
    // Before version 36, other queues with groups deliver in publish order, even if a message has a priority from before version 7.
    if ((isJms || this.#bounds.ranksUngrouped) && single.priority !== first.priority)
      return single.priority > first.priority ? single : first;
    const isDue = single.due > 0 && !single.isBack;
    return (isDue ? single.place <= first.index : inOrder(single, first) < 0) ? single : first;
  }

  #serveNext(queue: TwinQueue): void {
    const consumer = this.#pick(queue);
    if (consumer === undefined) return;
    if (queue.singleActive) queue.single = consumer;
    else if (consumer === this.#next(queue)) queue.waiting = queue.waiting.filter((other) => other !== consumer);
    this.#lease(consumer);
    this.#update(consumer, true);
  }

  #lease(consumer: TwinConsumer): number {
    const { queue } = consumer;
    const message = this.#firstFor(queue, consumer)!;
    queue.ready = queue.ready.filter((other) => other !== message);
    const ordinal = consumer.next++;
    if (consumer.isReceiver) {
      consumer.receive ??= {};
      consumer.queue.timed.push({ message, receiver: consumer, ordinal, holder: consumer.receive });
      if (ordinal % consumer.unsettledMax === 0) consumer.receive = undefined;
      if (!this.#served.includes(consumer)) this.#served.push(consumer);
    } else consumer.leases.push({ ordinal, message });
    if (this.#isWatchedConsumer(consumer)) this.#tell(this.sink, consumer.number, ordinal, message);
    return ordinal;
  }
}
