// Answers of many routes: errors, pages of lists, counts with their rates.

import * as v from 'valibot';
import { about, number, optional, type pageFields, type Shape, text, time } from './parts.ts';

export const Problem = v.object({
  error: about(text, 'the kind of the error, for programs'),
  ...optional({
    reason: about(text, 'what is wrong, and what to do'),
    detail: about(text, 'names the missing thing where `error` and `reason` have the words of RabbitMQ'),
  }),
});
export type Problem = Shape<typeof Problem>;

export type Page<Row> = { readonly [Name in keyof typeof pageFields]: number } & { readonly items: readonly Row[] };

export const Details = v.object({
  rate: about(number, 'change per second'),
  ...optional({ samples: v.array(v.object({ sample: number, timestamp: time })), avg_rate: number, avg: number }),
});
export type Details = Shape<typeof Details>;

export const Counts = about(
  v.record(text, v.union([number, Details])),
  'Each count, such as `publish`, comes with its rate in `publish_details`. A count that is not known is left out.',
);
export type Counts = Shape<typeof Counts>;

export const MissingNode = v.object({
  name: text,
  reason: v.picklist(['unreachable', 'slow', 'older', 'failed', 'tooLarge']),
});
export type MissingNode = Shape<typeof MissingNode>;
