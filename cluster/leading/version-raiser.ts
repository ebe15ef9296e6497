// A duty of the metadata's leader: it brings a later machine version into force once every node knows it, unless the upgrade is held
// (`machine/metadata/upgrade-hold.ts`).
//
//   all nodes know the version, and run ──► note the time ──► the hours pass ──► remove the hold ──► raise the version
//
// Each step is read from the metadata, so a new leader continues. A hold is removed before the version is raised, so none is left for the next upgrade.
//
// State owned: whether a request is pending, and the pause after a refused one. Both may be lost at any time.

import { ResultCode } from '../machine/commands.ts';
import {
  globalValue,
  holdParameter,
  type UpgradeHold,
  upgradeHoldOf,
  waitKeyOf,
  waitParameter,
} from '../machine/metadata/upgrade-hold.ts';
import type { MetadataMachine } from '../machine/metadata.ts';
import type { MetadataCommand } from '../machine/metadata-types.ts';
import type { ReportEvent } from '../options.ts';
import type { Pipe } from '../origin/pipe.ts';

export interface RaiserContext {
  readonly metadata: MetadataMachine;
  /** This node's pipe to the metadata. */
  readonly pipe: Pipe;
  readonly report: ReportEvent;
  /** The cluster's time in milliseconds since 1970, as `ClusterTime.stamp` gives it. */
  now(least: number): number;
  /** True if the process that has opened this incarnation is this one, or is heard and not stopping. */
  isRunning(node: number, incarnation: number): boolean;
}

/** The table of global parameters may be full: the note is not retried with every entry. */
const refusedPauseMilliseconds = 60_000;

const global = { vhost: null, component: '' } as const;

export class VersionRaiser {
  readonly #context: RaiserContext;
  #isAsking = false;
  #pausedUntil = 0;

  constructor(context: RaiserContext) {
    this.#context = context;
  }

  /** Takes the next step, if there is one. Call it only on the metadata's leader. */
  drive(): void {
    if (this.#isAsking) return;
    const { metadata, report } = this.#context;
    const version = metadata.knownVersion;
    const isKnown = version > metadata.machineVersion;
    const hold = upgradeHoldOf(metadata);
    if (hold !== null) {
      if (isKnown && this.#areAllRunning()) this.#wait(hold, version);
    } else if (isKnown) {
      report(
        'info',
        'all nodes support new features; enabling them. Once the features are enabled, a rollback to an earlier release is not possible',
        { version },
      );
      this.#ask({ kind: 'raiseVersion', version });
    } else if (globalValue(metadata, waitParameter) !== undefined)
      this.#ask({ kind: 'clearParameter', ...global, name: waitParameter });
  }

  /** A node that is down may be on its way back to the earlier release. Its incarnation can still be open, above all after a stop of all nodes. */
  #areAllRunning(): boolean {
    const { metadata, isRunning } = this.#context;
    return [...metadata.members()].every(({ node, state }) => {
      const incarnation = metadata.node(node)?.incarnation ?? 0;
      return state === 'gone' || (metadata.isOpen(node, incarnation) && isRunning(node, incarnation));
    });
  }

  #wait({ hours, wait }: UpgradeHold, version: number): void {
    const { metadata, report, now } = this.#context;
    if (hours === null) return;
    if (wait === null) {
      const since = now(0);
      if (since < this.#pausedUntil) return;
      report(
        'info',
        'all nodes are upgraded, but "warren upgrade hold" keeps the new features disabled so that a rollback is possible',
        { version, hours },
      );
      this.#ask({ kind: 'setParameter', ...global, name: waitParameter, value: { since, of: waitKeyOf(metadata) } });
    } else if (now(wait.since) >= wait.until) {
      report('info', 'the hold set by "warren upgrade hold" has expired', { version, hours });
      this.#ask({ kind: 'clearParameter', ...global, name: holdParameter });
    }
  }

  #ask(command: MetadataCommand): void {
    const { pipe, report, now } = this.#context;
    this.#isAsking = true;
    pipe.metadata(JSON.stringify(command), (result) => {
      this.#isAsking = false;
      if (command.kind !== 'setParameter' || result?.code !== ResultCode.refused) return;
      this.#pausedUntil = now(0) + refusedPauseMilliseconds;
      report(
        'warn',
        'the upgrade hold cannot expire as scheduled: its timer needs a global parameter, and the cluster has reached the limit of global parameters. Delete a global parameter, or end the hold now with "warren upgrade finish"',
        {},
      );
    });
  }
}
