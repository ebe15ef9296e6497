// Routes for the cluster's statistics: the overview, the message balance, and the findings.

import { isInForce, notYetInForce } from '../../../../cluster/index.ts';
import { seesEveryVhost, visibleVhosts } from '../../../access/roles.ts';
import { shovelComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { isFederating, membersOf } from '../../../bridges/federation/links.ts';
import { fieldsOf, ownQueueIn } from '../../../bridges/sealed.ts';
import type { Principal } from '../../../broker/api.ts';
import { exchangeTypes, isBridgeQueue } from '../../../broker/names.ts';
import { isTopic, readSubscriptionRecord } from '../../../broker/topology/sns-topics.ts';
import { Findings, MessageBalance, Overview } from '../../../http-answers/index.ts';
import { shownClusterName } from '../../../observe/cluster-name.ts';
import {
  findingOfBridged,
  findingOfLeftover,
  findingOfLinks,
  findingOfMissingSubscriber,
  findingOfNoUpstream,
} from '../../../observe/statistics/bridge-findings.ts';
import type { Figures } from '../../../observe/statistics/cluster-statistics.ts';
import { type Condition, Conditions } from '../../../observe/statistics/conditions.ts';
import { findingOfLargeSession } from '../../../observe/statistics/expiry-findings.ts';
import {
  findingOfQueue,
  findingOfStuck,
  isStuck,
  isSuspicious,
  mergeFindings,
} from '../../../observe/statistics/findings.ts';
import { figuresByNode, statusByNode } from '../../../observe/statistics/nodes.ts';
import { isOnlyPushed } from '../../../observe/statistics/pushed-queues.ts';
import { releaseFindings } from '../../../observe/statistics/releases.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';
import { clusterSums, queueTotals, type RangeQuery, rangeOf, rangeQuery } from './figures.ts';
import { listenersOf, ratesMode } from './nodes.ts';
import { type Totals, tenantTotals } from './tenant-totals.ts';

export function statisticsRoutes(context: Context): Route[] {
  const ofFederation = new Conditions();
  return [
    route(
      'GET',
      'overview',
      {
        about:
          "Returns the cluster's versions and listeners, and the totals and message rates of the virtual hosts that the user can see.",
        query: rangeQuery,
        answers: { 200: Overview },
      },
      async ({ query, principal }) => ok(await overview(context, query, principal)),
    ),
    route(
      'GET',
      'message-balance',
      {
        about:
          'Returns the number of messages received, currently stored and removed, summed over all queues and streams.',
        answers: { 200: MessageBalance },
      },
      async () => ok(await messageBalance(context)),
    ),
    route(
      'GET',
      'findings',
      {
        about:
          'Lists the problems that Warren has detected, most severe first. Each finding has a severity, a start time, a cause and a suggested action.',
        answers: { 200: Findings },
      },
      async ({ principal }) => {
        const isVisible = visibleVhosts(context.admin.metadata.access, principal);
        const { findings, missing } = await findingsOf(context, ofFederation);
        const shown = findings.filter(({ object: { kind, vhost, name } }) => {
          if (kind !== 'shovel') return vhost === undefined || isVisible(vhost);
          // The cause can name things of other virtual hosts.
          const shovel = context.bridges.find({ vhost: vhost!, component: shovelComponent, name });
          return shovel !== undefined && context.bridges.isVisible(principal, shovel);
        });
        return ok({ findings: shown, missing_nodes: missing });
      },
    ),
  ];
}

async function overview(context: Context, query: RangeQuery, principal: Principal): Promise<Overview> {
  const { admin, statistics, options } = context;
  const { product, version } = options;
  const figures = await statistics.figures();
  const totals = seesEveryVhost(admin.metadata, principal)
    ? await clusterTotals(context, figures, query)
    : await tenantTotals(context, visibleVhosts(admin.metadata.access, principal));
  const status = admin.status();
  const { name, nodes } = statusByNode(status);
  const byNode = figuresByNode(status, figures);
  return {
    management_version: version,
    rabbitmq_version: version,
    product_name: product,
    product_version: version,
    rates_mode: ratesMode,
    exchange_types: [...exchangeTypes].sort().map((type) => ({ name: type, enabled: true })),
    cluster_name: shownClusterName(admin.metadata, status),
    node: name,
    ...totals,
    listeners: nodes.flatMap((node) => listenersOf(node, byNode.get(node.node))),
    missing_nodes: figures.missing,
  };
}

async function clusterTotals(context: Context, figures: Figures, query: RangeQuery): Promise<Totals> {
  const { admin, statistics } = context;
  const rates = rangeOf(query, 'msg_rates');
  const lengths = rangeOf(query, 'lengths');
  const isComplete = figures.missing.length === 0;
  const total = (count: 'connections' | 'channels' | 'consumers') => {
    const sum = [...figures.nodes.values()].reduce((all, one) => all + one[count], 0);
    return sum > 0 || isComplete ? { [count]: sum } : {};
  };
  const { queues, streams, exchanges } = await context.objectCounts();
  return {
    ...clusterSums(figures, statistics, rates),
    queue_totals: queueTotals(figures, statistics, admin.metadata.firstShards, lengths),
    object_totals: {
      ...total('channels'),
      ...total('connections'),
      ...total('consumers'),
      queues,
      exchanges,
    },
    stream_count: streams,
  };
}

async function messageBalance({ admin: { metadata }, statistics }: Context): Promise<MessageBalance> {
  if (!isInForce('balances', metadata.machineVersion))
    throw new BrokerError('unavailable', notYetInForce('balances', 'the message balance', metadata));
  const balance = await statistics.balance();
  if (balance !== null) return balance;
  throw new BrokerError(
    'unavailable',
    'cannot calculate the message totals: a shard (Raft group) has no leader, or its leader is not responding. Try again',
  );
}

/** Returns the number of shovels by the uid of their source, and the names of their own queues. */
function shovelSources({ admin, bridges }: Context) {
  const [counts, owned] = [new Map<number, number>(), new Set<unknown>()];
  for (const parameter of bridges.all()) {
    owned.add(ownQueueIn(fieldsOf(parameter)!));
    const source = bridges.shovelTerms(parameter)?.source;
    const uid = source && admin.metadata.queue(source.vhost, source.name)?.uid;
    if (uid !== undefined) counts.set(uid, (counts.get(uid) ?? 0) + 1);
  }
  return { counts, owned };
}

async function federationConditions({ admin, bridges, turns }: Context): Promise<Condition[]> {
  const { links, hasMore } = bridges.links();
  const found = hasMore ? [findingOfLinks(admin.status().clusterName, links.length)] : [];
  for (const policy of [...admin.metadata.policies.policies(false)]) {
    if (!isFederating(policy.definition)) continue;
    if (turns.isOver) await turns.next();
    if (membersOf(admin.metadata, policy.vhost, policy.definition).length === 0)
      found.push(findingOfNoUpstream(policy));
  }
  return found;
}

/** Reports the first few SNS subscriptions whose queue was deleted. */
function missingSubscribers({ admin: { metadata } }: Context): Condition[] {
  const found: Condition[] = [];
  for (const parameter of metadata.parameters.parameters()) {
    const [record, vhost] = [readSubscriptionRecord(parameter), parameter.vhost!];
    if (record === null || metadata.queue(vhost, record.queue) !== undefined) continue;
    if (!isTopic(metadata.exchange(vhost, record.topic))) continue;
    if (found.push(findingOfMissingSubscriber(vhost, record.topic, record.queue)) === 10) break;
  }
  return found;
}

async function findingsOf(context: Context, ofFederation: Conditions) {
  const { admin, statistics, options } = context;
  const figures = await statistics.objects();
  const { nodes, missing } = figures;
  const now = Date.now();
  const found = [...nodes.values()].flatMap(({ findings }) => findings);
  const { counts, owned } = shovelSources(context);
  for (const depth of statistics.depths()) {
    const [areStuck, isWaiting] = [isStuck(depth, now, options), isSuspicious(depth, now, options)];
    const isUnread = depth.ready > 0 && depth.consumers === 0;
    const queue = areStuck || isWaiting || isUnread ? admin.metadata.queueByUid(depth.uid) : undefined;
    if (queue === undefined) continue;
    if (areStuck) found.push(findingOfStuck(queue, depth));
    if (isUnread && isBridgeQueue(queue.name) && !owned.has(queue.name)) found.push(findingOfLeftover(queue, depth));
    const large = findingOfLargeSession(queue, depth, options.queueMessages);
    if (large !== null) found.push(large);
    if (large !== null || !isWaiting) continue;
    const isShovelled = depth.consumers <= (counts.get(depth.uid) ?? -1);
    const isPushed = isOnlyPushed(admin.metadata, depth.uid, depth.consumers);
    const finding =
      isPushed || isShovelled
        ? findingOfBridged(queue, depth, isPushed ? 'pushes' : 'shovels')
        : findingOfQueue(queue, depth, statistics.queue(depth.uid));
    if (finding !== null) found.push(finding);
  }
  ofFederation.update([...(await federationConditions(context)), ...missingSubscribers(context)], now);
  found.push(...ofFederation.all, ...releaseFindings(admin.status().clusterName, figures, now));
  return { findings: mergeFindings(found), missing };
}
