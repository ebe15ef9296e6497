// Nodes with several processes, as a test sees and kills them.

import process from 'node:process';
import type { LocalNode } from '../../chaos/local-cluster.ts';

export interface ProcessView {
  readonly name: string;
  readonly state: string;
  readonly up: boolean;
  readonly pid: number;
}
export interface WholeStatus {
  readonly nodes: readonly (ProcessView & { readonly processes?: readonly ProcessView[] })[];
  readonly placements: readonly {
    readonly voters: readonly number[];
    readonly target: readonly number[] | null;
    readonly leader: number;
  }[];
}

export const statusOf = async (node: LocalNode) => (await (await fetch(`${node.http}/cluster`)).json()) as WholeStatus;
export const processesOf = ({ nodes }: WholeStatus) => nodes.flatMap((node) => node.processes ?? [node]);

/** What is still missing until the cluster has this many processes, all are up, and no shard moves. Empty: nothing. */
export async function missingProcesses(witness: LocalNode, count: number): Promise<readonly unknown[]> {
  const status = await statusOf(witness);
  const all = processesOf(status);
  const strange = all.filter(({ state, up }) => state !== 'member' || !up);
  const moving = status.placements.filter(({ target }) => target !== null);
  return [...(all.length === count ? [] : [`${all.length} processes`]), ...strange, ...moving];
}

/** Kills the parent and all processes of a node at once, as a power cut does. */
export async function killWholeNode(node: LocalNode): Promise<void> {
  const status = await statusOf(node);
  const found = status.nodes.find(({ name }) => name === node.name)!;
  const ended = node.kill();
  for (const { pid } of found.processes ?? []) process.kill(pid, 'SIGKILL');
  await ended;
}
