// What sessions need of their connection, and links of their session. Types only, so that no file has to import its owner.

import type { Fault, Kind } from '../../../amqp-wire/amqp10-composites.ts';
import type { BrokerChannel, Reply } from '../../../broker/api.ts';
import type { Value } from '../../../message/amqp10/values.ts';
import type { OutputBuffer } from '../../listener/output-buffer.ts';
import type { OverdueHost } from '../../listener/overdue.ts';
import type { AmqpOptions } from '../options.ts';
import type { OpenTransactions } from './open-transactions.ts';
import type { RequestLine } from './request-line.ts';
import type { Transfers } from './transfers.ts';

export interface SessionHost extends OverdueHost {
  readonly options: AmqpOptions;
  readonly user: string;
  readonly vhost: string;
  /** The client id of JMS. */
  readonly containerId: string;
  /** The client has asked to be the only one with its container id, as those of JMS do. */
  readonly isSole: boolean;
  readonly output: OutputBuffer;
  /** The largest frame that the client takes. */
  readonly writeBytesMax: number;
  /** Links of all sessions, by their `weight`. */
  linkCount: number;
  /** Keys and values in the messages of all open transactions. One turn may commit and convert them all. */
  transactedValues: number;
  readonly transactions: OpenTransactions;
  readonly requests: RequestLine;
  send(channel: number, kind: Kind, fields: Value[]): void;
  /** Milliseconds since 1970. */
  wall(): number;
  /** Returns an unpredictable name of letters, digits, - and _. */
  makeName(): string;
  /** Reads no further frame until the returned function is called. */
  pauseFrames(): () => void;
  warn(details: object, message: string): void;
  /** The credit of a publisher whose messages have this size; 0 while the broker has paused the connection. */
  creditFor(bytesEach: number): number;
  /** Bytes of a publisher have arrived. Returns true if its session must close its window. */
  countPublished(bytes: number): boolean;
  /** Counts the bytes of unfinished messages and of transactions. */
  heldChanged(bytes: number): void;
  /** Counts the bytes of requests that wait for the broker. */
  backlogChanged(bytes: number): void;
  /** Calls `resumeDeliveries` once, after the present chunk of bytes. */
  resumeAfterChunk(session: Pick<LinkHost, 'resumeDeliveries'>): void;
  renewToken(token: string, reply: Reply<void>): void;
  fail(fault: Fault): void;
}

export interface LinkHost {
  readonly connection: SessionHost;
  readonly backend: BrokerChannel;
  readonly transfers: Transfers;
  /** Sends nothing once the session has ended. */
  send(kind: Kind, ...fields: Value[]): void;
  /** Sends a flow frame. `fields`: those of a link, from its handle on. */
  sendFlow(...fields: Value[]): void;
  /** Tells the client the outcome of the deliveries [first, last] that it has sent. */
  settle(first: number, last: number, outcome: Value): void;
  resumeDeliveries(): void;
  /** Both sides have sent their detach. */
  linkEnded(handle: number): void;
}
