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
} from '../wire/types.ts';
import { api, never, noPause, operationsUnknown } from './api.ts';

export const apiVersions = api(
  18,
  [0, 4],
  3,
  struct({ software: since(3, text, ''), softwareVersion: since(3, text, '') }),
  struct({
    error: int16,
    apis: array(struct({ key: int16, first: int16, last: int16 })),
    pause: since(1, int32, noPause),
  }),
);

export const saslHandshake = api(
  17,
  [0, 1],
  never,
  struct({ mechanism: text }),
  struct({ error: int16, mechanisms: array(text) }),
);

export const saslAuthenticate = api(
  36,
  [0, 2],
  2,
  struct({ token: bytes }),
  struct({ error: int16, message: nullableText, token: bytes, lifetime: since(1, int64, 0) }),
);

const broker = { node: int32, host: text, port: int32 };

/** Earlier versions tell the ids of topics, but ask and answer by names. */
export const metadataByIdSince = 12;

export const metadata = api(
  3,
  [0, 12],
  9,
  struct({
    topics: distinct(nullableArray(struct({ id: since(10, uuid, undefined), name: nullableText })), ({ id, name }) =>
      id === undefined ? `name ${name ?? ''}` : id,
    ),
    mayCreate: since(4, boolean, true),
    asksClusterOperations: between(8, 10, boolean, false),
    asksTopicOperations: since(8, boolean, false),
  }),
  struct({
    pause: since(3, int32, noPause),
    brokers: array(struct({ ...broker, rack: since(1, nullableText, null) })),
    clusterId: since(2, nullableText, null),
    controller: since(1, int32, -1),
    topics: array(
      struct({
        error: int16,
        name: nullableText,
        id: since(10, uuid, undefined),
        isInternal: since(1, boolean, false),
        partitions: array(
          struct({
            error: int16,
            partition: int32,
            leader: int32,
            epoch: since(7, int32, -1),
            replicas: array(int32),
            inSync: array(int32),
            offline: since(5, array(int32), []),
          }),
        ),
        operations: since(8, int32, operationsUnknown),
      }),
    ),
    operations: between(8, 10, int32, operationsUnknown),
  }),
);

/** Clients may also ask for controllers, which are no nodes of their own here. */
export const ofBrokers = 1;
export const describeCluster = api(
  60,
  [0, 2],
  0,
  struct({ asksOperations: boolean, endpoints: since(1, int8, ofBrokers), asksFenced: since(2, boolean, false) }),
  struct({
    pause: int32,
    error: int16,
    message: nullableText,
    endpoints: since(1, int8, ofBrokers),
    clusterId: text,
    controller: int32,
    brokers: array(struct({ ...broker, rack: nullableText, isFenced: since(2, boolean, false) })),
    operations: int32,
  }),
);

export const findCoordinator = api(
  10,
  [0, 4],
  3,
  struct({ key: until(3, text, ''), kind: since(1, int8, 0), keys: since(4, array(text), []) }),
  struct({
    pause: since(1, int32, noPause),
    error: until(3, int16, 0),
    message: between(1, 3, nullableText, null),
    node: until(3, int32, -1),
    host: until(3, text, ''),
    port: until(3, int32, -1),
    coordinators: since(4, array(struct({ key: text, ...broker, error: int16, message: nullableText })), []),
  }),
);
