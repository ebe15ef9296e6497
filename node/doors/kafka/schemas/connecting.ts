// Messages with which a client connects: versions, login, nodes and topics. PURE.

import { distinct } from '../wire/repeats.ts';
import {
  array,
  between,
  boolean,
  bytes,
  int8,
  int16,
  int32,
  int64,
  nullableArray,
  nullableText,
  since,
  struct,
  text,
  until,
  uuid,
  withTags,
} from '../wire/types.ts';
import { api, never, noPause, operationsUnknown } from './api.ts';

export const apiVersions = api(
  18,
  [0, 4],
  3,
  struct({ clientSoftwareName: since(3, text, ''), clientSoftwareVersion: since(3, text, '') }),
  withTags(
    {
      errorCode: int16,
      apiKeys: array(struct({ apiKey: int16, minVersion: int16, maxVersion: int16 })),
      throttleTimeMs: since(1, int32, noPause),
    },
    {
      supportedFeatures: array(struct({ name: text, minVersion: int16, maxVersion: int16 })),
      finalizedFeaturesEpoch: int64,
      finalizedFeatures: array(struct({ name: text, maxVersionLevel: int16, minVersionLevel: int16 })),
    },
  ),
);

export const saslHandshake = api(
  17,
  [0, 1],
  never,
  struct({ mechanism: text }),
  struct({ errorCode: int16, mechanisms: array(text) }),
);

export const saslAuthenticate = api(
  36,
  [0, 2],
  2,
  struct({ authBytes: bytes }),
  struct({ errorCode: int16, errorMessage: nullableText, authBytes: bytes, sessionLifetimeMs: since(1, int64, 0) }),
);

const address = { host: text, port: int32 };

/** Earlier versions tell the ids of topics, but ask and answer by names. */
export const metadataByIdSince = 12;

export const metadata = api(
  3,
  [0, 12],
  9,
  struct({
    topics: distinct(
      nullableArray(struct({ topicId: since(10, uuid, undefined), name: nullableText })),
      ({ topicId, name }) => (topicId === undefined ? `name ${name ?? ''}` : topicId),
    ),
    allowAutoTopicCreation: since(4, boolean, true),
    includeClusterAuthorizedOperations: between(8, 10, boolean, false),
    includeTopicAuthorizedOperations: since(8, boolean, false),
  }),
  struct({
    throttleTimeMs: since(3, int32, noPause),
    brokers: array(struct({ nodeId: int32, ...address, rack: since(1, nullableText, null) })),
    clusterId: since(2, nullableText, null),
    controllerId: since(1, int32, -1),
    topics: array(
      struct({
        errorCode: int16,
        name: nullableText,
        topicId: since(10, uuid, undefined),
        isInternal: since(1, boolean, false),
        partitions: array(
          struct({
            errorCode: int16,
            partitionIndex: int32,
            leaderId: int32,
            leaderEpoch: since(7, int32, -1),
            replicaNodes: array(int32),
            isrNodes: array(int32),
            offlineReplicas: since(5, array(int32), []),
          }),
        ),
        topicAuthorizedOperations: since(8, int32, operationsUnknown),
      }),
    ),
    clusterAuthorizedOperations: between(8, 10, int32, operationsUnknown),
  }),
);

/** Clients may also ask for controllers, which are no nodes of their own here. */
export const ofBrokers = 1;
export const describeCluster = api(
  60,
  [0, 2],
  0,
  struct({
    includeClusterAuthorizedOperations: boolean,
    endpointType: since(1, int8, ofBrokers),
    includeFencedBrokers: since(2, boolean, false),
  }),
  struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableText,
    endpointType: since(1, int8, ofBrokers),
    clusterId: text,
    controllerId: int32,
    brokers: array(struct({ brokerId: int32, ...address, rack: nullableText, isFenced: since(2, boolean, false) })),
    clusterAuthorizedOperations: int32,
  }),
);

export const findCoordinator = api(
  10,
  [0, 4],
  3,
  struct({ key: until(3, text, ''), keyType: since(1, int8, 0), coordinatorKeys: since(4, array(text), []) }),
  struct({
    throttleTimeMs: since(1, int32, noPause),
    errorCode: until(3, int16, 0),
    errorMessage: between(1, 3, nullableText, null),
    nodeId: until(3, int32, -1),
    host: until(3, text, ''),
    port: until(3, int32, -1),
    coordinators: since(
      4,
      array(struct({ key: text, nodeId: int32, ...address, errorCode: int16, errorMessage: nullableText })),
      [],
    ),
  }),
);
