// The nodes that a rescue has left, as one source. Each Raft group is read from the node whose log was latest, so no message comes twice. The others fill in
// records that it has lost to damage.
//
// State owned: which node has served each group and each cut.

import { type CutHandle, metadataGroup } from '../../cluster/index.ts';
import type { BackupSource, Pull } from '../http-answers/index.ts';
import { cutStreams } from './cut-reader.ts';
import { BackupProblem, type Reporter, type Source } from './site.ts';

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
      throw new BackupProblem(`${name} does not run with cluster.rescue: one address is enough for a living cluster`);
    if (cluster.cluster_id !== first.cluster.cluster_id)
      throw new BackupProblem(`${name} and ${first.name} are of different clusters: back up each alone`);
  }
  const newest = holdersOf(all, metadataGroup)[0] ?? first;
  const chosen = new Map<number, Source>();
  const keepers = new WeakMap<CutHandle, Source>();
  const lostGroups = new Set<number>();
  const routes = new Map<Source, Promise<string>>();
  const routesOf = (one: Source) => routes.get(one) ?? routes.set(one, readRoutes(one)).get(one)!;
  const youngerQueues = new Set<number>();
  let groupOfStream = new Map<number, number>();
  const doubtfulGroups = new Map<number, string>(
    all.flatMap(({ name, cluster }) =>
      cluster.damaged.map((group) => [group, `the copy on ${name} is damaged`] as const),
    ),
  );
  const source: Source = {
    lostGroups,
    doubtfulGroups,
    youngerQueues,
    async outdatedNode(cut) {
      const keeper = all.find((one) => one.source === keepers.get(cut))!;
      const isAlike = keeper === newest || (await routesOf(keeper.source)) === (await routesOf(newest.source));
      return isAlike ? null : keeper.name;
    },
    async cut(request) {
      const { group } = request;
      const known = chosen.get(group);
      const cutAt = async (one: Source) => {
        const cut = await one.cut(request);
        if (cut !== null) keepers.set(cut, one);
        return cut;
      };
      if (known !== undefined) return cutAt(known);
      for (const { name, source: one } of lostGroups.has(group) ? [] : holdersOf(all, group)) {
        const cut = await cutAt(one).catch((error: Error) => error);
        if (cut === null || cut instanceof Error) {
          reporter.note(`${name} cannot give group ${group}: ${cut?.message ?? 'its metadata is too old'}`);
          if (!doubtfulGroups.has(group))
            doubtfulGroups.set(group, `${name} has not given its copy: keep that node, and run the command again`);
          continue;
        }
        chosen.set(group, one);
        return cut;
      }
      lostGroups.add(group);
      return null;
    },
    page: (cut, page) => keepers.get(cut)!.page(cut, page),
    async records(stream, from, end) {
      const group = groupOfStream.get(stream)!;
      // Nothing is deleted during a rescue, so with null this node's metadata is too old for the stream.
      const read = (await chosen.get(group)!.records(stream, from, end)) ?? { blocks: [], next: end, isLost: true };
      if (!read.isLost) return read;
      let lostEnd = read.next;
      // Only a log that ends in the same term is a prefix of the chosen one. Another may have records that were never confirmed.
      const termOf = ({ cluster }: Survivor) => cluster.rescued_logs!.find((log) => log.group === group)!.term;
      const term = termOf(all.find((one) => one.source === chosen.get(group))!);
      for (const { source: other } of holdersOf(all, group).filter((one) => termOf(one) === term)) {
        const [cut] = other === chosen.get(group) ? [] : await cutStreams(other, group, stream);
        if (cut === undefined || from >= cut.next) continue;
        const spare = from < cut.first ? null : await other.records(stream, from, Math.min(read.next, cut.next));
        if (spare?.isLost === false) return spare;
        // The next read asks again from where this node may have records.
        lostEnd = Math.min(lostEnd, from < cut.first ? cut.first : (spare?.next ?? lostEnd));
      }
      return { ...read, next: lostEnd };
    },
    async pulls() {
      const told = new Map(await Promise.all(all.map(async (one) => [one, await one.source.pulls()] as const)));
      return told.get(newest)!.map((pull) => {
        const [holder] = pull.group === null ? [] : holdersOf(all, pull.group);
        const isSame = ({ vhost, name, group }: Pull) =>
          vhost === pull.vhost && name === pull.name && group === pull.group;
        return { ...pull, position: (holder && told.get(holder)!.find(isSame)?.position) ?? pull.position };
      });
    },
    async catalog() {
      const catalog = await newest.source.catalog();
      groupOfStream = new Map(catalog.queues.map(({ uid, group }) => [uid, group]));
      for (const other of new Set(chosen.values())) {
        if (other === newest.source) continue;
        const known = new Set((await other.catalog()).queues.map(({ uid }) => uid));
        for (const { uid, group } of catalog.queues)
          if (chosen.get(group) === other && !known.has(uid)) youngerQueues.add(uid);
      }
      return catalog;
    },
    definitions: () => newest.source.definitions(),
  };
  return { source, cluster: { ...newest.cluster, encrypted: all.some(({ cluster }) => cluster.encrypted) } };
}

/** Returns a text that two nodes share if they route alike. */
async function readRoutes(source: Source): Promise<string> {
  const { exchanges = [], bindings = [], policies = [] } = await source.definitions();
  const queues = (await source.catalog()).queues.map(({ uid }) => uid);
  const rows = [...exchanges, ...bindings, ...policies, ...queues];
  return `${rows.map((row) => JSON.stringify(row)).sort()}`;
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
