// Lets one request wait until this node has all that Raft groups had confirmed when it came.
//
// State owned: that of one request.

import type { KafkaClient } from '../client.ts';

/** The function resolves with false if the group does not answer. It asks each group once, however many partitions that has: a question costs an entry, or a timeout. */
export function catchingUp({ topics }: KafkaClient): (group: number) => Promise<boolean> {
  const questions = new Map<number, Promise<boolean>>();
  return (group) => {
    let asked = questions.get(group);
    if (asked === undefined) {
      asked = new Promise((resolve) => topics.whenUpToDate(group, resolve));
      questions.set(group, asked);
    }
    return asked;
  };
}
