// Gathers items into batches: while the caller processes one batch, arriving items form the next.

export interface GatherLimits {
  readonly messages: number;
  readonly bytes: number;
}

/** Yields what `source` has yielded, in order, in batches within the limits. A single item may be larger. */
export async function* gathered(source: AsyncIterable<Buffer>, limits: GatherLimits): AsyncGenerator<Buffer[]> {
  let waiting: Buffer[] = [];
  let bytes = 0;
  let [isOver, error] = [false, null as unknown];
  let changed = Promise.withResolvers<void>();
  const isFull = () => waiting.length >= limits.messages || bytes >= limits.bytes;
  const signal = () => {
    changed.resolve();
    changed = Promise.withResolvers();
  };
  void (async () => {
    try {
      for await (const item of source) {
        while (waiting.length > 0 && (isFull() || bytes + item.length > limits.bytes)) await changed.promise;
        waiting.push(item);
        bytes += item.length;
        signal();
      }
    } catch (thrown) {
      error = thrown;
    }
    isOver = true;
    signal();
  })();
  for (;;) {
    if (waiting.length > 0) {
      const batch = waiting;
      [waiting, bytes] = [[], 0];
      signal();
      yield batch;
    } else if (!isOver) await changed.promise;
    else if (error !== null) throw error;
    else return;
  }
}
