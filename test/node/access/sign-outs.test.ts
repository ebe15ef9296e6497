// Signing out of the web UI ends the session on every node.

import { expect, it } from 'vitest';
import { isInForce } from '../../../cluster/index.ts';
import { SignOuts, signOutsMax } from '../../../node/access/sign-outs.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

/** Real ids have 16 characters. */
const sessionOf = (id: string, openedAt: number, user = 'ann') => ({
  id: id.padEnd(16),
  openedAt,
  principal: { user },
});

async function start() {
  const cluster = new MemoryCluster(3, 7);
  await cluster.start();
  await cluster.until(() => isInForce('notifications', cluster.node(1).cluster.metadata.machineVersion), 10_000);
  const on = (node: number) => new SignOuts(cluster.node(node).cluster, cluster.clock);
  const finish = async (...signOuts: Promise<void>[]) => {
    let isDone = false;
    void Promise.all(signOuts).then(() => (isDone = true));
    expect(await cluster.until(() => isDone, 120_000)).toBe(true);
  };
  return { cluster, on, finish, now: Math.floor(cluster.clock.wall()) };
}

it('concurrent sign-outs on different nodes all reach every node, and other sessions continue', async () => {
  const { on, finish, now } = await start();
  const sessions = ['a', 'b', 'c', 'other'].map((id) => sessionOf(id, now));
  await finish(...[1, 2, 3].map((node) => on(node).add(sessions[node - 1]!)));
  for (const node of [1, 2, 3]) expect(sessions.map((one) => on(node).has(one))).toEqual([true, true, true, false]);
});

it('a sign-out without a quorum applies locally at once, and everywhere when the quorum returns', async () => {
  const { cluster, on, finish, now } = await start();
  const [first, session] = [on(1), sessionOf('a', now)];
  cluster.node(1).cluster.isolate(true);
  const stored = first.add(session);
  await cluster.clock.run(40_000);
  expect([first.has(session), on(2).has(session)]).toEqual([true, false]);
  cluster.node(1).cluster.isolate(false);
  await finish(stored);
  expect(on(2).has(session)).toBe(true);
});

it('a full list forgets no sign-out, and ends only sessions of the user who has filled it', async () => {
  const { on, finish, now } = await start();
  const first = on(1);
  const sessions = Array.from({ length: signOutsMax + 5 }, (_, at) => sessionOf(`s${at}`, now + at));
  sessions.push(sessionOf('left', now + 1, 'bob'));
  await finish(...sessions.map((one) => first.add(one)));
  expect(sessions.filter((one) => !on(2).has(one))).toEqual([]);
  expect([sessionOf('later', now + 10), sessionOf('old', now, 'bob')].filter((one) => on(2).has(one))).toEqual([]);
});

it('a list that is full of different users forgets no sign-out', async () => {
  const { on, finish, now } = await start();
  const first = on(1);
  const sessions = Array.from({ length: signOutsMax + 5 }, (_, at) => sessionOf('s', now + at, `user ${at}`));
  await finish(...sessions.map((one) => first.add(one)));
  expect(sessions.filter((one) => !on(2).has(one))).toEqual([]);
  expect(on(2).has(sessionOf('later', now + 10))).toBe(false);
});
