// Answers about pushes.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, table, text, time } from './parts.ts';

export const Push = v.object({
  name: text,
  vhost: text,
  queue: about(text, 'The queue or stream that the push reads from.'),
  stream: flag,
  url: about(
    text,
    'The target URL without its query string. Users without the tag `policymaker` see only the scheme, host and port.',
  ),
  user: text,
  paused: flag,
  definition: about(table, 'The fields that were set in the definition. Secrets are replaced with a placeholder.'),
  state: about(
    v.picklist(['starting', 'running', 'paused', 'down', 'blocked', 'unknown']),
    'The state of the push. `down` means that the target is not accepting messages. `blocked` means that a problem in the cluster prevents delivery. `unknown` means that no node reports that it is running the push.',
  ),
  reason: about(v.nullable(text), 'The reason why no messages are being delivered, or null.'),
  hint: about(v.nullable(text), 'The suggested action, or null.'),
  waiting: about(
    v.nullable(integer),
    'The number of messages waiting in the source queue, or the lag in the source stream. Null means unknown.',
  ),
  // The process that runs the push tells these. It counts from the moment that the push came to it.
  ...optional({
    node: text,
    since: time,
    delivered: integer,
    failed: about(integer, 'The number of failed delivery attempts.'),
    failed_in_row: about(integer, 'The number of failures since the target last accepted a message.'),
    skipped: about(
      integer,
      'The number of records that the source stream deleted because of its retention limits before they could be sent.',
    ),
    in_flight: about(integer, 'The number of HTTP requests that the target has not answered yet.'),
    last_answer: v.object({
      at: time,
      status: about(v.nullable(integer), 'The HTTP status. Null means that there was no response.'),
      text,
    }),
  }),
});
export type Push = Shape<typeof Push>;
