// The replicas that a node which has joined still waits for. Until it has them, the next node of a rollout must not stop. Pure.
//
// State owned: whether the node began without replicas, since when it has waited for nothing, and when a shard last had no leader.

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
/** A shard with this many replicas goes on while the next node stops. */
const replicasForRestarts = 3;

export class NewNode {
  #beganEmpty: boolean | null = null;
  #calmSince: number | null = null;
  #leaderlessAt = Number.NEGATIVE_INFINITY;
  #isSettled = false;

  /** Returns what the node waits for, or null. It stays ready when further replicas come later, because its clients are served meanwhile. */
  awaits(status: Status, now: number): string | null {
    if (this.#isSettled) return null;
    this.#beganEmpty ??= !status.placements.some(({ voters }) => voters.some(isOwnIn(status)));
    const awaited = awaitedReplicas(status, this.#beganEmpty);
    this.#calmSince = awaited === null ? (this.#calmSince ?? now) : null;
    if (status.placements.some(({ leader }) => leader === 0)) this.#leaderlessAt = now;
    const wait = now - this.#leaderlessAt < calmMilliseconds ? electionMilliseconds : calmMilliseconds;
    this.#isSettled = this.#calmSince !== null && now - this.#calmSince >= wait;
    return this.#isSettled ? null : (awaited ?? 'this node is new and is waiting for replicas to be assigned to it');
  }
}

/** Returns the test for the numbers of this node's processes. */
function isOwnIn({ node, nodes }: Status): (number: number) => boolean {
  const own = nodes.find((one) => one.node === node);
  return (number) => nodes.some((one) => one.node === number && one.processOf === own?.processOf);
}

/** Returns what the node waits for now, or null. Replicas that cannot come now do not count: the node would never be ready. */
export function awaitedReplicas(status: Status, beganEmpty: boolean): string | null {
  const { node, nodes, placements, replicasWanted, blockedLeaves, zones } = status;
  const own = nodes.find((one) => one.node === node);
  if (own === undefined || own.state === 'joining') return 'this node is still joining';
  const isOwn = isOwnIn(status);
  const isLost = (number: number) => nodes.some((one) => one.node === number && one.state === 'leaving' && !one.up);
  const takesReplicas = blockedLeaves.length === 0 && !zones.low.some(isOwn);
  const awaited = placements.filter(({ voters, target, leader }) => {
    if (leader === 0 || voters.some(isOwn)) return false;
    const living = voters.filter((voter) => !isLost(voter)).length;
    // A higher replication may take hours, and must not keep restarted nodes from clients.
    if (!beganEmpty && living >= replicasForRestarts && living < replicasWanted) return false;
    if (target?.some(isOwn) === true) return true;
    // Moves are planned a few at a time, so the others are known by what they lack.
    return takesReplicas && living < replicasWanted;
  });
  if (awaited.length > 0)
    return `this node is new, and is still waiting to receive replicas of ${awaited.length} of ${placements.length} shards (Raft groups that store queues)`;
  // The next move may be one to this node. But one that began with replicas may have joined long ago, and must not wait for others.
  const isUp = (number: number) => nodes.some((one) => one.node === number && one.up);
  const isMoving = ({ voters, target, leader }: Status['placements'][number]) =>
    leader !== 0 && target?.every((one) => isUp(one) && (voters.includes(one) || !zones.low.includes(one)));
  if (takesReplicas && beganEmpty && placements.some(isMoving))
    return 'this node is new, and replicas are still moving between the nodes';
  // The lost node votes on the metadata until it has left.
  const canLeave = takesReplicas && placements.every(({ leader }) => leader !== 0);
  return canLeave && nodes.some((one) => isLost(one.node))
    ? 'this node is new, and is waiting for the cluster to finish removing an unreachable node'
    : null;
}
