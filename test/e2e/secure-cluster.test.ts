// A cluster that becomes secure node by node while clients use all nodes: TLS between nodes, and encryption on the disk. Then its certificates and
// their authority, `cluster.secret` and the key of the disk change. No message is lost, and none can be read on the wire or on the disk.

import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { connect as connectByAmqp } from 'amqplib';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { environmentName } from '../../node/config/sources.ts';
import { checkHistory, History } from '../history.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';
import { signRequest } from '../support/sign-request.ts';
import { WatchedLinks } from '../support/watched-links.ts';
import { expectClean, expectConfirms } from './support.ts';

/** The whole log of a node. */
const linesMax = 1_000_000;
const [oldSecret, newSecret] = ['the-old-secret-of-nodes', 'the-new-secret-of-nodes'];
type Settings = Readonly<Record<string, string>>;

/** In every message. */
const text = 'unmistakable';
/** Few and large messages fill files of all kinds fast. The stream gets more than `streams.log.bytes`, so that it has segments. */
const bodyBytes = 300_000;
const backlog = { queue: 12, stream: 60 };
const common = {
  // On a busy machine a node takes its time to stop.
  'stop.milliseconds': '60000',
  'log.file.bytes': '1MiB',
  'log.pressure.bytes': '4MiB',
  'log.kept.bytes': '1MiB',
  'log.spare.bytes': '0',
  'streams.log.bytes': '16MiB',
  'streams.close.bytes.min': '256KiB',
  // Older files are rewritten without pauses.
  'log.compaction.rate': '1GiB',
  'catchup.bytes.per.second': '1GiB',
};
const bodyOf = (number: number): Buffer => Buffer.alloc(bodyBytes, `${text} ${number} `);
const kinds = ['store/log', 'store/streams/log', 'store/streams/ranges'];

describe('a cluster', { timeout: 300_000 }, () => {
  beforeEach(({ onTestFailed }) => {
    onTestFailed(() => console.error(cluster?.output()));
  });
  const folder = mkdtempSync(join(tmpdir(), 'warren-secure-'));
  const path = (name: string) => join(folder, name);
  let settings: (node: number) => Settings = () => ({});
  let cluster: LocalCluster;
  let links: WatchedLinks;
  beforeAll(async () => {
    for (const authority of ['first', 'second']) {
      createAuthority(folder, authority);
      for (const node of [1, 2, 3])
        createCertificate(folder, `${authority}-${node}`, { authority, commonName: `n${node}` });
      writeFileSync(path(`${authority}.disk`), createHash('sha256').update(authority).digest('hex'), { mode: 0o600 });
    }
    writeFileSync(path('both.pem'), readFileSync(path('first.pem'), 'utf8') + readFileSync(path('second.pem'), 'utf8'));
    createCertificate(folder, 'expired', { authority: 'first', commonName: 'n3', isValid: false });
    const launchOf = ({ number }: LocalNode) => {
      const pairs = Object.entries(settings(number)).map(([key, value]) => [environmentName(key), value]);
      return { flags: [], environment: Object.fromEntries(pairs) };
    };
    // Nodes reach each other through links that read along.
    const all = await freePorts(12);
    const ports = all.slice(0, 9);
    const pairs = [1, 2, 3].map((node) => ({ node, port: all[8 + node]!, to: ports[3 * node - 1]! }));
    links = await WatchedLinks.open(pairs, text);
    const settingsOf = (self: number) => ({
      'cluster.secret': oldSecret,
      'cluster.nodes': pairs
        .map(({ node, port, to }) => `${node}=n${node}@127.0.0.1:${node === self ? to : port}`)
        .join(','),
    });
    cluster = await LocalCluster.start({ launchOf, ports, settings: common, settingsOf });
  });
  afterAll(async () => {
    await cluster?.stop();
    await links?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  const withTls =
    (mode: string, authority: string, trusted: string, more: Settings = {}) =>
    (node: number) => ({
      'peer.tls.mode': mode,
      'peer.tls.certificate.file': path(`${authority}-${node}.pem`),
      'peer.tls.key.file': path(`${authority}-${node}.key`),
      'peer.tls.ca.file': path(`${trusted}.pem`),
      ...more,
    });

  /** Restarts one node after the other with other settings. */
  async function roll(next: typeof settings, nodes: readonly LocalNode[] = cluster.nodes): Promise<void> {
    settings = next;
    for (const node of nodes) {
      await node.kill('SIGTERM');
      expect(node.lastExit).toBe(0);
      node.start();
      await cluster.waitHealthy(cluster.nodes, 60_000);
    }
  }

  /** Returns the status that a client of SQS gets. */
  async function askSqs(key: { readonly id: string; readonly secret: string }): Promise<number> {
    const url = new URL(cluster.nodes[0]!.http);
    const body = 'Action=ListQueues';
    const headers = {
      ...signRequest(key, url.host, body, Date.now()),
      'content-type': 'application/x-www-form-urlencoded',
    };
    return (await fetch(url, { method: 'POST', headers, body })).status;
  }

  /** Leaves messages in a queue and a stream. */
  async function fill(): Promise<void> {
    const connection = await connectByAmqp(cluster.nodes[0]!.url);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('queue', { durable: true });
    await channel.assertQueue('stream', { durable: true, arguments: { 'x-queue-type': 'stream' } });
    for (const queue of ['queue', 'stream'] as const)
      for (let number = 0; number < backlog[queue]; number++)
        channel.sendToQueue(queue, bodyOf(number), { persistent: true });
    await channel.waitForConfirms();
    await connection.close();
  }

  /** Returns the numbers of the messages that are left in the queue, or in the stream. */
  async function readBack(queue: 'queue' | 'stream'): Promise<readonly number[]> {
    const connection = await connectByAmqp(cluster.nodes[1]!.url);
    const channel = await connection.createChannel();
    await channel.prefetch(10);
    const numbers: number[] = [];
    const first = { arguments: { 'x-stream-offset': 'first' } };
    await channel.consume(
      queue,
      (message) => {
        const { content } = message!;
        const number = Number(content.toString('latin1', 0, 40).split(' ')[1]);
        if (content.equals(bodyOf(number))) numbers.push(number);
        channel.ack(message!);
      },
      queue === 'stream' ? first : {},
    );
    await expect.poll(() => numbers.length, { timeout: 30_000 }).toBe(backlog[queue]);
    await connection.close();
    return numbers;
  }

  /** Files of the nodes with the text of messages. */
  function readable(): string[] {
    return cluster.nodes.flatMap((node) =>
      readdirSync(node.folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => join(entry.parentPath, entry.name))
        .filter((file) => contentOf(file).includes(text)),
    );
  }

  it('becomes secure, and changes all its keys, node by node, and clients lose nothing', async () => {
    const authorization = `Basic ${btoa('guest:guest')}`;
    const made = await fetch(`${cluster.nodes[0]!.http}/api/users/guest/access-keys`, {
      method: 'POST',
      headers: { authorization },
    });
    const key = (await made.json()) as { readonly id: string; readonly secret: string };
    expect(await askSqs(key)).toBe(200);
    await fill();
    const history = new History(() => performance.now());
    const load = { publishers: 4, consumers: 3, rate: 20, retry: true, requeueEvery: 101 };
    const workload = await Workload.start(
      { urls: cluster.urls, queues: [`${text}-a`, `${text}-b`], run: text, ...load },
      history,
    );
    for (const kind of kinds)
      await expect.poll(readable, { timeout: 60_000, interval: 500 }).toContainEqual(expect.stringContaining(kind));
    expect(links.found).toBeGreaterThan(0);
    await expectConfirms(history, 100);

    const firstKey = { 'encryption.key.file': path('first.disk') };
    await roll(withTls('optional', 'first', 'both', { 'cluster.secret.next': newSecret, ...firstKey }));
    await expectConfirms(history, 200);
    for (const node of cluster.nodes)
      await expect
        .poll(async () => (await node.view()).encryption, { timeout: 90_000, interval: 250 })
        .toEqual({ isOn: true, filesLeft: 0 });
    expect(readable()).toEqual([]);

    const rotated = {
      'cluster.secret': newSecret,
      'cluster.secret.previous': oldSecret,
      'encryption.key.file': path('second.disk'),
      'encryption.old.key.file': path('first.disk'),
    };
    await roll(withTls('required', 'second', 'both', rotated));
    await expectConfirms(history, 200);
    // All nodes require TLS now, and messages go on between them.
    links.reset();
    await expect.poll(() => links.bytes, { timeout: 60_000 }).toBeGreaterThan(1_000_000);
    expect(cluster.output(linesMax)).toMatch(
      /"sealed":1,.*all access keys are encrypted with the current cluster.secret/,
    );

    expectClean({ ...(await workload.finish()), verdict: checkHistory(history.events) }, 500);
    for (const queue of ['queue', 'stream'] as const)
      expect(await readBack(queue)).toEqual(Array.from({ length: backlog[queue] }, (_, number) => number));
    expect(await askSqs(key)).toBe(200);
    expect(readable()).toEqual([]);
    expect(links.found).toBe(0);
  });

  it('a port that requires TLS tells a plain caller so, and shows its certificate to others', async () => {
    const { peerPort } = cluster.nodes[0]!;
    const plain = connect(peerPort, '127.0.0.1');
    plain.write('WRRN');
    expect(await new Promise((resolve) => plain.once('data', (chunk) => resolve(`${chunk}`)))).toContain(
      'connected without TLS',
    );
    plain.destroy();
    const ca = readFileSync(path('second.pem'));
    const secure = connectSecurely({ host: '127.0.0.1', port: peerPort, ca, servername: 'localhost' });
    await new Promise((resolve, reject) => secure.once('secureConnect', resolve).once('error', reject));
    expect(secure.getPeerX509Certificate()?.subject).toBe('CN=n1');
    secure.destroy();
  });

  it('a foreign, an expired and a misnamed certificate are refused, and the log names them', async () => {
    const [, second, third] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
    // The former secret and the former key of the disk are needed no more.
    const present = { 'cluster.secret': newSecret, 'encryption.key.file': path('second.disk') };
    const trusting = withTls('required', 'second', 'both', present);
    await roll(withTls('required', 'second', 'second', present), [second]);
    /** Restarts node 3 with these files, until a log names the reason. */
    const refused = async (files: string, reason: string): Promise<void> => {
      settings = (node) => ({
        ...trusting(node),
        'peer.tls.certificate.file': path(`${files}.pem`),
        'peer.tls.key.file': path(`${files}.key`),
      });
      await third.kill('SIGKILL');
      third.start();
      await expect
        .poll(() => cluster.output(linesMax).includes(reason), { timeout: 60_000, interval: 500, message: reason })
        .toBe(true);
    };
    // Node 2 trusts the second authority alone.
    await refused('first-3', 'the certificate of CN=n3 is not signed by a trusted CA');
    await refused('expired', 'the certificate of CN=n3 has expired');
    await refused('second-2', 'was issued for CN=n2, not for node n3');
  });
});

/** Empty: the node has removed the file meanwhile. */
function contentOf(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0);
    throw error;
  }
}
