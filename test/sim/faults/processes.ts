// Faults of nodes with several processes: these come and go, die together, and are cut off together.

import type { FaultKind, FaultTarget, Profile } from './target.ts';

const everywhere: readonly Profile[] = ['network', 'disk', 'membership'];
const processesMax = 3;

/** The present processes of each node, by the number of its first one. */
function processesOf(target: FaultTarget): ReadonlyMap<number, readonly number[]> {
  const processes = new Map<number, number[]>();
  for (const member of target.nodes()) {
    const node = target.nodeOf(member);
    processes.set(node, [...(processes.get(node) ?? []), member]);
  }
  return processes;
}

const several = (target: FaultTarget) => [...processesOf(target).values()].filter(({ length }) => length > 1);

/** A node gets one more process, or one of its further ones is asked to leave. */
const change: FaultKind = {
  kind: 'processes',
  profiles: everywhere,
  separateSeeds: 5,
  everyMilliseconds: 2_500,
  begin({ target, pick, pickNode, oneIn }) {
    const { membership } = target;
    if (membership === null || membership.isBusy()) return null;
    const nodes = [...processesOf(target)].filter(([first]) => target.state(first) === 'up');
    if (nodes.length === 0) return null;
    const [first, processes] = pick(nodes);
    if (processes.length < processesMax && !(processes.length > 1 && oneIn(4)))
      return { details: { node: first, joins: membership.join(first) }, milliseconds: 0 };
    const through = pickNode('up');
    const leaves = pick(processes.filter((process) => process !== first));
    if (through === null || leaves === undefined) return null;
    membership.leave(through, leaves);
    return { details: { node: first, leaves, through }, milliseconds: 0 };
  },
};

/** A machine loses its power, or is restarted: all processes on it end at once. */
const end: FaultKind = {
  kind: 'node-ends',
  profiles: everywhere,
  separateSeeds: 5,
  everyMilliseconds: 6_000,
  begin({ target, pick, oneIn, between, keepDown }) {
    const nodes = several(target);
    // Most groups must keep a majority.
    if (nodes.length === 0 || processesOf(target).size < 3) return null;
    const processes = pick(nodes);
    const hasPower = oneIn(2);
    for (const process of processes) {
      if (hasPower) target.kill(process);
      else target.crash(process);
      keepDown(process, between(0, 3_000));
    }
    return { details: { processes, hasPower }, milliseconds: 0 };
  },
};

/** Clocks may run at half the speed. Leases last longer than this. */
const slowest = 2.5;

/** All processes of a node lose the others. Their clients stay, and soon get no answers, though the processes hear each other. */
const cutOff: FaultKind = {
  kind: 'node-is-cut-off',
  profiles: everywhere,
  separateSeeds: 5,
  everyMilliseconds: 6_000,
  begin({ target, pick, between }) {
    const nodes = several(target);
    if (nodes.length === 0) return null;
    const inside = pick(nodes);
    const present = target.nodes();
    for (const process of inside)
      for (const other of present)
        if (!inside.includes(other)) target.network.partition(target.place(process), target.place(other), 'drop');
    const { network } = target;
    const { heals } = network;
    // A single node needs no contact, also while a second one joins or leaves.
    const needsContact = processesOf(target).size >= 3;
    target.clock.after(slowest * target.contactMilliseconds, () => {
      // A process that has started since is not cut off from anybody, and may hear those inside.
      const isStillCut = network.heals === heals && target.nodes().every((process) => present.includes(process));
      if (needsContact && isStillCut) target.expectNoRouting(inside);
    });
    return { details: { inside }, milliseconds: between(500, 8_000), end: () => network.heal() };
  },
};

/** By run and process: the node to which firewalls refuse that process. */
const deceived = new WeakMap<FaultTarget, Map<number, number>>();

/** Cuts the way between two processes. Refusals that two nodes see mean a death, so in a run only one node sees false ones of a process. */
function refuse(target: FaultTarget, from: number, to: number): void {
  const nodes = deceived.get(target) ?? new Map<number, number>();
  deceived.set(target, nodes);
  if (!nodes.has(to)) nodes.set(to, target.nodeOf(from));
  const how = nodes.get(to) === target.nodeOf(from) ? 'refuse' : 'reset';
  target.network.cut(target.place(from), target.place(to), how);
}

/** A firewall refuses one process in the name of its machine, to all processes of another node. The others do not hear it either. */
const firewall: FaultKind = {
  kind: 'firewall',
  profiles: ['network'],
  separateSeeds: 5,
  everyMilliseconds: 5_000,
  begin({ target, pick, between }) {
    const nodes = several(target);
    if (nodes.length === 0) return null;
    const inside = pick(nodes);
    const outside = target.nodes().filter((process) => !inside.includes(process));
    if (outside.length === 0) return null;
    const victim = pick(outside);
    const place = target.place(victim);
    for (const process of inside) {
      refuse(target, process, victim);
      refuse(target, victim, process);
    }
    for (const process of outside)
      if (process !== victim) target.network.partition(target.place(process), place, 'drop');
    return { details: { inside, victim }, milliseconds: between(500, 4_000), end: () => target.network.heal() };
  },
};

export const nodeKinds: readonly FaultKind[] = [change, end, cutOff, firewall];
