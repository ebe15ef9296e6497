// The first stream of a cluster that lacks some of its nodes.

import { expect, test } from 'vitest';
import { ask, cluster, declare, publish, started, within } from '../../support/stream-cluster.ts';

test.each([3, 5])(
  'of %i nodes with as many replicas a minority may be down, and gets the records later',
  async (nodes) => {
    await started(nodes, 7, { replication: nodes });
    const all = cluster.nodes.map(({ node }) => node);
    const [absent, leaving] = [all.slice(0, nodes >> 1), all.slice(-(nodes >> 1))];
    const staying = absent.length + 1;
    for (const node of absent) cluster.crash(node);
    await cluster.clock.run(15_000);
    const stream = await declare(staying, 'first');
    await publish(staying, stream, 0, 5);
    expect(cluster.node(staying).cluster.metadata.replicas(stream.group)).toHaveLength(nodes);

    for (const node of absent) await cluster.restart(node);
    await within(() => absent.every((node) => cluster.node(node).cluster.isReady), 'the return of the nodes');
    await cluster.clock.run(5_000);
    for (const node of leaving) cluster.crash(node);
    await cluster.clock.run(15_000);
    await publish(1, stream, 5, 10);
    expect(await ask(1, stream, 0, 100_000)).toMatchObject({ next: 10, records: { length: 10 } });
    for (const { fatal } of cluster.nodes) expect(fatal).toBeNull();
  },
);
