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
import { aclFilter } from './acls.ts';
import { api } from './api.ts';

export const createTopics = api(
  19,
  [2, 7],
  5,
  struct({
    topics: array(
      struct({
        name: text,
        numPartitions: int32,
        replicationFactor: int16,
        assignments: array(struct({ partitionIndex: int32, brokerIds: array(int32) })),
        configs: array(struct({ name: text, value: nullableText })),
      }),
    ),
    timeoutMs: int32,
    validateOnly: boolean,
  }),
  struct({
    throttleTimeMs: int32,
    topics: array(
      struct({
        name: text,
        topicId: since(7, uuid, undefined),
        errorCode: int16,
        errorMessage: nullableText,
        numPartitions: since(5, int32, -1),
        replicationFactor: since(5, int16, -1),
        configs: since(
          5,
          nullableArray(
            struct({ name: text, value: nullableText, readOnly: boolean, configSource: int8, isSensitive: boolean }),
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
      distinct(array(struct({ name: nullableText, topicId: uuid })), ({ name, topicId }) => `${topicId} ${name}`),
      [],
    ),
    topicNames: until(5, distinct(array(text)), []),
    timeoutMs: int32,
  }),
  struct({
    throttleTimeMs: int32,
    responses: array(
      struct({
        name: nullableText,
        topicId: since(6, uuid, undefined),
        errorCode: int16,
        errorMessage: since(5, nullableText, null),
      }),
    ),
  }),
);

export const createPartitions = api(
  37,
  [0, 3],
  2,
  struct({
    topics: array(
      struct({ name: text, count: int32, assignments: nullableArray(struct({ brokerIds: array(int32) })) }),
    ),
    timeoutMs: int32,
    validateOnly: boolean,
  }),
  struct({
    throttleTimeMs: int32,
    results: array(struct({ name: text, errorCode: int16, errorMessage: nullableText })),
  }),
);

const setting = {
  name: text,
  value: nullableText,
  readOnly: boolean,
  configSource: since(1, int8, -1),
  isSensitive: boolean,
  synonyms: since(1, array(struct({ name: text, value: nullableText, source: int8 })), []),
  configType: since(3, int8, 0),
  documentation: since(3, nullableText, null),
};

export const describeConfigs = api(
  32,
  [1, 4],
  4,
  struct({
    resources: distinct(
      array(struct({ resourceType: int8, resourceName: text, configurationKeys: nullableArray(text) })),
      ({ resourceType, resourceName }) => `${resourceType} ${resourceName}`,
    ),
    includeSynonyms: boolean,
    includeDocumentation: since(3, boolean, false),
  }),
  struct({
    throttleTimeMs: int32,
    results: array(
      struct({
        errorCode: int16,
        errorMessage: nullableText,
        resourceType: int8,
        resourceName: text,
        configs: array(struct(setting)),
      }),
    ),
  }),
);

const changedResources = struct({
  throttleTimeMs: int32,
  responses: array(struct({ errorCode: int16, errorMessage: nullableText, resourceType: int8, resourceName: text })),
});

export const alterConfigs = api(
  33,
  [0, 2],
  2,
  struct({
    resources: array(
      struct({ resourceType: int8, resourceName: text, configs: array(struct({ name: text, value: nullableText })) }),
    ),
    validateOnly: boolean,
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
        resourceType: int8,
        resourceName: text,
        configs: array(struct({ name: text, configOperation: int8, value: nullableText })),
      }),
    ),
    validateOnly: boolean,
  }),
  changedResources,
);

export const describeLogDirs = api(
  35,
  [1, 4],
  2,
  struct({ topics: distinct(nullableArray(struct({ topic: text, partitions: array(int32) })), ({ topic }) => topic) }),
  struct({
    throttleTimeMs: int32,
    errorCode: since(3, int16, 0),
    results: array(
      struct({
        errorCode: int16,
        logDir: text,
        topics: array(
          struct({
            name: text,
            partitions: array(
              struct({ partitionIndex: int32, partitionSize: int64, offsetLag: int64, isFutureKey: boolean }),
            ),
          }),
        ),
        totalBytes: since(4, int64, -1),
        usableBytes: since(4, int64, -1),
      }),
    ),
  }),
);

export const describeAcls = api(
  29,
  [1, 3],
  2,
  aclFilter,
  struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableText,
    resources: array(
      struct({
        resourceType: int8,
        resourceName: text,
        patternType: int8,
        acls: array(struct({ principal: text, host: text, operation: int8, permissionType: int8 })),
      }),
    ),
  }),
);
