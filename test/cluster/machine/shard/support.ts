// Shared by the tests of the shard machine: batches as plain objects, their encoding, and a sink that records events.

import { type Origin, OriginKind } from '../../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import {
  CancelFlag,
  CommitFlag,
  ConsumeFlag,
  GetFlag,
  PartFlag,
  PublishFlag,
  PurgeFlag,
  ReceivedFlag,
  type RedriveRequest,
  RemoveFlag,
  SettleOperation,
  settleFailed,
  settleRest,
} from '../../../../cluster/machine/commands.ts';
import { type Extras, noExtras } from '../../../../cluster/machine/extras.ts';
import type { NewLease, PipeId, PipeSink } from '../../../../cluster/machine/machine.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import type { Arguments, ShardChange } from '../../../../cluster/machine/metadata-types.ts';
import { type StoreBounds, storeBounds } from '../../../../cluster/machine/queue/bounds.ts';
import type { ForwardCommand } from '../../../../cluster/machine/shard/forwards.ts';
import type { SessionCommand } from '../../../../cluster/machine/shard/sessions.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { repeatKeyOf } from '../../../../node/broker/publish/extras.ts';
import { newMessage, noExpiration } from '../../../support/new-message.ts';

/** The state of queue 7 while it is empty and unused. */
export const idle = { uid: 7, ready: 0, unsettled: 0, returning: 0, consumers: 0, bytes: 0 };

export type Command =
  | {
      readonly kind: 'publish';
      readonly queues: readonly number[];
      readonly bytes: number;
      readonly expiration?: number;
      /** The priority that the publisher gave; undefined: none. */
      readonly priority?: number;
      /** The message's delay in milliseconds. */
      readonly delay?: number;
      /** A deduplication id. */
      readonly id?: number;
      /** The hash of the name of the message's ordered group. */
      readonly group?: number;
      /** The result tells where the message is. */
      readonly tellsPlace?: boolean;
      /** The exchange keeps the message for the delay, in this virtual host. */
      readonly keptIn?: number;
    }
  | {
      readonly kind: 'consume';
      readonly consumer: number;
      readonly queue: number;
      readonly unsettledMax: number;
      readonly grantedTo: number;
      readonly priority: number;
      readonly exclusive: boolean;
      readonly isLasting?: boolean;
      /** The tag of a consumer that forwards. */
      readonly shovel?: string;
      /** How long a receiver's messages are leased. */
      readonly leaseMilliseconds?: number;
    }
  | {
      readonly kind: 'received';
      readonly operation: keyof typeof SettleOperation | 'extend';
      readonly queue: number;
      readonly index: number;
      readonly ordinal: number;
      readonly receives: number;
      readonly isAny: boolean;
      readonly failed?: boolean;
      readonly milliseconds?: number;
    }
  | { readonly kind: 'cancel'; readonly consumer: number; readonly returnLeases: boolean; readonly isOutage?: boolean }
  | {
      readonly kind: 'credit';
      readonly consumer: number;
      readonly unsettledMax: number;
      readonly reserveMax?: number;
      readonly grantedTo: number;
    }
  | { readonly kind: 'get'; readonly consumer: number; readonly queue: number; readonly noAck: boolean }
  | { readonly kind: 'purge'; readonly queue: number; readonly received?: boolean }
  | { readonly kind: 'remove'; readonly queue: number; readonly ifUnused: boolean; readonly ifEmpty: boolean }
  | { readonly kind: 'changes'; readonly version: number; readonly changes: readonly ShardChange[] }
  | { readonly kind: 'metadata' };

/** Commands that the slow twin does not support. */
export type FurtherCommand =
  | { readonly kind: 'part'; readonly first: boolean; readonly bytes: number }
  /** A publish whose body begins in parts. */
  | { readonly kind: 'last'; readonly queues: readonly number[]; readonly bytes: number }
  | {
      readonly kind: 'transfer';
      readonly source: number;
      readonly after: number;
      readonly row: number;
      readonly queues: readonly number[];
      readonly bytes: number;
      readonly parts: boolean;
      readonly isKept?: boolean;
      readonly isForwarded?: boolean;
    }
  | { readonly kind: 'forward' | 'fanOut' | 'twoPhase' | 'select' | 'handOver'; readonly json: string }
  /** A transaction of the next publish, which carries its route. */
  | { readonly kind: 'commit'; readonly ticket: number }
  /** The commit of a prepared transaction, without publishes. */
  | { readonly kind: 'decide'; readonly ticket: number }
  | { readonly kind: 'refused'; readonly target: number; readonly row: number }
  | {
      readonly kind: 'value';
      readonly queue: number;
      readonly key: string;
      readonly bytes: number;
      readonly valuesMax: number;
      readonly position?: number;
    }
  /** A `value` command. Both halves of its hash are `hash`. */
  | {
      readonly kind: 'element';
      readonly client: number;
      readonly bytes: number;
      readonly hash: number;
      readonly parts?: boolean;
    }
  | { readonly kind: 'list'; readonly json: string }
  | { readonly kind: 'session'; readonly command: SessionCommand }
  /** A publish with these extras, whose routing key is `k`. */
  | { readonly kind: 'extras'; readonly queue: number; readonly extras: Partial<Extras>; readonly expiration?: number }
  | { readonly kind: 'redrive'; readonly request: RedriveRequest }
  | {
      readonly kind: 'pick';
      readonly consumer: number;
      readonly queue: number;
      readonly index: number;
      readonly ordinal: number;
    }
  | {
      readonly kind: 'suspect';
      readonly node: number;
      readonly incarnation: number;
      readonly suspected: boolean;
    }
  | { readonly kind: 'done'; readonly target: number; readonly row: number }
  | { readonly kind: 'route'; readonly json: string };

export interface Settle {
  readonly operation: keyof typeof SettleOperation;
  readonly failed: boolean;
  /** With `release`: returns all leases from the first one on. */
  readonly rest?: boolean;
  readonly consumer: number;
  readonly first: number;
  readonly count: number;
}

export interface Batch<AnyCommand = Command> {
  readonly origin: Origin;
  readonly sequence: number;
  readonly acknowledged: number;
  readonly settles: readonly Settle[];
  readonly commands: readonly AnyCommand[];
}

function addFurther(builder: BatchBuilder, command: FurtherCommand): void {
  switch (command.kind) {
    case 'part':
      builder.addPart(command.first ? PartFlag.first : 0, [Buffer.alloc(command.bytes)], command.bytes);
      return;
    case 'last': {
      const { queues, bytes } = command;
      builder.addPublish(queues, newMessage(Buffer.alloc(bytes), { flags: PublishFlag.parts }));
      return;
    }
    case 'transfer': {
      const { source, after, row, queues, bytes, parts, isKept = false, isForwarded = false } = command;
      const message = newMessage(Buffer.alloc(bytes), { flags: parts ? PublishFlag.parts : 0 });
      builder.addTransfer({ ...message, source, after, number: row, isKept, isForwarded, queues });
      return;
    }
    case 'value': {
      const key = Buffer.from([0, Buffer.byteLength(command.key), ...Buffer.from(command.key)]);
      const extras = { ...noExtras, lastValuesMax: command.valuesMax, group: command.position ?? 0 };
      builder.addPublish([command.queue], newMessage(Buffer.alloc(command.bytes), { key, extras }));
      return;
    }
    case 'element': {
      const { client, bytes, hash, parts } = command;
      builder.addValue(
        client,
        [bytes, hash, hash],
        newMessage(Buffer.alloc(bytes), { flags: parts ? PublishFlag.parts : 0 }),
      );
      return;
    }
    case 'forward':
      builder.addForward(command.json);
      return;
    case 'twoPhase':
      return void builder.addTwoPhase(command.json);
    case 'select':
      return void builder.addSelect(command.json);
    case 'handOver':
      return void builder.addHandOver(command.json);
    case 'fanOut':
      builder.addFanOut(command.json);
      return;
    case 'commit': {
      const { ticket } = command;
      builder.addCommit({ flags: CommitFlag.carriesRoutes, ticket, vhost: 1, settles: [], following: 1, relayed: 1 });
      return;
    }
    case 'decide': {
      const { ticket } = command;
      builder.addCommit({ flags: CommitFlag.prepared, ticket, vhost: 1, settles: [], following: 0, relayed: 0 });
      return;
    }
    case 'list':
      builder.addList(command.json);
      return;
    case 'session':
      builder.addSession(JSON.stringify(command.command));
      return;
    case 'extras': {
      const { queue, extras, expiration } = command;
      const life = expiration === undefined ? {} : { flags: PublishFlag.expiration, expiration };
      builder.addPublish(
        [queue],
        newMessage(Buffer.alloc(5), { key: Buffer.from('\0\x01k'), extras: { ...noExtras, ...extras }, ...life }),
      );
      return;
    }
    case 'suspect':
      builder.addSuspect(command.node, command.incarnation, command.suspected);
      return;
    case 'done':
      builder.addDone(command.target, command.row);
      return;
    case 'redrive':
      builder.addRedrive(JSON.stringify(command.request));
      return;
    case 'pick':
      builder.addPick(command.consumer, command.queue, command.index, command.ordinal);
      return;
    case 'refused':
      builder.addRefused(command.target, command.row);
      return;
    case 'route':
      builder.addRoute(command.json);
      return;
  }
}

function extrasOf(command: Command & { readonly kind: 'publish' }): Extras | null {
  const { id, delay = 0, group = 0, tellsPlace = false, keptIn = 0 } = command;
  if (id === undefined && delay === 0 && group === 0 && !tellsPlace) return null;
  return { delay, repeatKey: id === undefined ? null : repeatKeyOf(`${id}`), group, tellsPlace, keptIn };
}

function addCommand(builder: BatchBuilder, command: Command | FurtherCommand): void {
  switch (command.kind) {
    case 'publish': {
      const { queues, bytes, expiration, priority } = command;
      const extras = extrasOf(command);
      const isLong = expiration !== undefined && expiration >= 0xffff_ffff;
      const flags =
        PublishFlag.persistent |
        (isLong ? PublishFlag.seconds : 0) |
        (expiration === undefined ? 0 : PublishFlag.expiration) |
        (priority === undefined ? 0 : PublishFlag.prioritised);
      const life = isLong ? expiration / 1000 : (expiration ?? noExpiration);
      const given = { flags, priority: priority ?? 0, expiration: life, extras };
      builder.addPublish(queues, newMessage(Buffer.alloc(bytes), given));
      return;
    }
    case 'received': {
      const { operation, queue, index, ordinal, receives, isAny, failed = false, milliseconds = 0 } = command;
      const isExtension = operation === 'extend';
      const flags =
        (failed ? ReceivedFlag.failed : 0) | (isAny ? ReceivedFlag.any : 0) | (isExtension ? ReceivedFlag.extends : 0);
      const settles = isExtension ? SettleOperation.accept : SettleOperation[operation];
      builder.addReceived({ flags, operation: settles, queue, index, ordinal, receives, milliseconds });
      return;
    }
    case 'consume': {
      const { leaseMilliseconds } = command;
      const receives = leaseMilliseconds === undefined ? 0 : ConsumeFlag.receives;
      builder.addConsume({
        consumer: command.consumer,
        queue: command.queue,
        unsettledMax: command.unsettledMax,
        grantedTo: command.grantedTo,
        priority: command.priority,
        flags:
          receives |
          (command.shovel === undefined ? 0 : ConsumeFlag.forwards) |
          (command.exclusive ? ConsumeFlag.exclusive : 0) |
          (command.isLasting ? ConsumeFlag.lasting : 0),
        tag: command.shovel ?? `tag-${command.consumer}`,
        ...(leaseMilliseconds === undefined ? {} : { leaseMilliseconds }),
      });
      return;
    }
    case 'cancel':
      builder.addCancel(
        command.consumer,
        (command.returnLeases ? CancelFlag.returnLeases : 0) | (command.isOutage ? CancelFlag.outage : 0),
      );
      return;
    case 'credit':
      builder.addCredit(command.consumer, command.unsettledMax, command.grantedTo, command.reserveMax);
      return;
    case 'get':
      builder.addGet(command.consumer, command.queue, command.noAck ? GetFlag.noAck : 0);
      return;
    case 'purge':
      builder.addPurge(command.queue, command.received === true ? PurgeFlag.received : 0);
      return;
    case 'remove': {
      const flags = (command.ifUnused ? RemoveFlag.ifUnused : 0) | (command.ifEmpty ? RemoveFlag.ifEmpty : 0);
      builder.addRemove(command.queue, flags);
      return;
    }
    case 'changes':
      builder.addChanges(command.version, JSON.stringify({ changes: command.changes }));
      return;
    case 'metadata':
      builder.addMetadata('{}');
      return;
    default:
      addFurther(builder, command);
  }
}

const builder = new BatchBuilder(1024);

export function encode(batch: Batch<Command | FurtherCommand>): Buffer {
  for (const { operation, failed, rest, consumer, first, count } of batch.settles)
    builder.addSettle(
      SettleOperation[operation],
      (failed ? settleFailed : 0) | (rest ? settleRest : 0),
      consumer,
      first,
      count,
    );
  for (const command of batch.commands) addCommand(builder, command);
  return builder.seal(batch.origin, batch.sequence, 0, batch.acknowledged);
}

export const create = (
  version: number,
  uid: number,
  autoDelete = false,
  further: Arguments = {},
): ShardChange & { readonly kind: 'create' } => ({
  kind: 'create',
  version,
  uid,
  vhost: '/',
  name: `q${uid}`,
  autoDelete,
  arguments: { 'x-queue-type': 'quorum', ...further },
});

/** Records, one line each, what one pipe's session would hear. */
export class Recorder implements PipeSink {
  lines: string[] = [];

  batchApplied(sequence: number): void {
    this.lines.push(`applied ${sequence}`);
  }
  result(sequence: number, ordinal: number, code: number, value: number, extra: number, text?: string): void {
    this.lines.push(`result ${sequence}/${ordinal}: ${code} ${value} ${extra}${text === undefined ? '' : ` ${text}`}`);
  }
  lease(lease: NewLease): void {
    const { consumer, leaseOrdinal, entryIndex, ordinal, redelivered, deliveryCount, acquiredCount } = lease;
    const failed = deliveryCount > 0 ? ` count ${deliveryCount}` : '';
    const again = `${redelivered ? ' redelivered' : ''}${failed}${acquiredCount > 0 ? ` of ${acquiredCount}` : ''}`;
    this.lines.push(`lease ${consumer}#${leaseOrdinal} = ${entryIndex}.${ordinal}${again}`);
  }
  consumerCancelled(consumer: number): void {
    this.lines.push(`cancelled ${consumer}`);
  }
  reserveRecalled(consumer: number): void {
    this.lines.push(`recalled ${consumer}`);
  }
  fenced(): void {
    this.lines.push('fenced');
  }
  take(): string[] {
    const lines = this.lines;
    this.lines = [];
    return lines;
  }
}

export const nodeOrigin = (id: number, incarnation = 1): Origin => ({ kind: OriginKind.node, id, incarnation });
export const metadataOrigin: Origin = { kind: OriginKind.group, id: 0, incarnation: 1 };

/** A machine and the batches that some origins send to it, for scripts. Node 1 is watched. */
export class Script {
  readonly machine: ShardMachine;
  readonly sink = new Recorder();
  readonly #sequences = new Map<string, number>();
  index = 0;
  /** The stamp of the next entries. */
  stamp = 0;
  version = 1;
  term = 1;

  #watched: PipeId;

  constructor(watched: PipeId = { node: 1, incarnation: 1 }, ...versions: StoreBounds[]) {
    this.machine = new ShardMachine(3, versions.length === 0 ? [storeBounds] : versions);
    this.#watched = watched;
    this.watch(watched);
  }

  /** From now on the sink gets the events of this pipe. */
  watch(pipe: PipeId): void {
    this.#watched = pipe;
    this.machine.watch(pipe, this.sink);
  }

  applyPayload(payload: Buffer): void {
    const { stamp, term, version: machineVersion } = this;
    this.machine.apply({ index: ++this.index, term, stamp, machineVersion, payload });
    this.machine.validate();
  }

  /** Sends the origin's next batch. Returns the events of node 1. */
  send(
    origin: Origin,
    commands: readonly (Command | FurtherCommand)[],
    settles: readonly Settle[] = [],
    acknowledged = 0,
  ): string[] {
    const name = `${origin.kind}/${origin.id}/${origin.incarnation}`;
    const sequence = (this.#sequences.get(name) ?? 0) + 1;
    this.#sequences.set(name, sequence);
    this.applyPayload(encode({ origin, sequence, acknowledged, settles, commands }));
    return this.sink.take();
  }

  changes(version: number, ...changes: ShardChange[]): string[] {
    return this.send(metadataOrigin, [{ kind: 'changes', version, changes }]);
  }

  /** Appends an entry of the shard's leader; without content: a tick. */
  lead(...commands: FurtherCommand[]): string[] {
    return this.send(metadataOrigin, commands);
  }

  /** Advances the time to this stamp, and appends a tick. */
  tick(stamp: number): string[] {
    this.stamp = stamp;
    return this.lead();
  }

  publish(queue: number, count: number, node = 2): string[] {
    const command: Command = { kind: 'publish', queues: [queue], bytes: 10 };
    return this.send(nodeOrigin(node), Array(count).fill(command));
  }

  /** Returns the events for a session that knows nothing yet. */
  resume(nextLease: (consumer: number) => number = () => 0): string[] {
    this.machine.resume(this.#watched, nextLease);
    return this.sink.take();
  }

  /** Replaces the machine's state by itself, through a snapshot. */
  roundTrip(): void {
    const bytes = Buffer.concat(drain(this.machine.snapshot()));
    this.machine.restore(bytes);
    this.machine.validate();
  }
}

export const consume = (
  consumer: number,
  queue: number,
  options: Partial<Command & { kind: 'consume' }> = {},
): Command => ({
  kind: 'consume',
  consumer,
  queue,
  unsettledMax: 0,
  grantedTo: 1_000_000,
  priority: 0,
  exclusive: false,
  ...options,
});

/** Without fields it only reads the cursor `c`. */
export const forward = (fields: Partial<ForwardCommand>): FurtherCommand => ({
  kind: 'forward',
  json: JSON.stringify({ cursor: 'c', from: 0, to: 0, consumer: 0, leases: [], runs: [], ticket: 0, ...fields }),
});

/** A fan-out with the ticket 91. */
export const fanOut = (heads: number[], ...copies: [head: number, ...route: Destination[]][]): FurtherCommand => ({
  kind: 'fanOut',
  json: JSON.stringify({ heads, copies: copies.map(([head, ...route]) => [head, route]), ticket: 91 }),
});

export const settle = (
  operation: Settle['operation'],
  consumer: number,
  first: number,
  count = 1,
  failed = false,
): Settle => ({ operation, consumer, first, count, failed });
