// Chooses the members that vote on the metadata, at most one of each node. All others learn it. The metadata's leader asks outside the machine. PURE.

import { areApart, type Nodes } from './processes.ts';
import { crowding, type Zones } from './zones.ts';

export interface VoterChoice {
  /** The voters that may go on to vote. */
  readonly present: readonly number[];
  /** Members that could begin to vote now, ascending. */
  readonly ready: readonly number[];
  /** The leader: it keeps its vote. */
  readonly leader: number;
  readonly votersMax: number;
  readonly nodes: Nodes;
  readonly zones: Zones;
  /** Every present and ready node has a zone, so voters are spread over zones. */
  readonly isZoned: boolean;
}

/** Returns the voters to have next, ascending: the present ones without those that are too many, or with one that comes, perhaps in place of another. */
export function nextVoters({
  present,
  ready,
  leader,
  votersMax,
  nodes,
  zones,
  isZoned,
}: VoterChoice): readonly number[] {
  const crowd = (voters: readonly number[]) => (isZoned ? crowding(zones, voters) : 0);
  const best = (choices: readonly (readonly number[])[]) =>
    choices.reduce((least, choice) => (crowd(choice) < crowd(least) ? choice : least));
  // The last nodes go first.
  const withoutOne = (voters: readonly number[]) =>
    ascending(voters)
      .filter((node) => node !== leader)
      .reverse()
      .map((gone) => voters.filter((node) => node !== gone));
  let voters = present;
  while (voters.length > Math.max(1, votersMax)) voters = best(withoutOne(voters));
  if (voters.length < present.length || ready.length === 0) return ascending(voters);
  const withOne = (rest: readonly number[]) =>
    ready.map((node) => [...rest, node]).filter((choice) => areApart(nodes, choice));
  const more = voters.length < votersMax ? withOne(present) : [];
  return ascending(best(more.length > 0 ? more : [present, ...withoutOne(present).flatMap(withOne)]));
}

const ascending = (nodes: readonly number[]): readonly number[] => [...nodes].sort((a, b) => a - b);
