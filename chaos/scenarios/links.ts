// Faults of links between nodes (cut, one-way, slow, narrow, reset), and of clients' links.

import type { LinkFault, Scenario, Stage } from '../types.ts';
import {
  anyNode,
  bothWays,
  clientLink,
  cut,
  type Fault,
  goals,
  inject,
  isolate,
  links,
  linksOf,
  minorityOf,
  type Overrides,
  oneWay,
  others,
  scenarioOf,
  toFollower,
} from './faults.ts';

const partition = (
  name: string,
  says: string,
  next: (stage: Stage, round: number) => Fault | Promise<Fault>,
  more: Overrides = {},
): Scenario => scenarioOf(name, says, { needs: ['links'], least: 1500, most: 15_000, next }, more);

/** Two halves, and optionally one node that is connected to both. */
function halves(stage: Stage, bridge: boolean): { readonly left: number[]; readonly right: number[] } {
  const shuffled = stage.pick(stage.nodes, stage.nodes.length);
  if (bridge) shuffled.pop();
  const left = shuffled.slice(0, bridge ? Math.floor(shuffled.length / 2) : minorityOf(stage));
  return { left, right: shuffled.slice(left.length) };
}

/** Puts the nodes in a random circle: each reaches only its neighbours, and of three nodes each can send only to the next one. */
function ring(stage: Stage): Fault {
  const around = stage.pick(stage.nodes, stage.nodes.length);
  const at = (place: number) => around[place % around.length]!;
  const ways =
    around.length === 3
      ? around.flatMap((node, i) => oneWay([node], [at(i + 1)]))
      : around.flatMap((node, i) => oneWay([node], others(stage, [node, at(i + 1), at(i + around.length - 1)])));
  return links(stage, 'ring', around, ways, cut);
}

function cutOneDirection(stage: Stage, node: number): Fault {
  const rest = others(stage, [node]);
  const canReceive = stage.random(2) === 0;
  return links(
    stage,
    canReceive ? 'cannot send' : 'cannot receive',
    [node],
    canReceive ? oneWay([node], rest) : oneWay(rest, [node]),
    cut,
  );
}

const partitions: readonly Scenario[] = [
  partition(
    'partition-leader',
    'the node that leads the most Raft groups is cut off from the other nodes',
    async (stage) => isolate(stage, [await stage.target.leader()]),
    { stallMillisecondsMax: goals.leaderSilent },
  ),
  partition(
    'partition-one',
    'a node that leads none of the queues is cut off from the other nodes',
    (stage) => isolate(stage, [stage.follower]),
    toFollower,
  ),
  partition('partition-halves', 'the cluster splits into a minority and a majority', (stage) => {
    const { left, right } = halves(stage, false);
    return links(stage, 'halves', left, bothWays(left, right), cut);
  }),
  partition(
    'partition-ring',
    'the nodes form a ring, and each node can reach only its two neighbors. A ring of three nodes carries traffic in one direction only',
    ring,
  ),
  partition('partition-bridge', 'two groups of nodes are connected only through one node', (stage) => {
    const { left, right } = halves(stage, true);
    return links(stage, 'bridge', [...left, ...right], bothWays(left, right), cut);
  }),
  partition('one-way', 'a node can receive from the other nodes but not send to them, or the reverse', async (stage) =>
    cutOneDirection(stage, stage.random(2) === 0 ? await stage.target.leader() : stage.pick(stage.nodes, 1)[0]!),
  ),
];

const flapping: Scenario = {
  name: 'flapping',
  says: "one node's connections to the other nodes break and recover every few hundred milliseconds",
  needs: ['links'],
  nodesMin: 3,
  stallMillisecondsMax: null,
  async run(stage) {
    while (!stage.isOver) {
      const [node] = stage.pick(stage.nodes, 1);
      for (let flaps = 3 + stage.random(5); flaps > 0 && !stage.isOver; flaps--) {
        const fault: LinkFault = stage.random(2) === 0 ? cut : { kind: 'refused' };
        await inject(stage, linksOf(stage, 'flap', node!, fault), 100 + stage.random(1400));
        await stage.sleep(100 + stage.random(900));
      }
      await stage.calm();
    }
  },
};

const breakingFault = (stage: Stage): LinkFault => {
  const kinds: readonly LinkFault[] = [
    { kind: 'reset', milliseconds: 50 + stage.random(2000) },
    { kind: 'limit', bytes: 10_000 + stage.random(1_000_000) },
    { kind: 'slowClose', milliseconds: 200 + stage.random(2000) },
  ];
  return stage.pick(kinds, 1)[0]!;
};

const qualities: readonly Scenario[] = [
  partition(
    'slow-link',
    'high, varying network latency on a node that leads none of the queues',
    (stage) => {
      const milliseconds = 20 + stage.random(200);
      return linksOf(stage, `${milliseconds} ms latency`, stage.follower, {
        kind: 'latency',
        milliseconds,
        jitter: Math.round(milliseconds / 2),
      });
    },
    toFollower,
  ),
  partition(
    'narrow-link',
    'low network bandwidth on a node that leads none of the queues',
    (stage) => {
      const kilobytesPerSecond = 20 + stage.random(400);
      return linksOf(stage, `${kilobytesPerSecond} KB/s`, stage.follower, { kind: 'bandwidth', kilobytesPerSecond });
    },
    toFollower,
  ),
  partition('sliced-packets', 'all traffic between nodes is split into small packets', (stage) =>
    links(stage, 'sliced', [], oneWay(stage.nodes, stage.nodes), {
      kind: 'slicer',
      bytes: 64 + stage.random(900),
      microseconds: stage.random(200),
    }),
  ),
  partition(
    'broken-connections',
    'connections between nodes are reset, or are closed after a number of bytes',
    (stage) => links(stage, 'broken connections', [], oneWay(stage.nodes, stage.nodes), breakingFault(stage)),
  ),
];

const ofClients = { needs: ['clientLinks'], nodesMin: 1 } as const;

const clients: readonly Scenario[] = [
  partition(
    'client-cut',
    'traffic between a node and its clients is dropped in one direction',
    (stage) => clientLink(stage, 'clients cut off', anyNode(stage), stage.random(2) === 0, cut),
    ofClients,
  ),
  partition(
    'client-broken',
    'client connections are reset, closed after a number of bytes, or refused',
    (stage) => {
      const fault: LinkFault = stage.random(4) === 0 ? { kind: 'refused' } : breakingFault(stage);
      return clientLink(stage, 'clients disconnected', anyNode(stage), stage.random(2) === 0, fault);
    },
    ofClients,
  ),
  partition(
    'client-slow',
    'client connections have high latency or low bandwidth, or their traffic is split into small packets',
    (stage) => {
      const kinds: readonly LinkFault[] = [
        { kind: 'latency', milliseconds: 10 + stage.random(300), jitter: 10 },
        { kind: 'bandwidth', kilobytesPerSecond: 20 + stage.random(400) },
        { kind: 'slicer', bytes: 64 + stage.random(900), microseconds: stage.random(200) },
      ];
      return clientLink(stage, 'clients slowed', anyNode(stage), stage.random(2) === 0, stage.pick(kinds, 1)[0]!);
    },
    ofClients,
  ),
];

const reconnectStorm: Scenario = {
  name: 'reconnect-storm',
  says: 'all clients lose their connections at the same time and reconnect',
  needs: [],
  nodesMin: 1,
  stallMillisecondsMax: null,
  async run(stage) {
    const nothing = async () => {};
    while (!stage.isOver) {
      await stage.fault('reconnect storm', [], 200, () => stage.reconnectStorm(), nothing);
      await stage.sleep(500 + stage.random(4000));
    }
  },
};

export const linkScenarios: readonly Scenario[] = [...partitions, flapping, ...qualities];
export const clientScenarios: readonly Scenario[] = [...clients, reconnectStorm];
