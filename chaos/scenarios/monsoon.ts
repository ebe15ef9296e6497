// All kinds of faults that the target offers, two at a time, on nodes without another fault; sometimes all nodes die.

import type { Ability, Scenario, Stage } from '../types.ts';
import {
  between,
  bothWays,
  clientLink,
  clock,
  cut,
  disk,
  type Fault,
  inject,
  isolate,
  kill,
  links,
  linksOf,
  oneWay,
  others,
  pause,
  stop,
} from './faults.ts';

interface Kind {
  readonly needs: Ability;
  create(stage: Stage, node: number): Fault;
}

const kinds: readonly Kind[] = [
  { needs: 'processes', create: (stage, node) => kill(stage, [node]) },
  { needs: 'processes', create: (stage, node) => kill(stage, [node]) },
  { needs: 'processes', create: (stage, node) => stop(stage, [node]) },
  { needs: 'pause', create: (stage, node) => pause(stage, [node]) },
  { needs: 'links', create: (stage, node) => isolate(stage, [node]) },
  {
    needs: 'links',
    create: (stage, node) => links(stage, 'cannot send', [node], oneWay([node], others(stage, [node])), cut),
  },
  {
    needs: 'links',
    create: (stage, node) => links(stage, 'cannot receive', [node], oneWay(others(stage, [node]), [node]), cut),
  },
  {
    needs: 'links',
    create: (stage, node) => {
      const [other] = stage.pick(others(stage, [node]), 1);
      return links(stage, 'link cut', [node], bothWays([node], [other!]), cut);
    },
  },
  {
    needs: 'links',
    create: (stage, node) =>
      linksOf(stage, 'link latency', node, { kind: 'latency', milliseconds: 10 + stage.random(150), jitter: 10 }),
  },
  {
    needs: 'links',
    create: (stage, node) => linksOf(stage, 'resets', node, { kind: 'reset', milliseconds: 100 + stage.random(900) }),
  },
  { needs: 'clientLinks', create: (stage, node) => clientLink(stage, 'clients cut off', node, true, cut) },
  {
    needs: 'clientLinks',
    create: (stage, node) => clientLink(stage, 'clients refused', node, true, { kind: 'refused' }),
  },
  { needs: 'disk', create: (stage, node) => disk(stage, node, { kind: 'slow', milliseconds: 10 + stage.random(190) }) },
  { needs: 'disk', create: (stage, node) => disk(stage, node, { kind: 'failing' }) },
  { needs: 'disk', create: (stage, node) => disk(stage, node, { kind: 'hanging' }) },
  {
    needs: 'clock',
    create: (stage, node) => clock(stage, node, (stage.random(2) === 0 ? 1 : -1) * (1000 + stage.random(100_000))),
  },
];

/** One round in this many kills all nodes. */
const deathEvery = 4;

export const monsoon: Scenario = {
  name: 'monsoon',
  says: 'all kinds of faults combined: kills, pauses, partitions, bad links, bad disks, clock jumps and mass reconnects',
  needs: [],
  nodesMin: 1,
  stallMillisecondsMax: null,
  async run(stage) {
    for (let round = 0; round === 0 || !stage.isOver; round++) {
      const faulty = new Set<number>();
      await Promise.all([injectSome(stage, faulty), injectSome(stage, faulty)]);
      if (stage.target.abilities.has('processes') && stage.random(deathEvery) === 0)
        await inject(stage, kill(stage, stage.nodes), between(stage, 200, 1500));
      await stage.calm();
    }
  },
};

/** Runs a few faults, one after another. `faulty`: nodes with a fault at the moment. */
async function injectSome(stage: Stage, faulty: Set<number>): Promise<void> {
  const { abilities } = stage.target;
  const possible = kinds.filter(({ needs }) => abilities.has(needs) && (needs !== 'links' || stage.nodes.length > 1));
  for (let faults = 2 + stage.random(3); faults > 0 && !stage.isOver; faults--) {
    const [node] = stage.pick(
      stage.nodes.filter((one) => !faulty.has(one)),
      1,
    );
    const [kind] = stage.pick(possible, 1);
    if (stage.random(6) === 0) await stage.reconnectStorm();
    if (node !== undefined && kind !== undefined) {
      faulty.add(node);
      try {
        await inject(stage, kind.create(stage, node), between(stage, 300, 6000));
      } finally {
        faulty.delete(node);
      }
    }
    await stage.sleep(100 + stage.random(1200));
  }
}
