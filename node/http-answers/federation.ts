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
  uri: about(text, "The upstream's first URI, without the user, password and query string."),
  node: about(text, 'The node that runs the link. Empty if no node reports running the link.'),
  timestamp: about(text, 'The time when `state` last changed, in UTC.'),
  status: about(
    v.picklist(['starting', 'running', 'error', 'shutdown']),
    "The status in RabbitMQ's terms. `shutdown` means that the link is paused.",
  ),
  ...optional({ error: about(text, 'The same text as `reason`. Present only if `status` is `error`.') }),
  name: about(text, "The federation link's name as it appears in metrics and problem reports (findings)."),
  user: text,
  paused: flag,
  state: status,
  ...{ reason, hint, since, forwarded, pending },
  ...optional({
    dropped: about(
      integer,
      'The number of messages that were dropped because the exchange could not route them to a queue.',
    ),
  }),
});
export type FederationLink = Shape<typeof FederationLink>;
