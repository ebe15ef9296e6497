// Answers about shovels: the fields of RabbitMQ, and then Warren's.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, table, text, time } from './parts.ts';
import { Push } from './pushes.ts';

const { reason, hint, waiting, skipped, state } = Push.entries;

export const Shovel = v.object({
  name: text,
  vhost: text,
  type: v.picklist(['dynamic']),
  node: about(text, 'empty while no process says that it runs the shovel'),
  timestamp: about(text, 'of the last change of `status`, in UTC'),
  state: about(v.picklist(['starting', 'running', 'terminated']), "RabbitMQ's word; `terminated`: paused or blocked"),
  blocked_status: v.picklist(['running', 'blocked']),
  ...{ src_uri: text, src_protocol: text, dest_uri: text, dest_protocol: text },
  ...optional({ src_queue: text, src_exchange: text, src_exchange_key: text, src_address: text, src_vhost: text }),
  ...optional({ dest_queue: text, dest_exchange: text, dest_exchange_key: text, dest_address: text, dest_vhost: text }),
  ...optional({
    component: text,
    value: about(table, 'only for one shovel, where RabbitMQ answers with the parameter'),
  }),
  user: text,
  paused: flag,
  definition: about(table, 'the fields that were given'),
  status: about(
    v.picklist(state.options),
    '`down`: the other broker, or a queue of the destination, refuses or does not answer',
  ),
  ...{ reason, hint, waiting, skipped },
  // The process that runs the shovel tells these. It counts from the moment that the shovel came to it.
  ...optional({
    since: time,
    forwarded: integer,
    pending: about(integer, 'messages on their way'),
    dropped: about(integer, 'messages without a queue, by `dest-unroutable`'),
  }),
});
export type Shovel = Shape<typeof Shovel>;
