// The MQTT door: a listener whose clients speak MQTT.

import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import { MqttConnection } from './connection.ts';
import type { MqttOptions } from './service.ts';
import { LastTopic } from './topics.ts';

export function createMqttServer(options: MqttOptions, node: ListenerNode): Listener {
  const assembly = new Assembly(options.assemblyBytesMax, 'mqtt.assembly.bytes.max');
  const service = { options, assembly, lastTopic: new LastTopic(), waitingBytes: 0, leavingBytes: 0 };
  return new Listener('mqtt', options, node, new Counters(), (host) => new MqttConnection(service, host));
}
