// The filter `amqp:sql-filter` of streams, as RabbitMQ 4.2 has it. PURE.

import { isSelected } from './evaluator.ts';
import { createLexer, FilterError } from './lexer.ts';
import { parseExpression } from './parser.ts';
import type { Filter } from './scalars.ts';

/** Returns the filter, or its problem for the client. `now` gives UTC() in milliseconds. The stack allows a `depthMax` of 256. */
export function sqlFilter(
  text: string,
  limits: { readonly bytesMax: number; readonly depthMax: number },
  now: () => number,
): Filter | string {
  const bytes = Buffer.byteLength(text);
  if (bytes > limits.bytesMax)
    return `the SQL filter has ${bytes} bytes; shorten it to ${limits.bytesMax}, or raise selector.bytes.max`;
  try {
    const expression = parseExpression(createLexer(text), limits.depthMax);
    return (sections) => isSelected(expression, sections, now);
  } catch (error) {
    if (error instanceof FilterError) return `invalid SQL filter ${error.message}`;
    throw error;
  }
}
