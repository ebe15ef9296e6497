// Settings of Kafka's brokers: variables get one warning, keys are refused, and both name Warren's setting.

import { expect, test } from 'vitest';
import { readConfig } from '../../../node/config/sources.ts';

const readLines = (...lines: readonly string[]) =>
  readConfig({ flags: ['--config', 'f'], environment: {}, readFile: () => lines.join('\n') });

test("Kafka's variables get one warning without their values, and change nothing", () => {
  const environment = {
    KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092',
    KAFKA_CFG_NUM_PARTITIONS: '3',
    KAFKA_SASL_JAAS_CONFIG: 'secret',
  };
  const names = [
    'KAFKA_ADVERTISED_LISTENERS (use WARREN_KAFKA_ADDRESS)',
    'KAFKA_CFG_NUM_PARTITIONS (use WARREN_KAFKA_PARTITIONS)',
    'KAFKA_SASL_JAAS_CONFIG',
  ];
  expect(readConfig({ flags: [], environment })).toEqual({
    ...readConfig({ flags: [], environment: {} }),
    notes: [{ text: `Warren ignores these Kafka environment variables: ${names.join(', ')}`, details: {} }],
  });
});

test('the variables that Kubernetes sets for a service called kafka get no warning', () => {
  const environment = {
    KAFKA_SERVICE_HOST: '10.0.0.1',
    KAFKA_PORT: 'tcp://10.0.0.1:9092',
    KAFKA_UI_PORT_80_TCP_ADDR: '10.0.0.2',
  };
  expect(readConfig({ flags: [], environment })).toMatchObject({ ok: true, notes: [] });
});

test("each key of a server.properties is refused, with Warren's name if there is one", () => {
  const read = readLines('log.dirs=/data', 'node.id=1', 'listeners=PLAINTEXT://:9092', 'process.roles=broker');
  expect(read.ok || read.error.split('\n')).toEqual([
    'log.dirs (f line 1): is a Kafka setting. Use data.folder instead',
    'node.id (f line 2): is a Kafka setting. Use node.number instead',
    'listeners (f line 3): is a Kafka setting. Use kafka.port instead',
    'process.roles (f line 4): is a Kafka setting that Warren does not support. Remove it',
  ]);
});

test("a key that RabbitMQ has too is RabbitMQ's in a file without other keys of Kafka", () => {
  expect(readLines('log.dir = /var/log/rabbitmq', 'listeners.tcp.default = 5672').ok).toBe(true);
});
