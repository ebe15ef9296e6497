// The filters `amqp:properties-filter` and `amqp:application-properties-filter` of streams, as RabbitMQ 4.2 has them. PURE.
//
// A filter is a map, and selects a message if every entry matches. A filter keeps no reference to the bytes of its frame.

import { entriesOf, propertyNames, textOf, typeOf, type Value } from '../amqp10/values.ts';
import { type Filter, isBytes, isEqual, pickScalars, type Scalar, scalarOf } from './scalars.ts';

const entriesMax = 16;
const idTypes = ['string', 'ulong', 'uuid', 'binary'];
/** All other properties are strings. */
const propertyTypes: Partial<Record<(typeof propertyNames)[number], readonly string[]>> = {
  'message-id': idTypes,
  'user-id': ['binary'],
  'correlation-id': idTypes,
  'content-type': ['symbol'],
  'content-encoding': ['symbol'],
  'absolute-expiry-time': ['timestamp'],
  'creation-time': ['timestamp'],
  'group-sequence': ['uint'],
};

type Test = (value: Scalar) => boolean;

/** Returns the filter, or its problem for the client. */
export function propertiesFilter(wanted: Value): Filter | string {
  const tests = compileTests(wanted, (key, value) => {
    const name = propertyNames.find((known) => typeOf(key) === 'symbol' && known === textOf(key));
    if (name === undefined) return `the key must be one of the symbols ${propertyNames.join(', ')}`;
    const types = propertyTypes[name] ?? ['string'];
    return types.includes(typeOf(value)) ? undefined : `${name} must be ${types.join(' or ')}, not ${typeOf(value)}`;
  });
  if (typeof tests === 'string') return `invalid properties filter: ${tests}`;
  const indexes = tests.map(({ name }) => (propertyNames as readonly string[]).indexOf(name));
  return ({ properties }) => tests.every(({ test }, at) => test(scalarOf(properties[indexes[at]!])));
}

/** Returns the filter, or its problem for the client. */
export function applicationPropertiesFilter(wanted: Value): Filter | string {
  const tests = compileTests(wanted, (key) =>
    typeof key === 'string' ? undefined : `the key must be a string, not ${typeOf(key)}`,
  );
  if (typeof tests === 'string') return `invalid application-properties filter: ${tests}`;
  const names = new Set(tests.map(({ name }) => name));
  return ({ applicationProperties }) => {
    const picked = pickScalars(applicationProperties, names);
    return tests.every(({ name, test }) => picked.has(name) && test(picked.get(name)));
  };
}

function compileTests(wanted: Value, findProblem: (key: Value, value: Value) => string | undefined) {
  const entries = entriesOf(wanted) ?? [];
  if (entries.length === 0 || entries.length > entriesMax)
    return `send a map with 1 to ${entriesMax} entries as the filter value`;
  const tests: { name: string; test: Test }[] = [];
  for (const [key, value] of entries) {
    const test = findProblem(key, value) ?? compileTest(value);
    if (typeof test === 'string') return `in entry ${tests.length + 1}, ${test}`;
    tests.push({ name: textOf(key)!, test });
  }
  return tests;
}

function compileTest(wanted: Value): Test | string {
  if (wanted === null) return () => true;
  if (typeof wanted !== 'string' || !wanted.startsWith('&')) {
    const scalar = scalarOf(wanted);
    const copy = isBytes(scalar) ? Buffer.from(scalar) : scalar;
    return (value) => value !== undefined && isEqual(value, copy);
  }
  if (wanted.startsWith('&&')) return compileTest(Buffer.from(wanted.slice(1)));
  const affix = Buffer.from(wanted.slice(3));
  if (wanted.startsWith('&p:')) return (value) => isBytes(value) && affix.equals(value.subarray(0, affix.length));
  if (wanted.startsWith('&s:'))
    return (value) => isBytes(value) && affix.equals(value.subarray(value.length - affix.length));
  return "the modifier is unknown; start the value with '&p:' (prefix), '&s:' (suffix) or '&&' (a literal &)";
}
