// How often a node fetches the keys of the provider, and how long they count, unless the settings say otherwise. Stateless.

export const defaultKeyTimes = {
  /** Time from the end of a request to the next one, if no token causes one earlier. */
  refreshMilliseconds: 300_000,
  /** A request that fails this long after the last answer drops the fetched keys. */
  keptMilliseconds: 24 * 3_600_000,
};
