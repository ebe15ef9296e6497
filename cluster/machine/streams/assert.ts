// Assertions of streams. They stand before each step that deletes records, so that a bug stops the step. PURE.
//
// A failure in the machine halts its replica, and would halt all others too: the machine asserts only what no entry can break. A failure in
// `../../streams/` ends the task, which leaves all segments as they are.

export function assert(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Error(`stream invariant broken: ${what}`);
}
