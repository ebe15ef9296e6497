// The replicas that a node which has joined still waits for. Until it has them, the next node of a rollout must not stop. Pure.
//
// State owned: since when the node has waited for nothing.

import type { ClusterStatus } from '../../cluster/index.ts';

type Status = Pick<ClusterStatus, 'node' | 'placements' | 'replicasWanted'> & {
  readonly nodes: readonly Pick<ClusterStatus['nodes'][number], 'node' | 'state' | 'up' | 'processOf'>[];
  readonly blockedLeaves: readonly unknown[];
  readonly zones: Pick<ClusterStatus['zones'], 'low'>;
};

/** The metadata's leader plans the next moves within this time. */
const calmMilliseconds = 2_000;
/** A shard without a leader moves nothing. After this time it has lost its majority, and is not waited for. */
const electionMilliseconds = 15_000;

export class NewNode {
  #calmSince: number | null = null;
  #isSettled = false;

  /** Returns what the node waits for, or null. It stays ready when further replicas come later, because its clients are served meanwhile. */
  awaits(status: Status, now: number): string | null {
    if (this.#isSettled) return null;
    const awaited = awaitedReplicas(status);
    this.#calmSince = awaited === null ? (this.#calmSince ?? now) : null;
    const wait = status.placements.some(({ leader }) => leader === 0) ? electionMilliseconds : calmMilliseconds;
    this.#isSettled = this.#calmSince !== null && now - this.#calmSince >= wait;
    return this.#isSettled ? null : (awaited ?? 'this node is new, and waits for the plan of its replicas');
  }
}

/** Returns what the node waits for now, or null. Replicas that cannot come now do not count: the node would never be ready. */
export function awaitedReplicas({
  node,
  nodes,
  placements,
  replicasWanted,
  blockedLeaves,
  zones,
}: Status): string | null {
  const own = nodes.find((one) => one.node === node);
  if (own === undefined || own.state === 'joining') return 'this node is still joining';
  const isOwn = (number: number) => nodes.some((one) => one.node === number && one.processOf === own.processOf);
  const isLost = (number: number) => nodes.some((one) => one.node === number && one.state === 'leaving' && !one.up);
  const takesReplicas = blockedLeaves.length === 0 && !zones.low.some(isOwn);
  const awaited = placements.filter(({ voters, target, leader }) => {
    if (leader === 0 || voters.some(isOwn)) return false;
    if (target?.some(isOwn) === true) return true;
    // Moves are planned a few at a time, so the others are known by what they lack.
    return takesReplicas && voters.filter((voter) => !isLost(voter)).length < replicasWanted;
  });
  if (awaited.length > 0)
    return `this node is new, and ${awaited.length} of ${placements.length} shards wait for a replica`;
  // The next move may be this node's first. One that has replicas may have joined long ago: it must not wait for others after a restart.
  const isEmpty = !placements.some(({ voters }) => voters.some(isOwn));
  const canTake = (number: number) => nodes.some((one) => one.node === number && one.up) && !zones.low.includes(number);
  if (takesReplicas && isEmpty && placements.some(({ target, leader }) => leader !== 0 && target?.every(canTake)))
    return 'this node is new, and replicas are still moving';
  // The lost node votes on the metadata until it has left.
  const canLeave = takesReplicas && placements.every(({ leader }) => leader !== 0);
  return canLeave && nodes.some((one) => isLost(one.node))
    ? 'this node is new, and a lost node has not left yet'
    : null;
}
