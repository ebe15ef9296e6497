// Answers about shovels: the fields of RabbitMQ, and then Warren's.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, table, text, time } from './parts.ts';
import { Push } from './pushes.ts';

const { reason, hint, waiting, skipped, state } = Push.entries;

export const Shovel = v.object({
  name: text,
  vhost: text,
  type: v.picklist(['dynamic']),
  node: about(text, 'The node that runs the shovel. Empty if no node reports that it is running the shovel.'),
  timestamp: about(text, 'The time when `status` last changed, in UTC.'),
  state: about(
    v.picklist(['starting', 'running', 'terminated']),
    "The state in RabbitMQ's terms. `terminated` means that the shovel is paused or blocked.",
  ),
  blocked_status: v.picklist(['running', 'blocked']),
  ...{ src_uri: text, src_protocol: text, dest_uri: text, dest_protocol: text },
  ...optional({ src_queue: text, src_exchange: text, src_exchange_key: text, src_address: text, src_vhost: text }),
  ...optional({ dest_queue: text, dest_exchange: text, dest_exchange_key: text, dest_address: text, dest_vhost: text }),
  ...optional({
    component: text,
    value: about(
      table,
      "The shovel's definition, in the format of a RabbitMQ runtime parameter. Present only when a single shovel is requested.",
    ),
  }),
  user: text,
  paused: flag,
  definition: about(table, "The shovel's definition, with only the fields that were set explicitly."),
  status: about(
    v.picklist(state.options),
    'The detailed status. `down` means that the remote broker or a destination queue is rejecting requests or is not responding.',
  ),
  ...{ reason, hint, waiting, skipped },
  // The process that runs the shovel tells these. It counts from the moment that the shovel came to it.
  ...optional({
    since: time,
    forwarded: integer,
    pending: about(integer, 'The number of messages in transit.'),
    dropped: about(integer, 'The number of unroutable messages that were dropped because of `dest-unroutable`.'),
  }),
});
export type Shovel = Shape<typeof Shovel>;
