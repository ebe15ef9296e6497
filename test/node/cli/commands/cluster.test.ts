// `warren cluster`: its requests to a node, and its output.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { joinText, statusText } from '../../../../node/cli/commands/cluster.ts';
import type { ClusterView } from '../../../../node/http-answers/index.ts';
import { runLine } from '../../../support/command-line.ts';

const view: ClusterView = {
  clusterName: 'warren',
  clusterId: 'c1',
  ...{ node: 1, name: 'n1', alarm: null },
  nodes: [1, 2, 3].map((node) => ({
    node,
    name: `n${node}`,
    state: node === 3 ? 'leaving' : 'member',
    up: node !== 2,
    peer: `127.0.0.1:${25671 + node}`,
    amqp: `127.0.0.1:${5671 + node}`,
    http: `127.0.0.1:${15671 + node}`,
  })),
  placements: [
    { group: 1, voters: [1, 2, 3], target: null, leader: 1 },
    { group: 2, voters: [1, 2, 3], target: [1, 2, 4], leader: 0 },
  ],
};

describe('warren cluster', () => {
  let server: Server | null = null;
  let servers: Server[] = [];
  afterEach(() => {
    for (const each of [server, ...servers]) each?.close();
    server = null;
    servers = [];
  });

  it.each<[string, string]>([
    ['grow', 'unknown action "grow"'],
    ['leave', 'NODE is missing'],
    ['leave a b', 'unexpected argument "b"'],
    ['leave a/b', 'must be the name or number of a node'],
    ['replication five', '"five": COUNT must be 1, 3, 5 or 7'],
    ['replication --force', '--force requires COUNT'],
    ['status --force', '--force is not valid for this action'],
    ['status --http h', 'must be HOST:PORT or a URL'],
    ['--node', 'unknown flag --node'],
  ])('refuses "%s", and asks no node', async (line, error) => {
    const { code, errors } = await runLine(`cluster ${line}`, {});
    expect([code, errors]).toEqual([2, expect.stringContaining(error)]);
  });

  it("gives a new node the cluster's protections and protocols", () => {
    const nodes = view.nodes.map((node) => ({ ...node, doors: { mqtt: `127.0.0.1:${1882 + node.node}` } }));
    const secured = { ...view, nodes, protections: { 'encryption.key.file': 'ITS-KEY-FILE' } };
    expect(joinText(secured, '', null)).toContain('--encryption.key.file ITS-KEY-FILE --mqtt.port 1886 ');
  });

  it('shows zones, and gives a new node one', () => {
    const zoned = { ...view, nodes: view.nodes.map((node) => ({ ...node, zone: `rack-${node.node}` })) };
    expect(statusText(zoned)).toMatch(/http +zone\n1 +n1 .* rack-1\n/);
    expect(joinText(zoned, '', 'n2')).toContain('--node.zone rack-2');
    expect(joinText(zoned, '', null)).toContain('--node.zone ITS-ZONE');
  });

  it('shows nodes, their leaderships and replicas, and moving shards', () => {
    expect(statusText(view).split('\n')).toEqual([
      'cluster warren (c1)',
      '',
      'node  name  state    up   leaders  replicas  peers            amqp            http',
      '1     n1    member   yes  1        2         127.0.0.1:25672  127.0.0.1:5672  127.0.0.1:15672',
      '2     n2    member   NO   0        2         127.0.0.1:25673  127.0.0.1:5673  127.0.0.1:15673',
      '3     n3    leaving  yes  0        2         127.0.0.1:25674  127.0.0.1:5674  127.0.0.1:15674',
      '',
      '2 shards (Raft groups), on 3 nodes each',
      'shard-2 is moving from n1, n2, n3 to n1, n2, node 4',
      'shard-2 has no leader',
      'n3 is leaving',
    ]);
  });

  it('tells how to start a joining node, with free ports if all nodes share a machine', () => {
    expect(joinText(view, '', null)).toContain(
      'warren node --node.name n4 --cluster.name warren --cluster.join 127.0.0.1:25672,127.0.0.1:25673,127.0.0.1:25674 ' +
        '--amqp.port 5675 --http.port 15675 --peer.port 25675\n',
    );
    const away = { ...view, nodes: view.nodes.map((node) => ({ ...node, peer: `10.0.0.${node.node}:25672` })) };
    const text = joinText(away, 'fresh', 'n2');
    expect(text).toContain('To replace n2 with the new node fresh');
    expect(text).toContain(
      '--cluster.join 10.0.0.1:25672,10.0.0.3:25672 --cluster.replaces n2 --peer.host ITS-ADDRESS\n',
    );
  });

  /** Starts a fake node that answers GET /cluster; returns its address. */
  const answering = async (clusterId: string, milliseconds = 0): Promise<string> => {
    const node = createServer((_, response) => {
      setTimeout(() => response.end(JSON.stringify({ ...view, clusterId })), milliseconds);
    });
    servers.push(node);
    await new Promise<void>((resolve) => node.listen(0, '127.0.0.1', resolve));
    return `127.0.0.1:${(node.address() as AddressInfo).port}`;
  };

  const run = (line: string, ...local: string[][]) => runLine(`cluster ${line}`.trim().split(' '), {}, '', () => local);

  it("finds this machine's cluster by any node that answers", async () => {
    const http = await answering('c1');
    expect(await run('', ['127.0.0.1:1', http])).toMatchObject({ code: 0, out: expect.stringContaining('(c1)') });
    const { code, errors } = await run('', ['127.0.0.1:1']);
    expect(code).toBe(3);
    expect(errors).toMatch(
      /^warren: no response from 127.0.0.1:1: .*Run "warren start" to start a local cluster, or use --http HOST:PORT/,
    );
  });

  it('is patient with the last node that it can ask', async () => {
    const [slow, quick] = [await answering('slow', 3500), await answering('quick')];
    const runs = await Promise.all([run('', [slow]), run('', [slow, quick])]);
    expect(runs.map(({ out }) => /\((.*)\)/.exec(out)?.[1])).toEqual(['slow', 'quick']);
  });

  it('shows the first of several clusters, and changes none until the user names one', async () => {
    const [one, two] = [await answering('c1'), await answering('c2')];
    const shown = await run('status', [one], [two], [one]);
    expect(shown.errors).toContain(`Showing ${one}; to select another cluster, add --http ${two}`);
    expect([shown.code, shown.out]).toEqual([0, expect.stringContaining('cluster warren (c1)')]);
    const refused = await run('leave n3', [one], [two]);
    expect([refused.code, refused.errors]).toEqual([2, expect.stringContaining(`add --http ${one} or --http ${two}`)]);
  });

  it.each<[string, string, readonly (readonly [number, number])[], number, string]>([
    ['at once without --wait', '5', [[5, 4]], 0, '4 of 12 shards (Raft groups) not yet changed to 5 replicas'],
    [
      'when all shards have followed',
      '5 --wait 1m',
      [
        [5, 4],
        [5, 0],
      ],
      0,
      'every shard (Raft group) has 5 replicas',
    ],
    ['with 1 when the wait is over', '--wait 0', [[5, 4]], 1, '4 of 12 shards'],
    [
      'with 1 after another change',
      '5 --wait 1m',
      [
        [5, 4],
        [3, 0],
      ],
      1,
      'changed the replication factor from 5 to 3',
    ],
    [
      'that outlasts a restart of the node',
      '5 --wait 20',
      [
        [5, 2],
        [0, 0],
        [5, 0],
      ],
      0,
      'every shard (Raft group) has 5 replicas',
    ],
  ])('ends a change of replication %s', async (_, words, states, code, text) => {
    const left = [...states];
    server = createServer((_request, response) => {
      const [replication, pending] = left.shift()!;
      if (replication === 0) return void response.destroy();
      response.end(JSON.stringify({ replication, replicas: replication, shards: 12, pending }));
    });
    await new Promise<void>((resolve) => server!.listen(0, '127.0.0.1', resolve));
    const ended = await run(`replication ${words} --http 127.0.0.1:${(server.address() as AddressInfo).port}`);
    expect([ended.code, ended.out + ended.errors, left]).toEqual([code, expect.stringContaining(text), []]);
  });

  it('asks the node that a flag or variable names, as its user, and for its cluster alone', async () => {
    const asked: string[] = [];
    server = createServer((request, response) => {
      const { method, url, headers } = request;
      asked.push(`${method} ${url} ${Buffer.from(headers.authorization!.slice('Basic '.length), 'base64')}`);
      const refused = url!.startsWith('/cluster/nodes/1/leave');
      response.writeHead(method === 'GET' ? 200 : refused ? 409 : 202);
      response.end(
        JSON.stringify(method === 'GET' ? view : refused ? { error: 'refused', reason: 'no' } : { node: 2 }),
      );
    });
    await new Promise<void>((resolve) => server!.listen(0, '127.0.0.1', resolve));
    const http = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const other = [await answering('c2')];
    const variables = { WARREN_CLI_HTTP: http, WARREN_CLI_USER: 'ann', WARREN_CLI_PASSWORD: 'x' };
    const ask = (line: string, environment: Record<string, string> = {}) =>
      runLine(`cluster ${line}`, environment, '', () => [other]);
    for (const url of [http, `http://${http}`, `http://${http}/`])
      expect((await ask(`status --http ${url}`)).code, url).toBe(0);
    expect((await ask('leave n2', variables)).out).toContain('n2 is leaving the cluster');
    expect(JSON.parse((await ask(`leave n2 --json --http ${http}`)).out)).toEqual({ node: 2 });
    expect((await ask('leave 3 --force', variables)).code).toBe(0);
    expect(await ask('leave 1', variables)).toMatchObject({ code: 1, errors: 'warren: cannot remove node n1: no\n' });
    expect((await ask('leave n9', variables)).errors).toBe(
      'warren: the cluster has no node "n9". Its nodes are n1, n2, n3\n',
    );
    expect((await ask('replace 2', variables)).out).toContain('--cluster.replaces n2');
    expect(await ask('status --http 127.0.0.1:1', variables)).toMatchObject({ code: 3 });
    const once = 'GET /cluster';
    const leave = (node: number) => `POST /cluster/nodes/${node}/leave?cluster=c1`;
    expect(asked).toEqual([
      ...[once, once, once].map((line) => `${line} guest:guest`),
      `${once} ann:x`,
      `${leave(2)} ann:x`,
      `${once} guest:guest`,
      `${leave(2)} guest:guest`,
      `${once} ann:x`,
      `${leave(3)}&force=true ann:x`,
      `${once} ann:x`,
      `${leave(1)} ann:x`,
      ...[once, once].map((line) => `${line} ann:x`),
    ]);
  });
});

describe('warren rebuild', () => {
  it('asks the node that the user names, and no other', async () => {
    for (const [line, error] of [
      ['', 'GROUP is missing'],
      ['shard-3', '--http HOST:PORT is required'],
      ['shards --http h:1', 'GROUP must be meta, a shard'],
      ['3 4 --http h:1', 'unexpected argument "4"'],
    ]) {
      const { code, errors } = await runLine(`rebuild ${line}`.trim(), {}, '', () => [['127.0.0.1:1']]);
      expect([code, errors], line).toEqual([2, expect.stringContaining(error!)]);
    }
  });
});
