// The manual's table of findings. Its texts are those that the code gives for made-up situations, one or more for each kind.

import type { ClusterStatus, MetadataView, QueueLoss, QueueRecord, TopicState } from '../../cluster/index.ts';
import type { BridgeStatus } from '../../node/bridges/status.ts';
import type { GroupLag } from '../../node/broker/consumer-groups/lags.ts';
import { queueCounts, type Sums } from '../../node/broker/tallies.ts';
import type { Unfinished } from '../../node/broker/transactions/unfinished.ts';
import type { KnownProcess } from '../../node/observe/node-health.ts';
import { findingsOfLosses } from '../../node/observe/statistics/balances.ts';
import {
  BridgeFindings,
  findingOfBridged,
  findingOfLeftover,
  findingOfLinks,
  findingOfMissingSubscriber,
  findingOfNoUpstream,
} from '../../node/observe/statistics/bridge-findings.ts';
import type { Figures } from '../../node/observe/statistics/cluster-statistics.ts';
import {
  type Condition,
  certificateConditions,
  conditionsOf,
  toleranceConditions,
} from '../../node/observe/statistics/conditions.ts';
import { findingOfGroup } from '../../node/observe/statistics/consumer-group-watch.ts';
import type { Counted, Depth } from '../../node/observe/statistics/counts.ts';
import { findingOfLargeSession, findingsOfExpiring } from '../../node/observe/statistics/expiry-findings.ts';
import { findingOfQueue, findingOfStuck } from '../../node/observe/statistics/findings.ts';
import { errorConditions, fileConditions } from '../../node/observe/statistics/own-conditions.ts';
import { processConditions } from '../../node/observe/statistics/process-conditions.ts';
import { findingOfReaders } from '../../node/observe/statistics/reader-findings.ts';
import { releaseFindings } from '../../node/observe/statistics/releases.ts';
import { restoreConditions } from '../../node/observe/statistics/restore-conditions.ts';
import { Returning } from '../../node/observe/statistics/returning.ts';
import {
  findingOfFullStreams,
  findingOfProducers,
  findingsOfGaps,
} from '../../node/observe/statistics/stream-findings.ts';
import { TopicFindings } from '../../node/observe/statistics/topic-findings.ts';
import { findingsOfTransactions } from '../../node/observe/statistics/transaction-findings.ts';
import { upgradeConditions } from '../../node/observe/statistics/upgrade.ts';
import { pageWith, tableOf } from './marked-tables.ts';

export function findingsPage(): string {
  return pageWith('node/docs/reference/findings.md', {
    queues: findingsTable(ofQueues()),
    streams: findingsTable(ofStreams()),
    pushes: findingsTable(ofBridges()),
    cluster: findingsTable(ofCluster()),
    nodes: findingsTable(ofNodes()),
    upgrades: findingsTable(ofUpgrades()),
  });
}

/** One row for each kind, with the words of its first finding and the severities of all. */
function findingsTable(findings: readonly (Condition | null)[]): string {
  const found = findings.filter((finding) => finding !== null);
  const rows = [...new Set(found.map(({ kind }) => kind))].map((kind) => {
    const all = found.filter((finding) => finding.kind === kind);
    const severities = new Set(all.map(({ severity }) => severity));
    return [`\`${kind}\``, [...severities].join(', '), all[0]!.text, sentenceOf(all[0]!.hint)];
  });
  return tableOf(['Kind', 'Severity', 'Example', 'What to do'], rows);
}

const sentenceOf = (hint: string): string => `${hint.charAt(0).toUpperCase()}${hint.slice(1)}.`;

/** Stands for a value of which the findings read only these fields. */
const partly = <T>(fields: object): T => fields as T;

const orders = partly<QueueRecord>({ vhost: '/', name: 'orders' });
const session = partly<QueueRecord>({ vhost: '/', name: 'mqtt-subscription-meterqos1' });
const events = partly<QueueRecord>({ vhost: '/', name: 'events' });
const ratesOf = (rates: Partial<Record<(typeof queueCounts)[number], number>>) =>
  queueCounts.map((name) => rates[name] ?? 0);

function ofQueues(): (Condition | null)[] {
  const growing = (consumers: number, ack: number, hasOnlySelecting = false) =>
    findingOfQueue(
      orders,
      partly<Depth>({ ready: 5000, consumers, hasOnlySelecting, growsSince: 1, growth: 100 - ack }),
      partly<Counted>({ rates: ratesOf({ publish: 100, ack }) }),
    );
  const returning = new Returning(0);
  returning.sample([partly<Sums>({ id: 1, rates: ratesOf({ redeliver: 300 }) })], 1000, 1);
  return [
    growing(0, 0),
    growing(2, 50),
    growing(2, 0),
    growing(2, 50, true),
    ...returning.findings(1000, () => orders),
    findingOfStuck(orders, partly<Depth>({ departing: 12 })),
    ...findingsOfExpiring([[{ uid: 1, messages: 12, expiresMilliseconds: 86_400_000, dueAt: 0 }]], 0, () => session),
    findingOfLargeSession(session, partly<Depth>({ ready: 5000, consumers: 0 }), 1000),
    ...findingsOfLosses(
      new Array(11).fill(partly<QueueLoss>({ ...orders, lastAt: 1, vhostUid: 1, removed: { expired: 12 } })),
      0,
      partly({ vhosts: () => ['/'], vhost: () => ({ uid: 1 }) }),
    ).slice(-2),
    ...findingsOfLosses(
      [partly<QueueLoss>({ uid: 0, name: '', lastAt: 1, vhostUid: 1, removed: { rejected: 12 } })],
      0,
      partly({ vhosts: () => ['/'], vhost: () => ({ uid: 1 }) }),
    ),
  ];
}

function ofStreams(): (Condition | null)[] {
  const behind = (members: readonly string[]) => {
    const partitions = [{ topic: 'events' }, { topic: 'events' }];
    const group = partly<GroupLag>({ name: 'billing', protocol: 'kafka', live: { members }, partitions });
    return findingOfGroup({ group, lag: 5000, pace: [600], growsSince: 1 });
  };
  const gaps = [[], [2]].map((mayHave) => ({ uid: 1, first: 100, next: 200, mayHave }));
  const status = statusWith({ streams: { refusedBy: [1], gaps } });
  const withGap = { name: 'prices', partitions: [partitionOf(0), partitionOf(2)] };
  const unfinished = (state: string) => partly<Unfinished>({ state, since: 0, transaction: { id: 'billing-1' } });
  return [
    behind(['one']),
    behind([]),
    ...findingsOfTransactions(['open', 'committing'].map(unfinished), 0, 0),
    findingOfFullStreams(status, events),
    findingOfProducers(events),
    findingOfReaders(events, 1000),
    ...findingsOfGaps(status, () => events),
    ...ofTopics({ hasRecords: true, irregular: (count: number) => new Array(count).fill(withGap) }),
  ];
}

function ofBridges(): (Condition | null)[] {
  const statuses = [
    { state: 'down', hint: 'start the HTTP endpoint, or correct the URL' },
    { state: 'blocked', hint: 'give its user the permission to read the queue' },
    { state: 'running', failedInRow: 25, lastAnswer: { at: 0 }, skipped: 300, skippedAt: 0 },
    {
      component: 'shovel',
      name: 'archive',
      state: 'blocked',
      hint: 'grant the user that permission',
      skipped: 300,
      skippedAt: 0,
    },
    {
      component: 'federation-link',
      name: 'queue "orders" from "old"',
      state: 'down',
      hint: 'start the other broker, or correct its URI',
    },
  ].map((fields) => partly<BridgeStatus>({ component: 'push', name: 'resize', since: 0, ...fields }));
  return [
    ...new BridgeFindings({ pushMilliseconds: 0, errorMilliseconds: 1 }).findings(statuses, 0),
    findingOfMissingSubscriber('/', 'uploads', 'audit'),
    findingOfNoUpstream({ vhost: '/', name: 'from-old' }),
    findingOfLinks('warren', 1000),
    ...(['pushes', 'shovels'] as const).map((kind) => findingOfBridged(orders, partly<Depth>({ growth: 50 }), kind)),
    findingOfLeftover({ ...orders, name: 'amq.shovel.ID.archive' }, partly<Depth>({ ready: 20 })),
  ];
}

const partitionOf = (number: number) => ({ number, uid: number, stream: { name: `prices-${number}` } });
const ofTopics = (topics: object): Condition[] =>
  new TopicFindings().look(partly<MetadataView>({ topics, vhosts: () => ['/'], queue: () => undefined }));

const nodeOf = (node: number, fields: object = {}) => ({
  ...{ node, name: `n${node}`, up: true, state: 'member', zone: '' },
  ...fields,
});
const shardOf = (fields: object) => ({ group: 1, name: 'shard-1', leader: 1, halted: null, lag: [], ...fields });
const shardsOn = (voters: readonly number[]) => Array.from({ length: 12 }, (_, at) => ({ group: at + 1, voters }));

/** The status of node n1 in a healthy cluster of three, but for `changes`. */
const statusWith = (changes: object): ClusterStatus =>
  partly({
    ...{ node: 1, name: 'n1', nodes: [nodeOf(1), nodeOf(2), nodeOf(3)], groups: [], blockedLeaves: [] },
    ...{ placements: shardsOn([1, 2, 3]), replicasWanted: 3, disk: { room: 'ok' } },
    ...{ zones: { waitsFor: null, losses: [], low: [] }, encryption: { filesLeft: null } },
    ...changes,
  });
const conditionsWith = (changes: object): Condition[] => conditionsOf(statusWith(changes), true);

function ofCluster(): Condition[] {
  const down = { up: false };
  const [inA, inB] = [{ zone: 'a' }, { zone: 'b' }];
  return [
    ...conditionsOf(statusWith({ nodes: [nodeOf(1), nodeOf(2, down), nodeOf(3, down)] }), false),
    ...conditionsWith({ groups: [shardOf({ leader: 0, damagedOn: [] })] }),
    ...conditionsWith({ nodes: [nodeOf(1)], placements: shardsOn([1]) }),
    ...conditionsWith({ placements: shardsOn([1, 2, 3, 4, 5]), replication: 3 }),
    ...toleranceConditions(
      statusWith({ nodes: [1, 2, 3, 4, 5].map((node) => nodeOf(node)), replication: 3, metadataVotersMax: 7 }),
      3,
    ),
    ...conditionsWith({ groups: [shardOf({ halted: 'damage', waitsFor: null }), shardOf({ repairing: true })] }),
    ...conditionsWith({ groups: [shardOf({ lag: [{ node: 2, behind: 50_000 }] })] }),
    ...conditionsWith({ blockedLeaves: [{ name: 'n2', shards: 4, down: ['n3'], low: [] }] }),
    ...conditionsWith({ nodes: [nodeOf(1, inA), nodeOf(2, inB), nodeOf(3)] }),
    ...conditionsWith({
      nodes: [nodeOf(1, inA), nodeOf(2, inA), nodeOf(3, inB)],
      zones: { waitsFor: null, losses: [{ zone: 'a', groups: [], metadata: true }], low: [] },
    }),
    ...conditionsWith({ isRescue: true }),
  ];
}

const processesWith = (alone: string | null, others: readonly object[]): Condition[] =>
  processConditions({ node: 'n1', wanted: 2, alone, others: partly<KnownProcess[]>(others) });

function ofNodes(): Condition[] {
  const running = { phase: 'running', cannotLeave: 'a disk is low' };
  return [
    ...conditionsWith({ disk: { room: 'low' } }),
    ...conditionsWith({ drained: true }),
    ...restoreConditions(
      'warren',
      partly({
        parameters: { parameter: () => ({ isChecked: true }) },
        heldQueues: () => [{ vhost: '/', name: 'orders' }],
      }),
    ),
    ...errorConditions('n1', new Map([['amqp', { count: 1, lastAt: 1, lastKind: 'TypeError' }]]), 0),
    ...fileConditions('n1', ['definitions.file']),
    ...[false, true].flatMap((isForNodes) =>
      [1, 0].flatMap((ends) => certificateConditions('n1', ends, 0, isForNodes)),
    ),
    ...conditionsWith({ nodes: [nodeOf(1), nodeOf(2, { certificateProblem: 'expired' }), nodeOf(3)] }),
    ...conditionsWith({ encryption: { isOn: true, filesLeft: 8 } }),
    ...conditionsWith({
      nodes: [nodeOf(1), nodeOf(2), nodeOf(3, { name: 'n3/2', up: false }), nodeOf(4, { name: 'n3' })],
    }),
    ...processesWith(null, []),
    ...processesWith(null, [{ name: 'n1/3', state: running }]),
  ];
}

function ofUpgrades(): Condition[] {
  const day = 86_400_000;
  const releases = ['0.3.0', '0.3.0', '0.2.0'].map(
    (release, at) => [at, { name: `n${at + 1}`, release, resources: { uptime: day } }] as const,
  );
  const held = partly<MetadataView>({
    machineVersion: 1,
    members: () => [nodeOf(1)],
    nodes: () => [{ node: 1, machineVersion: 2 }],
    parameters: { parameter: () => ({ value: {} }) },
  });
  const prices = partly<TopicState>({ name: 'prices', partitions: [partitionOf(0)], adjusted: [] });
  return [
    ...releaseFindings('warren', partly<Figures>({ nodes: new Map(releases), missing: [] }), day),
    ...upgradeConditions('warren', held),
    ...conditionsWith({ zones: { waitsFor: 'an upgrade', losses: [], low: [] } }),
    ...processesWith('an upgrade', []),
    ...ofTopics({ hasRecords: false, all: () => [prices], find: () => prices, hasDrifted: () => true }),
    ...ofTopics({ hasRecords: true, irregular: () => [prices] }),
  ];
}
