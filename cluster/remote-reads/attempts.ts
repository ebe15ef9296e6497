// Chooses the node for the next attempt of a question.
//
// Earlier attempts stay open, and the first answer counts, however late. Else all answers of overloaded disks would be too late, and the repeats would keep
// them overloaded. A node with an open attempt is asked again only in case that was lost, and ever more rarely.

/** A question was sent to a node, which has neither answered nor refused it. */
export interface Attempt {
  readonly node: number;
  /** When it was sent, or the last sign that its answer is coming. */
  heardAt: number;
}

/** Takes the `sources` in turn, from the one after the node asked `last`. 0: each must have more time first. */
export function nextSource(
  sources: readonly number[],
  last: number,
  open: readonly Attempt[],
  now: number,
  queryMilliseconds: number,
): number {
  const first = sources.indexOf(last) + 1;
  for (let turn = 0; turn < sources.length; turn++) {
    const source = sources[(first + turn) % sources.length]!;
    const there = open.filter(({ node }) => node === source);
    if (there.every(({ heardAt }) => now >= heardAt + queryMilliseconds * 2 ** (there.length - 1))) return source;
  }
  return 0;
}
