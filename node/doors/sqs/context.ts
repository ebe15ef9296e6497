// The context that operations of SQS get. Types only.

import type { Turns } from '../../base/turns.ts';
import type { Administration } from '../../broker/admin/administration.ts';
import type { Principal } from '../../broker/api.ts';
import type { SharedClients } from '../../broker/shared-clients.ts';
import type { QueueName } from '../../broker/topology/redrive-policy.ts';
import type { Attempts } from './attempts.ts';
import type { FirstReceives } from './first-receives.ts';
import type { Input, Output } from './protocol.ts';
import type { Queues } from './queues.ts';
import type { QueueRights } from './rights.ts';

export interface Caller {
  readonly principal: Principal;
  readonly remoteAddress: string;
  /** The region in the signatures of requests; it appears in ARNs. */
  readonly region: string;
  /** The beginning of queue URLs: the address at which the client has reached this node. */
  readonly origin: string;
  /** The virtual host for requests that name no queue. */
  readonly vhost: string;
  readonly signal: AbortSignal;
  /** The request came by TLS. */
  readonly isSecure: boolean;
  /** Rejects if the sender's credentials have been revoked since the request began. */
  reauthenticate(): Promise<void>;
  /** The answer is XML, which has no control characters. */
  readonly isXml: boolean;
  /** For SNS: the request's `X-Amzn-Trace-Id`. */
  readonly trace?: string | undefined;
}

export interface SqsContext {
  readonly admin: Administration;
  readonly clients: SharedClients;
  readonly queues: Queues;
  readonly rights: QueueRights;
  readonly attempts: Attempts;
  readonly firstReceives: FirstReceives;
  /** Shares the event loop, for work that takes more than one turn of it. */
  readonly turns: Turns;
  /** Milliseconds since 1970. */
  wall(): number;
  isDiskEncrypted(): boolean;
  /** Stores what SQS knows of a queue. */
  note(caller: Caller, queue: QueueName, value: unknown): Promise<void>;
}

/** `queue`: the one that the request names, on which the caller has the right of `rights.ts`. It may not exist. */
export type Operation = (context: SqsContext, caller: Caller, input: Input, queue: QueueName) => Promise<Output>;
