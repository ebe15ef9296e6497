// What a pipe needs from its node, and what it answers. Types only.

import type { NewMessage } from '../machine/batch-builder.ts';
import type { Result, ResultCode } from '../machine/commands.ts';
import type { MessageView } from '../machine/message-view.ts';

export interface PipeOptions {
  /** An open batch of this size takes no further publish. */
  readonly batchBytesMax: number;
  /**
   * Maximum of sealed batches in flight; later requests gather in open batches. Keep it low: settlements wait for batches in flight, and larger
   * batches cost less.
   */
  readonly batchesInFlightMax: number;
  /**
   * Batches of large messages leave beyond `batchesInFlightMax` while fewer bytes than this are in flight and no small message was published lately.
   * So disks, connections and processors work at the same time. 0: never.
   */
  readonly largeInFlightBytes: number;
  /**
   * Bytes sealed or open but not applied, above which publishers are paused. The same limit applies to open batches behind large bodies, for the
   * sources that filled them.
   */
  readonly windowBytes: number;
  /** If a batch is not applied within this time, its publishes are nacked ("unknown") and new ones refused until the group works again. */
  readonly deadlineMilliseconds: number;
  /** A batch that is not applied within this time is sent again. */
  readonly resendMilliseconds: number;
  /** Settlements that can wait are sent after this delay at the latest; 0: they never wait. */
  readonly settleDelayMilliseconds: number;
  /**
   * While the node is busy with small entries, the lane of large bodies pauses after each batch for as long as that batch took, at most this long; 0:
   * never.
   */
  readonly partRestMillisecondsMax: number;
  /** The lane of large bodies sends this many batches in a row before its first pause: a message of a few parts is sent without one. */
  readonly partsAtOnceMax: number;
}

/** `queues`: as for `Pipe.publish`. */
export interface RoutedMessage {
  readonly queues: readonly number[];
  readonly message: NewMessage;
}

/** Receives the outcomes of publishes. */
export interface ConfirmTarget {
  /** Publishes [first, last]: `ok` = on a majority's disks. Not ok: refused, or unknown. */
  confirmed(first: number, last: number, ok: boolean): void;
  /** No queue took the message when it was applied. Its `confirmed` (ok) follows. */
  unroutable(tag: number, message: MessageView): void;
  /**
   * For a publish that asked for its place (`Extras.tellsPlace`): the index of its entry and its ordinal there, or those of the earlier message that
   * it repeats. Its `confirmed` (ok) follows.
   */
  placed?(tag: number, index: number, ordinal: number, isRepeat: boolean): void;
  /** Why the publish was refused. Its `confirmed` (not ok) follows. */
  refused?(tag: number, code: ResultCode): void;
  /** A publish to a volatile group that has ended is ok: no queue is left that could miss it. */
  readonly acceptsEnd?: boolean;
  /** The publish does not wait for a full disk. For the markers of Kafka's transactions, which readers wait for. */
  readonly passesFullDisk?: boolean;
}

/** Answer to a command: its result, or null when its fate is unknown (deadline, or this incarnation ended). */
export type CommandReply = ((result: CommandResult | null) => void) & {
  /** Gets the result if the command is applied after the reply was null. Not called if this incarnation ends first. */
  readonly late?: ((result: CommandResult) => void) | undefined;
};
export type CommandResult = Omit<Result, 'sequence' | 'ordinal'>;

export interface PipeHost {
  now(): number;
  /** Calls `flush` at the end of this turn. */
  dirty(): void;
  /** True while this node is busy with small entries, which large ones would delay. */
  isBusy(): boolean;
  /** True if small messages were published lately, through any node: their publishers would wait behind large ones. */
  hasSmallMessages(): boolean;
  /** True if a node with a replica of the group has no disk space left for messages. */
  isFull(group: number): boolean;
  after(milliseconds: number, task: () => void): void;
  /** The metadata version by which messages are routed. */
  metadataVersion(): number;
  /** Hands the batch to the group's leader. True if it was sent, or the leader is this node. */
  send(group: number, payload: Buffer, checksum: number): boolean;
  /** The publishes of a batch are about to be confirmed, this long after the first one arrived. */
  confirming(milliseconds: number): void;
  /** The pipe became congested, or free again, for some source. */
  congestion(): void;
  /** The group's leader finds a batch malformed. That is a bug in this node, so this incarnation must end. */
  refused(group: number, sequence: number): void;
}

/** What asks for something, such as a connection. Only its identity counts. */
export type Source = object;
