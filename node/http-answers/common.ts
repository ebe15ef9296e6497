// Answers of many routes: errors, pages of lists, counts with their rates.

import * as v from 'valibot';
import { about, number, optional, type pageFields, type Shape, text, time } from './parts.ts';

export const Problem = v.object({
  error: about(text, 'A machine-readable error type.'),
  ...optional({
    reason: about(text, 'A description of the problem and how to fix it.'),
    detail: about(
      text,
      "Which object was not found. Present when `error` and `reason` contain only RabbitMQ's generic not-found text.",
    ),
  }),
});
export type Problem = Shape<typeof Problem>;

export type Page<Row> = { readonly [Name in keyof typeof pageFields]: number } & { readonly items: readonly Row[] };

export const Details = v.object({
  rate: about(number, 'The rate of change per second.'),
  ...optional({ samples: v.array(v.object({ sample: number, timestamp: time })), avg_rate: number, avg: number }),
});
export type Details = Shape<typeof Details>;

export const Counts = about(
  v.record(text, v.union([number, Details])),
  'Counters and their rates. For example, the rate of `publish` is in `publish_details`. A counter whose value is unknown is omitted.',
);
export type Counts = Shape<typeof Counts>;

export const MissingNode = v.object({
  name: text,
  reason: v.picklist(['unreachable', 'slow', 'older', 'failed', 'tooLarge']),
});
export type MissingNode = Shape<typeof MissingNode>;
