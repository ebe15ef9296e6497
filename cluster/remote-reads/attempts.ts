// Chooses the node for the next attempt of a question.
//
// Earlier attempts stay open, and the first answer counts, however late. Else all answers of overloaded disks would be too late, and the repeats would keep
// them overloaded. A node with an open attempt is asked again only in case that was lost, and ever more rarely.

/** A question was sent to a node, which has neither answered nor refused it yet. */
export interface Attempt {
  readonly node: number;
  /** When it was sent, or the last sign that its answer is coming. */
  heardAt: number;
}

/** The pause before a node is asked again doubles this often. */
const doublingsMax = 4;

/** Takes the `sources` in turn: after the node asked `last`, or else from the first one without an attempt. 0: each must have more time first. */
export function nextSource(
  sources: readonly number[],
  last: number,
  open: readonly Attempt[],
  now: number,
  queryMilliseconds: number,
): number {
  const isIdle = (source: number) => open.every(({ node }) => node !== source);
  const first = sources.includes(last) ? sources.indexOf(last) + 1 : Math.max(0, sources.findIndex(isIdle));
  for (let turn = 0; turn < sources.length; turn++) {
    const source = sources[(first + turn) % sources.length]!;
    const there = open.filter(({ node }) => node === source);
    const pause = queryMilliseconds * 2 ** Math.min(there.length - 1, doublingsMax);
    if (there.every(({ heardAt }) => now >= heardAt + pause)) return source;
  }
  return 0;
}

/** Takes a failed attempt out of the open ones. True if the next node is to be asked at once: no later attempt may still be in time. */
export function closeAttempt<A extends Attempt>(open: A[], attempt: A): boolean {
  const at = open.indexOf(attempt);
  open.splice(at, 1);
  return at === open.length;
}
