// The addresses that Kafka's clients are told, and the port that a node can do without.

import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import type { TopicNode } from '../../../../node/broker/topics/api.ts';
import { readConfig } from '../../../../node/config/sources.ts';
import type { DoorName, KafkaClient } from '../../../../node/doors/kafka/client.ts';
import { kafkaDoor } from '../../../../node/doors/kafka/door.ts';
import { brokersFor } from '../../../../node/doors/kafka/requests/brokers.ts';
import { OpenDoors } from '../../../../node/server/open-doors.ts';
import { freeHttpPort } from '../../../support/ports.ts';

const others: TopicNode[] = [
  { node: 1, isUp: true, zone: 'a', doors: { kafka: 'n1:9092' } },
  { node: 2, isUp: true, zone: '', doors: { kafka: '127.0.0.1:9093', 'kafka/outside': 'localhost:9093' } },
  { node: 3, isUp: true, zone: '', doors: { kafka: '[fd00::3]:9092' } },
];

/** What node 1 tells a client: addresses by node, and those that the log names as unreachable. */
function told(door: DoorName, own: string, client: { readonly isLocal: boolean; readonly dialledHost: string }) {
  const unreachable: string[] = [];
  const reportUnreachable = (node: number, address: string) => void unreachable.push(`${node} ${address}`);
  const topics = { node: 1, nodes: () => others };
  const options = { addresses: { [door]: own } };
  const brokers = brokersFor({ ...client, door, topics, options, reportUnreachable } as unknown as KafkaClient);
  return { brokers: brokers.map(({ nodeId, host, port }) => `${nodeId} ${host} ${port}`), unreachable };
}
const remote = { isLocal: false, dialledHost: '10.0.0.1' };
const local = { isLocal: true, dialledHost: '::1' };

describe('a client is told', () => {
  it('where the other nodes have the port by which it came', () => {
    expect(told('kafka', 'n1:9092', local).brokers).toEqual(['1 n1 9092', '2 127.0.0.1 9093', '3 fd00::3 9092']);
    expect(told('kafka/outside', 'localhost:9092', remote)).toEqual({
      brokers: ['1 localhost 9092', '2 localhost 9093'],
      unreachable: [],
    });
  });

  it('the host that it has reached, if the node knows no better one for itself', () => {
    expect(told('kafka', ':9092', remote).brokers[0]).toBe('1 10.0.0.1 9092');
    expect(told('kafka', ':9092', local).brokers[0]).toBe('1 ::1 9092');
  });

  it('an address on another machine that it cannot reach, and the log says so', () => {
    expect(told('kafka', 'n1:9092', remote).unreachable).toEqual(['2 127.0.0.1:9093']);
    expect(told('kafka', 'n1:9092', local).unreachable).toEqual([]);
  });
});

describe("the port for Kafka's clients", () => {
  const configOf = (...flags: string[]) => {
    const read = readConfig({ flags, environment: {} });
    if (!read.ok) return read.error;
    const port = read.config.ports.find(({ key }) => key === 'kafka.port')!;
    return [port.port, port.isOptional];
  };

  it('is 9092, and yields to other uses of that port unless it was set', () => {
    expect(configOf()).toEqual([9092, true]);
    expect(configOf('--kafka.port=9092')).toEqual([9092, false]);
    expect(configOf('--http.port=9092')).toEqual([0, true]);
    expect(configOf('--http.port=9092', '--kafka.port=9092')).toBe(
      'http.port = "9092" (flag --http.port): must be different from kafka.port',
    );
  });

  it("is closed by default if AMQP's port without TLS is", () => {
    expect(configOf('--amqp.port=0')).toEqual([0, true]);
    expect(configOf('--amqp.port=0', '--kafka.port=9092')).toEqual([9092, false]);
  });

  const open = async (port: number) => {
    const read = readConfig({ flags: [`--kafka.port=${port}`], environment: {} });
    if (!read.ok) throw new Error(read.error);
    const warnings: string[] = [];
    const log = { debug() {}, info() {}, warn: (_: object, text: string) => void warnings.push(text) };
    const doors = new OpenDoors([kafkaDoor], read.config.settings, log, ['kafka.port']);
    await doors.openForRequests({} as never);
    return { doors, warnings };
  };
  const listen = (port: number) =>
    new Promise<string | (() => void)>((resolve) => {
      const server = createServer();
      server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code!));
      server.listen(port, '127.0.0.1', () => resolve(() => server.close()));
    });

  it('stays closed if another program has it, and the log says so', async () => {
    const port = await freeHttpPort();
    const close = (await listen(port)) as () => void;
    const { doors, warnings } = await open(port);
    expect(doors.ports.map((one) => one.port)).toEqual([0, 0, 0]);
    expect(warnings).toEqual([
      `port ${port} is in use, so this node has no listener for Kafka clients: set kafka.port to another port, or to 0 to disable the listener`,
    ]);
    await doors.close();
    close();
  });

  it('is kept from other programs until the node listens', async () => {
    const port = await freeHttpPort();
    const { doors, warnings } = await open(port);
    expect([doors.ports[0]!.port, warnings, await listen(port)]).toEqual([port, [], 'EADDRINUSE']);
    await doors.close();
    const close = await listen(port);
    expect(close).toBeTypeOf('function');
    (close as () => void)();
  });
});
