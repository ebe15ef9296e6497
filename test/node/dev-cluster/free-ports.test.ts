// The ports of `warren start --port 0`, without nodes.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { reserveFreePorts } from '../../../node/dev-cluster/free-ports.ts';
import { planNodes } from '../../../node/dev-cluster/plan.ts';
import { freeBasePort, freeHttpPort } from '../../support/ports.ts';

const planWith = (environment: Record<string, string>) => (port: number) =>
  planNodes({ nodesCount: 3, dataFolder: '.', port }, '.', 'x'.repeat(16), environment);

/** Returns up to three choices of `--port` that no other test takes. The block's first port is left out, because it reserves the block. */
async function ownChoices(count: number) {
  const first = (await freeBasePort()) + 1;
  return { first, last: first + 3 * (count - 1), step: 3 };
}

async function reserve(choices: Awaited<ReturnType<typeof ownChoices>>, environment: Record<string, string> = {}) {
  const reserved = await reserveFreePorts(planWith(environment), null, choices);
  if (reserved.ok) onTestFinished(reserved.release);
  return reserved;
}

async function occupy(port: number): Promise<void> {
  const server = createServer().listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
}

it('launchers that choose at the same moment get different ports, though no node listens yet', async () => {
  const choices = await ownChoices(3);
  const all = await Promise.all(Array.from({ length: 4 }, () => reserve(choices)));
  const ports = all.flatMap((one) => (one.ok ? [one.port] : []));
  expect(ports.sort()).toEqual([choices.first, choices.first + 3, choices.last]);
  expect(all.find(({ ok }) => !ok)).toEqual({
    ok: false,
    error: expect.stringContaining('choose a port with --port PORT'),
  });
  for (const one of all) if (one.ok) one.release();
  expect((await reserve(choices)).ok).toBe(true);
});

it("a choice is skipped if a program listens on any of its ports, such as the last node's for Kafka", async () => {
  const choices = await ownChoices(2);
  await occupy(choices.first + (9092 - 5672) + 2);
  expect(await reserve(choices)).toMatchObject({ ok: true, port: choices.last });
  expect((await reserve(choices)).ok).toBe(false);
});

it('a busy port that the user has set is left to the check that names it', async () => {
  const port = await freeHttpPort();
  await occupy(port);
  expect((await reserve(await ownChoices(1), { WARREN_SQS_PORT: `${port}` })).ok).toBe(true);
});
