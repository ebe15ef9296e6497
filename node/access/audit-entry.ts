// An entry of the audit log (`audit.ts`), as all its writers make it. PURE.

import type { BrokerError } from '../base/errors.ts';

/** An entry of the audit log. */
export interface AuditEntry {
  readonly event: string;
  readonly user: string;
  readonly remoteAddress: string;
  readonly vhost?: string;
  /** The queue, exchange or other thing. */
  readonly object?: string;
  /** `ok`, or why it was refused. */
  readonly result: string;
  readonly details?: { readonly [name: string]: unknown };
  /** A program may cause this entry many times a second: the log keeps one a minute. */
  readonly isFrequent?: boolean;
}

/** An entry without its author. */
export type Deed = Omit<AuditEntry, 'user' | 'remoteAddress' | 'vhost'>;

/** The entry for something that a user lacks the right to do. `operation`: a name from `access/operations.ts`, or a request. */
export const refusalOf = (
  operation: string,
  object: string | undefined,
  { detail }: Pick<BrokerError, 'detail'>,
): Deed => ({
  event: 'refused',
  ...(object === undefined ? {} : { object }),
  result: detail,
  details: { operation },
  isFrequent: true,
});
