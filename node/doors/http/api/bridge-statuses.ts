// Asks all processes what their bridges do, page by page, and answers that question. Stateless.

import {
  type Answers,
  type ClusterStatus,
  isStream,
  metadataGroup,
  nodeOfProcess,
  type QueueRecord,
} from '../../../../cluster/index.ts';
import { pushComponent } from '../../../base/bridge-components.ts';
import type { BridgeStatus } from '../../../bridges/status.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { recordsFrom } from '../../../broker/reader-sums.ts';
import type { BridgeName } from './bridge-kind.ts';

/** Earlier releases ask for pushes by this name, without a component. */
const question = 'pushes';
/** With its last row, a page stays below the least `question.answer.bytes.max`. */
const pageBytes = 48 * 1024;

type Named = Pick<BridgeName, 'vhost' | 'name'>;

/** Where a bridge runs and what it does, or why that is unknown. */
export type Standing =
  | (BridgeStatus & { readonly node: string })
  | { readonly state: 'unknown'; readonly reason: string; readonly hint: string };

interface Page {
  readonly rows: readonly BridgeStatus[];
  readonly hasMore: boolean;
}

interface Statuses {
  /** By the number of the process, and then by `keyOf`. */
  readonly found: ReadonlyMap<number, ReadonlyMap<string, BridgeStatus>>;
  readonly missing: Answers['missing'];
}

/** One question is about one component. */
const keyOf = ({ vhost, name }: Named): string => JSON.stringify([vhost, name]);

export function answerForBridges(admin: Administration, statuses: () => readonly BridgeStatus[]): void {
  admin.answer(question, (body): Page => {
    const { vhost, component = pushComponent, name, after } = body as Partial<BridgeName> & { readonly after: string };
    const wanted = statuses()
      .filter(
        (one) => one.component === component && one.vhost === (vhost ?? one.vhost) && one.name === (name ?? one.name),
      )
      .map((status) => ({ key: keyOf(status), status }))
      .filter(({ key }) => key > after)
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    const rows: BridgeStatus[] = [];
    let bytes = 0;
    for (const { status } of wanted) {
      rows.push(status);
      bytes += Buffer.byteLength(JSON.stringify(status));
      if (bytes >= pageBytes) break;
    }
    return { rows, hasMore: rows.length < wanted.length };
  });
}

/** Returns a function that tells the standing of a bridge with the queue at whose leader it runs; null: it has none. It asks the other processes once. */
export function standings(admin: Administration, wanted: Partial<BridgeName>) {
  let cluster: ClusterStatus | undefined;
  let asked: Promise<Statuses> | undefined;
  return async (bridge: Named, queue: QueueRecord | undefined | null): Promise<Standing> => {
    cluster ??= admin.status();
    asked ??= askStatuses(
      admin,
      cluster.nodes.map(({ node }) => node),
      wanted,
    );
    return findStanding(cluster, await asked, bridge, queue);
  };
}

const timestampOf = (time: number): string => new Date(time).toISOString().slice(0, 19).replace('T', ' ');

/** Returns the fields that answers about shovels and links share. */
export function describeProgress(standing: Standing) {
  if (standing.state === 'unknown') return { node: '', timestamp: timestampOf(Date.now()) };
  const { node, since, delivered: forwarded, inFlight: pending, dropped } = standing;
  return { node, timestamp: timestampOf(since), since: Math.round(since), forwarded, pending, dropped };
}

/** Returns the messages in a queue, or the lag of a stream's reader, which begins at `offset` if it has no place. Null: unknown. */
export async function waitingIn(
  admin: Administration,
  queue: QueueRecord | undefined,
  reader: string,
  offset: unknown,
): Promise<number | null> {
  if (queue === undefined) return null;
  if (!isStream(admin.metadata, queue.shard)) {
    const status = await admin.queueStatus(queue);
    return status === undefined ? null : status.ready + status.unsettled + (status.delayed ?? 0);
  }
  const status = await admin.streamStatus(queue);
  if (status === undefined) return null;
  const start = offset === 'next' ? status.next : typeof offset === 'number' ? offset : 0;
  return recordsFrom(status.places[reader] ?? start, status);
}

function findStanding(
  { nodes, placements, groups }: ClusterStatus,
  { found, missing }: Statuses,
  bridge: Named,
  queue: QueueRecord | undefined | null,
): Standing {
  const isItsGroup = ({ group }: { readonly group: number }) => group === (queue?.shard ?? metadataGroup);
  const leader = queue?.home?.node ?? (placements.find(isItsGroup) ?? groups.find(isItsGroup))?.leader ?? 0;
  const nameOf = (number: number) => nodeOfProcess(nodes.find(({ node }) => node === number)?.name ?? `${number}`);
  // After an election two processes may run the bridge for a moment.
  for (const node of [leader, ...found.keys()]) {
    const status = found.get(node)?.get(keyOf(bridge));
    if (status !== undefined) return { node: nameOf(node), ...status };
  }
  const hint = 'if this persists, check `warren status` for problems with the nodes';
  if (queue === null)
    return { state: 'unknown', reason: 'no node reports running this shovel or federation link', hint };
  const silence = missing.find(({ node }) => node === leader)?.reason;
  const fault = silence === undefined ? 'has not started it yet' : `is not responding (${silence})`;
  const reason =
    leader === 0
      ? 'cannot run yet, because the queue that it uses in this cluster has no leader'
      : `node ${nameOf(leader)} should be running it, but ${fault}`;
  return { state: 'unknown', reason, hint };
}

async function askStatuses(
  admin: Administration,
  nodes: readonly number[],
  wanted: Partial<BridgeName>,
): Promise<Statuses> {
  const missing: Answers['missing'][number][] = [];
  const ask = async (node: number) => {
    const all = new Map<string, BridgeStatus>();
    for (let after = ''; ;) {
      const replies = await admin.ask(question, { ...wanted, after }, { nodes: [node] });
      missing.push(...replies.missing);
      const page = replies.answers[0]?.value as Page | undefined;
      for (const row of page?.rows ?? []) all.set((after = keyOf(row)), row);
      if (page?.hasMore !== true) return [node, all] as const;
    }
  };
  return { found: new Map(await Promise.all(nodes.map(ask))), missing };
}
