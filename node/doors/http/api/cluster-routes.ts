// Routes for the cluster as a whole: name, upgrade, replication, nodes.

import { replicationProgress, replications } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import { ClusterName, ClusterNode, NodeMemory, Replication, Upgrade } from '../../../http-answers/index.ts';
import { clusterNameParameter, shownClusterName } from '../../../observe/cluster-name.ts';
import { figuresByNode } from '../../../observe/statistics/nodes.ts';
import { upgradeOf } from '../../../observe/statistics/upgrade.ts';
import * as f from '../../http-kit/fields.ts';
import { list, listing } from '../../http-kit/lists.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { describeMemory, describeNodes, nodeKind } from './nodes.ts';

export function clusterRoutes(context: Context): Route[] {
  const { admin, options, statistics, turns } = context;
  return [
    route('GET', 'cluster-name', { about: 'Returns the cluster name.', answers: { 200: ClusterName } }, () =>
      ok({ name: shownClusterName(admin.metadata, admin.status()) }),
    ),
    route(
      'PUT',
      'cluster-name',
      {
        about: 'Sets the cluster name that tools display.',
        body: f.object({ name: f.nonEmpty('must be a non-empty string') }),
        answers: whenDone,
      },
      async (request) => {
        const { name } = await request.body();
        const parameter = { vhost: null, component: '', name: clusterNameParameter, value: shortText(name, 'name') };
        await context.admin.change(request, { kind: 'setParameter', ...parameter });
        return done;
      },
    ),
    route(
      'GET',
      'upgrade',
      {
        about:
          'Returns the status of an [upgrade](../operations/upgrade.md#hold-an-upgrade): its state, the nodes that run an older version, and whether it is on hold.',
        answers: { 200: Upgrade },
      },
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
    ...replicationRoutes(context),
    route('GET', 'nodes', listing('Lists all nodes.', ClusterNode), async ({ query }) =>
      ok(await list(describeNodes(admin, await statistics.figures()), nodeKind, query, options, turns)),
    ),
    route(
      'GET',
      'nodes/:node',
      { about: 'Returns a node. The name can also be written as `rabbit@NAME`.', answers: { 200: ClusterNode } },
      async (_, { node }) => {
        const nodes = describeNodes(admin, await statistics.figures());
        const wanted = nodes.some(({ name }) => name === node) ? node : node.replace(/^rabbit@/, '');
        const found = nodes.find(({ name }) => name === wanted);
        if (found === undefined) throw new BrokerError('not-found', `no node '${wanted}'`);
        return ok(found);
      },
    ),
    route(
      'GET',
      'nodes/:node/memory',
      { about: "Returns a node's memory usage, broken down into RabbitMQ's categories.", answers: { 200: NodeMemory } },
      async (_, { node }) => {
        const nodes = figuresByNode(admin.status(), await statistics.figures());
        const found = [...nodes.values()].find(({ name }) => name === node || `rabbit@${name}` === node);
        if (found === undefined)
          throw new BrokerError('not-found', `node '${node}' does not exist or is not responding`);
        return ok({ memory: describeMemory(found) });
      },
    ),
  ];
}

function replicationRoutes({ admin }: Context): Route[] {
  const answers = { 200: Replication };
  const describe = () => {
    const { replicas, groups: shards, pending } = replicationProgress(admin.metadata);
    return ok({ replication: admin.metadata.replication, replicas, shards, pending });
  };
  return [
    route(
      'GET',
      'replication',
      {
        about: 'Returns the replication factor and the number of shards (Raft groups) that have not reached it yet.',
        answers,
      },
      describe,
    ),
    route(
      'PUT',
      'replication',
      {
        about:
          '[Changes the replication factor](../operations/cluster.md#change-the-replication-factor). Replicas are added or removed in the background.',
        body: f.object({
          replication: f.about(f.wholeNumber(), f.inWords(replications.map(String), 'or')),
          force: f.about(f.flag, 'If true, applies the change even if it leaves only one copy of each message.'),
        }),
        answers,
      },
      async (request) => {
        const { replication, force } = await request.body();
        await admin.setReplication(request, replication, force);
        return describe();
      },
    ),
  ];
}
