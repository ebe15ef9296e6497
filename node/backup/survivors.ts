// The nodes that a rescue has left, as one source. Each Raft group is read from the node whose log was latest, so no message comes twice. The others fill in
// records that it has lost to damage.
//
// State owned: the cut of each node, and which node serves each group.

import {
  type Cut,
  type GroupCut,
  metadataGroup,
  type RecordsRead,
  type Scope,
  type StreamOutline,
} from '../../cluster/index.ts';
import type { MetadataRow } from '../base/saved-metadata.ts';
import type { BackupSource } from '../http-answers/index.ts';
import { notesOf } from './cut-reader.ts';
import { rowsOf } from './scopes.ts';
import { BackupProblem, describe, describeQueue, type Reporter, type Source } from './site.ts';

export interface Survivor {
  /** The node's address. */
  readonly name: string;
  readonly source: Source;
  readonly cluster: BackupSource;
}

export interface Survivors {
  readonly source: Source;
  readonly cluster: BackupSource;
}

export function joinSurvivors(all: readonly Survivor[], reporter: Reporter): Survivors {
  const [first] = all as [Survivor];
  for (const { name, cluster } of all) {
    if (cluster.rescued_logs === null)
      throw new BackupProblem(
        `${name} is not in rescue mode (cluster.rescue), which recovers data after a permanent loss of quorum. You can specify several addresses only if all of those nodes are in rescue mode. To back up a working cluster, specify only one address`,
      );
    if (cluster.cluster_id !== first.cluster.cluster_id)
      throw new BackupProblem(
        `${name} and ${first.name} belong to different clusters: back up each cluster separately`,
      );
  }
  const newest = holdersOf(all, metadataGroup)[0] ?? first;
  const cluster = { ...newest.cluster, encrypted: all.some((one) => one.cluster.encrypted) };
  return { source: new JoinedSource(all, newest, reporter), cluster };
}

const notGiven = ({ name }: Survivor): string =>
  `${name} did not provide its replica of the data. Do not delete that node's data directory. Check that the node is running and reachable, fix any errors in its log, and repeat the backup`;

class JoinedSource implements Source {
  readonly #all: readonly Survivor[];
  /** The node whose metadata counts. */
  #newest: Survivor;
  readonly #reporter: Reporter;
  #scope: Scope | null = null;
  /** Without the nodes that could not be cut. */
  readonly #cuts = new Map<Survivor, Cut>();
  readonly #chosen = new Map<number, Survivor>();
  /** The groups that may be read from an older replica, each with the reason. */
  readonly #doubtful = new Map<number, string>();
  readonly #outlines = new WeakMap<GroupCut, Promise<Map<number, StreamOutline>>>();
  readonly #rows = new WeakMap<Cut, Promise<MetadataRow[]>>();

  constructor(all: readonly Survivor[], newest: Survivor, reporter: Reporter) {
    this.#all = all;
    this.#newest = newest;
    this.#reporter = reporter;
  }

  async cut(scope: Scope | null): Promise<Cut> {
    this.#scope = scope;
    for (const map of [this.#cuts, this.#chosen, this.#doubtful]) map.clear();
    for (const one of this.#all) {
      for (const group of one.cluster.damaged) this.#doubtful.set(group, `the replica on ${one.name} is damaged`);
      try {
        this.#cuts.set(one, await one.source.cut(scope));
      } catch (error) {
        if (this.#cuts.size === 0 && one === this.#all.at(-1)) throw error;
        this.#reporter.note(`cannot read the Raft groups of ${one.name}: ${(error as Error).message}`);
      }
    }
    const holders = [...holdersOf(this.#all, metadataGroup), ...this.#all];
    this.#newest = holders.find((one) => this.#cuts.has(one))!;
    if (this.#newest !== holders[0]) this.#doubtful.set(metadataGroup, notGiven(holders[0]!));
    const parts = this.#newest.cluster.groups.flatMap((group) => this.#choose(group) ?? []);
    const ofStreams = new Set([...this.#cuts.values()].flatMap(({ streams }) => streams));
    const { time, metadata } = this.#cuts.get(this.#newest)!;
    return {
      time,
      metadata,
      shards: parts.filter((part) => !ofStreams.has(part)),
      streams: parts.filter((part) => ofStreams.has(part)),
    };
  }

  #choose(group: number): GroupCut | undefined {
    for (const one of holdersOf(this.#all, group)) {
      const part = this.#partAt(one, group);
      if (part !== undefined) {
        this.#chosen.set(group, one);
        return part;
      }
      this.#doubtful.getOrInsert(group, notGiven(one));
    }
    return undefined;
  }

  #partAt(one: Survivor, group: number): GroupCut | undefined {
    const { shards = [], streams = [] } = this.#cuts.get(one) ?? {};
    return [...shards, ...streams].find((part) => part.group === group);
  }

  metadata(): Promise<MetadataRow[]> {
    return this.#rowsOf(this.#newest);
  }

  #rowsOf(one: Survivor): Promise<MetadataRow[]> {
    return this.#rows.getOrInsertComputed(this.#cuts.get(one)!, ({ metadata }) =>
      one.source.metadata(metadata, this.#scope?.vhost),
    );
  }

  page(part: GroupCut, page: number): Promise<Buffer> {
    return this.#chosen.get(part.group)!.source.page(part, page);
  }

  async records(part: GroupCut, stream: number, from: number, end: number): Promise<RecordsRead> {
    const { group } = part;
    const chosen = this.#chosen.get(group)!;
    const read = await chosen.source.records(part, stream, from, end);
    if (!read.isLost) return read;
    let lostEnd = read.next;
    // Only a log that ends in the same term is a prefix of the chosen one. Another may have records that were never confirmed.
    const termOf = ({ cluster }: Survivor) => cluster.rescued_logs!.find((log) => log.group === group)!.term;
    for (const other of holdersOf(this.#all, group).filter((one) => one !== chosen && termOf(one) === termOf(chosen))) {
      const own = this.#partAt(other, group);
      const outline =
        own && (await this.#outlines.getOrInsertComputed(own, () => outlinesOf(other.source, own))).get(stream);
      if (outline === undefined || from >= outline.next) continue;
      const spare =
        from < outline.first ? null : await other.source.records(own!, stream, from, Math.min(read.next, outline.next));
      if (spare?.isLost === false) return spare;
      // The next read asks again from where this node may have records.
      lostEnd = Math.min(lostEnd, spare?.next ?? outline.first);
    }
    return { ...read, next: lostEnd };
  }

  async release(): Promise<void> {
    await Promise.all(this.#all.map(({ source }) => source.release()));
  }

  async doubts(rows: readonly MetadataRow[], routed: ReadonlyMap<GroupCut, number>): Promise<string[]> {
    const ofMetadata = this.#doubtful.get(metadataGroup);
    const doubts =
      ofMetadata === undefined
        ? []
        : [
            `the definitions (queues, bindings, users and so on) may be missing their latest changes, because ${ofMetadata}`,
          ];
    const queuesIn = Map.groupBy(rowsOf(rows, 'queue'), ({ group }) => group);
    for (const group of this.#newest.cluster.groups) {
      const [chosen, why, queues = []] = [this.#chosen.get(group), this.#doubtful.get(group), queuesIn.get(group)];
      if (chosen === undefined) {
        doubts.push(...queues.map((row) => `no node has a replica of ${describeQueue(row)}`));
        doubts.push(
          `no node has Raft group ${group}, so any offsets, delayed messages and dead letters that it stored are missing`,
        );
        continue;
      }
      for (const what of why === undefined ? [] : [`Raft group ${group}`, ...queues.map(describeQueue)])
        doubts.push(`${what} may be missing its latest changes, because ${why}`);
      const known = new Set(rowsOf(await this.#rowsOf(chosen), 'queue').map(({ uid }) => uid));
      for (const row of queues)
        if (row.topic === undefined && !known.has(row.uid))
          doubts.push(
            `the messages of ${describeQueue(row)} may be missing, because the backup had to use a lagging node that did not have the queue yet`,
          );
    }
    for (const row of rowsOf(rows, 'bridge'))
      if (row.cursors?.remoteOffset && !this.#chosen.has(row.cursors.remoteOffset.shard))
        doubts.push(
          `no node has the offset of ${describe(row.component, row)}, so its read position is lost. After a restore, the ${row.component} is paused. If it reads a stream on a remote broker, set x-stream-offset in its definition before you resume it. Use the offset of the first record that has not reached the destination`,
        );
    for (const [one, parts] of Map.groupBy(routed, ([{ group }]) => this.#chosen.get(group)!)) {
      const count = parts.reduce((sum, [, some]) => sum + some, 0);
      if (count > 0 && routesOf(await this.#rowsOf(one)) !== routesOf(await this.#rowsOf(this.#newest)))
        doubts.push(
          `some dead letters and delayed messages may be missing. The node at ${one.name} routed them with outdated bindings, so they may exist only on that node. To recover them, take a separate backup from that node, without --survivors. Messages affected: ${count}`,
        );
    }
    return doubts;
  }
}

async function outlinesOf(source: Source, part: GroupCut): Promise<Map<number, StreamOutline>> {
  const outlines = new Map<number, StreamOutline>();
  for await (const note of notesOf(source, part))
    if (note.kind === 'stream') outlines.set(note.stream.uid, note.stream);
  return outlines;
}

/** Returns a text that two nodes share if they route alike. */
function routesOf(rows: readonly MetadataRow[]): string {
  const routing = rows.filter(({ kind }) => ['exchange', 'binding', 'policy', 'queue'].includes(kind));
  return `${routing.map((row) => (row.kind === 'queue' ? row.uid : JSON.stringify(row))).sort()}`;
}

/** Latest log first, as Raft compares them. */
function holdersOf(all: readonly Survivor[], group: number): Survivor[] {
  return all
    .flatMap((survivor) => {
      const log = survivor.cluster.rescued_logs!.find((one) => one.group === group);
      return log === undefined ? [] : [{ survivor, ...log }];
    })
    .sort((a, b) => b.term - a.term || b.index - a.index)
    .map(({ survivor }) => survivor);
}
