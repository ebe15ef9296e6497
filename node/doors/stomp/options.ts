// The settings of the STOMP door, in the units that its code uses.

import type { SelectorLimits } from '../../message/filters/selector.ts';
import type { NamelessOptions } from '../listener/credentials.ts';
import type { ListenerOptions } from '../listener/protocol.ts';

/** `settings/stomp.ts` says what each means. */
export interface StompOptions extends ListenerOptions, NamelessOptions {
  readonly vhost: string;
  readonly vhostAliases: readonly string[];
  readonly heartbeatMillisecondsMin: number;
  /** The headers of CONNECT, which may hold a token. */
  readonly connectBytesMax: number;
  readonly headersMax: number;
  readonly headersBytesMax: number;
  readonly bodyBytesMax: number;
  readonly transactionsBytesMax: number;
  readonly assemblyBytesMax: number;
  readonly backlogBytesMax: number;
  readonly subscriptionsMax: number;
  readonly overlapMax: number;
  readonly destinationsMax: number;
  readonly prefetch: number;
  /** What a NACK without the header `requeue` does. */
  readonly requeues: boolean;
  readonly browsersMax: number;
  readonly browsedMax: number;
  readonly selectorLimits: SelectorLimits;
  readonly subscriberBytesMax: number;
  readonly subscribersBytesMax: number;
  /** Longest time that a connection whose socket has closed waits for its last frames. */
  readonly lingerMilliseconds: number;
}
