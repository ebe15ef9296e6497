// Operations that Warren lacks, and does not announce. A client that sends one all the same gets an error, and keeps its connection. PURE.

import type { Served } from './apis.ts';
import { ErrorCode } from './errors.ts';
import { forEarlierPartitions } from './refusals.ts';
import { type Api, noPause } from './schemas/api.ts';
import * as foreign from './schemas/foreign.ts';
import * as messages from './schemas/lacking.ts';

const refused = <Q, A>(api: Api<Q, A>, answer: (request: Q) => NoInfer<A>): [number, Served] => [
  api.key,
  { api, handle: (_: unknown, request: Q) => answer(request), refuse: answer } as unknown as Served,
];

const pause = noPause;
const transactional = { error: ErrorCode.transactionalIdAuthorizationFailed };
const unsupported = { error: ErrorCode.unsupportedVersion };
const explained = {
  ...unsupported,
  message: 'Warren lacks this operation of Kafka. Users and their limits are set by "warren users" and "warren limits"',
};

export const lackingByKey: ReadonlyMap<number, Served> = new Map([
  refused(messages.offsetForLeaderEpoch, ({ topics }) => ({
    pause,
    topics: forEarlierPartitions(topics, { ...unsupported, epoch: -1, offset: -1 }),
  })),
  refused(messages.addPartitionsToTxn, ({ topics }) => ({
    pause,
    topics: forEarlierPartitions(topics, transactional),
  })),
  refused(messages.addOffsetsToTxn, () => ({ pause, ...transactional })),
  refused(messages.endTxn, () => ({ pause, ...transactional, producer: -1n, epoch: -1 })),
  refused(messages.txnOffsetCommit, ({ topics }) => ({ pause, topics: forEarlierPartitions(topics, transactional) })),
  refused(foreign.writeTxnMarkers, ({ markers }) => ({
    markers: markers.map(({ producer, topics }) => ({ producer, topics: forEarlierPartitions(topics, unsupported) })),
  })),
  ...Object.values(foreign.refusedWhole).map((api) => refused(api, () => explained)),
  ...Object.values(foreign.refusedByName).map((api) =>
    refused(api, (names) => ({ rows: names.map((name) => ({ name, ...explained })) })),
  ),
  refused(foreign.alterReplicaLogDirs, ({ folders }) => ({
    topics: folders.flatMap(({ topics }) => forEarlierPartitions(topics, unsupported)),
  })),
  refused(foreign.alterClientQuotas, ({ entries }) => ({
    entries: entries.map(({ entity }) => ({ entity, ...explained })),
  })),
  refused(foreign.alterUserScramCredentials, ({ removed, set }) => ({
    users: [...removed, ...set].map(({ name }) => ({ name, ...explained })),
  })),
  refused(foreign.describeProducers, ({ topics }) => ({ topics: forEarlierPartitions(topics, explained) })),
]);
