// Answers about pushes.

import * as v from 'valibot';
import { about, flag, integer, optional, type Shape, table, text, time } from './parts.ts';

export const Push = v.object({
  name: text,
  vhost: text,
  queue: about(text, 'the queue or stream'),
  stream: flag,
  url: about(text, 'without its query; without the tag `policymaker` only the origin'),
  user: text,
  paused: flag,
  definition: about(table, 'the fields that were given, with a placeholder for each secret'),
  state: about(
    v.picklist(['starting', 'running', 'paused', 'down', 'blocked', 'unknown']),
    '`down`: the target takes nothing; `blocked`: the cause is in the cluster; `unknown`: no process says that it runs the push',
  ),
  reason: about(v.nullable(text), 'why nothing moves'),
  hint: about(v.nullable(text), 'what to do about it'),
  waiting: about(v.nullable(integer), 'messages in the queue, or the lag in the stream; null: unknown'),
  // The process that runs the push tells these. It counts from the moment that the push came to it.
  ...optional({
    node: text,
    since: time,
    delivered: integer,
    failed: about(integer, 'tries of messages that have failed'),
    failed_in_row: about(integer, 'failures since the target last took a message'),
    skipped: about(integer, 'records that retention removed before their turn'),
    in_flight: about(integer, 'requests without an answer yet'),
    last_answer: v.object({ at: time, status: about(v.nullable(integer), 'null: there was no answer'), text }),
  }),
});
export type Push = Shape<typeof Push>;
