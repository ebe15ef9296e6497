// Readers that want only some records: those whose publisher has set the header `x-stream-filter-value` to one of their values.
//
// RabbitMQ skips whole chunks by a Bloom filter, and its clients must check each record again. Here every record is checked.

import type { Arguments, ArgumentValue, MessageView } from '../../../cluster/index.ts';
import { ByteReader } from '../../message/bytes.ts';
import { asAmqp, isForeign } from '../../message/foreign.ts';
import { PropertyScan } from '../../message/properties.ts';
import { FieldPicker, isList } from '../../message/table.ts';

export const filterArgument = 'x-stream-filter';
export const unfilteredArgument = 'x-stream-match-unfiltered';
const valueHeader = 'x-stream-filter-value';

export interface StreamFilter {
  readonly values: ReadonlySet<ArgumentValue>;
  /** The reader also gets records without a value, or with an empty one. */
  readonly matchesUnfiltered: boolean;
}

/** Returns null without a filter, and the problem of an invalid one. */
export function readFilter(table: Arguments): StreamFilter | null | string {
  const { [filterArgument]: filter, [unfilteredArgument]: matchesUnfiltered = false } = table;
  if (typeof matchesUnfiltered !== 'boolean') return `'${unfilteredArgument}' must be true or false`;
  if (filter === undefined) return null;
  const values = isList(filter) ? filter : [filter];
  if (values.length === 0 || values.some((value) => typeof value !== 'string'))
    return `'${filterArgument}' must be a string or a list of strings`;
  return { values: new Set(values), matchesUnfiltered };
}

const scan = new PropertyScan();
const picker = new FieldPicker([valueHeader]);

export function passes({ values, matchesUnfiltered }: StreamFilter, message: MessageView): boolean {
  const { payload, propertiesStart, bodyStart } = message;
  const converted = isForeign(message) ? asAmqp(payload.subarray(propertiesStart, bodyStart)) : null;
  const isValid =
    converted === null ? scan.scan(payload, propertiesStart, bodyStart) : scan.scan(converted, 0, converted.length);
  if (
    !isValid ||
    scan.headersStart < 0 ||
    !picker.pick(new ByteReader(converted ?? payload, scan.headersStart, scan.headersEnd))
  )
    return matchesUnfiltered;
  const value = picker.values[valueHeader];
  return typeof value === 'string' ? values.has(value) || (value === '' && matchesUnfiltered) : matchesUnfiltered;
}
