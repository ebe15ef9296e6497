// What security costs: the same load and the same logins on clusters of three nodes without it, with TLS between nodes, with an audit log, and by token
// instead of password. In turn, as processor time of all nodes.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';
import { createSigner, cluster as resource, TokenProvider } from '../support/token-provider.ts';
import { Client } from './client.ts';
import { runLoad } from './load.ts';
import type { Options } from './options.ts';
import { processorMicroseconds } from './processor-time.ts';
import { bytes, median, type ProgressLine, tableText } from './report.ts';
import { adjusted, shapes, type Target } from './suites.ts';

export interface SecurityCosts {
  readonly name: string;
  /** Processor time of all nodes for each message, in microseconds, by the size of its body. */
  readonly microsecondsPerMessage: Readonly<Record<number, number>>;
  /** Processor time of all nodes for each login. */
  readonly microsecondsPerLogin: number;
}

/** Small rounds in turn, because only the differences count. */
const loads = [
  { ...shapes.throughput16, messages: 20_000 },
  { ...shapes.throughput1024, messages: 20_000 },
  { ...shapes.large64, messages: 400 },
];
const logins = 100;
/** Rounds before the measured ones, while V8 compiles. */
const warmRounds = 2;

export async function measureSecurity(options: Options, progress: ProgressLine): Promise<SecurityCosts[]> {
  const folder = mkdtempSync(join(tmpdir(), 'warren-bench-'));
  const provider = new TokenProvider(createSigner('bench'));
  const clusters: LocalCluster[] = [];
  const start = async (settings: Readonly<Record<string, string>>, ofNode?: (node: number) => typeof settings) => {
    progress.show(`starting cluster ${clusters.length + 1} of 3`);
    const cluster = await LocalCluster.start({ settings, ...(ofNode === undefined ? {} : { settingsOf: ofNode }) });
    clusters.push(cluster);
    return { urls: cluster.urls, pids: cluster.pids };
  };
  try {
    await provider.start();
    createAuthority(folder, 'authority');
    for (const node of [1, 2, 3]) createCertificate(folder, `n${node}`, { authority: 'authority' });
    const plain = await start({
      'auth.backends': 'internal,oauth2',
      'oauth.issuer': provider.issuer,
      'oauth.resource.server.id': resource,
    });
    const file = (name: string) => join(folder, name);
    const withTls = await start({ 'peer.tls.mode': 'required', 'peer.tls.ca.file': file('authority.pem') }, (node) => ({
      'peer.tls.certificate.file': file(`n${node}.pem`),
      'peer.tls.key.file': file(`n${node}.key`),
    }));
    const withAudit = await start({ 'audit.bytes.max': '1GiB' });
    const scopes = ['read', 'write', 'configure'].map((right) => `${resource}.${right}:*/*`).join(' ');
    const token = provider.token(scopes);
    const targets: Target[] = [
      { name: 'passwords, nothing else', ...plain },
      { name: 'tokens', urls: plain.urls.map((url) => url.replace('guest:guest', `x:${token}`)), pids: plain.pids },
      { name: 'TLS between nodes', ...withTls },
      { name: 'audit log', ...withAudit },
    ];
    const costs = targets.map((): Record<number, number> => ({}));
    for (const load of loads) {
      const shape = adjusted(load, options);
      const { queueType } = options;
      const run = ({ urls }: Target) => runLoad({ ...shape, urls, queueType });
      const perMessage = await inTurn(bytes(shape.bodyBytes), targets, shape.messages, options.runs, run, progress);
      for (const [i, cost] of perMessage.entries()) costs[i]![shape.bodyBytes] = cost;
    }
    const logIn = async ({ urls }: Target) => {
      for (let login = 0; login < logins; login++) await (await Client.connect(urls[login % urls.length]!)).close();
    };
    const perLogin = await inTurn('logins', targets, logins, options.runs, logIn, progress);
    return targets.map(({ name }, i) => ({
      name,
      microsecondsPerMessage: costs[i]!,
      microsecondsPerLogin: perLogin[i]!,
    }));
  } finally {
    progress.show('ending the nodes');
    await Promise.all(clusters.map((cluster) => cluster.stop('SIGKILL')));
    await provider.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Repeats some work on each target in turn. Returns for each the median of the processor time that its nodes take for one of `count` things. */
async function inTurn(
  title: string,
  targets: readonly Target[],
  count: number,
  runs: number,
  work: (target: Target) => Promise<unknown>,
  progress: ProgressLine,
): Promise<number[]> {
  const costs = targets.map((): number[] => []);
  for (let round = 0; round < warmRounds + runs; round++)
    for (const [i, target] of targets.entries()) {
      progress.show(`${title} · ${target.name} · round ${round + 1}/${warmRounds + runs}`);
      const { pids = [] } = target;
      const before = processorMicroseconds(pids);
      await work(target);
      if (round >= warmRounds) costs[i]!.push((processorMicroseconds(pids) - before) / count);
    }
  progress.done(`${title}: ${costs.map((all, i) => `${targets[i]!.name} ${median(all).toFixed(1)}`).join(', ')} µs`);
  return costs.map(median);
}

export function securityText(costs: readonly SecurityCosts[]): string {
  const sizes = Object.keys(costs[0]!.microsecondsPerMessage).map(Number);
  const rows = costs.map(({ name, microsecondsPerMessage, microsecondsPerLogin }) => [
    name,
    ...sizes.map((size) => microsecondsPerMessage[size]!.toFixed(1)),
    microsecondsPerLogin.toFixed(0),
  ]);
  return `${tableText(['processor time of three nodes, µs', ...sizes.map(bytes), 'a login'], rows)}\n\nmedians; each message is published, stored on three nodes and consumed`;
}
