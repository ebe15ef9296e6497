// What the program of each real client of STOMP does, with the client's own means:
//
//   the round   At the first node, on `/queue/NAME`. The program aborts one transaction, and commits another with a binary body and a header with
//               colons. It returns that message by NACK, unless it speaks 1.0. Then it answers its own request through a temporary queue.
//   the count   Without end, at the first node that answers. The program prints `connected`, subscribes durably to `/topic/count.NAME`, and sends
//               numbers there. It prints `receipt N` for each receipt, `got N` for each message, and `error TEXT` for an ERROR.
//
// Spring's relay has a round of its own, see `spring-relay/Relay.java`.

/** The program in Python gets these as JSON in its first argument. */
export interface Setup {
  readonly name: string;
  readonly version: string;
  readonly login: { readonly login: string; readonly passcode: string };
  /** STOMP's port of each node. */
  readonly ports: readonly number[];
  readonly webSocketUrls: readonly string[];
}

export type Print = (line: string) => void;
/** Resolves after the round, with the function that ends the count. */
export type Script = (setup: Setup, print: Print) => Promise<() => unknown>;

/** The lines of the round. */
export const roundOf = (version: string): string[] => [
  `version ${version}`,
  'committed 00ff0a00 12:30:00',
  ...(version === '1.0' ? [] : ['redelivered true']),
  'reply pong',
];
