// Changes by the management API and by clients while the cluster has no quorum, and their entries in the audit log.

import { afterEach, expect, it, vi } from 'vitest';
import { isInForce } from '../../../cluster/index.ts';
import type { AuditEntry } from '../../../node/access/audit-entry.ts';
import { Changes } from '../../../node/access/changes.ts';
import { Administration } from '../../../node/broker/admin/administration.ts';
import type { BrokerChannel, Reply } from '../../../node/broker/api.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { quietLog } from '../doors/amqp/harness.ts';

const by = { principal: { user: 'ann', uid: 1, tags: ['administrator'] }, remoteAddress: '127.0.0.1' };
afterEach(() => void vi.useRealTimers());

/** Node 1, just after the other two have crashed. */
async function start() {
  const memory = new MemoryCluster(3, 5);
  await memory.start();
  const { cluster } = memory.node(1);
  await memory.until(() => isInForce('tenants', cluster.metadata.machineVersion), 10_000);
  const audit: AuditEntry[] = [];
  const changes = new Changes(quietLog, Date.now, (entry) => audit.push(entry));
  const admin = new Administration(cluster, createBroker(memory.node(1), memory), changes, 100);
  const addVhost = () => admin.changeAtOnce(by, { kind: 'setVhost', name: 'shop' }).catch((error) => error);
  const recover = async () => {
    for (const node of [2, 3]) await memory.restart(node);
    await memory.clock.run(15_000);
  };
  for (const node of [2, 3]) memory.crash(node);
  return { memory, cluster, audit, addVhost, recover };
}

it('a change is not proposed if the node knows that there is no quorum', async () => {
  const { memory, cluster, audit, addVhost, recover } = await start();
  await memory.until(() => !cluster.isFresh, 20_000);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const failed = addVhost();
  await vi.advanceTimersByTimeAsync(6_000);
  vi.useRealTimers();
  expect(await failed).toMatchObject({ code: 'unavailable', detail: expect.stringContaining('Nothing was changed') });
  await recover();
  expect([cluster.metadata.vhostExists('shop'), audit]).toEqual([false, []]);
});

it('a proposed change has an unknown outcome, and is audited again when it is applied', async () => {
  const { memory, cluster, audit, addVhost, recover } = await start();
  const failed = addVhost();
  await memory.clock.run(45_000);
  expect(await failed).toMatchObject({ code: 'unavailable', detail: expect.stringContaining('outcome unknown') });
  await recover();
  expect(cluster.metadata.vhostExists('shop')).toBe(true);
  expect(audit).toMatchObject(
    ['outcome unknown', 'ok'].map((result) => ({ event: 'setVhost', user: 'ann', object: 'shop', result })),
  );
});

const exchange = {
  name: 'x',
  type: 'fanout',
  durable: true,
  autoDelete: false,
  internal: false,
  arguments: {},
} as const;
const topic = { kind: 'create', name: 't', partitions: 1, settings: {}, isOfKafka: true } as const;
const queue = { name: 'new', durable: true, exclusive: false, autoDelete: false, arguments: {} };
const binding = {
  source: 'amq.direct',
  destination: { kind: 'queue', name: 'q' },
  routingKey: 'k',
  arguments: {},
} as const;

it('changes by clients with an unknown outcome are audited again when they are applied', async () => {
  const changes: Record<string, (channel: BrokerChannel, reply: Reply<unknown>) => void> = {
    declareQueue: (channel, reply) => channel.declareQueue(queue, reply),
    purgeQueue: (channel, reply) => channel.purgeQueue('q', reply),
    deleteQueue: (channel, reply) => channel.deleteQueue('old', false, false, reply),
    declareExchange: (channel, reply) => channel.declareExchange(exchange, reply),
    bind: (channel, reply) => channel.bind(binding, reply),
    declareTopic: (channel, reply) => channel.changeTopic(topic, reply),
  };
  const memory = new MemoryCluster(3, 5);
  await memory.start();
  await memory.clock.run(3_000);
  const audit: AuditEntry[] = [];
  const broker = createBroker(memory.node(1), memory, 1000, undefined, { note: (entry) => audit.push(entry) });
  for (const name of ['q', 'old']) await new BrokerClient(broker, memory).declare(name);
  // The first stream waits for its Raft group before it is proposed.
  const client = new BrokerClient(broker, memory);
  await client.ask((reply) => client.channel.changeTopic({ ...topic, name: 'first' }, reply), 30_000);
  audit.length = 0;
  for (const node of [2, 3]) memory.crash(node);
  for (const change of Object.values(changes)) change(new BrokerClient(broker, memory).channel, () => {});
  await memory.clock.run(45_000);
  for (const node of [2, 3]) await memory.restart(node);
  await memory.clock.run(15_000);
  const resultsOf = (name: string) =>
    audit.filter(({ event }) => event === name).map(({ result }) => result.split(':')[0]);
  for (const name of Object.keys(changes)) expect(resultsOf(name), name).toEqual(['outcome unknown', 'ok']);
});

it('logins and audited requests are answered only when the audit log has caught up', async () => {
  const memory = new MemoryCluster(1, 5);
  await memory.start();
  const [delayed, answered]: [(() => void)[], boolean[]] = [[], []];
  const options = { note() {}, whenAudited: (answer: () => void) => void delayed.push(answer) };
  const broker = createBroker(memory.node(1), memory, 1000, undefined, options);
  broker.login('guest', 'wrong', '127.0.0.1', ({ ok }) => answered.push(ok));
  new BrokerClient(broker, memory).channel.declareQueue(queue, ({ ok }) => answered.push(ok));
  await memory.clock.run(2_000);
  expect(answered).toEqual([]);
  for (const answer of delayed) answer();
  expect(answered).toEqual([false, true]);
});
