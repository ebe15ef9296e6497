// Answers about the links of federation: the fields of RabbitMQ, and then Warren's.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, text } from './parts.ts';
import { Shovel } from './shovels.ts';

const { reason, hint, status, since, forwarded, pending } = Shovel.entries;

export const FederationLink = v.object({
  id: text,
  vhost: text,
  type: v.picklist(['queue', 'exchange']),
  ...optional({ queue: text, upstream_queue: text, exchange: text, upstream_exchange: text }),
  upstream: text,
  uri: about(text, "the upstream's first one, without user, password and query"),
  node: about(text, 'empty while no process says that it runs the link'),
  timestamp: about(text, 'of the last change of `state`, in UTC'),
  status: about(v.picklist(['starting', 'running', 'error', 'shutdown']), "RabbitMQ's word; `shutdown`: paused"),
  ...optional({ error: about(text, 'the `reason` of the status `error`') }),
  name: about(text, 'as in findings and metrics'),
  user: text,
  paused: flag,
  state: status,
  ...{ reason, hint, since, forwarded, pending },
  ...optional({ dropped: about(integer, 'messages for which the exchange had no queue') }),
});
export type FederationLink = Shape<typeof FederationLink>;
