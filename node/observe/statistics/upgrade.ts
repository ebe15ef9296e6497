// Where an upgrade stands, by the metadata, and the finding for one that is held. Pure.

import {
  holdParameter,
  type MetadataView,
  nodeOfProcess,
  type UpgradeHold,
  upgradeHoldOf,
} from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';
import { count } from './findings.ts';

export interface Upgrade {
  /** `none`: no node knows a later machine version than the one in force. `replacing`: some do. `held`, `finishing`: all do. */
  readonly state: 'none' | 'replacing' | 'held' | 'finishing';
  /** Names of the nodes that keep a later version from coming into force. */
  readonly older: readonly string[];
  /** `wait` is null unless the state is `held`, and all nodes run. */
  readonly hold: UpgradeHold | null;
}

export type UpgradeView = Pick<MetadataView, 'machineVersion' | 'members' | 'nodes' | 'parameters'>;

export function upgradeOf(metadata: UpgradeView): Upgrade {
  const records = new Map(Array.from(metadata.nodes(), (record) => [record.node, record]));
  const members = [...metadata.members()].filter(({ state }) => state !== 'gone');
  const behind = members.filter(({ node }) => (records.get(node)?.machineVersion ?? 0) <= metadata.machineVersion);
  const found = upgradeHoldOf(metadata);
  const isOpen = ({ node }: { readonly node: number }) => records.get(node)!.incarnation > records.get(node)!.fencedTo;
  const isWaiting = behind.length === 0 && members.every(isOpen);
  const hold = found === null || isWaiting ? found : { ...found, wait: null };
  if (behind.length === members.length) return { state: 'none', older: [], hold };
  const older = [...new Set(behind.map(({ name }) => nodeOfProcess(name)))];
  return { state: older.length > 0 ? 'replacing' : hold === null ? 'finishing' : 'held', older, hold };
}

/** A hold for an upgrade that has not begun is no finding: nothing waits for it. */
export function upgradeConditions(clusterName: string, metadata: UpgradeView): Condition[] {
  const { state, hold } = upgradeOf(metadata);
  if (state === 'none' || hold === null) return [];
  return [
    {
      severity: 'warning',
      kind: 'upgrade-held',
      object: { kind: 'cluster', name: clusterName },
      text: 'The upgrade is on hold: new features are not enabled yet, and nodes can still be rolled back to the previous release',
      cause: endOf(hold),
      hint: 'run `warren upgrade finish` to end the hold, or `warren upgrade hold --hours N` to change its duration',
    },
  ];
}

function endOf({ hours, wait }: UpgradeHold): string {
  if (hours === null)
    return `the hold does not expire, because the global parameter ${holdParameter} does not contain a valid number of hours`;
  if (wait !== null) return `the hold ends at ${new Date(wait.until).toISOString()}`;
  return `a hold was set to allow a rollback. The hold ends once all nodes have run the new release for ${count(hours, 'hour')}`;
}
