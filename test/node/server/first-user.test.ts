// What a new cluster begins with: its first user, and the virtual host that the settings name.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readConfig } from '../../../node/config/sources.ts';
import { chooseFirstUser, loopbackUsersOf, proposeFirstUser } from '../../../node/server/first-user.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { quietLog } from '../doors/amqp/harness.ts';

it('a new cluster has the virtual host of the settings, and its first user may do everything in it', async () => {
  const environment = { RABBITMQ_DEFAULT_USER: 'shop', RABBITMQ_DEFAULT_PASS: 'own', RABBITMQ_DEFAULT_VHOST: 'orders' };
  const read = readConfig({ flags: [], environment });
  if (!read.ok) throw new Error(read.error);
  const cluster = new MemoryCluster(1, 1);
  await cluster.start();
  const first = chooseFirstUser(read.config, '/nowhere', true);
  for (const node of cluster.nodes) proposeFirstUser(node.cluster, cluster.clock, first, read.config, quietLog);
  const { metadata } = cluster.node(1).cluster;
  // A hash of the password takes real time, the cluster's clock does not.
  await expect
    .poll(
      async () => {
        await cluster.until(() => false, 500);
        return [...metadata.access.permissions({ user: 'shop' })].map(({ vhost }) => vhost);
      },
      { timeout: 60_000 },
    )
    .toEqual(['/', 'orders']);
  expect([...metadata.vhosts()]).toEqual(['/', 'orders']);
});

describe('guest, with the password that all know', () => {
  const ofImage = { RABBITMQ_DEFAULT_USER: 'guest', RABBITMQ_DEFAULT_PASS: 'guest' };
  let folder: string;
  let warnings: number;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'warren-first-user-'));
    warnings = 0;
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  function start(environment: Record<string, string>, isNew: boolean) {
    const read = readConfig({ flags: [], environment });
    if (!read.ok) throw new Error(read.error);
    return loopbackUsersOf(read.config, folder, isNew, { warn: () => void warnings++ }, () => expect.unreachable());
  }

  it("may come from everywhere to a single node that was made with RabbitMQ's variables, until a start without them", () => {
    const starts = [start(ofImage, true), start(ofImage, false), start({}, false), start(ofImage, false)];
    expect(starts).toEqual([[], [], ['guest'], ['guest']]);
    expect(warnings).toBe(2);
  });

  it("may do so if only its password is named, as by older versions of Java's module", () => {
    expect(start({ RABBITMQ_DEFAULT_PASS: 'guest' }, true)).toEqual([]);
  });

  it('stays on the machine of a node that has run before, as in an upgrade', () => {
    expect(start(ofImage, false)).toEqual(['guest']);
  });

  const secret = { WARREN_CLUSTER_SECRET: 'x'.repeat(32) };
  it.each([
    { RABBITMQ_DEFAULT_PASS: '' },
    // Other nodes could join it.
    secret,
    { WARREN_DEFAULT_PASSWORD: 'guest' },
    { WARREN_LOOPBACK_USERS: 'guest' },
    { ...secret, WARREN_NODE_PROCESSES: '2' },
    { ...secret, WARREN_CLUSTER_JOIN: '127.0.0.1:1', WARREN_NODE_NAME: 'n4' },
    { ...secret, WARREN_CLUSTER_NODES: '1=n1@127.0.0.1:1,2=n2@127.0.0.1:2,3=n3@127.0.0.1:3', WARREN_NODE_NAME: 'n1' },
  ])('stays on the machine of a new node with %o', (more) => {
    expect(start({ ...ofImage, ...more } as Record<string, string>, true)).toEqual(['guest']);
  });
});
