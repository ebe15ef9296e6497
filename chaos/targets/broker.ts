// Asks a broker over AMQP whether it serves, and for its product and version. Stateless.

import { setTimeout as sleep } from 'node:timers/promises';
import { leaveConnection, openConnection } from '../client.ts';

const heartbeatSeconds = 5;
const pollMilliseconds = 200;

/** Returns the broker's product, version and platform, as it states them. Rejects if no connection succeeds. */
export async function brokerAt(url: string): Promise<string> {
  const connection = await openConnection(url, heartbeatSeconds);
  const { product, version, platform } = connection.connection.serverProperties;
  await leaveConnection(connection);
  return `${product} ${version} (${platform})`;
}

/** Returns the answer of the first broker that answers. */
export async function firstBroker(urls: readonly string[]): Promise<string> {
  const brokers = await Promise.all(urls.map((url) => brokerAt(url).catch(() => null)));
  return brokers.find((broker) => broker !== null) ?? 'no response';
}

/** Resolves with null, or with the error of the last attempt before the deadline (by `performance.now`). */
export async function untilAnswered(url: string, deadline: number): Promise<string | null> {
  for (;;) {
    const reason = await brokerAt(url).then(
      () => null,
      (error: Error) => error.message || String(error),
    );
    if (reason === null || performance.now() > deadline) return reason;
    await sleep(pollMilliseconds);
  }
}
