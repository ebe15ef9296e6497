// The filters of streams: what they select, what they refuse, and which sections they read.

import { describe, expect, it } from 'vitest';
import {
  type Entry,
  map,
  type Sections,
  symbol,
  symbolMap,
  timestamp,
  uint,
  ulong,
  type Value,
} from '../../../../node/message/amqp10/values.ts';
import { applicationPropertiesFilter, propertiesFilter } from '../../../../node/message/filters/properties.ts';
import type { Filter } from '../../../../node/message/filters/scalars.ts';
import { sqlFilter } from '../../../../node/message/filters/sql.ts';
import { fc } from '../../../support/fast-check.ts';

// biome-ignore format: a table
const message: Sections = {
  durable: true, priority: -1, ttl: -1, annotations: [],
  properties: [ulong(7), null, null, 'order.new', null, null, symbol('text/plain'), null, null, timestamp(900)],
  applicationProperties: [
    ['n', uint(7)], ['n', uint(8)], ['half', { type: 'float', value: 0.5 }], ['big', { type: 'long', value: 2n ** 53n + 1n }],
    ['s', 'aé😀'], ['yes', true], ['a [b]', "&'%"], ['nothing', null], ['odd', { type: 'double', value: Number.NaN }],
    ['raw', Buffer.of(0x61, 0xff)], ['line', 'ab\n'], ['lines', 'a\nb'],
  ],
};
const sql = (text: string) => sqlFilter(text, { bytesMax: 4096, depthMax: 64 }, () => 1000);
const run = (filter: Filter | string, sections = message) => (typeof filter === 'string' ? filter : filter(sections));
const repeat = (text: string, count: number, sign: string) => Array(count).fill(text).join(sign);

describe('an SQL filter', () => {
  // biome-ignore format: a table
  const truths = {
    true: [
      'yes', 'n = 7.0', 'n != 8', "n <> '7'", 'n <= 7 AND n >= 7', 'half = 5.0E-1', 'big > 9007199254740992.0', 'big * big % 2 = 1',
      '1 + 2 * 3 = n', '10 - 2 - 1 = +n', 'n / 2 = 3.5', '-n % 2 = -1', 'half * 4 + 1 - half = 2.5', 'TRUE OR TRUE AND FALSE', 'NOT n = 8',
      'x OR yes', "'😀' > '\uffee'", 'raw = 0x61FF', "0x61 = 'a'", "[a [[b]]] = '&''%'", `"""" = '"'`, 'n IN (x, 3 + 4)', 'n NOT IN (x)',
      'nothing IS NULL', 'odd IS NULL', 'p.group_id IS NULL', 'n IS NOT NULL', 'h.priority = 4', 'a.n = application_properties.n',
      'properties.message_id = 7', "p.content_type = 'text/plain'", 'UTC() - p.creation_time = 100', "s LIKE '___'", "raw LIKE 'a%'",
      "'%!' LIKE '!%!!' ESCAPE '!'", "line LIKE 'a_'", "lines LIKE 'a%'", '\tn\n=\r7 ',
    ],
    false: [
      'n < 7', 'n > 7', "n = '7'", "n < 's'", 'yes >= yes', 'yes = 1', 'x AND FALSE', 'NOT FALSE AND FALSE', 'n IN (1, 2)',
      "s NOT LIKE 'a%'", "s LIKE 'A%'", "'a' LIKE 'a%a'", "'a' LIKE '!_' ESCAPE '!'", "lines LIKE '%a%'",
    ],
    unknown: [
      'n', 'N = 7', 'x = x', 'x <> 1', 'x AND yes', 'x OR FALSE', 'x IN (1)', "n LIKE '%'", "raw LIKE 'a_'", 'n / 0 = 1', 'n % 0 = 1',
      'half % 2 = 1', 's + s = s', '-s = 1', '1.0E308 * 10 > 1',
    ],
  };
  for (const [truth, texts] of Object.entries(truths))
    it.each(texts)(`evaluates %j to ${truth}`, (text) => {
      expect([run(sql(text)), run(sql(`NOT (${text})`))]).toEqual([truth === 'true', truth === 'false']);
    });

  it.each([
    ['', '1: expected a field'],
    ['a and b', '3: write AND'],
    ['date = 1', '1: DATE is not supported'],
    ['n BETWEEN 1 AND 2', '3: expected an operator'],
    ['n = NULL', '5: write IS NULL'],
    ['n + 1 IS NULL', '1: expected only a field'],
    ['n NOT 1', '7: expected IN or LIKE'],
    ['(n', "3: expected ')'"],
    ["s = 'a", '5: this quote is not closed'],
    ['é', '1: unexpected "é"'],
    ['[\n]', '1: remove the control'],
    ['h.ttl', '1: unknown field'],
    ['p.colour', '1: unknown property'],
    ['1.0E999', '1: use a number below'],
    ['s LIKE s', '8: expected a string'],
    ["s LIKE '\n'", '8: remove the control'],
    ["s LIKE '!' ESCAPE '!'", '8: the pattern ends'],
    ["s LIKE '' ESCAPE ''", '8: the ESCAPE value of this pattern'],
  ])('refuses %j at character %s', (text, problem) => expect(sql(text)).toContain(`at character ${problem}`));

  it.each<[number, string, (count: number) => string]>([
    [4096, 'selector.bytes.max', (count) => "s < 'é'".padEnd(count - 1)],
    [64, 'selector.depth.max', (count) => `(yes) AND ${'('.repeat(count)}yes${')'.repeat(count)}`],
    [64, 'levels', (count) => `${'NOT '.repeat(count)}yes`],
    [128, 'arithmetic operators', (count) => `${repeat('big', count + 1, '*')} > 0`],
    [512, 'field references', (count) => repeat('yes', count, ' OR ')],
    [8, 'searches', (count) => repeat("s LIKE '%é%'", count, ' AND ')],
    [256, 'substring searches in LIKE patterns', (count) => `s NOT LIKE '%${'_'.repeat(count)}%'`],
  ])('has a limit of %i: %s', (max, problem, write) => {
    expect(run(sql(write(max)))).toBe(true);
    expect(sql(write(max + 1))).toContain(problem);
  });

  it('matches LIKE as a regular expression does', async () => {
    const piece = fc.constantFrom('', 'a', 'é', '😀', 'ab'.repeat(15));
    const pairs = fc.array(fc.tuple(piece, fc.constantFrom(null, null, '%', '%', '_', 'a')), { maxLength: 8 });
    const property = fc.property(pairs, (parts) => {
      const subject = parts.map(([text]) => text).join('');
      const pattern = parts.map(([text, other]) => other ?? text).join('');
      const twin = new RegExp(`^${pattern.replace(/%+/g, '.*').replaceAll('_', '.')}$`, 'u');
      return run(sql(`'${subject}' LIKE '${pattern}'`)) === twin.test(subject);
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('does not backtrack in a long text', () => {
    const long = { ...message, properties: ['a'.repeat(128 * 1024)] };
    expect(run(sql(`p.message_id LIKE '${'%a'.repeat(60)}%b%'`), long)).toBe(false);
  });

  it('reads only the sections that it needs', () => {
    const read = new Set<string>();
    const watched = new Proxy(
      { ...message, priority: 0 },
      { get: (target, name: keyof Sections) => read.add(name) && target[name] },
    );
    expect(run(sql("header.priority = 0 OR n = 1 OR p.to = 'a'"), watched)).toBe(true);
    expect([...read]).toEqual(['priority']);
  });
});

describe('a property filter', () => {
  const outcome = (result: boolean | string) => (typeof result === 'string' ? expect.stringContaining(result) : result);

  // biome-ignore format: a table
  it.each<[string, Value, boolean | string]>([
    ['n', { type: 'double', value: 7 }, true], ['n', '7', false], ['big', ulong(2 ** 53), false], ['yes', true, true],
    ['n', null, true], ['x', null, false], ['nothing', null, true], ['odd', null, false], ['nothing', [], false], ['s', symbol('aé😀'), true],
    ['s', '&p:aé', true], ['s', '&p:é', false], ['s', '&s:😀', true], ['s', '&s:', true], ['s', '&s:aaé😀', false], ['n', '&p:', false],
    ['s', symbol('&p:a'), false], ['a [b]', "&&'%", true], ['s', '&x', 'the modifier is unknown'],
  ])('on the application property %s with %j gives %s', (name, value, result) => {
    expect(run(applicationPropertiesFilter(map([[name, value]])))).toEqual(outcome(result));
  });

  it.each<[Record<string, Value>, boolean | string]>([
    [{ subject: '&p:order.', 'message-id': ulong(7), 'creation-time': timestamp(900) }, true],
    [{ subject: 'order.new', 'group-id': '&p:' }, false],
    [{ to: 'a', 'content-type': 'text/plain' }, 'in entry 2, content-type must be symbol, not string'],
    [{ subject: null }, 'must be string, not null'],
    [{ colour: 'red' }, 'one of the symbols'],
    [{}, '1 to 16 entries'],
  ])('on the properties %j gives %s', (wanted, result) => {
    expect(run(propertiesFilter(symbolMap(wanted)))).toEqual(outcome(result));
  });

  it('needs a map of at most 16 entries with keys of the right type', () => {
    const filterOf = (count: number) => applicationPropertiesFilter(map(Array<Entry>(count).fill(['yes', true])));
    expect(run(filterOf(16))).toBe(true);
    expect(filterOf(17)).toContain('1 to 16 entries');
    expect(propertiesFilter('to')).toContain('send a map');
    expect(propertiesFilter(map([['to', 'a']]))).toContain('one of the symbols');
    expect(applicationPropertiesFilter(symbolMap({ yes: true }))).toContain('must be a string');
  });

  it('copies the bytes of its frame', () => {
    const frame = Buffer.of(0x61, 0xff);
    const filter = applicationPropertiesFilter(map([['raw', frame]]));
    frame.fill(0);
    expect(run(filter)).toBe(true);
  });
});
