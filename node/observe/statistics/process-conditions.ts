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

export const leavingCause = 'the node is leaving the cluster';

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
          text: `Node ${node} runs more processes than node.processes specifies, because process ${name} cannot leave the cluster yet`,
          cause: state.cannotLeave,
          hint: `fix the reported cause. You do not need to retry: Warren keeps trying to remove process ${name}, which runs normally until then`,
        },
  );
}

/** Every process of the node finds the same. */
function tooFew({ node, wanted, others, alone }: OwnProcesses): Condition[] {
  const serving = 1 + others.filter(({ state }) => state?.phase === 'running').length;
  if (serving >= wanted) return [];
  const isWaiting = alone !== null && others.length === 0;
  const waitingHint =
    alone === leavingCause
      ? 'no action is needed: a node does not start more processes while it is leaving'
      : 'upgrade the other nodes. The remaining processes then start automatically';
  const absent = others.filter(({ state }) => state?.phase !== 'running');
  const causes = absent.map(({ name, state }) =>
    state === null ? `process ${name} is not running` : `process ${name}: ${state.health.reasons.join('; ')}`,
  );
  return [
    {
      severity: 'warning',
      kind: isWaiting ? 'processes-wait' : 'processes-missing',
      object: { kind: 'node', name: node },
      text: `Node ${node} is running only ${serving} of ${wanted} processes`,
      cause: isWaiting ? alone : causes.length > 0 ? causes.join(', ') : 'the other processes are starting',
      hint: isWaiting
        ? waitingHint
        : `the node starts the missing processes automatically. If the problem persists, check the log of ${node}`,
    },
  ];
}
