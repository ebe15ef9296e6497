// Exit codes: of a node's process, for its launcher and service managers; and of the commands that ask a node, for scripts.

export const ExitCode = {
  clean: 0,
  /** The user can fix the problem: a setting, the data folder, a port. One line on stderr explains it. */
  refused: 1,
  /** The node has left its cluster for good: do not restart it with this data folder. */
  left: 69,
  /** Any other error; the log explains it. */
  failed: 70,
} as const;

/** A node cannot start, and the user can fix it. The message is one line that names the setting. */
export class RefusedStart extends Error {}

export const CommandExit = {
  done: 0,
  /** The answer is "no", the node refused, or something is wrong. */
  no: 1,
  /** The command was not understood, and nothing was done. */
  usage: 2,
  /** No node answered. The request may have taken effect all the same. */
  noAnswer: 3,
} as const;
