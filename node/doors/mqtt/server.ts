// The MQTT door: a listener whose clients speak MQTT.

import type { Random } from '../../../cluster/index.ts';
import { Counters } from '../../observe/statistics/connections.ts';
import { Assembly } from '../listener/assembly.ts';
import { Listener, type ListenerNode } from '../listener/listener.ts';
import { MqttConnection } from './connection.ts';
import { LastMessage } from './last-message.ts';
import type { MqttOptions } from './options.ts';

export function createMqttServer(options: MqttOptions, node: ListenerNode & { readonly random: Random }): Listener {
  const assembly = new Assembly(options.assemblyBytesMax, 'mqtt.assembly.bytes.max');
  const wall = () => node.clock.wall();
  const newClientId = () => `auto-${node.random.bytes(16).toString('hex')}`;
  const service = {
    options,
    assembly,
    last: new LastMessage(wall),
    wall,
    newClientId,
    waitingBytes: 0,
    waitingBuffers: new Map(),
    leavingBytes: 0,
  };
  return new Listener('mqtt', options, node, new Counters(), (host) => new MqttConnection(service, host));
}
