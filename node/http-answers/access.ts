// Answers about users, virtual hosts, permissions, limits, policies, parameters, and who changed them.

import * as v from 'valibot';
import { about, flag, integer, isoTime, optional, type Shape, table, text, texts } from './parts.ts';

const limits = v.record(text, integer);

export const User = v.object({ name: text, password_hash: text, hashing_algorithm: text, tags: texts, limits });
export type User = Shape<typeof User>;

export const Whoami = v.object({ name: text, tags: texts, is_internal_user: flag });
export type Whoami = Shape<typeof Whoami>;

export const AccessKey = v.object({ id: text });
export type AccessKey = Shape<typeof AccessKey>;

export const CreatedAccessKey = v.object({ id: text, secret: text });
export type CreatedAccessKey = Shape<typeof CreatedAccessKey>;

export const Permission = v.object({ user: text, vhost: text, configure: text, write: text, read: text });
export type Permission = Shape<typeof Permission>;

export const TopicPermission = v.object({ user: text, vhost: text, exchange: text, write: text, read: text });
export type TopicPermission = Shape<typeof TopicPermission>;

export const LimitsOfUser = v.object({ user: text, value: limits });
export type LimitsOfUser = Shape<typeof LimitsOfUser>;

export const LimitsOfVhost = v.object({ vhost: text, value: limits });
export type LimitsOfVhost = Shape<typeof LimitsOfVhost>;

export const Vhost = v.object({
  name: text,
  description: text,
  tags: texts,
  default_queue_type: about(text, 'The default queue type, or the string `undefined` if none is set.'),
  metadata: v.object({ description: text, tags: texts, default_queue_type: v.optional(text) }),
  tracing: flag,
  cluster_state: about(v.record(text, text), 'The state of each node: `running` or `nodedown`.'),
});
export type Vhost = Shape<typeof Vhost>;

export const Policy = v.object({
  vhost: text,
  name: text,
  pattern: text,
  'apply-to': text,
  definition: table,
  priority: integer,
});
export type Policy = Shape<typeof Policy>;

export const Parameter = v.object({ vhost: text, component: text, name: text, value: v.unknown() });
export type Parameter = Shape<typeof Parameter>;

export const GlobalParameter = v.object({ name: text, value: v.unknown() });
export type GlobalParameter = Shape<typeof GlobalParameter>;

const deed = { time: isoTime, event: text, user: text, remote_address: text };

export const Change = v.object({ ...deed, details: table });
export type Change = Shape<typeof Change>;

export const AuditEntry = v.object({
  ...deed,
  node: text,
  result: about(text, '`ok`, or the reason why the action was rejected.'),
  ...optional({ vhost: text, object: text, details: table }),
});
export type AuditEntry = Shape<typeof AuditEntry>;

export const AuditLog = v.object({
  items: v.array(AuditEntry),
  missing_nodes: about(v.array(integer), 'The numeric IDs of the nodes that did not respond.'),
});
export type AuditLog = Shape<typeof AuditLog>;

export const LoginAttempts = v.object({
  protocol: text,
  auth_attempts: integer,
  auth_attempts_failed: integer,
  auth_attempts_succeeded: integer,
});
export type LoginAttempts = Shape<typeof LoginAttempts>;
