// The HTTP port: health, status, web UI and errors.

import { createHash } from 'node:crypto';
import { createServer, request, type Server } from 'node:http';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { createNet } from '../../../../cluster/index.ts';
import { Changes } from '../../../../node/access/changes.ts';
import { BrokerError, isMissingAddress } from '../../../../node/base/errors.ts';
import type { BrokerApi } from '../../../../node/broker/api.ts';
import { Authentication } from '../../../../node/doors/http/authentication.ts';
import type { Sessions } from '../../../../node/doors/http/sessions.ts';
import { healthOf, type Phase, readinessOf, reasonsMax, type StatusView } from '../../../../node/observe/health.ts';
import type { Finding } from '../../../../node/observe/statistics/counts.ts';
import { type Measures, ProcessWatch } from '../../../../node/observe/statistics/measures.ts';
import type { OpenDoors } from '../../../../node/server/open-doors.ts';
import { listenAddresses } from '../../../../node/settings/ports.ts';
import { unexpected } from '../../../support/bulkhead.ts';
import { runLine } from '../../../support/command-line.ts';
import { openHttp } from '../../../support/http-door.ts';
import { freeHttpPort } from '../../../support/ports.ts';
import { quietLog } from '../amqp/harness.ts';

const group = (name: string, leader: number, halted: string | null = null) => ({ name, leader, halted });
const fine: StatusView = { ready: true, groups: [group('meta', 1), group('shard-1', 2)] };

describe('health', () => {
  it.each<[string, Phase, StatusView | null, string[]]>([
    ['all well', 'running', fine, []],
    ['before there is a cluster', 'starting', null, ['node is starting']],
    ['while it stops', 'stopping', fine, ['node is stopping']],
    ['fenced', 'running', { ...fine, ready: false }, ['cluster is not ready']],
    [
      'a shard without a leader',
      'running',
      { ready: true, groups: [group('meta', 1), group('shard-3', 0)] },
      ['shard-3 has no leader'],
    ],
    [
      'a halted shard',
      'running',
      { ready: true, groups: [group('shard-1', 0, 'state differs')] },
      ['shard-1 is halted: state differs'],
    ],
  ])('%s', (_name, phase, status, reasons) => {
    expect(healthOf(phase, status)).toEqual({ status: reasons.length === 0 ? 'ok' : 'unavailable', reasons });
  });

  it('names damaged files, what their group waits for, and other nodes with damage', () => {
    const waiting = { ...group('shard-1', 0, 'it is damaged: log/1.log'), waitsFor: 'nobody leads', damagedOn: [3] };
    const elsewhere = { ...group('shard-2', 0), damagedOn: [2, 3] };
    const building = { ...group('shard-3', 1), repairing: true };
    const groups = [waiting, elsewhere, building, { ...group('shard-4', 1), damagedOn: [2] }];
    expect(healthOf('running', { ready: true, groups, alarm: 'low on disk space: node 2' })).toEqual({
      status: 'unavailable',
      reasons: [
        'shard-1 is halted: it is damaged: log/1.log; the automatic rebuild is waiting, because nobody leads; also damaged on node 3',
        'shard-2 has no leader: it is damaged on nodes 2, 3',
      ],
      warnings: [
        'publishers are blocked: low on disk space: node 2',
        'shard-3 is being rebuilt on this node',
        'shard-4 is damaged on node 2',
      ],
    });
  });

  it.each<[string, boolean, Phase, StatusView | null]>([
    ['is there for clients', true, 'running', fine],
    ['is missing while the node starts', false, 'starting', null],
    ['is missing while the node stops', false, 'stopping', fine],
    ['is missing once the others have given the node up', false, 'running', { ...fine, ready: false }],
    ['does not need a majority', true, 'running', { ready: true, groups: [group('meta', 0), group('shard-1', 0)] }],
    ['does not need what is halted', true, 'running', { ready: true, groups: [group('shard-1', 0, 'a bug')] }],
    [
      'is missing while other nodes must keep a replica of this one',
      false,
      'running',
      { ready: true, groups: [{ ...group('shard-1', 2), repairing: true }] },
    ],
    [
      'does not need a replica that no other node has either',
      true,
      'running',
      { ready: true, groups: [{ ...group('shard-1', 0), repairing: true }] },
    ],
  ])('readiness %s', (_name, isReady, phase, status) => {
    const { status: word, reasons } = readinessOf(phase, status);
    expect([word, reasons.length > 0]).toEqual([isReady ? 'ok' : 'unavailable', !isReady]);
  });

  it('has a limited number of reasons', () => {
    const groups = Array.from({ length: 1000 }, (_, at) => group(`shard-${at + 1}`, 0));
    expect(healthOf('running', { ready: true, groups }).reasons).toHaveLength(reasonsMax);
  });
});

describe('the HTTP port', () => {
  let server: OpenDoors | null = null;
  let blocker: Server | null = null;
  const closing: ({ close(): Promise<void> } | null)[] = [];
  afterEach(async () => {
    await server?.close();
    blocker?.close();
    for (const listener of closing.splice(0)) await listener?.close();
    server = blocker = null;
  });

  const rebuilt: number[] = [];
  /** All groups can be rebuilt except the metadata. */
  const rebuild = async (group: number) => {
    rebuilt.push(group);
    return group === 0 ? 'this node leads it' : null;
  };

  const logged: object[] = [];
  const warned: object[] = [];
  const log = {
    ...quietLog,
    info: (details: object) => void logged.push(details),
    warn: (details: object) => void warned.push(details),
  };
  const changes = new Changes(log, () => 0);
  /** `ann` is an administrator, `bob` is none; the password of each is the user's name. */
  const login: BrokerApi['login'] = (user, password, _remoteAddress, reply) => {
    const tags = user === 'ann' ? ['administrator'] : ['monitoring'];
    if (password === user) reply({ ok: true, value: { user, uid: 1, tags } });
    else reply({ ok: false, error: new BrokerError('login-refused', 'wrong password') });
    return () => {};
  };
  const authentication = new Authentication({ login } as BrokerApi, { cookie: 'c' } as Sessions, [], log);
  const as = (user: string) => ({ authorization: `Basic ${Buffer.from(`${user}:${user}`).toString('base64')}` });

  let found: readonly Finding[] = [];
  const left: (readonly [node: number, isForced: boolean])[] = [];
  /** Node 1 refuses to leave. */
  const leave = async (node: number, isForced: boolean) => {
    left.push([node, isForced]);
    return node === 1 ? 'it is the last node' : null;
  };

  async function start(
    status: () => StatusView | null,
    hosts = ['127.0.0.1'],
    measures: () => Measures | null = () => null,
  ): Promise<string> {
    const port = await freeHttpPort();
    const phase = () => 'running' as const;
    const management = () => null;
    const formingWith = () => null;
    const findings = () => found;
    const sources = {
      phase,
      status,
      access: () => ({ authentication, changes }),
      measures,
      findings,
      management,
      view: async () => status(),
      process: () => null,
      metricsOfOthers: async () => [],
      others: () => [],
      formingWith,
      rebuild,
      leave,
      failed: () => {},
    };
    server = await openHttp(sources, { 'http.host': hosts, 'http.port': port }, log);
    return `http://127.0.0.1:${port}`;
  }

  it('serves the web UI to browsers, without requests to other sites, and JSON to other clients', async () => {
    const url = await start(() => fine);
    const response = await fetch(`${url}/`, { headers: { accept: 'text/html,*/*;q=0.8' } });
    const text = await response.text();
    expect([response.status, response.headers.get('content-type')]).toEqual([200, 'text/html; charset=utf-8']);
    expect(text).not.toMatch(/https?:|<style|style=| on\w+=/);
    const [, map = ''] = /<script type="importmap">(.*)<\/script>/.exec(text)!;
    const policy = response.headers.get('content-security-policy');
    const hash = createHash('sha256').update(map).digest('base64');
    expect(policy).toContain(`default-src 'none'; script-src 'self' 'sha256-${hash}'; style-src 'self';`);
    expect(policy).toContain("frame-ancestors 'none'");
    const files = [...Object.values<string>(JSON.parse(map).imports), ...text.match(/(?<=(?:href|src)=")ui[^"]+/g)!];
    expect(files.length).toBeGreaterThan(20);
    for (const file of files) {
      const { status, headers } = await fetch(new URL(file, `${url}/`));
      expect([status, headers.get('x-content-type-options')], file).toEqual([200, 'nosniff']);
      expect(headers.get('content-type')).toMatch(/^(text\/(javascript|css)|image\/svg)/);
    }
    const health = await fetch(`${url}/health`);
    expect(health.headers.get('content-type')).toBe('application/json');
    // Longer than load balancers keep idle connections.
    expect(health.headers.get('keep-alive')).toBe('timeout=75');
    expect((await fetch(`${url}/`)).status).toBe(404);
  });

  it('serves no other files', async () => {
    const url = await start(() => fine);
    const get = (path: string) =>
      new Promise((resolve, reject) => {
        const { hostname, port } = new URL(url);
        request({ hostname, port, path }, (response) => resolve(response.resume().statusCode))
          .on('error', reject)
          .end();
      });
    for (const path of ['/ui/', '/ui/../package.json', '/ui/%2e%2e/package.json', '/ui/x/main.js', '/ui/__proto__'])
      expect(await get(path), path).toBe(404);
  });

  it('listens on all addresses of IPv4 and of IPv6 at once', async () => {
    const url = await start(() => fine, ['0.0.0.0', '::']);
    expect((await fetch(`${url}/health`)).status).toBe(200);
    expect(listenAddresses(['0.0.0.0', '::'], 1).map(({ ipv6Only }) => ipv6Only)).toEqual([false, true]);
    expect(listenAddresses(['::'], 1).map(({ ipv6Only }) => ipv6Only)).toEqual([false]);
    const net = createNet();
    const port = await freeHttpPort();
    for (const address of listenAddresses(['0.0.0.0', '::'], port)) {
      // A machine without IPv6 has no second address.
      const failed = (error: unknown) => (isMissingAddress(error) ? null : Promise.reject(error));
      closing.push(await net.listen(address, () => {}).catch(failed));
    }
  });

  it('answers /health and /cluster', async () => {
    let status: StatusView | null = { ...fine, clusterName: 'warren' } as StatusView;
    const url = await start(() => status);
    const health = await fetch(`${url}/health`);
    expect([health.status, await health.json()]).toEqual([200, { status: 'ok', reasons: [] }]);
    const cluster = await fetch(`${url}/cluster?pretty`);
    expect([cluster.status, await cluster.json()]).toEqual([200, { ...fine, clusterName: 'warren' }]);
    expect(cluster.headers.get('content-type')).toBe('application/json');
    status = null;
    expect((await fetch(`${url}/health`)).status).toBe(503);
    expect((await fetch(`${url}/cluster`)).status).toBe(503);
  });

  it('tells of findings, and whether the process lives and may have clients, each by an address of its own', async () => {
    let status: StatusView | null = { ready: true, groups: [group('meta', 0)] };
    const url = await start(() => status);
    const ask = async (path: string) => {
      const response = await fetch(`${url}${path}`);
      return [response.status, await response.json()];
    };
    const object = { kind: 'cluster', name: 'warren' } as const;
    const finding = { severity: 'critical', kind: 'no-majority', object, since: 1, text: 't', cause: 'c', hint: 'h' };
    found = [finding as Finding];
    expect(await ask('/health')).toEqual([
      503,
      { status: 'unavailable', reasons: ['meta has no leader'], findings: [finding] },
    ]);
    expect(await ask('/health/live')).toEqual([200, { status: 'ok', reasons: [] }]);
    expect(await ask('/health/ready')).toEqual([200, { status: 'ok', reasons: [] }]);
    status = null;
    expect(await ask('/health/live')).toEqual([200, { status: 'ok', reasons: [] }]);
    expect(await ask('/health/ready')).toEqual([503, { status: 'unavailable', reasons: ['cluster is not ready'] }]);
    found = [];
  });

  it('answers /metrics as text, from the start on', async () => {
    const watch = new ProcessWatch();
    let measures: Measures | null = null;
    const url = await start(
      () => null,
      ['127.0.0.1'],
      () => measures,
    );
    expect((await fetch(`${url}/metrics`)).status).toBe(503);
    measures = { process: watch.read(), internalErrors: 0, cluster: null, clients: null };
    watch.stop();
    const answer = await fetch(`${url}/metrics`);
    expect([answer.status, answer.headers.get('content-type')]).toEqual([
      200,
      'text/plain; version=0.0.4; charset=utf-8',
    ]);
    const text = await answer.text();
    expect(text).toContain('\nwarren_healthy 0\n');
    expect(Number(answer.headers.get('content-length'))).toBe(Buffer.byteLength(text));
    const head = await fetch(`${url}/metrics`, { method: 'HEAD' });
    expect([head.status, await head.text()]).toEqual([200, '']);
    expect((await fetch(`${url}/metrics`, { method: 'POST' })).status).toBe(405);
  });

  it('removes a node for an administrator of its cluster, or gives the reason of the refusal', async () => {
    const url = await start(() => ({ ...fine, clusterId: 'c1' }));
    const post = async (path: string, headers = {}) => {
      const response = await fetch(`${url}${path}`, { method: 'POST', headers: { ...as('ann'), ...headers } });
      return [response.status, await response.json()];
    };
    expect((await fetch(`${url}/cluster/nodes/3/leave`, { method: 'POST' })).status).toBe(401);
    expect((await post('/cluster/nodes/3/leave', as('bob')))[1]).toMatchObject({
      reason: "user 'bob' needs the tag administrator for this operation",
    });
    expect(await post('/cluster/nodes/3/leave?cluster=another')).toEqual([
      409,
      { error: 'refused', reason: "this node belongs to cluster 'c1', not to 'another'" },
    ]);
    expect(logged).toEqual([]);
    expect(await post('/cluster/nodes/3/leave?cluster=c1')).toEqual([202, { node: 3, status: 'leaving' }]);
    const details = { node: 3 };
    expect(logged).toEqual([{ event: 'removeNode', user: 'ann', remoteAddress: '127.0.0.1', details }]);
    expect(await post('/cluster/nodes/1/leave')).toEqual([409, { error: 'refused', reason: 'it is the last node' }]);
    expect((await fetch(`${url}/cluster/nodes/3/leave`)).status).toBe(405);
    expect((await post('/cluster/nodes/3/leave', { origin: 'http://elsewhere.example' }))[0]).toBe(403);
    expect((await post('/cluster/nodes/x/leave'))[0]).toBe(404);
    expect((await post('/cluster/nodes/2/leave?force=true'))[0]).toBe(202);
    expect(left).toEqual([
      [3, false],
      [1, false],
      [2, true],
    ]);
  });

  it('explains how to rebuild a halted replica, and rebuilds one on request', async () => {
    const halted = { ready: true, groups: [group('shard-3', 0, 'state differs')] };
    const url = await start(() => halted);
    const command = `warren rebuild shard-3 --http ${url.slice('http://'.length)}`;
    const { reasons } = (await (await fetch(`${url}/health`)).json()) as { reasons: string[] };
    expect(reasons).toEqual([`shard-3 is halted: state differs; to rebuild it, run: ${command}`]);
    expect(await (await fetch(`${url}/cluster`)).json()).toEqual({
      ready: true,
      groups: [{ ...halted.groups[0], command }],
    });
    const post = async (path: string, headers = {}) => {
      const response = await fetch(`${url}${path}`, { method: 'POST', headers: { ...as('ann'), ...headers } });
      return [response.status, await response.json()];
    };
    expect(await post('/groups/3/rebuild')).toEqual([202, { group: 3, status: 'rebuilding' }]);
    expect(await post('/groups/0/rebuild')).toEqual([409, { error: 'refused', reason: 'this node leads it' }]);
    expect(rebuilt).toEqual([3, 0]);
    expect((await fetch(`${url}/groups/3/rebuild`)).status).toBe(405);
    expect((await post('/groups/x/rebuild'))[0]).toBe(404);
    expect((await post('/groups/3/rebuild', { origin: 'http://elsewhere.example' }))[0]).toBe(403);
    expect(rebuilt).toEqual([3, 0]);
    const address = url.slice('http://'.length);
    const variables = { WARREN_CLI_USER: 'ann', WARREN_CLI_PASSWORD: 'ann\r\n' };
    const done = await runLine(`rebuild shard-3 --http ${address}`, variables);
    expect([done.code, done.out]).toEqual([0, expect.stringContaining('being rebuilt')]);
    const refused = await runLine('rebuild meta', { ...variables, WARREN_CLI_HTTP: `http://${address}` });
    expect(refused).toMatchObject({ code: 1, errors: 'warren: cannot rebuild the replica: this node leads it\n' });
    expect((await runLine(`rebuild 3 --http ${address} --user bob`, variables)).errors).toContain('rejected the login');
    expect((await runLine('rebuild meta --http 127.0.0.1:1', variables)).code).toBe(3);
    expect(rebuilt).toEqual([3, 0, 3, 0]);
  });

  it('refuses other paths and methods, and survives a failing status', async () => {
    const url = await start(() => {
      throw new Error('no status');
    });
    expect((await fetch(`${url}/health`)).status).toBe(500);
    expect((await fetch(`${url}/`)).status).toBe(404);
    const posted = await fetch(`${url}/health`, { method: 'POST', body: 'x'.repeat(100_000) });
    expect([posted.status, posted.headers.get('allow'), posted.headers.get('connection')]).toEqual([
      405,
      'GET, HEAD',
      'close',
    ]);
    const head = await fetch(`${url}/cluster`, { method: 'HEAD' });
    expect([head.status, await head.text()]).toEqual([500, '']);
    const raw = connect(Number(new URL(url).port), '127.0.0.1');
    const answer = await new Promise<string>((resolve) => {
      raw.once('data', (bytes) => resolve(bytes.toString()));
      raw.write('not http at all\r\n\r\n');
    });
    raw.destroy();
    expect(answer).toContain('400 Bad Request');
  });

  it('starts without an address that the machine lacks, if it has another', async () => {
    warned.length = 0;
    const url = await start(() => fine, ['127.0.0.1', '203.0.113.7']);
    expect(warned).toEqual([{ host: '203.0.113.7' }]);
    expect((await fetch(`${url}/health`)).status).toBe(200);
    await expect(start(() => fine, ['203.0.113.7'])).rejects.toMatchObject({ code: 'EADDRNOTAVAIL' });
  });

  const idle = {
    phase: () => 'running' as const,
    status: () => fine,
    measures: () => null,
    findings: () => [],
    management: () => null,
    view: async () => fine,
    process: () => null,
    metricsOfOthers: async () => [],
    others: () => [],
    formingWith: () => null,
    access: () => null,
    rebuild,
    leave,
    failed: (_path: string, error: unknown) => unexpected(error),
  };

  it('answers Amazon SQS in its own words while the node starts, so that SDKs try again', async () => {
    const url = await start(() => null);
    const json = await fetch(url, { method: 'POST', headers: { 'x-amz-target': 'AmazonSQS.ListQueues' }, body: '{}' });
    expect([json.status, json.headers.get('x-amzn-query-error')]).toEqual([503, 'ServiceUnavailable;Receiver']);
    expect(await json.json()).toMatchObject({ __type: 'com.amazon.coral.service#ServiceUnavailable' });
    const xml = await fetch(`${url}/?Action=ListQueues`);
    expect([xml.status, await xml.text()]).toEqual([503, expect.stringContaining('<Code>ServiceUnavailable</Code>')]);
  });

  it('announces each port with what it serves', async () => {
    const [port, metricsPort, sqsPort] = [await freeHttpPort(), await freeHttpPort(), await freeHttpPort()];
    server = await openHttp(idle, { 'http.port': port, 'prometheus.port': metricsPort, 'sqs.port': sqsPort });
    expect(server.endpoints.map(({ protocol, port: announced }) => [protocol, announced])).toEqual([
      ['http', port],
      ['http/prometheus', metricsPort],
      ['http/sqs', sqsPort],
    ]);
  });

  it('fails on a busy port', async () => {
    const port = await freeHttpPort();
    blocker = createServer();
    await new Promise<void>((resolve) => blocker?.listen(port, '127.0.0.1', resolve));
    const starting = openHttp(idle, { 'http.host': ['::1', '127.0.0.1'], 'http.port': port });
    await expect(starting).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });
});
