// Reads a Warren cluster's state from the HTTP port of any node: which process leads how many groups.

import { request } from 'undici';

export interface NodeView {
  readonly name: string;
  readonly pid: number;
  /** Host and port for AMQP clients. */
  readonly amqp: string;
  /** Number of groups that the node leads. */
  readonly leaderships: number;
}

interface ClusterAnswer {
  readonly nodes: readonly {
    readonly node: number;
    readonly name: string;
    readonly pid: number;
    readonly amqp: string;
  }[];
  readonly groups: readonly { readonly leader: number }[];
}

/** The longest delay of a node's event loop in the last ten seconds. */
export interface LoopDelay {
  readonly eventLoopMilliseconds: number;
  /** The part of the longest delay in which the node's process ran; null: unknown. */
  readonly eventLoopOwnMilliseconds: number | null;
}

export async function readEventLoop(http: string): Promise<LoopDelay> {
  const { body } = await request(new URL('/cluster', http), { reset: true });
  return (await body.json()) as LoopDelay;
}

/** Returns the HTTP addresses of all nodes, as one of them knows them. */
export async function readHttpAddresses(http: string): Promise<string[]> {
  const { body } = await request(new URL('/cluster', http), { reset: true });
  const { nodes } = (await body.json()) as { nodes: readonly { readonly http: string }[] };
  return nodes.map((node) => `http://${node.http}`);
}

export async function readCluster(http: string): Promise<NodeView[]> {
  const { body } = await request(new URL('/cluster', http), { reset: true });
  const { nodes, groups } = (await body.json()) as ClusterAnswer;
  return nodes.map(({ node, name, pid, amqp }) => {
    const leaderships = groups.filter((group) => group.leader === node).length;
    return { name, pid, amqp, leaderships };
  });
}
