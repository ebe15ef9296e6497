// The health of a node with several processes: that of all of them. PURE.

import { type Health, type Phase, reasonsMax } from './health.ts';

/** How a process does, as it tells the others of its node. */
export interface ProcessState {
  readonly phase: Phase;
  readonly health: Health;
  /** Whether new clients should come. */
  readonly readiness: Health;
  /** The cluster lets this node have further processes. Null: so it does; otherwise the reason why not yet. */
  readonly alone: string | null;
  /** Why the cluster does not let go of this process, which the node no longer needs. Null: the node needs it, or it is leaving. */
  readonly cannotLeave: string | null;
}

/** A process of the node that should run. `state`: null while it does not. */
export interface KnownProcess {
  readonly process: number;
  readonly name: string;
  readonly state: ProcessState | null;
  /** True until the process first serves clients. The node is healthy without it. */
  readonly isNew: boolean;
}

/** `own`: that of the process that answers. `which`: what of the others counts. A process that has never served clients does not count. */
export function healthOfNode(
  own: Health,
  others: readonly KnownProcess[],
  which: 'health' | 'readiness' = 'health',
): Health {
  if (others.length === 0) return own;
  const counted = others.filter(({ isNew }) => !isNew);
  const reasons = counted.flatMap(({ name, state }) =>
    state === null ? [`process ${name} is not running`] : state[which].reasons.map((reason) => `${name}: ${reason}`),
  );
  const warnings = counted.flatMap(({ name, state }) =>
    (state?.[which].warnings ?? []).map((warning) => `${name}: ${warning}`),
  );
  const all = [...own.reasons, ...reasons].slice(0, reasonsMax);
  const allWarnings = [...(own.warnings ?? []), ...warnings].slice(0, reasonsMax);
  return {
    status: all.length === 0 ? 'ok' : 'unavailable',
    reasons: all,
    ...(allWarnings.length === 0 ? {} : { warnings: allWarnings }),
  };
}
