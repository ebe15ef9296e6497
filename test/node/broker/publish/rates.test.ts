// Limits of messages and bytes a second: of users and virtual hosts, over all nodes together.

import { expect, test } from 'vitest';
import { BrokerError } from '../../../../node/base/errors.ts';
import { BrokerClient, createBroker } from '../../../support/broker-client.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';

const run = (memory: MemoryCluster, milliseconds: number) => memory.until(() => false, milliseconds);
const clerk = { user: 'clerk', uid: 1, tags: [] };

async function start(limits: readonly object[]) {
  const memory = new MemoryCluster(3, 91);
  await memory.start();
  await memory.until(() => memory.node(1).cluster.metadata.machineVersion >= 11, 5_000);
  const { cluster } = memory.node(1);
  const all = { configure: '.*', write: '.*', read: '.*' };
  const user = { kind: 'setUser', name: 'clerk', tags: [], permissions: [{ vhost: '/', ...all }] };
  for (const command of [user, ...limits]) cluster.changeMetadata(command as never, () => {});
  const brokers = memory.nodes.map((row) => {
    const broker = createBroker(row, memory);
    broker.rates.answerOthers();
    return broker;
  });
  await run(memory, 100);
  await new BrokerClient(brokers[0]!, memory).declare('q');
  await run(memory, 3_000);
  return { memory, brokers };
}

/** Publishes whenever the client may, and returns how many messages that were. */
async function publishFor(memory: MemoryCluster, milliseconds: number, clients: readonly BrokerClient[], body = 'x') {
  const until = memory.clock.now() + milliseconds;
  const counts = clients.map(() => 0);
  while (memory.clock.now() < until) {
    clients.forEach((client, i) => {
      if (client.paused) return;
      client.publish('q', body);
      counts[i]!++;
    });
    await run(memory, 10);
  }
  return counts;
}

const limit = (name: string, value: number) => ({ kind: 'setUserLimit', user: 'clerk', name, value });

test('publishers beyond the limit wait, no message is refused, and all nodes together keep it', async () => {
  const { memory, brokers } = await start([limit('max-messages-per-second', 40)]);
  const clients = brokers.map((broker) => new BrokerClient(broker, memory, clerk));
  const other = new BrokerClient(brokers[0]!, memory);
  // What was saved up, and the first rounds in which nodes hear of each other.
  await publishFor(memory, 4_000, clients);
  const counts = await publishFor(memory, 5_000, clients);
  const total = counts.reduce((sum, count) => sum + count, 0);
  expect(total).toBeGreaterThan(150);
  expect(total).toBeLessThan(230);
  for (const count of counts) expect(count).toBeGreaterThan(40);
  expect(clients.flatMap(({ nacked }) => nacked)).toEqual([]);
  expect(other.paused).toBe(false);

  // A single publisher gets the whole limit, through any node.
  await publishFor(memory, 4_000, [clients[1]!]);
  const [alone] = await publishFor(memory, 5_000, [clients[1]!]);
  expect(alone).toBeGreaterThan(150);
  expect(alone).toBeLessThan(230);
});

test('a limit of bytes counts bodies, and its end lets publishers continue', async () => {
  const { memory, brokers } = await start([
    { kind: 'setVhostLimit', vhost: '/', name: 'max-bytes-per-second', value: 10_000 },
  ]);
  const client = new BrokerClient(brokers[2]!, memory, clerk);
  client.publish('q', Buffer.alloc(1_000_000));
  expect(client.paused).toBe(true);
  await run(memory, 5_000);
  expect(client.paused).toBe(true);
  const command = { kind: 'setVhostLimit', vhost: '/', name: 'max-bytes-per-second', value: null } as const;
  memory.node(1).cluster.changeMetadata(command, () => {});
  await run(memory, 1_500);
  expect(client.paused).toBe(false);
  client.publish('q', Buffer.alloc(1_000_000));
  expect(client.paused).toBe(false);
});

test('requests by HTTP share a session, so that they are refused and never pause it', async () => {
  const { memory, brokers } = await start([limit('max-messages-per-second', 3)]);
  const client = new BrokerClient(brokers[0]!, memory, clerk, '/', 'HTTP');
  const answers = Array.from({ length: 9 }, () => client.publish('q', 'x').answer);
  const refused = answers.filter((answer) => answer instanceof BrokerError);
  expect(answers.length - refused.length).toBeGreaterThan(0);
  expect(refused.length).toBeGreaterThan(5);
  expect(refused[0]).toMatchObject({ code: 'too-many-requests', httpStatus: 429 });
  expect((refused[0] as BrokerError).detail).toMatch(
    /^user 'clerk' is limited to publishing 3 messages per second: try again in \d s$/,
  );
  expect(client.paused).toBe(false);
  await run(memory, 2_000);
  expect(client.publish('q', 'x').answer).toBe('routed');
});

test('the holder of a token has the limits of the user with its name', async () => {
  const { memory, brokers } = await start([limit('max-messages-per-second', 3)]);
  const yes = () => true;
  const grant = { expiresAt: Number.MAX_SAFE_INTEGER, entersVhost: yes, allows: yes, allowsTopic: yes } as never;
  const client = new BrokerClient(brokers[0]!, memory, { user: 'clerk', uid: 0, tags: [], grant });
  const [count] = await publishFor(memory, 2_000, [client]);
  expect(count).toBeLessThan(10);
});

test.each([false, true])(
  'new connections wait for the limit, and lose nothing (they close at once: %s)',
  async (closes) => {
    const { memory, brokers } = await start([limit('max-messages-per-second', 30)]);
    const { cluster } = memory.node(1);
    const { shard, uid } = cluster.metadata.queue('/', 'q')!;
    let ready = 0;
    const storedAfter = async (milliseconds: number) => {
      await run(memory, milliseconds);
      cluster.queueStatus(shard, uid, (status) => (ready = status!.ready));
      return ready;
    };
    for (let connections = 0; connections < 30; connections++) {
      const client = new BrokerClient(brokers[0]!, memory, clerk);
      for (let count = 0; count < 10; count++) client.publish('q', 'x');
      if (closes) client.close();
    }
    expect(await storedAfter(2_000)).toBeLessThan(110);
    expect(await storedAfter(15_000)).toBe(300);
  },
);

test('connections that close cannot fill the memory with publishes that wait for the limit', async () => {
  const { memory, brokers } = await start([limit('max-messages-per-second', 1)]);
  const answers = Array.from({ length: 24 }, () => {
    const client = new BrokerClient(brokers[0]!, memory, clerk);
    const { answer } = client.publish('q', Buffer.alloc(1024 * 1024));
    client.close();
    return answer;
  });
  expect(answers.slice(0, 16)).toEqual(Array(16).fill('routed'));
  expect(answers.at(-1)).toMatchObject({ code: 'too-many-requests' });
});
