// How many virtual hosts, users, policies and parameters a cluster can have, and which limits users and virtual hosts can have. Part of the machine's version: the numbers never change. PURE.

export const tenantLimits = {
  /** Virtual hosts are bounded because each has predeclared exchanges of its own. */
  vhosts: 10_000,
  users: 100_000,
  /** Policies in one virtual host; as many operator policies again. Bounded because each declaration is matched with all of them. */
  policies: 1_024,
  /** Parameters in one virtual host; as many global ones again. */
  parameters: 4_096,
  /** Topic permissions of one user in one virtual host. */
  topicPermissions: 1_024,
  /** Access keys of one user. */
  accessKeys: 16,
} as const;

export const rateLimits = ['max-messages-per-second', 'max-bytes-per-second'] as const;
export const vhostLimits = ['max-connections', 'max-queues', ...rateLimits] as const;
export const userLimits = ['max-connections', 'max-channels', ...rateLimits] as const;
