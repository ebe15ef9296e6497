// Routes for the cluster as a whole: name, upgrade, nodes.

import { BrokerError } from '../../../base/errors.ts';
import { clusterNameParameter, shownClusterName } from '../../../observe/cluster-name.ts';
import { figuresByNode } from '../../../observe/statistics/nodes.ts';
import { upgradeOf } from '../../../observe/statistics/upgrade.ts';
import { list } from '../../http-kit/lists.ts';
import { type Answer, done, ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest, type Description, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { describedKind, describeMemory, describeNodes } from './nodes.ts';

function one(all: readonly Description[], name: string, what: string): Answer {
  const found = all.find((candidate) => candidate.name === name);
  if (found === undefined) throw new BrokerError('not-found', `no ${what} '${name}'`);
  return ok(found);
}

export function clusterRoutes(context: Context): Route[] {
  const { admin, options, statistics, turns } = context;
  const listed = async (query: URLSearchParams, rows: readonly Description[]): Promise<Answer> =>
    ok(await list(rows, describedKind, query, options, turns));
  return [
    route('GET', 'cluster-name', 'the name of the cluster', () =>
      ok({ name: shownClusterName(admin.metadata, admin.status()) }),
    ),
    route('PUT', 'cluster-name', 'changes the name under which tools show the cluster: `name`', async (request) => {
      const { name } = await request.body();
      if (typeof name !== 'string' || name === '') throw badRequest('name must be a text');
      const parameter = { vhost: null, component: '', name: clusterNameParameter, value: shortText(name, 'name') };
      await context.admin.change(request, { kind: 'setParameter', ...parameter });
      return done;
    }),
    route(
      'GET',
      'upgrade',
      'where an [upgrade](upgrade.md#hold-an-upgrade) stands: `state` is `none`, `replacing`, `held` or `finishing`; `older_nodes`; the `hold` with its `hours` and its end, `until`',
      () => {
        const { state, older, hold } = upgradeOf(admin.metadata);
        const until = hold?.wait ? new Date(hold.wait.until).toISOString() : null;
        const { machineVersion } = admin.metadata;
        return ok({
          state,
          machine_version: machineVersion,
          older_nodes: older,
          hold: hold && { hours: hold.hours, until },
        });
      },
    ),
    route('GET', 'nodes', 'all nodes', async ({ query }) =>
      listed(query, describeNodes(admin, await statistics.figures())),
    ),
    route('GET', 'nodes/:node', 'one node; `rabbit@NAME` is understood as well', async (_, { node }) => {
      const nodes = describeNodes(admin, await statistics.figures());
      const isKnown = nodes.some(({ name }) => name === node);
      return one(nodes, isKnown ? node : node.replace(/^rabbit@/, ''), 'node');
    }),
    route(
      'GET',
      'nodes/:node/memory',
      'what takes the memory of a node, by the kinds of RabbitMQ',
      async (_, { node }) => {
        const nodes = figuresByNode(admin.status(), await statistics.figures());
        const found = [...nodes.values()].find(({ name }) => name === node || `rabbit@${name}` === node);
        if (found === undefined) throw new BrokerError('not-found', `no node '${node}' answers`);
        return ok({ memory: describeMemory(found) });
      },
    ),
  ];
}
