// Messages from a launcher to its node, over their IPC channel, which no other process has. Pure.

export type Order =
  /** True: the node has no connection to any other node, as if their network had failed; clients stay connected. */
  | { readonly isolate: boolean }
  /** The node kills all its processes at once, as `kill -9` does. */
  | { readonly kill: true };

/** Reads an order. Null: another message, not meant for the node. */
export function readOrder(message: unknown): Order | null {
  const { isolate, kill } = Object(message) as { isolate?: unknown; kill?: unknown };
  if (kill === true) return { kill };
  return typeof isolate === 'boolean' ? { isolate } : null;
}
