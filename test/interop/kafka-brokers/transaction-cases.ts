// The requests of a transactional producer and of its readers that Warren and Kafka both get, each after some steps of that producer.

import { operations } from '../../../node/doors/kafka/apis.ts';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import { type Producer, versionsOf } from '../../generated/kafka/requests.ts';
import { states } from '../../generated/kafka/transactions.ts';
import { type Case, caseOf, type Fields, nowhere, type Operation, strangers } from './cases.ts';

/** What a request says wrongly about its producer. After a step that raised the epoch, the earlier epoch makes the request a repeat. */
const mistakes = {
  'earlier epoch': ({ producerEpoch }) => ({ producerEpoch: producerEpoch - 1 }),
  'later epoch': ({ producerEpoch }) => ({ producerEpoch: producerEpoch + 5, sequence: 0 }),
  'other producer': ({ producerId }) => ({ producerId: producerId ^ (1n << 40n), sequence: 0 }),
  'no producer': () => ({ producerId: -1n, producerEpoch: -1 }),
  'unknown id': ({ transactionalId }) => ({ transactionalId: `unknown-${transactionalId}` }),
  'empty id': () => ({ transactionalId: '' }),
  repeat: () => ({ sequence: 0 }),
  gap: ({ sequence }) => ({ sequence: sequence + 5 }),
} satisfies Record<string, (producer: Producer) => Partial<Producer>>;

type State = keyof typeof states;
type Situation = readonly [state: State, mistake?: keyof typeof mistakes];

const everyState = (Object.keys(states) as State[]).map((state): Situation => [state]);
const ofWriters: readonly Situation[] = [
  ...everyState.filter(([state]) => state !== 'raised' && state !== 'open again'),
  ['raised', 'earlier epoch'],
  ['open', 'later epoch'],
  ['open', 'other producer'],
  ['new', 'unknown id'],
  ['new', 'empty id'],
];
const late = (['committed', 'aborted', 'open again'] as const).map((state): Situation => [state, 'earlier epoch']);
const openAndFenced: readonly Situation[] = [['open'], ['fenced']];

const every = (operation: Operation, from = 0) =>
  versionsOf(operations[operation].api as Api).filter((version) => version >= from);

/** Each version, in each situation, with each variant of the fields. */
const cross = (
  operation: Operation,
  versions: readonly number[],
  situations: readonly Situation[],
  variants: Readonly<Record<string, Fields>> = { '': {} },
): Case[] =>
  versions.flatMap((version) =>
    situations.flatMap(([state, mistake]) =>
      Object.entries(variants).map(([variant, fields]) => ({
        ...caseOf(operation, version, [state, mistake, variant].filter(Boolean).join(', '), fields),
        history: states[state],
        ...(mistake && { mistake: mistakes[mistake] }),
      })),
    ),
  );

const commit = { commit: { committed: true } };
const ends = { ...commit, abort: { committed: false } };
const uncommitted = { read_uncommitted: { isolationLevel: 0 } };
const from = (offset: number) => ({ [`from ${offset}`]: { 'topics.partitions.fetchOffset': offset } });
const at = (time: number) => ({ [`time ${time}`]: { 'topics.partitions.timestamp': time } });

const all = [
  cross('FindCoordinator', every('FindCoordinator', 1), [['new']]),
  cross('InitProducerId', every('InitProducerId'), [['new'], ['fenced']]),
  cross('InitProducerId', [5], [...ofWriters, ['open', 'no producer'], ['expired', 'no producer']]),
  cross('InitProducerId', [5], [['new']], {
    'no timeout': { transactionTimeoutMs: 0 },
    'longest timeout': { transactionTimeoutMs: 900_000 },
    'long timeout': { transactionTimeoutMs: 900_001 },
    'no epoch': { producerEpoch: -1 },
  }),
  cross('AddPartitionsToTxn', every('AddPartitionsToTxn'), [['new'], ['fenced']]),
  cross('AddPartitionsToTxn', [3], ofWriters),
  cross('AddPartitionsToTxn', [3], [['new']], {
    'unknown topic': { 'v3AndBelowTopics.name': 'unknown' },
    'one unknown partition': { 'v3AndBelowTopics.partitions': [0, 7] },
    'no topics': { v3AndBelowTopics: [] },
  }),
  cross('AddOffsetsToTxn', every('AddOffsetsToTxn'), [['new'], ['fenced']]),
  cross('AddOffsetsToTxn', [4], ofWriters),
  cross('AddOffsetsToTxn', [4], [['new']], { 'empty group id': { groupId: '' } }),
  cross('Produce', every('Produce', 3), [['new'], ['open']]),
  cross('Produce', [11, 12], [...ofWriters, ['open', 'repeat'], ['open', 'gap'], ['added', 'gap']]),
  cross('Produce', [11], [['committed', 'repeat']]),
  cross('Produce', [12], [...late, ['new', 'gap'], ['committed', 'gap']]),
  cross('Produce', [11, 12], [['open']], { 'no id': { transactionalId: null }, 'one ack': { acks: 1 } }),
  cross('TxnOffsetCommit', every('TxnOffsetCommit'), [['new'], ...openAndFenced]),
  cross('TxnOffsetCommit', [3, 5], ofWriters),
  cross('TxnOffsetCommit', [5], late),
  cross('TxnOffsetCommit', [5], [['open']], {
    ...nowhere,
    ...strangers,
    'old generation': { generationIdOrMemberEpoch: 0 },
    'no member': { memberId: '', generationIdOrMemberEpoch: -1 },
    'unknown instance': { groupInstanceId: 'unknown' },
    'long note': { 'topics.partitions.committedMetadata': 'n'.repeat(4_097) },
  }),
  cross('EndTxn', every('EndTxn'), openAndFenced, commit),
  cross('EndTxn', [4, 5], ofWriters, ends),
  cross('EndTxn', [5], late, ends),
  cross('Fetch', every('Fetch'), [['open again']]),
  cross('Fetch', [12], everyState),
  // An aborted transaction begins at 3, a committed one at 6, the open one at 9.
  cross('Fetch', [12], [['open again']], { ...uncommitted, ...from(5), ...from(6), ...from(9), ...from(10) }),
  cross('ListOffsets', every('ListOffsets'), [['open again']]),
  cross('ListOffsets', [7], [['added'], ['committed'], ['fenced']]),
  cross('ListOffsets', [7], [['open again']], { ...uncommitted, ...at(-2), ...at(0) }),
  cross('ListOffsets', [7], [['committed']], { ...at(-3), ...at(5_000) }),
  cross('OffsetFetch', every('OffsetFetch', 6), [['open']]),
  cross('OffsetFetch', [8], [['committed'], ['aborted'], ['fenced']]),
  cross('OffsetFetch', [8], [['open']], {
    unstable: { requireStable: false },
    'all topics': { 'groups.topics': null },
  }),
  cross('DeleteGroups', [2], [['open']]),
  cross('DeleteRecords', [2], [['open']], { all: { 'topics.partitions.offset': -1 } }),
  cross('DescribeProducers', [0], everyState),
  cross('DescribeProducers', [0], [['new']], { ...nowhere, 'unknown partition': { 'topics.partitionIndexes': [7] } }),
  cross('DescribeTransactions', [0], [...everyState, ['new', 'unknown id'], ['new', 'empty id']]),
  cross('ListTransactions', every('ListTransactions'), [['open'], ['open', 'other producer']]),
  cross('ListTransactions', [1], [['new'], ['open'], ['committed']], {
    'no filter': { stateFilters: [], producerIdFilters: [] },
    'unknown state': { stateFilters: ['unknown', 'Empty'] },
    'an hour': { stateFilters: [], durationFilter: 3_600_000 },
    'any time': { stateFilters: [], durationFilter: 0 },
  }),
].flat();

export const transactionCases: readonly Case[] = [...new Map(all.map((one) => [one.title, one])).values()];
