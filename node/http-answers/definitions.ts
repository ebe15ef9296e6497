// Definitions: what an export has, and what an import takes. Items name only what no import can do without.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, table, text, texts } from './parts.ts';

const vhost = v.optional(about(text, 'The virtual host. Omitted when a single virtual host is exported.'));
const ignored = v.pipe(v.unknown(), v.description('Accepted for compatibility with RabbitMQ. It has no effect.'));
const limits = v.record(text, integer);
const accounts = v.optional(
  about(
    table,
    "Present only on an SQS queue and on the parameter that stores its SQS attributes. Maps the account IDs in the ARNs of the queue and its dead-letter queue to virtual host names. A null value means the queue's own virtual host.",
  ),
);

/** The items of each section. Imports take the names of fields from here, to find misspelt ones. */
const item = {
  vhosts: v.object({
    name: text,
    ...optional({ description: text, tags: texts, metadata: table, limits, tracing: ignored }),
    ...optional({ default_queue_type: text, defaultqueuetype: text }),
  }),
  users: v.object({
    name: text,
    ...optional({ password: text, password_hash: text, hashing_algorithm: text }),
    tags: texts,
    limits: v.optional(limits),
  }),
  permissions: v.object({ user: text, vhost, configure: text, write: text, read: text }),
  topic_permissions: v.object({ user: text, vhost, exchange: text, write: text, read: text }),
  policies: v.object({
    ...{ name: text, vhost, pattern: text, 'apply-to': v.optional(text), definition: table },
    priority: v.optional(integer),
  }),
  parameters: v.object({
    name: text,
    vhost,
    component: text,
    value: v.unknown(),
    inactive: v.optional(
      about(
        flag,
        'True if this parameter defines a push (an HTTP delivery job) that cannot run, because its stored definition is unreadable or its user was deleted. An import skips such a parameter.',
      ),
    ),
    accounts,
  }),
  global_parameters: v.object({ name: text, value: v.unknown() }),
  topics: v.object({
    ...{ name: text, vhost },
    ...optional({ settings: table, defaults: table, partitions: integer, 'binding-keys': texts, arguments: table }),
    streams: v.optional(v.array(v.object({ name: text, arguments: v.optional(table) }))),
  }),
  exchanges: v.object({
    ...{ name: text, vhost },
    ...optional({ type: text, durable: flag, auto_delete: flag, internal: flag, arguments: table, policy: ignored }),
  }),
  queues: v.object({
    ...{ name: text, vhost },
    ...optional({ type: text, durable: flag, auto_delete: flag, exclusive: flag, arguments: table, policy: ignored }),
    accounts,
  }),
  bindings: v.object({
    ...{ source: text, vhost, destination: text, destination_type: v.picklist(['queue', 'exchange']) },
    ...optional({ routing_key: text, arguments: table, properties_key: ignored, routes_only: flag, unbound: flag }),
  }),
};

const sections = Object.fromEntries(Object.entries(item).map(([name, one]) => [name, v.array(one)])) as {
  [Name in keyof typeof item]: v.ArraySchema<(typeof item)[Name], undefined>;
};

/** A generated client would add empty lists and objects for the fields that a topic does not have, and these have a meaning. So it gets no fields. */
const topics = v.pipe(
  sections.topics,
  v.metadata({
    items: { type: 'object', additionalProperties: true, description: 'A topic, in the same format as in an export.' },
  }),
);

export const Definitions = v.object(
  optional({ rabbitmq_version: text, product_name: text, product_version: text, ...sections, topics }),
);
export type Definitions = Shape<typeof Definitions>;

export const Imported = v.object({
  imported: about(v.record(text, integer), 'The number of imported items in each section.'),
  skipped: about(texts, 'The items that were skipped, with the reasons.'),
  warnings: v.optional(
    about(
      texts,
      'Warnings. For example, an imported push or shovel cannot run in this cluster, or a shovel specifies no user and Warren chose one for it.',
    ),
  ),
});
export type Imported = Shape<typeof Imported>;

export const ImportCheck = v.object({
  imported: about(v.record(text, integer), 'The number of items in each section that would be imported.'),
  invalid: about(texts, 'Problems that always make the import fail.'),
  unsupported: about(texts, 'Problems that make the import fail unless `?skip=unsupported` is set.'),
  skipped: about(texts, 'The items that would be skipped, with the reasons.'),
  warnings: texts,
  is_complete: about(v.boolean(), 'False if Warren found too many problems and did not check the rest of the file.'),
});
export type ImportCheck = Shape<typeof ImportCheck>;
