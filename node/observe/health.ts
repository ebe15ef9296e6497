// A node's health, derived from the status of its cluster part. Pure.

/** The part of the cluster's status that health depends on. */
export interface StatusView {
  readonly clusterId?: string;
  /** This node's cluster part is up to date enough to serve clients. */
  readonly ready: boolean;
  /** This node's replicas. */
  readonly groups: readonly {
    /** `meta`, or `shard-1` and so on. */
    readonly name: string;
    /** Number of the leader's node; 0: none known. */
    readonly leader: number;
    /** Why this replica stopped applying; null: it runs. */
    readonly halted?: string | null;
    /** What the rebuild of a damaged replica waits for; null: it is not damaged, or the rebuild has started. */
    readonly waitsFor?: string | null;
    /** The replica has not recovered all its lost entries yet. */
    readonly repairing?: boolean;
    /** The replica still lacks what was committed while its node was down. */
    readonly catchingUp?: boolean;
    /** Numbers of other nodes whose replicas are damaged. */
    readonly damagedOn?: readonly number[];
  }[];
  /** Why publishers are paused, or null. */
  readonly alarm?: string | null;
  /** This node leads nothing, for maintenance. */
  readonly drained?: boolean;
  /** What a node that has joined still waits for. */
  readonly awaits?: string;
}

/** The phase of this process. */
export type Phase = 'starting' | 'running' | 'stopping';

export interface Health {
  readonly status: 'ok' | 'unavailable';
  /** Why the node is not healthy: at most `reasonsMax` texts; empty when it is. */
  readonly reasons: readonly string[];
  /** Problems that need attention although clients are served; omitted without any. At most `reasonsMax`. */
  readonly warnings?: readonly string[];
}

export const reasonsMax = 32;

/** The command that rebuilds this node's replica of a group. `http`: the node's HTTP address. */
export const rebuildCommand = (group: string, http: string): string => `warren rebuild ${group} --http ${http}`;

/** `node 2`, `nodes 2, 3`. */
export const nodeList = (nodes: readonly (number | string)[]): string =>
  `node${nodes.length === 1 ? '' : 's'} ${nodes.join(', ')}`;

function lackOf({ name, repairing, catchingUp }: StatusView['groups'][number]): string | null {
  if (repairing === true) return `${name} is being rebuilt on this node`;
  return catchingUp === true ? `${name} is catching up on this node` : null;
}

/** Ok: this node accepts clients, every group that it has a replica of has a leader, and none is halted. `http`: this node's address, for advice. */
export function healthOf(
  phase: Phase,
  status: StatusView | null,
  formingWith: string | null = null,
  http: string | null = null,
): Health {
  const reasons: string[] = [];
  if (formingWith !== null) reasons.push(formingWith);
  else if (phase !== 'running') reasons.push(`node is ${phase}`);
  else if (status === null || !status.ready) reasons.push('cluster is not ready');
  const warnings: string[] = [];
  if (typeof status?.alarm === 'string') warnings.push(`publishers are blocked: ${status.alarm}`);
  if (status?.awaits !== undefined) warnings.push(status.awaits);
  for (const group of status?.groups ?? []) {
    const { name, halted, waitsFor, damagedOn = [] } = group;
    const lack = lackOf(group);
    const elsewhere = damagedOn.length === 0 ? '' : `; also damaged on ${nodeList(damagedOn)}`;
    if (typeof halted === 'string' && typeof waitsFor === 'string')
      reasons.push(`${name} is halted: ${halted}; the automatic rebuild is waiting, because ${waitsFor}${elsewhere}`);
    else if (typeof halted === 'string') {
      const remedy = http === null ? '' : `; to rebuild it, run: ${rebuildCommand(name, http)}`;
      reasons.push(`${name} is halted: ${halted}${remedy}`);
    } else if (group.leader === 0) {
      const damaged = damagedOn.length === 0 ? '' : `: it is damaged on ${nodeList(damagedOn)}`;
      reasons.push(`${name} has no leader${damaged}`);
    } else if (lack !== null) warnings.push(lack);
    else if (damagedOn.length > 0) warnings.push(`${name} is damaged on ${nodeList(damagedOn)}`);
  }
  return {
    status: reasons.length === 0 ? 'ok' : 'unavailable',
    reasons: reasons.slice(0, reasonsMax),
    ...(warnings.length === 0 ? {} : { warnings: warnings.slice(0, reasonsMax) }),
  };
}

/**
 * Whether new clients should come to this node, and the next node of an upgrade may stop. A lost majority, and a halted replica, do not count: no node
 * would be left for clients if all nodes share the trouble.
 */
export function readinessOf(phase: Phase, status: StatusView | null, formingWith: string | null = null): Health {
  const { reasons } = healthOf(phase, status === null ? null : { ready: status.ready, groups: [] }, formingWith);
  // With a leader there is a majority, so other nodes have the replica.
  const led = (status?.groups ?? []).filter(({ leader }) => leader !== 0);
  const all = [
    ...reasons,
    ...led.flatMap((group) => lackOf(group) ?? []),
    ...(status?.awaits === undefined ? [] : [status.awaits]),
    ...(status?.drained === true ? ['this node is drained for maintenance'] : []),
  ];
  return { status: all.length === 0 ? 'ok' : 'unavailable', reasons: all.slice(0, reasonsMax) };
}
