// Messages about records: produce, fetch, offsets, and what producers need. PURE.

import { distinctPartitions } from '../wire/repeats.ts';
import {
  array,
  id64,
  int8,
  int16,
  int32,
  int64,
  nullableArray,
  nullableBytes,
  nullableText,
  records,
  since,
  struct,
  text,
  time64,
  until,
  uuid,
} from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** Versions below 3 carry formats that Kafka itself refuses since 4.0. They are named because librdkafka compresses nothing otherwise. */
export const produceSince = 3;

export const produce = api(
  0,
  [0, 11],
  9,
  struct({
    transactionalId: since(produceSince, nullableText, null),
    acks: int16,
    timeout: int32,
    topics: array(struct({ name: text, partitions: array(struct({ partition: int32, records: nullableBytes })) })),
  }),
  struct({
    topics: array(
      struct({
        name: text,
        partitions: array(
          struct({
            partition: int32,
            error: int16,
            offset: int64,
            appendTime: since(2, int64, -1),
            first: since(5, int64, -1),
            recordErrors: since(8, array(struct({ record: int32, message: nullableText })), []),
            message: since(8, nullableText, null),
          }),
        ),
      }),
    ),
    pause: since(1, int32, noPause),
  }),
);

export const fetchByIdSince = 13;
const fetchedTopic = { name: until(fetchByIdSince - 1, text, ''), id: since(fetchByIdSince, uuid, undefined) };

export const fetchRecords = api(
  1,
  [4, 13],
  12,
  struct({
    replica: int32,
    waitMilliseconds: int32,
    bytesMin: int32,
    bytesMax: int32,
    isolation: int8,
    session: since(7, int32, 0),
    sessionEpoch: since(7, int32, -1),
    topics: distinctPartitions(
      array(
        struct({
          ...fetchedTopic,
          partitions: array(
            struct({
              partition: int32,
              epoch: since(9, int32, -1),
              offset: int64,
              lastEpoch: since(12, int32, -1),
              first: since(5, int64, -1),
              bytesMax: int32,
            }),
          ),
        }),
      ),
      ({ id, name }) => id ?? name,
      'partitions',
      ({ partition }) => partition,
    ),
    forgotten: since(7, array(struct({ ...fetchedTopic, partitions: array(int32) })), []),
    rack: since(11, text, ''),
  }),
  struct({
    pause: int32,
    error: since(7, int16, 0),
    session: since(7, int32, 0),
    topics: array(
      struct({
        ...fetchedTopic,
        partitions: array(
          struct({
            partition: int32,
            error: int16,
            next: int64,
            lastStable: int64,
            first: since(5, int64, -1),
            aborted: nullableArray(struct({ producer: id64, first: int64 })),
            preferredReplica: since(11, int32, -1),
            records,
          }),
        ),
      }),
    ),
  }),
);

export const listOffsets = api(
  2,
  [1, 7],
  6,
  struct({
    replica: int32,
    isolation: since(2, int8, 0),
    topics: distinctPartitions(
      array(
        struct({
          name: text,
          partitions: array(struct({ partition: int32, epoch: since(4, int32, -1), time: int64 })),
        }),
      ),
      ({ name }) => name,
      'partitions',
      ({ partition }) => partition,
    ),
  }),
  struct({
    pause: since(2, int32, noPause),
    topics: array(
      struct({
        name: text,
        partitions: array(
          struct({ partition: int32, error: int16, time: time64, offset: int64, epoch: since(4, int32, -1) }),
        ),
      }),
    ),
  }),
);

export const initProducerId = api(
  22,
  [0, 5],
  2,
  struct({
    transactionalId: nullableText,
    timeout: int32,
    producer: since(3, id64, -1n),
    epoch: since(3, int16, -1),
  }),
  struct({ pause: int32, error: int16, producer: id64, epoch: int16 }),
);

export const deleteRecords = api(
  21,
  [0, 2],
  2,
  struct({
    topics: distinctPartitions(
      array(struct({ name: text, partitions: array(struct({ partition: int32, offset: int64 })) })),
      ({ name }) => name,
      'partitions',
      ({ partition }) => partition,
    ),
    timeout: int32,
  }),
  struct({
    pause: int32,
    topics: array(struct({ name: text, partitions: array(struct({ partition: int32, first: int64, error: int16 })) })),
  }),
);
