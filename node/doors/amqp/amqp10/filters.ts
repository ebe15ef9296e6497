// The filter set of a source, in the terms of the broker. Throws for a wrong filter. PURE, without state.

import { invalidField } from '../../../amqp-wire/amqp10-composites.ts';
import type { Arguments, ConsumeRequest } from '../../../broker/api.ts';
import { sectionsOf } from '../../../message/amqp10/from-amqp091.ts';
import { argumentsOf } from '../../../message/amqp10/tables.ts';
import {
  type Entry,
  isTyped,
  numberOf,
  type Sections,
  symbol,
  textOf,
  type Value,
} from '../../../message/amqp10/values.ts';
import { applicationPropertiesFilter, propertiesFilter } from '../../../message/filters/properties.ts';
import { jmsSelector, Subject } from '../../../message/filters/selector.ts';
import { sqlFilter } from '../../../message/filters/sql.ts';
import type { SessionHost } from './hosts.ts';

export interface Filters extends Pick<ConsumeRequest, 'selects' | 'streamFeature'> {
  /** The entries that are in force. The client learns from the answer which ones are not. */
  readonly known: readonly Entry[];
  readonly arguments: Arguments;
  /** The text of the selector of JMS, which `selects` includes; null: none, or a blank one. */
  readonly selector: string | null;
  /** As `Selector.weight`; 0 without one. */
  readonly selectorWeight: number;
  /** The entry of `known` for noLocal. */
  readonly noLocal: Entry | undefined;
}

type Test = ((sections: Sections) => boolean) & { readonly weight?: number };

const [sql, properties, applicationProperties] = [
  'amqp:sql-filter',
  'amqp:properties-filter',
  'amqp:application-properties-filter',
];
const [selector, noLocal] = ['apache.org:selector-filter:string', 'apache.org:no-local-filter:list'];
const descriptors = new Map([
  [0x120, sql],
  [0x173, properties],
  [0x174, applicationProperties],
  [0x468c_0000_0003, noLocal],
  [0x468c_0000_0004, selector],
]);
const argumentNames = new Map([
  ['rabbitmq:stream-offset-spec', 'x-stream-offset'],
  ['rabbitmq:stream-filter', 'x-stream-filter'],
  ['rabbitmq:stream-match-unfiltered', 'x-stream-match-unfiltered'],
]);
const names = new Set([...descriptors.values(), ...argumentNames.keys()]);

/** `consumesQueue`: the source is neither a topic nor a browser's. */
export function readFilters(entries: readonly Entry[], host: SessionHost, consumesQueue: boolean): Filters {
  const [known, table, tests] = [new Map<string, Entry>(), [] as Entry[], [] as Test[]];
  let [text, selectorWeight]: [string | null, number] = [null, 0];
  for (const [key, filter] of entries) {
    if (filter === null) continue;
    const [name, value] = readFilter(key, filter);
    if (known.has(name)) throw invalidField(`the source has more than one filter of type ${name}`);
    const test = testOf(name, value, host, consumesQueue);
    if (typeof test === 'string') throw invalidField(`${name}: ${test}`);
    if (name === selector && test !== null) [text, selectorWeight] = [value as string, test.weight ?? 0];
    if (test !== null) tests.push(test);
    else if (argumentNames.has(name)) table.push([argumentNames.get(name)!, value]);
    else if (name !== selector && name !== noLocal) continue;
    known.set(name, [key, filter]);
  }
  if (known.has(sql) && tests.length > 1)
    throw invalidField(`${sql} cannot be combined with selectors or property filters`);
  const first = [...known.keys()].find((name) => name !== selector && name !== noLocal);
  return {
    streamFeature: first && `the filter ${first}`,
    known: [...known.values()],
    arguments: argumentsOf(table),
    selector: text,
    selectorWeight,
    noLocal: known.get(noLocal),
    selects: tests.length === 0 ? undefined : allOf(tests),
  };
}

/** Returns the filter set of a stored subscription. */
export function filtersOf(stored: { readonly selector: string | null; readonly noLocal: boolean }): Entry[] {
  const entry = (key: string, name: string, value: Value): Entry => [
    symbol(key),
    { type: 'described', descriptor: symbol(name), value },
  ];
  return [
    ...(stored.selector === null ? [] : [entry('jms-selector', selector, stored.selector)]),
    ...(stored.noLocal ? [entry('no-local', noLocal, [])] : []),
  ];
}

/** Returns the name and the value of a filter. RabbitMQ's client for JavaScript names its filters only by their keys. */
function readFilter(key: Value, filter: Value): [name: string, value: Value] {
  const byKey = textOf(key) ?? '';
  if (!isTyped(filter) || filter.type !== 'described') return [byKey, filter];
  const name = textOf(filter.descriptor) ?? descriptors.get(numberOf(filter.descriptor) ?? 0) ?? '';
  return [names.has(name) ? name : byKey, filter.value];
}

const allOf =
  (tests: readonly Test[]): Filters['selects'] =>
  (message) => {
    const sections = sectionsOf(message);
    return tests.every((test) => test(sections));
  };

/** A string is the problem; null: the filter has no expression. */
function testOf(name: string, value: Value, host: SessionHost, consumesQueue: boolean): Test | string | null {
  if (name === properties) return propertiesFilter(value);
  if (name === applicationProperties) return applicationPropertiesFilter(value);
  if (name !== sql && name !== selector) return null;
  if (typeof value !== 'string') return 'the filter value must be a string';
  if (name === sql) return sqlFilter(value, host.options.selectorLimits, () => host.wall());
  if (value.trim() === '') return null;
  const { selectorLimits: limits, queueSelectorBytesMax: bytesMax } = host.options;
  const compiled = jmsSelector(
    value,
    consumesQueue ? { ...limits, bytesMax, setting: 'selector.queue.bytes.max' } : limits,
  );
  if (typeof compiled === 'string') return compiled;
  return Object.assign((sections: Sections) => compiled.selects(new Subject(sections)), { weight: compiled.weight });
}
