// What all MQTT connections of a process share, and what the parts of one connection need of it. Types only.

import type { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, BrokerSession } from '../../broker/api.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import type { Assembly } from '../listener/assembly.ts';
import type { OutputBuffer } from '../listener/output-buffer.ts';
import type { ListenerOptions } from '../listener/protocol.ts';
import type { LastTopic } from './topics.ts';

/** `settings/mqtt.ts` says what each means. */
export interface MqttOptions extends ListenerOptions {
  readonly vhost: string;
  readonly allowsAnonymous: boolean;
  /** The part of a certificate that names the user of a client without a user name; null: certificates name no user. */
  readonly certificateName: 'commonName' | 'subject' | null;
  readonly connectBytesMax: number;
  readonly packetBytesMax: number;
  readonly assemblyBytesMax: number;
  readonly backlogBytesMax: number;
  readonly topicBytesMax: number;
  readonly subscriptionsMax: number;
  readonly prefetch: number;
  readonly sessionExpirySeconds: number;
  readonly subscriberBytesMax: number;
  readonly subscribersBytesMax: number;
  /** Longest time that a connection which has ended waits for its last publishes. */
  readonly lingerMilliseconds: number;
  readonly takeoverMilliseconds: number;
}

export interface MqttService {
  readonly options: MqttOptions;
  readonly assembly: Assembly;
  readonly lastTopic: LastTopic;
  /** Bytes of the messages that wait for all subscribers together. */
  waitingBytes: number;
  /** Memory of the connections that are leaving. */
  leavingBytes: number;
}

/** A connection that has logged in, as its parts see it. */
export interface Client {
  readonly service: MqttService;
  readonly output: OutputBuffer;
  readonly session: BrokerSession;
  readonly subscriber: BrokerSubscriber;
  /** Opened at its first use: a client that only listens needs none. */
  readonly channel: BrokerChannel;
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
