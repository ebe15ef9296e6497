// Messages that move the replicas and the leaders of partitions. PURE.

import { distinctPartitions } from '../wire/repeats.ts';
import { array, boolean, int8, int16, int32, nullableArray, nullableText, since, struct, text } from '../wire/types.ts';
import { api } from './api.ts';

const askedTopics = distinctPartitions(
  nullableArray(struct({ name: text, partitions: array(int32) })),
  ({ name }) => name,
  'partitions',
  (index) => index,
);
const outcomes = array(
  struct({ name: text, partitions: array(struct({ partition: int32, error: int16, message: nullableText })) }),
);

export const electLeaders = api(
  43,
  [0, 2],
  2,
  struct({ kind: since(1, int8, 0), topics: askedTopics, timeout: int32 }),
  struct({ pause: int32, error: since(1, int16, 0), topics: outcomes }),
);

export const alterPartitionReassignments = api(
  45,
  [0, 1],
  0,
  struct({
    timeout: int32,
    mayChangeCount: since(1, boolean, true),
    topics: array(
      struct({ name: text, partitions: array(struct({ partition: int32, replicas: nullableArray(int32) })) }),
    ),
  }),
  struct({
    pause: int32,
    mayChangeCount: since(1, boolean, true),
    error: int16,
    message: nullableText,
    topics: outcomes,
  }),
);

const moving = struct({ partition: int32, replicas: array(int32), adding: array(int32), removing: array(int32) });

export const listPartitionReassignments = api(
  46,
  [0, 0],
  0,
  struct({ timeout: int32, topics: askedTopics }),
  struct({
    pause: int32,
    error: int16,
    message: nullableText,
    topics: array(struct({ name: text, partitions: array(moving) })),
  }),
);
