// Divides partitions among the members of a group. PURE.

import { numberOf, partitionOf, topicOf } from './partitions.ts';

export interface Reader {
  /** The ids of the topics that it subscribes to. Readers with the same subscription share this object. */
  readonly topics: ReadonlyMap<number, unknown>;
  readonly partitions: Iterable<number>;
}

/** Returns the partitions of each reader. `counts`: the partitions of each topic that some reader subscribes to. */
type Assignor = (readers: readonly Reader[], counts: ReadonlyMap<number, number>) => number[][];

/** Gives each reader a run of each topic: with the same subscriptions, partitions with the same number go to the same reader. */
const range: Assignor = (readers, counts) => {
  const shares = readers.map((): number[] => []);
  for (const [topic, count] of counts) {
    const takers: number[][] = [];
    for (let at = 0; at < readers.length && takers.length < count; at++)
      if (readers[at]!.topics.has(topic)) takers.push(shares[at]!);
    let number = 0;
    for (const [at, share] of takers.entries())
      for (let left = Math.ceil((count - number) / (takers.length - at)); left > 0; left--)
        share.push(partitionOf(topic, number++));
  }
  return shares;
};

/** Only different subscriptions need more. They then stay less even, so that the node is not held up. */
const roundsMax = 8;

/** Gives all readers about as many partitions. With the same subscriptions it moves the fewest that it can. */
const uniform: Assignor = (readers, counts) => {
  const shares = readers.map(({ topics, partitions }) =>
    [...partitions].filter((one) => topics.has(topicOf(one)) && numberOf(one) < counts.get(topicOf(one))!),
  );
  const takers = takersOf(readers, shares);
  const kept = new Set(shares.flat());
  // Topics with little choice come first.
  for (const [topic, some] of [...takers].sort(([, a], [, b]) => a.length - b.length))
    for (let number = 0; number < counts.get(topic)!; number++)
      if (!kept.has(partitionOf(topic, number))) smallest(some).push(partitionOf(topic, number));
  // Readers give from the end, so they give some of each topic.
  for (const share of shares) share.sort((a, b) => numberOf(a) - numberOf(b) || a - b);
  for (let round = 0; round < roundsMax; round++) if (!level(shares, takers)) break;
  return shares;
};

type Share = number[];
/** The shares of a topic's readers, in one list for each subscription. */
type Takers = readonly (readonly Share[])[];

function takersOf(readers: readonly Reader[], shares: readonly Share[]): ReadonlyMap<number, Takers> {
  const alike = new Map<Reader['topics'], Share[]>(readers.map(({ topics }) => [topics, []]));
  for (const [at, { topics }] of readers.entries()) alike.get(topics)!.push(shares[at]!);
  const takers = new Map<number, Share[][]>();
  for (const [topics, some] of alike)
    for (const topic of topics.keys()) {
      if (!takers.has(topic)) takers.set(topic, []);
      takers.get(topic)!.push(some);
    }
  return takers;
}

function smallest(takers: Takers): Share {
  let best = takers[0]![0]!;
  for (const some of takers) for (const share of some) if (share.length < best.length) best = share;
  return best;
}

/** Lets the largest shares give to those that are smaller by two or more. False: nothing has moved. */
function level(shares: readonly Share[], takers: ReadonlyMap<number, Takers>): boolean {
  const waiting = shares.map((share) => ({ share, next: share.length - 1 })).sort((a, b) => a.next - b.next);
  const least = waiting[0]?.share.length ?? 0;
  let hasMoved = false;
  const give = (giver: (typeof waiting)[number]): boolean => {
    const { share } = giver;
    for (; giver.next >= 0; giver.next--) {
      const taker = smallest(takers.get(topicOf(share[giver.next]!))!);
      if (taker.length > share.length - 2) continue;
      taker.push(...share.splice(giver.next--, 1));
      hasMoved = true;
      return true;
    }
    return false;
  };
  let givers: typeof waiting = [];
  for (let size = waiting.at(-1)?.share.length ?? 0; size >= least + 2; size--) {
    while (waiting.at(-1)?.next === size - 1) givers.push(waiting.pop()!);
    givers = givers.filter(give);
  }
  return hasMoved;
}

/** By Kafka's names; the first is the default. */
export const assignors: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', uniform],
  ['range', range],
]);
