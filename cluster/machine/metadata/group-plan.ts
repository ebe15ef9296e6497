// Plans what the metadata's leader asks of the metadata: which groups to make, seal, close and drop, which to move, and who should lead them.
//
//   too few open shards → unseal one, or make more     too many → seal the last ones → without queues: close them (their leaders drop them)
//   a full group of streams → seal it, so that others take new streams
//
// Shards are made ahead, so a declaration never waits for one. A new group that cannot form, because most of its nodes are down, is dropped, and another one is
// made: nothing is in it.
//
// PURE: the same metadata and the same live nodes give the same commands.

import { metadataGroup } from '../groups.ts';
import type { GroupRecord, MetadataCommand, MetadataView, NewGroup } from '../metadata-types.ts';
import { isInForce } from '../versions.ts';
import { groupsPerCommandMax } from './group-parse.ts';
import { queuesKind, streamsKind } from './group-table.ts';
import { bestOf, type NodesSeen, type PlanView, planMoves, planPlacement, type Survey, surveyOf } from './plan.ts';
import { evenLeaders } from './preferences.ts';

/** A sealed group takes new streams again once it is less full than this. */
const reopenedBelow = 0.5;

export type GroupPlanView = PlanView & Pick<MetadataView, 'machineVersion' | 'firstShards' | 'lastGroup' | 'queuesIn'>;

/**
 * Returns the commands to send now. `shardsPerNode`: the least number of shards that take new queues, for each node. `streamGroupsPerNode`: the same for streams, once
 * the first stream has brought some (`firstStreamGroups`).
 */
export function planGroups(
  view: GroupPlanView,
  seen: NodesSeen,
  shardsPerNode: number,
  streamGroupsPerNode = 1,
): MetadataCommand[] {
  if (!isInForce('groups', view.machineVersion)) {
    const move = planPlacement(view, seen);
    return move === null ? [] : [{ kind: 'place', ...move }];
  }
  const groups = Array.from(view.placements(), ([, record]) => record);
  const shards = groups.filter(({ kind }) => kind === queuesKind);
  const streams = groups.filter(({ kind }) => kind === streamsKind);
  const moves = planMoves(view, seen).map((move): MetadataCommand => ({ kind: 'place', ...move }));
  return [
    ...planCount(view, seen, shards, shardsPerNode, queuesKind),
    ...(streams.length === 0 ? [] : planCount(view, seen, streams, streamGroupsPerNode, streamsKind)),
    ...planEnds(view, seen),
    ...moves,
    ...planLeaders(view),
  ];
}

/** Makes the first groups of streams, one for each node. A client waits for these, so a minority of their voters may be down. Nothing: too few nodes are up or have room. */
export const firstStreamGroups = (view: GroupPlanView, seen: NodesSeen): MetadataCommand[] =>
  planBirths(view, seen, [...view.members()].filter(({ state }) => state === 'member').length, streamsKind, true);

// ---- how many groups of a kind there are ----

function planCount(
  view: GroupPlanView,
  seen: NodesSeen,
  groups: readonly GroupRecord[],
  perNode: number,
  kind: string,
): MetadataCommand[] {
  const states = Array.from(view.members(), ({ state }) => state);
  const members = states.filter((state) => state === 'member').length;
  const joining = states.filter((state) => state === 'joining').length;
  const fullnessOf = ({ group }: GroupRecord) => seen.fullness?.get(group) ?? 0;
  const full = groups.filter((record) => record.state === 'open' && fullnessOf(record) >= 1);
  const ends = full.map(({ group }): MetadataCommand => ({ kind: 'sealGroup', group }));
  const taking = groups.filter((record) => ['open', 'new'].includes(record.state) && !full.includes(record));
  const missing = perNode * members - taking.length;
  if (missing > 0) {
    const sealed = groups
      .filter((record) => record.state === 'sealed' && fullnessOf(record) < reopenedBelow)
      .slice(0, missing);
    const born = missing > sealed.length ? planBirths(view, seen, missing - sealed.length, kind) : [];
    return [...ends, ...sealed.map(({ group }): MetadataCommand => ({ kind: 'unsealGroup', group })), ...born];
  }
  // A node that is joining will need them soon.
  const surplus = taking.length - Math.max(perNode * (members + joining), kind === queuesKind ? view.firstShards : 1);
  if (surplus <= 0) return ends;
  const later = taking.filter(({ group, state }) => group > view.firstShards && state === 'open');
  return [...ends, ...later.slice(-surplus).map(({ group }): MetadataCommand => ({ kind: 'sealGroup', group }))];
}

function planBirths(
  view: GroupPlanView,
  seen: NodesSeen,
  count: number,
  kind: string,
  isUrgent = false,
): MetadataCommand[] {
  const survey = surveyOf(view, seen, undefined, kind === streamsKind);
  const load = new Map(survey.load);
  const led = new Map<number, number>();
  for (const [group] of view.placements()) {
    const leader = view.replicas(group)[0]!;
    led.set(leader, (led.get(leader) ?? 0) + 1);
  }
  const groups: NewGroup[] = [];
  while (groups.length < Math.min(count, groupsPerCommandMax)) {
    const voters = firstVoters({ ...survey, load }, isUrgent);
    // Too few nodes are up, or have room: wait for them instead of making a group with fewer copies.
    if (voters === null) break;
    const leader = voters
      .filter((node) => seen.alive.has(node))
      .reduce((best, node) => ((led.get(node) ?? 0) < (led.get(best) ?? 0) ? node : best));
    for (const node of voters) load.set(node, (load.get(node) ?? 0) + 1);
    led.set(leader, (led.get(leader) ?? 0) + 1);
    groups.push({ kind, voters, leader });
  }
  return groups.length === 0 ? [] : [{ kind: 'makeGroups', after: view.lastGroup, groups }];
}

function firstVoters(survey: Survey, takesAbsent: boolean): number[] | null {
  const { sizeNow, members, alive } = survey;
  const absent = takesAbsent ? [...members].filter((node) => !alive.has(node)) : [];
  for (let up = sizeNow; 2 * up > sizeNow; up--) {
    const present = bestOf(survey, [], up);
    if (present !== null) return bestOf({ ...survey, receivers: absent }, present, sizeNow);
  }
  return null;
}

// ---- groups that end ----

function planEnds(view: GroupPlanView, { alive }: NodesSeen): MetadataCommand[] {
  const commands: MetadataCommand[] = [];
  for (const [group, { state, voters, version, target }] of view.placements()) {
    const areUp = 2 * voters.filter((node) => alive.has(node)).length > voters.length;
    if (state === 'new' && !areUp) commands.push({ kind: 'dropGroup', group, version });
    if (state === 'sealed' && target === null && view.queuesIn(group) === 0)
      commands.push({ kind: 'closeGroup', group });
  }
  return commands;
}

// ---- who leads ----

function planLeaders(view: GroupPlanView): MetadataCommand[] {
  const states = new Map(Array.from(view.members(), ({ node, state }) => [node, state]));
  const present = new Map([[metadataGroup, view.replicas(metadataGroup)[0]!]]);
  const groups = new Map([[metadataGroup, view.replicas(metadataGroup)]]);
  for (const [group, { voters, target }] of view.placements()) {
    const staying = voters.filter((node) => target === null || target.includes(node));
    groups.set(group, staying.length > 0 ? staying : voters);
    // The records have no leaders before the first entry of their version.
    present.set(group, view.replicas(group)[0]!);
  }
  const changed = [...evenLeaders(groups, present, (node) => states.get(node) === 'member')];
  return changed.length === 0 ? [] : [{ kind: 'leadGroups', leaders: changed.slice(0, groupsPerCommandMax) }];
}
