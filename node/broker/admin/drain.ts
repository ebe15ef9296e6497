// The maintenance of a node. A drained node hands its leaderships to other nodes. Any node can report when it is safe to stop: clients then notice
// only a reconnection.
//
//   question `drain`       to the node itself: begins or ends the drain, and returns the groups that it still leads
//   question `without`     to every node: which shards that it leads would have no majority of up-to-date replicas without the drained node

import type { AskOptions, Cluster, ClusterStatus } from '../../../cluster/index.ts';
import type { Author, Changes } from '../../access/changes.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Log } from '../../base/logger.ts';

const drainQuestion = 'drain';
const withoutQuestion = 'without';

interface DrainQuestion {
  /** True: begins the drain; false: ends it; null: changes nothing. */
  readonly on: boolean | null;
  /** Name of the user, for the log. */
  readonly user: string;
}
interface DrainState {
  readonly isDrained: boolean;
  /** Names of the groups that the node still leads. */
  readonly leads: readonly string[];
  readonly connections: number;
}

interface WithoutQuestion {
  /** The node's number. */
  readonly node: number;
  /** The numbers of its processes. Absent: the node that asks runs a release in which each node has one. */
  readonly processes?: readonly number[];
}

/** A replica that lacks at most this many entries can take over at once. */
const entriesBehindMax = 1_000;

/** Answers the questions of other nodes. `connections`: how many clients this one has. */
export function answerDrains(cluster: Cluster, connections: () => number, log: Pick<Log, 'info'>): void {
  cluster.answer(drainQuestion, (body): DrainState => {
    const { on, user } = body as DrainQuestion;
    if (on !== null && on !== cluster.status().drained) {
      log.info(
        { user },
        on
          ? 'draining the node for maintenance: other nodes take over as leaders of its Raft groups'
          : 'the node is no longer drained for maintenance, and can lead Raft groups again',
      );
      cluster.drain(on);
    }
    const { drained, groups } = cluster.status();
    const leads = groups.filter(({ role }) => role === 'leader').map(({ name }) => name);
    return { isDrained: drained, leads, connections: connections() };
  });
  cluster.answer(withoutQuestion, (body) => {
    const { node, processes = [node] } = body as WithoutQuestion;
    return needed(cluster.status(), processes);
  });
}

/** Returns the groups led by this node that would have no majority of up-to-date replicas without these members. */
export function needed(
  { groups, node: self, nodes }: Pick<ClusterStatus, 'groups' | 'node' | 'nodes'>,
  without: readonly number[],
) {
  const goes = (node: number) => without.includes(node);
  const isUp = (number: number) => nodes.some((one) => one.node === number && one.up);
  return groups
    .filter(({ role, lag: all }) => {
      const lag = all.filter(({ learns }) => !learns);
      const others = lag.filter((one) => !goes(one.node) && isUp(one.node) && one.behind <= entriesBehindMax).length;
      const rest = others + (goes(self) ? 0 : 1);
      return role === 'leader' && (goes(self) || lag.some((one) => goes(one.node))) && 2 * rest <= lag.length + 1;
    })
    .map(({ name }) => name);
}

/** A node, and the numbers of its processes. */
export interface DrainedNode {
  readonly name: string;
  readonly node: number;
  readonly processes: readonly number[];
}

export interface Drain extends DrainState {
  /** Why clients would have to wait if the node stopped now. */
  readonly reasons: readonly string[];
}

interface DrainRequest {
  readonly by: Author;
  readonly node: DrainedNode;
  readonly on: boolean | null;
  /** Timeout for the answers of other nodes. */
  readonly milliseconds: number;
}

export async function drain(cluster: Cluster, changes: Changes, request: DrainRequest): Promise<Drain> {
  const { by, node, on, milliseconds } = request;
  const { name, processes } = node;
  const asking = { milliseconds };
  const question: DrainQuestion = { on, user: by.principal.user };
  const { answers, missing } = await cluster.ask(drainQuestion, question, { ...asking, nodes: processes });
  const states = answers.map(({ value }) => value as DrainState);
  if (states.length < processes.length) throw new BrokerError('unavailable', unansweredText(name, missing[0]!.reason));
  const leads = [...new Set(states.flatMap((state) => state.leads))];
  if (on !== null) changes.record(by, on ? 'drainNode' : 'endDrain', { name });
  const reasons = await reasonsAgainst(cluster, { ...node, leads }, asking);
  return {
    isDrained: states.every(({ isDrained }) => isDrained),
    reasons,
    leads,
    connections: states.reduce((sum, { connections }) => sum + connections, 0),
  };
}

/** Returns the reasons why clients would have to wait if the node stopped now. */
async function reasonsAgainst(
  cluster: Cluster,
  { name, node, processes, leads }: DrainedNode & Pick<DrainState, 'leads'>,
  asking: AskOptions,
): Promise<string[]> {
  const { answers, missing } = await cluster.ask(withoutQuestion, { node, processes }, asking);
  const { nodes, placements } = cluster.status();
  const dependent = answers.flatMap(({ value }) => value as readonly string[]);
  const leaderless = placements.filter(({ leader }) => leader === 0).map(({ group }) => `shard-${group}`);
  const silent = missing.flatMap((one) => nodes.filter((known) => known.node === one.node && known.up));
  const all: [string, readonly string[]][] = [
    [`${name} still leads`, leads],
    [`without ${name}, too few up-to-date replicas would remain for`, dependent],
    ['there is no known leader for', leaderless],
    ['these nodes did not report the state of their replicas:', silent.map((one) => one.name)],
  ];
  return all.filter(([, names]) => names.length > 0).map(([text, names]) => `${text} ${[...names].sort().join(', ')}`);
}

const unansweredText = (name: string, reason: string): string =>
  reason === 'older'
    ? `${name} runs an older version that does not support draining: stop it with SIGTERM, which also transfers leadership to other nodes`
    : `${name} is not responding (${reason})`;
