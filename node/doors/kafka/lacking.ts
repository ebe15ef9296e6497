// Operations that Warren lacks, and does not announce. A client that sends one all the same gets an error, and keeps its connection. PURE.

import type { Served } from './apis.ts';
import { ErrorCode } from './errors.ts';
import { forIndexes } from './refusals.ts';
import { type Api, noPause } from './schemas/api.ts';
import * as foreign from './schemas/foreign.ts';
import * as messages from './schemas/lacking.ts';

const refused = <Q, A>(api: Api<Q, A>, answer: (request: Q) => NoInfer<A>): [number, Served] => [
  api.key,
  { api, handle: (_: unknown, request: Q) => answer(request), refuse: answer } as unknown as Served,
];

const throttleTimeMs = noPause;
const unsupported = { errorCode: ErrorCode.unsupportedVersion };
const explained = {
  ...unsupported,
  errorMessage:
    'Warren does not support this Kafka operation. To manage users and their limits, use "warren users" and "warren limits"',
};

export const lackingByKey: ReadonlyMap<number, Served> = new Map([
  // Consumers never see a record that a new leader could lack, so they have no truncation to detect.
  refused(messages.offsetForLeaderEpoch, ({ topics }) => ({
    throttleTimeMs,
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, ...unsupported, leaderEpoch: -1, endOffset: -1 })),
    })),
  })),
  refused(foreign.writeTxnMarkers, ({ markers }) => ({
    markers: markers.map(({ producerId, topics }) => ({ producerId, topics: forIndexes(topics, unsupported) })),
  })),
  ...Object.values(foreign.refusedWhole).map((api) => refused(api, () => explained)),
  ...Object.values(foreign.refusedByName).map((api) =>
    refused(api, (names) => ({ [api.list]: names.map((name) => ({ [api.nameField]: name, ...explained })) })),
  ),
  refused(foreign.alterReplicaLogDirs, ({ dirs }) => ({
    results: dirs
      .flatMap(({ topics }) => topics)
      .map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...unsupported })),
      })),
  })),
  refused(foreign.alterClientQuotas, ({ entries }) => ({
    entries: entries.map(({ entity }) => ({ entity, ...explained })),
  })),
  refused(foreign.alterUserScramCredentials, ({ deletions, upsertions }) => ({
    results: [...deletions, ...upsertions].map(({ name }) => ({ user: name, ...explained })),
  })),
]);
