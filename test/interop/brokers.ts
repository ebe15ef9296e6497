// Brokers for the tests with real clients: a new Warren cluster, or the one in TEST_URLS (AMQP URLs, comma separated, one per node). Every
// expectation also holds for RabbitMQ, which is the purpose of the second way.

import { useCluster } from '../e2e/support.ts';

const given = process.env.TEST_URLS?.split(',') ?? [];
let names = 0;

/** The brokers were given by the user: tests of features that only Warren has are skipped. */
export const isForeign = given.length > 0;

/** One URL for each node. Call the result after they have started. */
export function useBrokers(settings: Readonly<Record<string, string>> = {}): () => readonly string[] {
  if (isForeign) return () => given;
  const cluster = useCluster({ settings });
  return () => cluster().urls;
}

/** Returns a name that no object on the brokers has yet. */
export function uniqueName(kind: string): string {
  return `test-${kind}-${Date.now().toString(36)}-${process.pid}-${names++}`;
}

/** Checks repeatedly until `condition` holds; fails after 30 seconds, or the given time. */
export async function until(condition: () => boolean | Promise<boolean>, milliseconds = 30_000): Promise<void> {
  const deadline = performance.now() + milliseconds;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`still not so after ${milliseconds} ms: ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}
