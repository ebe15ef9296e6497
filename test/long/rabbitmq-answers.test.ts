// Warren and a real RabbitMQ 4.2 get the same generated steps of MQTT and AMQP 0-9-1 clients, which exchange messages through `amq.topic`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useCluster } from '../e2e/support.ts';
import { type Difference, expectSameResults } from '../interop/differential/compare.ts';
import { cacheFolder } from '../interop/programs.ts';
import { RabbitCluster } from '../interop/rabbitmq-nodes.ts';

const server = join(cacheFolder, 'rabbitmq/bin/rabbitmq-server');
const differences: readonly Difference[] = [
  ['The subscription identifier of a retained message', (line) => line.replace(/ retain ids=[0-9,]*/, ' retain')],
];

describe.skipIf(!existsSync(server))('Warren', async () => {
  const [mqttPort] = await freePorts(1);
  const cluster = useCluster({ nodes: 1, settings: { 'mqtt.port': `${mqttPort}` } });

  test('passes messages between MQTT and AMQP as RabbitMQ does, but for the differences in the manual', async () => {
    const rabbit = new RabbitCluster(server);
    onTestFinished(() => rabbit.stop());
    await rabbit.start(1, ['rabbitmq_mqtt']);
    const { mqtt, url } = rabbit.nodes[0]!;
    const features = {
      qosMax: 1,
      hasAmqp: true,
      retainsForWildcards: false,
      levels: ['a', 'b'],
      changesOptions: true,
      publishesWillAtTakeover: true,
      endsSessionAtTakeover: false,
      usesHighestQos: true,
    } as const;
    const [warren, peer] = [
      { name: 'Warren', mqttPort: mqttPort!, amqpUrl: cluster().urls[0]! },
      { name: 'RabbitMQ', mqttPort: Number(new URL(mqtt).port), amqpUrl: url },
    ];
    await expectSameResults(warren, peer, features, differences);
  }, 900_000);
});
