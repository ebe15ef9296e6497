// The findings about pushes that run in a cluster in memory.

import { expect, it } from 'vitest';
import { PlaceFlag } from '../../../../cluster/index.ts';
import { Turns } from '../../../../node/base/turns.ts';
import type { BridgeStatus } from '../../../../node/bridges/status.ts';
import { BridgeFindings } from '../../../../node/observe/statistics/bridge-findings.ts';
import { ReaderFindings } from '../../../../node/observe/statistics/reader-findings.ts';
import { answer, numbers, PushWorld, refused } from '../../../support/push-world.ts';

const limits = { pushMilliseconds: 5_000, errorMilliseconds: 60_000 };
const kindsIn = (world: PushWorld, statuses = world.bridges[1]!.statuses()) =>
  new BridgeFindings(limits).findings(statuses, world.memory.clock.wall()).map(({ kind }) => kind);

it('a target is a finding after five seconds down, or ten failures, until it takes a message', async () => {
  const world = await PushWorld.start();
  world.handler = () => refused;
  await world.publish(numbers(10));
  await world.define();
  expect([world.status()!.state, kindsIn(world)]).toEqual(['down', []]);
  await world.run(5_000);
  expect(kindsIn(world)).toEqual(['push-target-down']);
  world.handler = () => answer(500);
  await world.until(() => world.status()!.failedInRow >= 10);
  expect(kindsIn(world)).toEqual(['push-messages-fail']);
  world.handler = () => answer(200);
  await world.until(() => world.status()!.delivered > 0);
  expect(kindsIn(world)).toEqual([]);
});

it('ten pushes at most are findings of one kind, and skipped records only for a time', async () => {
  const world = await PushWorld.start();
  for (const name of numbers(12)) await world.define({ queue: 'none' }, name);
  await world.define({ paused: true });
  await world.run(5_000);
  expect(kindsIn(world)).toEqual(new Array(10).fill('push-blocked'));
  const skipped = (ago: number) => [{ ...world.status()!, skipped: 3, skippedAt: world.memory.clock.wall() - ago }];
  expect([59_000, 60_000].map((ago) => kindsIn(world, skipped(ago)))).toEqual([['push-records-skipped'], []]);
});

it('a link of federation is a finding while it is down or blocked', () => {
  const statuses = ['down', 'blocked', 'paused', 'running'].map(
    (state) => ({ component: 'federation-link', vhost: '/', name: state, state, since: 0 }) as BridgeStatus,
  );
  expect(new BridgeFindings(limits).findings(statuses, 5_000)).toMatchObject(
    ['down', 'blocked'].map((name) => ({ kind: 'federation-link-held-up', object: { kind: 'link', name } })),
  );
});

it('a stream near its limit of named readers is a finding', async () => {
  const world = await PushWorld.start({ 'x-queue-type': 'stream' });
  const { shard, uid } = world.cluster.metadata.queue('/', 'q')!;
  const findings = new ReaderFindings();
  const look = async () => {
    await world.run(2_000);
    await findings.sample(world.cluster, new Turns(5));
    return findings.conditions.map(({ kind }) => kind);
  };
  await world.define();
  expect(await look()).toEqual([]);
  for (const name of numbers(930)) world.cluster.storeStreamPlace(shard, uid, name, 0);
  expect(await look()).toEqual(['named-readers-near-limit']);
  for (const name of numbers(200)) world.cluster.storeStreamPlace(shard, uid, name, 0, PlaceFlag.remove);
  expect(await look()).toEqual([]);
});
