// Divides rows into lists of a bounded length. PURE.

/** The number of rows without names that fit into one request of a restore. */
export const shortRowsMax = 512;

export function* chunksOf<Row>(rows: Iterable<Row>, lengthMax: number): Generator<Row[]> {
  let chunk: Row[] = [];
  for (const row of rows) {
    if (chunk.push(row) < lengthMax) continue;
    yield chunk;
    chunk = [];
  }
  if (chunk.length > 0) yield chunk;
}
