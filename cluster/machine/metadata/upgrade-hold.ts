// The hold of an upgrade: while it lasts no later machine version comes into force, so every node can return to the earlier release. PURE.
//
// A hold is two global parameters, which earlier releases store like any other. No machine acts on them: the metadata's leader does
// (`leading/version-raiser.ts`). Each has one writer, so a late write of the leader cannot bring back a hold that an operator has ended.
//
//   upgrade_hold        by the operator   { hours, … }
//   upgrade_hold_wait   by the leader     { since, of }   since when all nodes have run the later release

import { textHash } from './hash.ts';
import type { JsonValue, ParametersView } from './tenant-types.ts';

export const holdParameter = 'upgrade_hold';
export const waitParameter = 'upgrade_hold_wait';
/** Both parameters describe one cluster, and mean nothing to another. */
export const holdParameters: readonly string[] = [holdParameter, waitParameter];
/** A year. */
const holdHoursMax = 8_760;

const hourMilliseconds = 3_600_000;
/** The latest time that a `Date` can show, less the longest hold. */
const sinceMax = 8.64e15 - holdHoursMax * hourMilliseconds;

export interface HeldView {
  readonly parameters: Pick<ParametersView, 'parameter'>;
}

export interface HoldView extends HeldView {
  nodes(): Iterable<{ readonly incarnation: number }>;
}

export interface UpgradeHold {
  /** Null: the parameter has no valid hours. Such a hold has no end, because a raised version cannot be taken back. */
  readonly hours: number | null;
  /** The wait that the leader has noted, in milliseconds since 1970; null: it has not begun. */
  readonly wait: { readonly since: number; readonly until: number } | null;
}

export const isUpgradeHeld = (view: HeldView): boolean => globalValue(view, holdParameter) !== undefined;

/** Null: no upgrade is held. */
export function upgradeHoldOf(view: HoldView): UpgradeHold | null {
  const value = globalValue(view, holdParameter);
  if (value === undefined) return null;
  const { hours } = Object(value);
  if (typeof hours !== 'number' || hours <= 0 || hours > holdHoursMax) return { hours: null, wait: null };
  const { since, of } = Object(globalValue(view, waitParameter));
  const isNoted = of === waitKeyOf(view) && typeof since === 'number' && Math.abs(since) <= sinceMax;
  return { hours, wait: isNoted ? { since, until: since + hours * hourMilliseconds } : null };
}

/**
 * Changes with the hold, and with each start of a node: the wait then begins again. The metadata does not record which release a node ran between two
 * starts, and the time on the earlier one must not count.
 */
export function waitKeyOf(view: HoldView): number {
  let incarnations = 0;
  for (const { incarnation } of view.nodes()) incarnations += incarnation;
  return textHash(JSON.stringify([globalValue(view, holdParameter), incarnations]));
}

export const globalValue = ({ parameters }: HeldView, name: string): JsonValue | undefined =>
  parameters.parameter(null, '', name)?.value;
