// Messages that make, change and describe topics. PURE.

import { distinct } from '../wire/repeats.ts';
import {
  array,
  boolean,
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
import { api } from './api.ts';

export const createTopics = api(
  19,
  [2, 7],
  5,
  struct({
    topics: array(
      struct({
        name: text,
        partitions: int32,
        replicas: int16,
        assignments: array(struct({ partition: int32, nodes: array(int32) })),
        settings: array(struct({ name: text, value: nullableText })),
      }),
    ),
    timeout: int32,
    isTrial: boolean,
  }),
  struct({
    pause: int32,
    topics: array(
      struct({
        name: text,
        id: since(7, uuid, undefined),
        error: int16,
        message: nullableText,
        partitions: since(5, int32, -1),
        replicas: since(5, int16, -1),
        settings: since(
          5,
          nullableArray(
            struct({ name: text, value: nullableText, isReadOnly: boolean, source: int8, isSecret: boolean }),
          ),
          null,
        ),
      }),
    ),
  }),
);

export const deleteTopics = api(
  20,
  [1, 6],
  4,
  struct({
    topics: since(
      6,
      distinct(array(struct({ name: nullableText, id: uuid })), ({ name, id }) => `${id} ${name}`),
      [],
    ),
    names: until(5, distinct(array(text)), []),
    timeout: int32,
  }),
  struct({
    pause: int32,
    topics: array(
      struct({
        name: nullableText,
        id: since(6, uuid, undefined),
        error: int16,
        message: since(5, nullableText, null),
      }),
    ),
  }),
);

export const createPartitions = api(
  37,
  [0, 3],
  2,
  struct({
    topics: array(struct({ name: text, count: int32, assignments: nullableArray(struct({ nodes: array(int32) })) })),
    timeout: int32,
    isTrial: boolean,
  }),
  struct({ pause: int32, topics: array(struct({ name: text, error: int16, message: nullableText })) }),
);

const setting = {
  name: text,
  value: nullableText,
  isReadOnly: boolean,
  source: since(1, int8, -1),
  isSecret: boolean,
  synonyms: since(1, array(struct({ name: text, value: nullableText, source: int8 })), []),
  kind: since(3, int8, 0),
  documentation: since(3, nullableText, null),
};

export const describeConfigs = api(
  32,
  [1, 4],
  4,
  struct({
    resources: distinct(
      array(struct({ kind: int8, name: text, keys: nullableArray(text) })),
      ({ kind, name }) => `${kind} ${name}`,
    ),
    asksSynonyms: boolean,
    asksDocumentation: since(3, boolean, false),
  }),
  struct({
    pause: int32,
    resources: array(
      struct({ error: int16, message: nullableText, kind: int8, name: text, settings: array(struct(setting)) }),
    ),
  }),
);

const changedResources = struct({
  pause: int32,
  resources: array(struct({ error: int16, message: nullableText, kind: int8, name: text })),
});

export const alterConfigs = api(
  33,
  [0, 2],
  2,
  struct({
    resources: array(struct({ kind: int8, name: text, settings: array(struct({ name: text, value: nullableText })) })),
    isTrial: boolean,
  }),
  changedResources,
);

export const incrementalAlterConfigs = api(
  44,
  [0, 1],
  1,
  struct({
    resources: array(
      struct({
        kind: int8,
        name: text,
        settings: array(struct({ name: text, operation: int8, value: nullableText })),
      }),
    ),
    isTrial: boolean,
  }),
  changedResources,
);

export const describeLogDirs = api(
  35,
  [1, 4],
  2,
  struct({ topics: distinct(nullableArray(struct({ name: text, partitions: array(int32) })), ({ name }) => name) }),
  struct({
    pause: int32,
    error: since(3, int16, 0),
    folders: array(
      struct({
        error: int16,
        folder: text,
        topics: array(
          struct({
            name: text,
            partitions: array(struct({ partition: int32, bytes: int64, lag: int64, isFuture: boolean })),
          }),
        ),
        total: since(4, int64, -1),
        usable: since(4, int64, -1),
      }),
    ),
  }),
);

export const describeAcls = api(
  29,
  [1, 3],
  2,
  struct({
    kind: int8,
    name: nullableText,
    pattern: int8,
    principal: nullableText,
    host: nullableText,
    operation: int8,
    permission: int8,
  }),
  struct({
    pause: int32,
    error: int16,
    message: nullableText,
    resources: array(
      struct({
        kind: int8,
        name: text,
        pattern: int8,
        rules: array(struct({ principal: text, host: text, operation: int8, permission: int8 })),
      }),
    ),
  }),
);
