// `warren doctor`: gathers facts about the cluster, from the nodes and from here, and prints a verdict and a hint for each check.

import { connect } from 'node:net';
import { isLoopbackHost, isWildcardHost, placeOf } from '../../base/hosts.ts';
import { printable } from '../../base/text.ts';
import type { Checkup, ClusterNode, ClusterView, Findings } from '../../http-answers/index.ts';
import type { Api } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { countOf } from '../format.ts';
import { type Check, diagnose, type PortTrial, worst } from './doctor-checks.ts';
import { listenersOf } from './status.ts';

const connectMilliseconds = 3_000;
/** Timeout for the checkup. It is long, because the nodes measure their disks. */
const checkupMilliseconds = 30_000;

export const doctor: Programs = {
  '': async ({ api, isJson, printer }) => {
    const node = await api();
    const view = await node.read<ClusterView>('/cluster');
    const rows = node.read<ClusterNode[]>('/api/nodes');
    const [nodes, checkup, { findings }, ports] = await Promise.all([
      rows,
      readCheckup(node),
      node.read<Findings>('/api/findings'),
      rows.then((all) => tryPorts(view, all, node.address.host)),
    ]);
    const checks = diagnose({ view, nodes, checkup, findings, ports });
    const verdict = worst(checks.map((check) => check.verdict));
    if (isJson) printer.json({ verdict, checks });
    else {
      for (const line of checks.flatMap(linesOf)) printer.line(line);
      const count = (wanted: Check['verdict']) => checks.filter((check) => check.verdict === wanted).length;
      printer.line();
      printer.line(
        verdict === 'ok'
          ? 'all checks passed'
          : `${countOf(count('problem'), 'problem')}, ${countOf(count('warning'), 'warning')}`,
      );
    }
    return verdict === 'problem' ? 1 : 0;
  },
};

/** Returns null if the node is of an earlier version. */
async function readCheckup(node: Api): Promise<Checkup | null> {
  const { status, value } = await node.answer('/api/checkup', { milliseconds: checkupMilliseconds });
  if (status === 200) return value as Checkup;
  if (status === 404) return null;
  throw new CommandError(
    `${node.name}: ${(Object(value) as { readonly reason?: string }).reason ?? `status ${status}`}`,
  );
}

const checkWidth = 10;

function linesOf({ check, verdict, text, hint }: Check): string[] {
  const mark = verdict === 'problem' ? 'PROBLEM' : verdict;
  const first = `${mark.padEnd(7)}  ${check.padEnd(checkWidth)}  ${text}`;
  return (hint === '' ? [first] : [first, `${' '.repeat(checkWidth + 11)}→ ${hint}`]).map(printable);
}

/** `asked`: the host of the node that was asked. Nodes that are down are left out. */
function tryPorts({ nodes }: ClusterView, rows: readonly ClusterNode[], asked: string): Promise<PortTrial[]> {
  const trials = nodes
    .filter(({ up }) => up)
    .flatMap(({ name, peer }) =>
      rows
        .filter((row) => row.name === name)
        .flatMap(listenersOf)
        .map(({ protocol: what, ip_address: own, port }) => {
          // A node that listens everywhere is reached where its peers reach it.
          const host = isWildcardHost(own) ? placeOf(peer).host || asked : own;
          return { node: name, what, host, port, address: `${host}:${port}` };
        }),
    );
  return Promise.all(
    trials.map(async ({ host, port, ...trial }) => {
      const isElsewhere = isLoopbackHost(host) && !isLoopbackHost(asked);
      return { ...trial, problem: isElsewhere ? 'local' : await tryPort(host, port) };
    }),
  );
}

/** Returns why the port cannot be reached, or null. */
function tryPort(host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectMilliseconds });
    const end = (problem: string | null) => {
      socket.destroy();
      resolve(problem);
    };
    socket.on('connect', () => end(null));
    socket.on('timeout', () => end('no response'));
    socket.on('error', ({ message, code }: NodeJS.ErrnoException) => end(code ?? message));
  });
}
