// Faults and their ends, from which scenarios are built.
//
// Stateless. A fault's `end` repairs what its `begin` did, even if `begin` succeeded only in part.

import type { DiskFault, LinkFault, Scenario, Stage } from '../types.ts';

export interface Fault {
  /** The fault's name on the timeline. */
  readonly name: string;
  /** The affected nodes: their own clients may wait. */
  readonly nodes: readonly number[];
  begin(): Promise<void>;
  end(): Promise<void>;
}

/** Injects a fault for this time. */
export function inject(stage: Stage, { name, nodes, begin, end }: Fault, milliseconds: number): Promise<void> {
  return stage.fault(name, nodes, milliseconds, begin, end);
}

/** Alternates faults and calm until the time is up. Injects at least one fault. */
export async function alternate(
  stage: Stage,
  milliseconds: (round: number) => number,
  next: (round: number) => Fault | Promise<Fault>,
): Promise<void> {
  for (let round = 0; round === 0 || !stage.isOver; round++) {
    await inject(stage, await next(round), milliseconds(round));
    await stage.calm();
  }
}

/** What the faults need, how long each lasts, and which comes next. */
interface FaultSeries extends Pick<Scenario, 'needs'> {
  readonly least: number;
  readonly most: number;
  next(stage: Stage, round: number): Fault | Promise<Fault>;
}
/** Properties of a scenario that differ from the usual ones. */
export type Overrides = Partial<Pick<Scenario, 'stallMillisecondsMax' | 'needsFollower' | 'nodesMin' | 'needs'>>;

/** Creates a scenario of successive faults. */
export function scenarioOf(name: string, says: string, faults: FaultSeries, overrides: Overrides = {}): Scenario {
  const { needs, least, most, next } = faults;
  return {
    name,
    says,
    needs,
    nodesMin: 3,
    stallMillisecondsMax: null,
    ...overrides,
    run: (stage) =>
      alternate(
        stage,
        () => between(stage, least, most),
        (round) => next(stage, round),
      ),
  };
}

/** Longest pause of clients, in milliseconds, after the fault of a leader or of a node that leads nothing. */
export const goals = { leaderKilled: 300, leaderSilent: 2500, follower: 100 } as const;
export const toFollower: Overrides = { needsFollower: true, stallMillisecondsMax: goals.follower };

export const anyNode = (stage: Stage): number => stage.pick(stage.nodes, 1)[0]!;

/** Returns a random time between `least` and `most`, and at most half of the scenario's time. */
export function between(stage: Stage, least: number, most: number): number {
  const top = Math.min(most, stage.milliseconds / 2);
  return Math.round(Math.min(least, top) + stage.random(Math.max(1, Math.round(top - Math.min(least, top)))));
}

export function others(stage: Stage, nodes: readonly number[]): number[] {
  return stage.nodes.filter((node) => !nodes.includes(node));
}

/** Returns the largest number of nodes that may fail while the others are a majority. */
export function minorityOf(stage: Stage): number {
  return Math.floor((stage.nodes.length - 1) / 2);
}

const each = async (nodes: readonly number[], act: (node: number) => Promise<void>): Promise<void> => {
  await Promise.all(nodes.map(act));
};

async function startMissing(stage: Stage, nodes: readonly number[]): Promise<void> {
  await each(nodes, async (node) => {
    if (!stage.target.isRunning(node)) await stage.target.start(node);
  });
}

// ---- processes

export function kill(stage: Stage, nodes: readonly number[]): Fault {
  const { target } = stage;
  return {
    name: 'kill -9',
    nodes,
    begin: () => each(nodes, (node) => target.kill(node)),
    end: () => startMissing(stage, nodes),
  };
}

export function stop(stage: Stage, nodes: readonly number[]): Fault {
  const { target } = stage;
  return {
    name: 'stop',
    nodes,
    begin: () => each(nodes, (node) => target.stop(node)),
    end: () => startMissing(stage, nodes),
  };
}

export function pause(stage: Stage, nodes: readonly number[]): Fault {
  const { target } = stage;
  return {
    name: 'pause',
    nodes,
    begin: () => each(nodes, (node) => target.pause(node)),
    end: () => each(nodes, (node) => target.resume(node)),
  };
}

// ---- links between nodes

/** One direction of a link. */
type Way = readonly [from: number, to: number];

export function links(
  stage: Stage,
  name: string,
  nodes: readonly number[],
  ways: readonly Way[],
  fault: LinkFault,
): Fault {
  const set = async (wanted: LinkFault | null) => {
    await Promise.all(ways.map(([from, to]) => stage.target.link(from, to, wanted)));
  };
  return { name, nodes, begin: () => set(fault), end: () => set(null) };
}

export const cut: LinkFault = { kind: 'cut' };

/** Cuts what one side sends to the other. */
export function oneWay(from: readonly number[], to: readonly number[]): Way[] {
  return from.flatMap((one) => to.filter((other) => other !== one).map((other): Way => [one, other]));
}

export function bothWays(left: readonly number[], right: readonly number[]): Way[] {
  return [...oneWay(left, right), ...oneWay(right, left)];
}

/** Cuts these nodes off from all others, in both directions. */
export function isolate(stage: Stage, nodes: readonly number[]): Fault {
  return links(stage, 'partition', nodes, bothWays(nodes, others(stage, nodes)), cut);
}

/** Affects all links from and to a node. */
export function linksOf(stage: Stage, name: string, node: number, fault: LinkFault): Fault {
  return links(stage, name, [node], bothWays([node], others(stage, [node])), fault);
}

// ---- links of clients

export function clientLink(stage: Stage, name: string, node: number, toNode: boolean, fault: LinkFault): Fault {
  const set = (wanted: LinkFault | null) => stage.target.clientLink(node, toNode, wanted);
  return { name, nodes: [node], begin: () => set(fault), end: () => set(null) };
}

// ---- disks and clocks

/** A node may end itself because of its disk; then it is restarted. */
export function disk(stage: Stage, node: number, fault: DiskFault): Fault {
  const end = async () => {
    await stage.target.disk(node, null);
    await startMissing(stage, [node]);
  };
  return { name: `${fault.kind} disk`, nodes: [node], begin: () => stage.target.disk(node, fault), end };
}

export function clock(stage: Stage, node: number, milliseconds: number): Fault {
  const seconds = Math.round(milliseconds / 1000);
  return {
    name: `clock ${seconds < 0 ? '' : '+'}${seconds} s`,
    nodes: [node],
    begin: () => stage.target.clock(node, milliseconds),
    end: () => stage.target.clock(node, 0),
  };
}
