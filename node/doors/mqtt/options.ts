// The settings of the MQTT door, in the units that its code uses.

import type { NamelessOptions } from '../listener/credentials.ts';
import type { ListenerOptions } from '../listener/protocol.ts';

/** `settings/mqtt.ts` says what each means. */
export interface MqttOptions extends ListenerOptions, NamelessOptions {
  readonly vhost: string;
  readonly certificateClientId: string;
  readonly connectBytesMax: number;
  readonly packetBytesMax: number;
  readonly assemblyBytesMax: number;
  readonly backlogBytesMax: number;
  readonly propertiesBytesMax: number;
  readonly topicBytesMax: number;
  readonly aliasesMax: number;
  readonly receiveMax: number;
  readonly keepAliveSecondsMax: number;
  readonly subscriptionsMax: number;
  readonly prefetch: number;
  readonly sessionExpirySeconds: number;
  readonly sessionExpirySecondsMax: number;
  readonly subscriberBytesMax: number;
  readonly subscribersBytesMax: number;
  /** Longest time that a connection which has ended waits for its last publishes. */
  readonly lingerMilliseconds: number;
  readonly takeoverMilliseconds: number;
}
