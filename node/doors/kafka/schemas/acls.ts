// Messages that change ACLs. PURE.

import { array, int8, int16, int32, nullableText, struct, text } from '../wire/types.ts';
import { api } from './api.ts';

const outcome = { errorCode: int16, errorMessage: nullableText };
const resource = { resourceType: int8, resourceName: text };
const rule = { principal: text, host: text, operation: int8, permissionType: int8 };

export const aclFilter = struct({
  resourceTypeFilter: int8,
  resourceNameFilter: nullableText,
  patternTypeFilter: int8,
  principalFilter: nullableText,
  hostFilter: nullableText,
  operation: int8,
  permissionType: int8,
});

export const createAcls = api(
  30,
  [1, 3],
  2,
  struct({ creations: array(struct({ ...resource, resourcePatternType: int8, ...rule })) }),
  struct({ throttleTimeMs: int32, results: array(struct(outcome)) }),
);

export const deleteAcls = api(
  31,
  [1, 3],
  2,
  struct({ filters: array(aclFilter) }),
  struct({
    throttleTimeMs: int32,
    filterResults: array(
      struct({ ...outcome, matchingAcls: array(struct({ ...outcome, ...resource, patternType: int8, ...rule })) }),
    ),
  }),
);
