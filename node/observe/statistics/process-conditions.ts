// Whether a node has as many processes as it should have. PURE.

import type { KnownProcess } from '../node-health.ts';
import type { Condition } from './conditions.ts';

/** What one of several processes knows of its node. */
export interface OwnProcesses {
  readonly node: string;
  readonly wanted: number;
  readonly others: readonly KnownProcess[];
  /** Why the cluster does not let this node have further processes yet, or null. */
  readonly alone: string | null;
}

export function processConditions(own: OwnProcesses): Condition[] {
  return [...tooFew(own), ...tooMany(own)];
}

/** Found by the other processes of the node. */
function tooMany({ node, others }: OwnProcesses): Condition[] {
  return others.flatMap(({ name, state }) =>
    state === null || state.cannotLeave === null
      ? []
      : {
          severity: 'warning',
          kind: 'process-surplus',
          object: { kind: 'node', name: node },
          text: `Node ${node} has more processes than node.processes: ${name} cannot leave the cluster`,
          cause: state.cannotLeave,
          hint: `${name} goes on working, and tries again by itself`,
        },
  );
}

/** Every process of the node finds the same. */
function tooFew({ node, wanted, others, alone }: OwnProcesses): Condition[] {
  const serving = 1 + others.filter(({ state }) => state?.phase === 'running').length;
  if (serving >= wanted) return [];
  const isWaiting = alone !== null && others.length === 0;
  const absent = others.filter(({ state }) => state?.phase !== 'running');
  const causes = absent.map(({ name, state }) =>
    state === null ? `${name} does not run` : `${name}: ${state.health.reasons.join('; ')}`,
  );
  return [
    {
      severity: 'warning',
      kind: isWaiting ? 'processes-wait' : 'processes-missing',
      object: { kind: 'node', name: node },
      text: `Node ${node} works with ${serving} of ${wanted} processes`,
      cause: isWaiting ? alone : causes.length > 0 ? causes.join(', ') : 'the others are being started',
      hint: isWaiting
        ? 'upgrade the other nodes; then the further processes start by themselves'
        : `the node starts them by itself; if this lasts, the log of ${node} says why`,
    },
  ];
}
