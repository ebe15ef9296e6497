// Members that cannot leave the cluster now, because no other one can take their replicas. PURE.

import { emptiedOne, type NodesSeen, type PlanView, surveyOf } from './plan.ts';

/** Members are numbers. */
export interface BlockedLeave {
  readonly member: number;
  /** Groups whose replica there has no other place. */
  readonly groups: readonly number[];
  /** Members that cannot be reached, and could take one of the replicas otherwise. */
  readonly down: readonly number[];
  /** Members that could take one of the replicas if their disks had room. */
  readonly low: readonly number[];
}

export function blockedLeaves(view: PlanView, seen: NodesSeen): BlockedLeave[] {
  const members = [...view.members()];
  const leaving = members.filter(({ state }) => state === 'leaving').map(({ node }) => node);
  // While groups move, others wait for their turn.
  if (leaving.length === 0 || Array.from(view.placements()).some(([, { target }]) => target !== null)) return [];
  const staying = members.filter(({ state }) => state === 'member').map(({ node }) => node);
  const surveys = [false, true].map((ofStreams) => surveyOf(view, seen, new Map(), ofStreams));
  return leaving.flatMap((member) => {
    const stuck = surveys.flatMap((survey) =>
      survey.shards.filter((shard) => shard.voters.includes(member) && emptiedOne(survey, shard) === null),
    );
    if (stuck.length === 0) return [];
    const { nodes } = surveys[0]!;
    const couldTake = (other: number) =>
      stuck.some(({ voters }) => voters.every((voter) => voter === member || nodes.get(voter) !== nodes.get(other)));
    const helpers = staying.filter(couldTake);
    return {
      member,
      groups: stuck.map(({ group }) => group),
      down: helpers.filter((node) => !seen.alive.has(node)),
      low: helpers.filter((node) => seen.alive.has(node) && seen.low.has(node)),
    };
  });
}
