// Messages that change ACLs. PURE.

import { array, int8, int16, int32, nullableText, struct, text } from '../wire/types.ts';
import { api } from './api.ts';

const outcome = { error: int16, message: nullableText };
const acl = { kind: int8, name: text, pattern: int8, principal: text, host: text, operation: int8, permission: int8 };

export const createAcls = api(
  30,
  [1, 3],
  2,
  struct({ acls: array(struct(acl)) }),
  struct({ pause: int32, results: array(struct(outcome)) }),
);

export const deleteAcls = api(
  31,
  [1, 3],
  2,
  struct({ filters: array(struct({ ...acl, name: nullableText, principal: nullableText, host: nullableText })) }),
  struct({ pause: int32, results: array(struct({ ...outcome, deleted: array(struct({ ...outcome, ...acl })) })) }),
);
