// What a channel needs of its connection, and what its parts need of the channel. Types only.

import type { MethodId } from '../../amqp-wire/methods.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { OverdueHost } from '../listener/overdue.ts';
import type { TopologyHost } from './topology.ts';
import type { FrameWriter } from './writer.ts';

/** What a channel needs of its connection. */
export interface ChannelHost extends OverdueHost {
  readonly writer: FrameWriter;
  readonly user: string;
  readonly messageBytesMax: number;
  readonly consumersPerChannelMax: number;
  /** The client understands basic.cancel from the server. */
  readonly cancelNotify: boolean;
  /** Too many replies wait for the socket, or a disk alarm holds an earlier publish. */
  readonly mustMethodsWait: boolean;
  /** The client may have closed, so messages without acknowledgements would be lost. */
  readonly mustDeliveriesWait: boolean;
  makeConsumerTag(): string;
  /** Writes to the node's log. */
  warn(details: object, message: string): void;
  /** Closes the connection. */
  fail(error: BrokerError, method: MethodId): void;
  /** Frees the channel's number. */
  ended(channel: { readonly number: number }): void;
  /** Asks for a call of `flush` at the end of the turn. Called once per turn. */
  confirmsPending(publishing: { flush(): void }): void;
  /** Approximate bytes of frames waiting behind a reply, and of unfinished messages. */
  backlogChanged(bytes: number): void;
  heldChanged(bytes: number): void;
}

/** What the parts of a channel need of it. */
export interface ChannelCore extends TopologyHost {
  readonly number: number;
  readonly isOpen: boolean;
  /** The client waits for a reply. */
  readonly isAsking: boolean;
  /** Fails with an error that names this method, not the one being executed; 0: none. */
  failAs(method: MethodId, error: BrokerError): void;
}
