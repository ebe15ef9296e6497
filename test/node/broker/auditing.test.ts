// What clients change is in the audit log, whatever door they use: all of them call these channels and topics.

import { expect, test } from 'vitest';
import type { AuditEntry, ReadRecords, SessionEvents } from '../../../node/broker/api.ts';
import type { TopicChange } from '../../../node/broker/topics/api.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

test('queues, bindings and topics have entries, also those of a client of Kafka, and refusals have their reason', async () => {
  const memory = new MemoryCluster(1, 93);
  await memory.start();
  await memory.until(() => memory.node(1).cluster.metadata.machineVersion >= 11, 5_000);
  const entries: AuditEntry[] = [];
  const broker = createBroker(memory.node(1), memory, 1_000, undefined, { note: (entry) => entries.push(entry) });
  const client = new BrokerClient(broker, memory);
  const { name: generated } = await client.declare('');
  const binding = { source: 'amq.topic', destination: { kind: 'queue', name: generated }, routingKey: 'a.#' } as const;
  await client.ask<void>((reply) => client.channel.bind({ ...binding, arguments: {} }, reply));
  await client.ask<void>((reply) => client.channel.unbind({ ...binding, arguments: {} }, reply));
  await expect(
    client.ask<void>((reply) => client.channel.bind({ ...binding, source: 'missing', arguments: {} }, reply)),
  ).rejects.toThrow();
  const shown = ({ event, object, result, details }: AuditEntry) => [event, object, result, details];
  const details = { queue: generated, routingKey: 'a.#' };
  expect(entries.splice(0).map(shown)).toEqual([
    ['login', undefined, 'ok', { protocol: 'test' }],
    ['declareQueue', generated, 'ok', undefined],
    ['bind', 'amq.topic', 'ok', details],
    ['unbind', 'amq.topic', 'ok', details],
    ['bind', 'missing', "no exchange 'missing' in vhost '/'", details],
  ]);

  const change = (one: TopicChange) => client.ask((reply) => client.channel.changeTopic(one, reply));
  const settings = { 'retention.ms': '60000' };
  for (const name of ['events', 'brief'])
    await change({ kind: 'create', name, partitions: 2, settings, isOfKafka: true });
  await change({ kind: 'grow', name: 'brief', count: 3, isTrial: true });
  await change({ kind: 'grow', name: 'brief', count: 3 });
  await change({ kind: 'configure', name: 'brief', changes: { 'retention.ms': null } });
  await change({ kind: 'delete', name: 'brief' });
  expect(entries.map(shown)).toEqual([
    ['declareTopic', 'events', 'ok', { partitions: 2, ...settings }],
    ['declareTopic', 'brief', 'ok', { partitions: 2, ...settings }],
    ['declareTopic', 'brief', 'ok', { partitions: 3 }],
    ['configureTopic', 'brief', 'ok', { 'retention.ms': null }],
    ['deleteTopic', 'brief', 'ok', undefined],
  ]);

  entries.length = 0;
  const request = { queue: 'events-0', from: 0, count: 1, bytesMax: 1, waitMilliseconds: 0 };
  await client.ask<ReadRecords>((reply) => client.connection.readRecords(request, reply));
  const info = { principal: { user: 'ann', uid: null, tags: [] }, remoteAddress: '', clientProperties: {} };
  broker.openSession({ ...info, vhost: 'nowhere', protocol: 'test' }, {} as SessionEvents);
  expect(entries.map(shown)).toEqual([
    ['readMessages', 'events-0', 'ok', undefined],
    ['login', undefined, 'vhost nowhere not found', { protocol: 'test' }],
  ]);
});
