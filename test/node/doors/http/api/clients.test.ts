// Connections, channels and consumers in the management API: collected from all nodes, each with real clients, and closed by name.

import amqplib, { type ChannelModel } from 'amqplib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { AnswerQuestion, Answers, Cluster, MissingReason } from '../../../../../cluster/index.ts';
import { createClock, createNet, createRandom } from '../../../../../cluster/os/index.ts';
import { Turns } from '../../../../../node/base/turns.ts';
import { Administration } from '../../../../../node/broker/admin/administration.ts';
import type { Principal } from '../../../../../node/broker/api.ts';
import { createAmqpServer } from '../../../../../node/doors/amqp/server.ts';
import { ByteRates } from '../../../../../node/doors/http/api/byte-rates.ts';
import { answerForClients, listQuestion, type Page } from '../../../../../node/doors/http/api/client-answers.ts';
import { clientRoutes } from '../../../../../node/doors/http/api/client-routes.ts';
import type { Context } from '../../../../../node/doors/http/api/context.ts';
import { Rows } from '../../../../../node/doors/http-kit/lists.ts';
import { type Answer, namesOf } from '../../../../../node/doors/http-kit/routes.ts';
import type { ClientFacts, ClientSocket } from '../../../../../node/doors/listener/client-socket.ts';
import type { Listener } from '../../../../../node/doors/listener/listener.ts';
import type { ChannelFacts } from '../../../../../node/doors/listener/protocol.ts';
import { strictBulkhead } from '../../../../support/bulkhead.ts';
import { FakeBackend } from '../../amqp/fake-backend.ts';
import { quietLog } from '../../amqp/harness.ts';

type Row = { readonly [name: string]: unknown };
const turns = new Turns(2);
const adminOf = (cluster: object) => new Administration(cluster as Cluster, {} as never, {} as never, 100);
type WithClients = Pick<Listener, 'clients'>;

/** Nodes that only ask each other: n1, n2, … `missing`: errors of further nodes. */
function nodesWith(listeners: readonly WithClients[], missing: readonly MissingReason[] = []) {
  const asked: { readonly name: string; readonly length: number }[] = [];
  const functions = listeners.map((listener, i) => {
    const answers = new Map<string, AnswerQuestion>();
    const single = { uid: 1, shard: 1, arguments: { 'x-single-active-consumer': true } };
    const metadata = {
      queue: (_: string, name: string) => (name === 'single' ? single : undefined),
      effectiveArguments: () => single.arguments,
    };
    const cluster = {
      alarm: null,
      metadata,
      status: () => ({ node: i + 1 }),
      /** A consumer of another node is the active one. */
      queueStatus: (_: number, __: number, done: (status: object) => void) =>
        done({ active: { node: 9, consumer: 1 } }),
      answer: (name: string, answer: AnswerQuestion) => answers.set(name, answer),
    };
    answerForClients(adminOf(cluster), `n${i + 1}`, [listener], turns);
    return answers;
  });
  const names = [...listeners, ...missing].map((_, i) => ({ node: i + 1, name: `n${i + 1}` }));
  const cluster = {
    metadata: { vhostExists: () => true },
    status: () => ({ nodes: names }),
    async ask(name: string, body: unknown, { nodes }: { nodes?: readonly number[] }): Promise<Answers> {
      const wanted = names.filter(({ node }) => nodes === undefined || nodes.includes(node));
      const answers: { node: number; value: unknown }[] = [];
      for (const { node } of wanted.filter(({ node }) => node <= listeners.length)) {
        const text = JSON.stringify(await functions[node - 1]!.get(name)!(JSON.parse(JSON.stringify(body))));
        asked.push({ name, length: text.length });
        answers.push({ node, value: JSON.parse(text) });
      }
      const silent = wanted.filter(({ node }) => node > listeners.length);
      return { answers, missing: silent.map(({ node }) => ({ node, reason: missing[node - listeners.length - 1]! })) };
    },
  };
  const options = { columnsMax: 10 };
  const context = { admin: adminOf(cluster), options, turns } as unknown as Context;
  const call = async (
    method: string,
    path: string,
    headers: Row = {},
    principal: Principal = { user: 'admin', uid: 1, tags: ['administrator'] },
  ): Promise<Answer & { rows: Row[] }> => {
    const { pathname, searchParams: query } = new URL(path, 'http://localhost/');
    const words = pathname.slice(1).split('/').map(decodeURIComponent);
    const route = clientRoutes(context).find((one) => one.method === method && namesOf(one, words) !== null)!;
    const request = { query, principal, header: (name: string) => headers[name] };
    const answer = await route.handle(request as never, namesOf(route, words) as never);
    const rows: Row[] = [];
    if (answer.body instanceof Rows) for await (const batch of answer.body.batches()) rows.push(...batch);
    return { ...answer, rows };
  };
  return { call, asked };
}

it('a rate of bytes is that since the last look, five seconds ago or more', () => {
  const rates = new ByteRates();
  const client = {};
  const at = (seconds: number, receivedBytes: number) =>
    rates.of(client, { connectedAt: 0, receivedBytes, sentBytes: 0 } as ClientFacts, seconds * 1000).recv_oct_details
      .rate;
  expect([at(10, 100), at(12, 900), at(20, 1100), at(25, 1100)]).toEqual([10, 10, 100, 0]);
});

describe('clients of several nodes', () => {
  let servers: Listener[];
  let clients: ChannelModel[];

  beforeEach(async () => {
    servers = [];
    clients = [];
    for (let i = 0; i < 2; i++) {
      const ports = { clock: createClock(), random: createRandom() };
      const server = createAmqpServer(
        { closeMilliseconds: 200 },
        { ...ports, broker: new FakeBackend(), bulkhead: strictBulkhead(), log: quietLog },
      );
      servers.push(server);
      const port = await server.listen({ host: '127.0.0.1', port: 0 }, createNet());
      const clientProperties = { connection_name: `client ${i + 1}` };
      clients.push(await amqplib.connect(`amqp://guest:guest@127.0.0.1:${port}?heartbeat=7`, { clientProperties }));
    }
  });
  afterEach(async () => {
    for (const server of servers) await server.close();
  });

  it('are listed in RabbitMQ’s words', async () => {
    const before = Date.now() - 60_000;
    const channel = await clients[1]!.createConfirmChannel();
    await channel.prefetch(3);
    await channel.prefetch(9, true);
    for (const queue of ['plain', 'single']) {
      await channel.assertQueue(queue);
      await channel.consume(queue, () => {}, { consumerTag: `of ${queue}`, priority: 4, exclusive: queue === 'plain' });
    }
    const { call } = nodesWith(servers);
    const { rows, headers } = await call('GET', 'connections');
    expect(headers).toBeUndefined();
    expect(rows.map(({ node, user_provided_name: name }) => [node, name])).toEqual([
      ['n1', 'client 1'],
      ['n2', 'client 2'],
    ]);
    const connection = rows[1]!;
    const { peer_host: peerHost, peer_port: peerPort, port } = connection;
    expect(connection).toMatchObject({
      name: `127.0.0.1:${peerPort} -> 127.0.0.1:${port}`,
      ...{ type: 'network', protocol: 'AMQP 0-9-1', user: 'guest', vhost: '/', state: 'running', channels: 1 },
      ...{
        auth_mechanism: 'PLAIN',
        timeout: 7,
        ssl: false,
        ssl_cipher: null,
        host: '127.0.0.1',
        peer_host: '127.0.0.1',
      },
      client_properties: { product: 'amqplib', capabilities: { 'basic.nack': true } },
    });
    expect(connection.connected_at).toBeGreaterThan(before);
    expect(connection.recv_oct).toBeGreaterThan(300);
    // Nagios adds up the rates of all connections.
    expect(connection).toMatchObject({ recv_oct_details: { rate: expect.any(Number) } });
    expect((connection.send_oct_details as { rate: number }).rate).toBeGreaterThan(0);

    const name = `${connection.name} (1)`;
    const { rows: channels } = await call('GET', `connections/${encodeURIComponent(`${connection.name}`)}/channels`);
    expect(channels).toMatchObject([
      {
        ...{ name, number: 1, node: 'n2', user: 'guest', vhost: '/', confirm: true, transactional: false },
        ...{ consumer_count: 2, prefetch_count: 3, global_prefetch_count: 9, messages_unacknowledged: 0 },
        connection_details: { name: connection.name, peer_host: peerHost, peer_port: peerPort },
      },
    ]);
    const { rows: consumers } = await call('GET', 'consumers');
    const plain = { active: true, activity_status: 'up' };
    expect(consumers).toMatchObject([
      {
        ...{ consumer_tag: 'of plain', queue: { name: 'plain', vhost: '/' }, ack_required: true, exclusive: true },
        ...{ prefetch_count: 3, arguments: { 'x-priority': 4 }, channel_details: { name, number: 1, node: 'n2' } },
        ...plain,
      },
      { consumer_tag: 'of single', exclusive: false, active: false, activity_status: 'waiting', consumer_timeout: 0 },
    ]);
    const one = await call('GET', `channels/${encodeURIComponent(name)}`);
    expect(one.body).toMatchObject({
      name,
      consumer_details: [{ consumer_tag: 'of plain' }, { consumer_tag: 'of single' }],
    });
  });

  it('are closed by name, through any node, and get the reason', async () => {
    const { call } = nodesWith(servers);
    const { rows } = await call('GET', 'connections?columns=name&sort=node');
    const ends = clients.map((client) => new Promise<Error>((resolve) => client.on('close', resolve)));
    const paths = rows.map(({ name }) => `connections/${encodeURIComponent(`${name}`)}`);
    expect((await call('DELETE', paths[0]!)).status).toBe(204);
    expect((await call('DELETE', paths[1]!, { 'x-reason': 'über'.repeat(100) })).status).toBe(204);
    const [first, second] = await Promise.all(ends);
    expect(first!.message).toContain(
      '320 (CONNECTION-FORCED) with message "CONNECTION_FORCED - Closed via management plugin"',
    );
    expect(second!.message).toMatch(/CONNECTION_FORCED - (über)+/);
    expect((await call('GET', 'connections')).rows).toEqual([]);
    await expect(call('DELETE', paths[0]!)).rejects.toMatchObject({ httpStatus: 404 });
  });

  it('of other users are visible with the tag monitoring, and can be closed by administrators', async () => {
    const { call } = nodesWith(servers);
    const [guest, other] = ['guest', 'other'].map((user) => ({ user, uid: 2, tags: ['management'] }));
    const watcher = { user: 'watcher', uid: 3, tags: ['monitoring'] };
    const { rows } = await call('GET', 'connections', {}, guest);
    expect(rows).toHaveLength(2);
    const path = `connections/${encodeURIComponent(`${rows[0]!.name}`)}`;
    for (const list of ['connections', 'channels', 'consumers'])
      expect((await call('GET', list, {}, other)).rows).toEqual([]);
    for (const [method, one] of [
      ['GET', path],
      ['DELETE', path],
      ['GET', `${path}/channels`],
      ['DELETE', 'connections/username/guest'],
    ] as const)
      await expect(call(method, one, {}, other), `${method} ${one}`).rejects.toMatchObject({ httpStatus: 401 });
    expect((await call('GET', path, {}, watcher)).status).toBe(200);
    await expect(call('DELETE', path, {}, watcher)).rejects.toMatchObject({ httpStatus: 401 });
    expect((await call('DELETE', path, {}, guest)).status).toBe(204);
  });

  it('of one user are closed together', async () => {
    const { call } = nodesWith(servers);
    expect((await call('GET', 'connections/username/somebody')).rows).toEqual([]);
    await call('DELETE', 'connections/username/somebody');
    expect((await call('GET', 'connections/username/guest')).rows).toHaveLength(2);
    await call('DELETE', 'connections/username/guest');
    expect((await call('GET', 'connections')).rows).toEqual([]);
  });
});

describe('nodes that do not answer', () => {
  const name = 'connections/1.2.3.4%3A5%20-%3E%205.6.7.8%3A9';

  it('are named with the list', async () => {
    const { call } = nodesWith([{ clients: new Set() }], ['unreachable', 'older']);
    expect((await call('GET', 'connections')).headers).toEqual({ 'x-missing-nodes': 'n2 (unreachable), n3 (older)' });
  });

  it('may have the wanted connection, unless they are unreachable', async () => {
    const gone = nodesWith([{ clients: new Set() }], ['unreachable']);
    await expect(gone.call('DELETE', name)).rejects.toMatchObject({ httpStatus: 404 });
    const slow = nodesWith([{ clients: new Set() }], ['slow']);
    for (const method of ['GET', 'DELETE'])
      await expect(slow.call(method, name)).rejects.toMatchObject({
        httpStatus: 503,
        detail: "no connection '1.2.3.4:5 -> 5.6.7.8:9'; no response from n2 (slow)",
      });
  });
});

describe('a node with many clients', () => {
  const consumer = { queue: 'q', noAck: false, exclusive: false, prefetch: 0, arguments: {}, timeoutMilliseconds: 0 };
  const channel = (number: number, consumers: number): ChannelFacts => ({
    ...{ number, hasConfirms: false, isTransactional: false, prefetch: 0, channelPrefetch: 0 },
    ...{ unsettled: 0, unconfirmed: 0, heldPublishes: 0, heldSettlements: 0 },
    consumers: Array.from({ length: consumers }, (_, i) => ({ ...consumer, number: i, tag: `${number}.${i}` })),
  });
  const client = (number: number, channels: number, clientProperties = {}): ClientSocket => {
    const addresses = { remoteAddress: `10.0.0.1:${number}`, localAddress: '10.0.0.2:5672' };
    const facts: ClientFacts = {
      ...{ certificate: number === 1 ? { subject: 'CN=shop', commonName: 'shop' } : null },
      ...{ number, hasTls: true, connectedAt: 1, receivedBytes: 1, sentBytes: 1, isHeld: false, clientProperties },
      ...{ protocol: 'AMQP 0-9-1', user: 'guest', vhost: '/', channelCount: channels, ...addresses },
      *channels() {
        for (let i = 1; i <= channels; i++) yield channel(i, 3);
      },
    };
    return { arrival: { number, hasTls: true }, ...addresses, facts: () => facts } as unknown as ClientSocket;
  };
  const lengthMax = 400_000;

  it('sends them in short pages, each one once', async () => {
    const clients = new Set(Array.from({ length: 1_200 }, (_, i) => client(i + 1, i === 700 ? 801 : 1)));
    const { call, asked } = nodesWith([{ clients }]);
    expect(new Set((await call('GET', 'connections')).rows.map(({ name }) => name)).size).toBe(1_200);
    const channels = (await call('GET', 'channels')).rows.map(({ name }) => name);
    expect([channels.length, new Set(channels).size]).toEqual([2_000, 2_000]);
    const consumers = (await call('GET', 'consumers?columns=consumer_tag,channel_details.name')).rows;
    expect(new Set(consumers.map((row) => JSON.stringify(row))).size).toBe(3 * 2_000);
    expect(asked.length).toBeGreaterThan(10);
    expect(Math.max(...asked.map(({ length }) => length))).toBeLessThan(lengthMax);
  });

  it('sends the known data of their certificates', async () => {
    const { rows } = await nodesWith([{ clients: new Set([client(1, 0), client(2, 0)]) }]).call('GET', 'connections');
    const fields = rows.map((row) => Object.entries(row).filter(([name]) => /^(ssl|peer_cert)/.test(name)));
    expect(fields.map((all) => Object.fromEntries(all))).toEqual([
      { ssl: true, peer_cert_subject: 'CN=shop' },
      { ssl: true, peer_cert_subject: null, peer_cert_issuer: null, peer_cert_validity: null },
    ]);
  });

  it('keeps pages short when clients send much data about themselves', async () => {
    const clients = new Set(Array.from({ length: 30 }, (_, i) => client(i + 1, 0, { text: 'x'.repeat(60_000) })));
    const { call, asked } = nodesWith([{ clients }]);
    expect((await call('GET', 'connections')).rows).toHaveLength(30);
    expect(Math.max(...asked.map(({ length }) => length))).toBeLessThan(lengthMax);
    asked.length = 0;
    expect((await call('GET', 'connections?columns=name')).rows).toHaveLength(30);
    expect(asked.map(({ name }) => name)).toEqual([listQuestion]);
    expect(asked[0]!.length).toBeLessThan(5_000);
  });

  it('continues after a client that has disconnected meanwhile', async () => {
    const clients = new Set(Array.from({ length: 1_200 }, (_, i) => client(i + 1, 1)));
    const listener = { clients };
    const answers = new Map<string, AnswerQuestion>();
    const cluster = {
      alarm: null,
      metadata: {},
      answer: (name: string, answer: AnswerQuestion) => answers.set(name, answer),
    };
    answerForClients(adminOf(cluster), 'n1', [listener], turns);
    const ask = answers.get(listQuestion)!;
    const first = (await ask({ list: 'connections' })) as Page;
    const last = [...clients].find(({ arrival }) => arrival.number === first.next![1])!;
    clients.delete(last);
    const second = (await ask({ list: 'connections', after: first.next })) as Page;
    expect(second.rows[0]!.name).toBe(`10.0.0.1:${last.arrival.number + 1} -> 10.0.0.2:5672`);
  });
});
