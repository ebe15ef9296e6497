// What publishers and consumers need of a version of AMQP. A dialect speaks the protocol; its callers write the history.

import type { Delivery, Settlement } from '../test/history.ts';
import type { Connector } from './client.ts';

export interface Outgoing {
  readonly id: string;
  readonly queue: string;
  readonly body: Buffer;
  /** From 1 on. */
  readonly attempt: number;
  readonly priority?: number;
}

/** `onAnswer` is not called if the connection ends first. */
export type Send = (message: Outgoing, onAnswer: (isConfirmed: boolean) => void) => void;

interface Listener {
  /** The connection or the channel has ended. May be called several times. */
  onEnd(): void;
  /** The broker has broken a rule of the protocol. */
  onNonsense(what: string): void;
}

export interface Publishing extends Listener {
  readonly exchange: string;
  readonly queues: readonly string[];
  /** No queue has taken the message. Its confirm follows. */
  onReturn(id: string): void;
}

export interface Incoming extends Pick<Delivery, 'id' | 'redelivered' | 'count'> {
  readonly body: Buffer;
  settle(settlement: Settlement): void;
}

export interface Consuming extends Listener {
  readonly queue: string;
  /** 0: no limit. */
  readonly prefetch: number;
  onMessage(message: Incoming): void;
  /** The broker has cancelled the consumer. */
  onCancel(): void;
}

export interface Subscription {
  /** Called after each round of settlements, also an empty one. */
  flush?(): Promise<void>;
  /** Resolves after the last delivery. */
  cancel(): Promise<unknown>;
  /** Resolves when the broker has read all settlements. */
  close(): Promise<unknown>;
}

export interface Dialect<Connection = unknown> extends Connector<Connection> {
  /** Begins the names of clients, so that the loads of two dialects can share a history. */
  readonly prefix: string;
  /** True if `prefetch` must not be 0. */
  readonly needsPrefetch: boolean;
  publish(connection: Connection, publishing: Publishing): Promise<Send>;
  consume(connection: Connection, consuming: Consuming): Promise<Subscription>;
}
