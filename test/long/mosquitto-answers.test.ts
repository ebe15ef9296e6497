// Warren and a real Mosquitto get the same generated steps of MQTT 3.1.1 and 5 clients.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useCluster } from '../e2e/support.ts';
import { type Difference, expectSameResults } from '../interop/differential/compare.ts';
import { waitFor } from '../interop/differential/mqtt-client.ts';
import { cacheFolder } from '../interop/programs.ts';

const program = join(cacheFolder, 'mosquitto/sbin/mosquitto');
const differences: readonly Difference[] = [
  [
    'A retained QoS 2 message for a new subscription of a persistent session',
    (line) => line.replace(' q2 retain', ' q1 retain'),
  ],
];

describe.skipIf(!existsSync(program))('Warren', async () => {
  const [mqttPort, peerPort] = await freePorts(2);
  useCluster({ nodes: 1, settings: { 'mqtt.port': `${mqttPort}` } });

  test('treats MQTT clients as Mosquitto does, but for the differences in the manual', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'warren-mosquitto-'));
    const lines = [
      `listener ${peerPort} 127.0.0.1`,
      'allow_anonymous true',
      'queue_qos0_messages true',
      'set_tcp_nodelay true',
    ];
    writeFileSync(join(folder, 'mosquitto.conf'), `${lines.join('\n')}\n`);
    const mosquitto = spawn(program, ['-c', join(folder, 'mosquitto.conf')], { stdio: ['ignore', 'ignore', 'pipe'] });
    onTestFinished(async () => {
      if (mosquitto.kill()) await once(mosquitto, 'exit');
      rmSync(folder, { recursive: true });
    });
    let log = '';
    mosquitto.stderr.on('data', (text) => (log += text));
    await waitFor(() => log.includes('running'));
    const features = {
      qosMax: 2,
      hasAmqp: false,
      retainsForWildcards: true,
      levels: ['a', 'b.c', ''],
      changesOptions: false,
      publishesWillAtTakeover: false,
      endsSessionAtTakeover: true,
      usesHighestQos: false,
    } as const;
    await expectSameResults(
      { name: 'Warren', mqttPort: mqttPort! },
      { name: 'Mosquitto', mqttPort: peerPort! },
      features,
      differences,
    );
  }, 600_000);
});
