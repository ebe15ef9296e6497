// Messages of consumer groups. PURE.

import { distinct, distinctPartitions } from '../wire/repeats.ts';
import {
  array,
  between,
  boolean,
  bytes,
  int16,
  int32,
  int64,
  nullableArray,
  nullableText,
  since,
  struct,
  text,
  until,
} from '../wire/types.ts';
import { api, never, noPause, operationsUnknown } from './api.ts';

const withInstance = (first: number) => since(first, nullableText, null);

export const joinGroup = api(
  11,
  [0, 9],
  6,
  struct({
    group: text,
    session: int32,
    rebalance: since(1, int32, -1),
    member: text,
    instance: withInstance(5),
    protocolType: text,
    protocols: array(struct({ name: text, metadata: bytes })),
    reason: since(8, nullableText, null),
  }),
  struct({
    pause: since(2, int32, noPause),
    error: int16,
    generation: int32,
    protocolType: since(7, nullableText, null),
    protocol: nullableText,
    leader: text,
    skipsAssignment: since(9, boolean, false),
    member: text,
    members: array(struct({ member: text, instance: withInstance(5), metadata: bytes })),
  }),
);

export const syncGroup = api(
  14,
  [0, 5],
  4,
  struct({
    group: text,
    generation: int32,
    member: text,
    instance: withInstance(3),
    protocolType: since(5, nullableText, null),
    protocol: since(5, nullableText, null),
    assignments: array(struct({ member: text, assignment: bytes })),
  }),
  struct({
    pause: since(1, int32, noPause),
    error: int16,
    protocolType: since(5, nullableText, null),
    protocol: since(5, nullableText, null),
    assignment: bytes,
  }),
);

export const heartbeat = api(
  12,
  [0, 4],
  4,
  struct({ group: text, generation: int32, member: text, instance: withInstance(3) }),
  struct({ pause: since(1, int32, noPause), error: int16 }),
);

export const leaveGroup = api(
  13,
  [0, 5],
  4,
  struct({
    group: text,
    member: until(2, text, ''),
    members: since(
      3,
      array(struct({ member: text, instance: nullableText, reason: since(5, nullableText, null) })),
      [],
    ),
  }),
  struct({
    pause: since(1, int32, noPause),
    error: int16,
    members: since(3, array(struct({ member: text, instance: nullableText, error: int16 })), []),
  }),
);

export const offsetCommit = api(
  8,
  [2, 8],
  8,
  struct({
    group: text,
    generation: int32,
    member: text,
    instance: withInstance(7),
    retention: between(2, 4, int64, -1),
    topics: array(
      struct({
        name: text,
        partitions: array(struct({ partition: int32, offset: int64, epoch: since(6, int32, -1), note: nullableText })),
      }),
    ),
  }),
  struct({
    pause: since(3, int32, noPause),
    topics: array(struct({ name: text, partitions: array(struct({ partition: int32, error: int16 })) })),
  }),
);

const committed = array(
  struct({
    name: text,
    partitions: array(
      struct({ partition: int32, offset: int64, epoch: since(5, int32, -1), note: nullableText, error: int16 }),
    ),
  }),
);
const askedTopics = distinctPartitions(nullableArray(struct({ name: text, partitions: array(int32) })));

export const offsetFetch = api(
  9,
  [1, 8],
  6,
  struct({
    group: until(7, text, ''),
    topics: until(7, askedTopics, null),
    groups: since(
      8,
      distinct(array(struct({ group: text, topics: askedTopics })), ({ group }) => group),
      [],
    ),
    isStable: since(7, boolean, false),
  }),
  struct({
    pause: since(3, int32, noPause),
    topics: until(7, committed, []),
    error: between(2, 7, int16, 0),
    groups: since(8, array(struct({ group: text, topics: committed, error: int16 })), []),
  }),
);

export const describeGroups = api(
  15,
  [0, 5],
  5,
  struct({ groups: distinct(array(text)), asksOperations: since(3, boolean, false) }),
  struct({
    pause: since(1, int32, noPause),
    groups: array(
      struct({
        error: int16,
        group: text,
        phase: text,
        protocolType: text,
        protocol: text,
        members: array(
          struct({
            member: text,
            instance: withInstance(4),
            clientId: text,
            host: text,
            metadata: bytes,
            assignment: bytes,
          }),
        ),
        operations: since(3, int32, operationsUnknown),
      }),
    ),
  }),
);

export const listGroups = api(
  16,
  [0, 5],
  3,
  struct({ phases: since(4, array(text), []), kinds: since(5, array(text), []) }),
  struct({
    pause: since(1, int32, noPause),
    error: int16,
    groups: array(struct({ group: text, protocolType: text, phase: since(4, text, ''), kind: since(5, text, '') })),
  }),
);

export const deleteGroups = api(
  42,
  [0, 2],
  2,
  struct({ groups: distinct(array(text)) }),
  struct({ pause: int32, groups: array(struct({ group: text, error: int16 })) }),
);

export const offsetDelete = api(
  47,
  [0, 0],
  never,
  struct({ group: text, topics: array(struct({ name: text, partitions: array(int32) })) }),
  struct({
    error: int16,
    pause: int32,
    topics: array(struct({ name: text, partitions: array(struct({ partition: int32, error: int16 })) })),
  }),
);
