// One program for each real client of MQTT. All are the same device, with two connections:
//
//   NAME-mortal  at MORTAL_PORT. Its will is `gone` on `wills/NAME`. It never comes back.
//   NAME         at PORT, once the first is connected: a lasting session that connects again by itself. It subscribes to FILTERS with QoS 2, in their
//                order. It prints each message as `topic body`, and publishes its body and properties to `echo/NAME` with QoS 2.
//
// The words in capitals are variables of the environment. LEVEL is 4 for MQTT 3.1.1, or 5.

import { join } from 'node:path';
import process from 'node:process';
import { root } from '../support/root.ts';
import { buildGo, type Command, cacheFolder, go, isMissing, python, source } from './programs.ts';

export interface Device {
  readonly name: string;
  readonly level: 4 | 5;
  readonly isAbsent: boolean;
  /** The client can double a message of QoS 2 when it connects again, whatever its broker does. */
  readonly mayRepeat?: boolean;
  /** Builds the program. */
  readonly prepare: () => Command;
}

/** `check` succeeds if the client is installed. */
function client(name: string, levels: readonly (4 | 5)[], check: Command | null, prepare: () => Command): Device[] {
  const isAbsent = check !== null && isMissing(name, check);
  return levels.map((level) => ({ name: `${name}-${level}`, level, isAbsent, prepare }));
}

const node = (...args: string[]) => ({ command: process.execPath, args });
const hivemq = ['-cp', join(cacheFolder, 'hivemq', '*')];
const nestjs = join(cacheFolder, 'nestjs');

export const devices: readonly Device[] = [
  client('mqtt.js', [4, 5], null, () => node(join(root, 'dist/test/interop/mqtt-echo.js'))),
  client('paho-mqtt', [4, 5], python('-c', 'import paho.mqtt'), () => python(source('python/paho_echo.py'))),
  client('aiomqtt', [5], python('-c', 'import aiomqtt'), () => python(source('python/aiomqtt_echo.py'))),
  // Go's client resends a PUBLISH after its PUBREL, and passes on a repeated PUBLISH.
  client('paho.mqtt.golang', [4], go('mod', 'download'), () => buildGo('mqtt')).map((device) => ({
    ...device,
    mayRepeat: true,
  })),
  client('hivemq', [5], { command: 'javap', args: [...hivemq, 'com.hivemq.client.mqtt.MqttClient'] }, () => ({
    command: 'java',
    args: ['-XX:TieredStopAtLevel=1', ...hivemq, source('hivemq/Echo.java')],
  })),
  client('nestjs', [5], node('-e', `require.resolve('mqtt', { paths: [${JSON.stringify(nestjs)}] })`), () =>
    node(source('nestjs/echo.mjs'), nestjs),
  ),
  client('mosquitto', [4, 5], { command: 'sh', args: ['-c', 'command -v mosquitto_sub'] }, () => ({
    command: 'bash',
    args: [source('mosquitto-echo.sh')],
  })),
].flat();
