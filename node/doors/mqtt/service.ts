// What all MQTT connections of a process share, and what the parts of one connection need of it.

import type { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, BrokerSession, QueueDeclaration } from '../../broker/api.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import type { Assembly } from '../listener/assembly.ts';
import type { BacklogService } from '../listener/backlog.ts';
import type { OutputBuffer } from '../listener/output-buffer.ts';
import type { WaitingService } from '../listener/waiting-memory.ts';
import type { LastMessage } from './last-message.ts';
import type { MqttOptions } from './options.ts';
import { defaultExpiryOf, type Terms } from './terms.ts';

export interface MqttService extends BacklogService, WaitingService {
  readonly options: MqttOptions;
  readonly assembly: Assembly;
  readonly last: LastMessage;
  /** Milliseconds since 1970. */
  wall(): number;
  /** Returns a client id that nobody can guess. */
  newClientId(): string;
}

/** A connection that has logged in, as its parts see it. */
export interface Client {
  readonly service: MqttService;
  readonly output: OutputBuffer;
  readonly terms: Terms;
  /** False if the connection began before the upgrade to this release was finished (`BrokerSubscriber.earlyRefusal`). */
  readonly isUpgraded: boolean;
  readonly session: BrokerSession;
  readonly subscriber: BrokerSubscriber;
  /** Opened at its first use: a client that only listens needs none. */
  readonly channel: BrokerChannel;
  readonly hasChannel: boolean;
  /** False once the connection ends: nothing more is begun. */
  readonly isAlive: boolean;
  /** The client gets nothing any more, and what it has sent still counts. */
  readonly isLeaving: boolean;
  /** Ends the connection, and logs why. */
  fail(error: BrokerError): void;
  warn(error: BrokerError, message: string): void;
  /** Packets that had to wait may be taken now. */
  proceed(): void;
}

/**
 * The queue of a session, or of a shared subscription. It is declared with the default expiry, which holds until it has a consumer, and in exported
 * definitions. Priorities, which quorum queues have by default, would change the order of messages from other protocols.
 */
export function queueTerms(name: string, options: MqttOptions): QueueDeclaration {
  const expires = defaultExpiryOf(options);
  const table = { 'x-queue-type': 'classic', ...(Number.isFinite(expires) && { 'x-expires': expires }) };
  return { name, durable: true, exclusive: false, autoDelete: false, arguments: table };
}
