// Real nodes for the tests of what operators see of transactions: with Kafka's port, a producer, the API and the commands.

import { expect, onTestFinished } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { runLine } from './command-line.ts';
import { KafkaSpeaker } from './kafka-world.ts';
import { TransactionalClient } from './transactional-client.ts';

/** `ports`: one for each node. */
export function useTransactions(ports: readonly number[]) {
  const cluster = useCluster({
    nodes: ports.length,
    settings: { 'findings.transaction.milliseconds': '100', 'audit.bytes.max': '8MiB' },
    settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
  });
  const url = () => cluster().nodes[0]!.http;
  const api = async (method: string, path: string, body?: object, login = 'guest:guest') => {
    const headers = { authorization: `Basic ${Buffer.from(login).toString('base64')}` };
    const response = await fetch(`${url()}/api/${path}`, { method, headers, body: JSON.stringify(body) });
    return { status: response.status, body: JSON.parse((await response.text()) || 'null') };
  };
  const connect = (node: number) => {
    const speaker = new KafkaSpeaker(ports[node - 1]!);
    onTestFinished(() => speaker.end());
    return speaker;
  };
  /** Makes a topic with two partitions, and its producer. */
  const producerOf = async (topic: string, id: string, version: 1 | 2 = 2) => {
    expect((await api('PUT', `topics/%2F/${topic}`, { partitions: 2 })).status).toBe(201);
    const client = new TransactionalClient(connect, id, version);
    await expect.poll(() => client.init()).toBe(0);
    return client;
  };
  return { cluster, url, api, producerOf, warren: (line: string) => runLine(line, { WARREN_CLI_HTTP: url() }) };
}
