// JMS selectors, as text and as Erlang terms: what they select, what they refuse, and what they cost.

import { describe, expect, it, vi } from 'vitest';
import { sectionsOf, selectedOf } from '../../../../node/message/amqp10/from-amqp091.ts';
import { type Sections, symbol, timestamp, uint, ulong, type Value } from '../../../../node/message/amqp10/values.ts';
import { encodeProperties } from '../../../../node/message/fields.ts';
import { jmsFields } from '../../../../node/message/filters/jms-fields.ts';
import { erlangSelector, jmsSelector, type Selector, Subject } from '../../../../node/message/filters/selector.ts';
import { fc } from '../../../support/fast-check.ts';

const empty: Sections = {
  durable: false,
  priority: -1,
  ttl: -1,
  annotations: [],
  properties: [],
  applicationProperties: [],
};
// biome-ignore format: a table
const message: Sections = {
  ...empty, durable: true, priority: 200,
  properties: ['ID:1', Buffer.from('ann'), null, 'order', null, 'reply', null, null, timestamp(2000), timestamp(900), 'g', uint(3)],
  applicationProperties: [
    ['n', { type: 'int', value: 7 }], ['n', uint(8)], ['b', { type: 'byte', value: 7 }], ['max', { type: 'int', value: 2 ** 31 - 1 }],
    ['f', { type: 'float', value: 2 ** 24 }], ['s', 'aé😀'], ['t', 'b'], ['lines', 'a\nb'], ['yes', true], ['no', false], ['a-b', `'"\\`],
    ['größe', uint(1)], ['xpath', true], ['nothing', null], ['raw', Buffer.from('b')], ['name', symbol('b')], ['in', true],
  ],
};
const limits = { bytesMax: 4096, depthMax: 64 };
const jms = (text: string) => jmsSelector(text, limits);
const erlang = (text: string) => erlangSelector(text, limits);
const run = (selector: Selector | string, subject = new Subject(message, 2)) =>
  typeof selector === 'string' ? selector : selector.selects(subject);
const weigh = (selector: Selector | string) => (typeof selector === 'string' ? selector : selector.weight);
const repeat = (text: string, count: number, sign: string) => Array(count).fill(text).join(sign);

describe('a JMS selector', () => {
  it.each([
    ['number = 7 AND -number * 2 = -14 AND fraction > 1.4 AND flag AND flag = TRUE', true],
    ["number = '7' OR word = 0 OR fraction = '1.5'", false],
  ])('with convert_string_expressions, %s is %s, and false without', (text, expected) => {
    const texts = Object.entries({ number: '+7', fraction: '15e-1', flag: 'True', word: '' });
    const subject = new Subject({ ...empty, applicationProperties: texts });
    expect([run(jms(`convert_string_expressions:${text}`), subject), run(jms(text), subject)]).toEqual([
      expected,
      false,
    ]);
  });

  // The last rows of each list are the cases in which Artemis differs.
  // biome-ignore format: a table
  const truths = {
    true: [
      'yes', 'n = 7.', 'n = 07 aNd 010 = 0x8', "n <> '7'", 'n / 2 = 3.5', '-n % 2 = -1', '- -n = +7', 'n--1 = 8', '1 + 2 * 3 = n', '10 - 2 - 1 = n', 'max + 1 < 0',
      'max * max = 1', 'n / 0 > 1e308', '9223372036854775807 + 1 = -9223372036854775808', 'f = 16777217', 'f < 16777217.0', 'n BETWEEN 7 AND 7',
      'n not between x and 6', "t IN ('a', 'b')", "s LIKE '___'", "s LIKE '%é😀%'", "lines LIKE 'a_b'", "lines LIKE '%\n%'", "n NOT LIKE '7'",
      "'%!a!' LIKE '!%!a!' ESCAPE '!'", 'nothing IS NULL', 'raw IS NOT NULL', 'x OR yes', `"a-b" = '''"\\'`, 'hyphenated_props:a-b IS NOT NULL',
      'yes /* a */ AND -- b\n yes', "JMSMessageID = 'ID:1' AND JMSCorrelationID = 'reply' AND JMSType = 'order' AND JMSXUserID = 'ann'",
      "JMSDeliveryMode = 'PERSISTENT' AND JMSPriority = 9 AND JMSTimestamp = 900 AND JMSExpiration = 2000", "JMSXGroupID = 'g' AND JMSXGroupSeq = 3",
      'NOT n = 8', 'n = b', '-b = -7', 'max * 2L > 0', '0L = 0x0L', '0.1f <> 0.1d', 's * 2 = 1 OR yes', 'raw < 1 OR yes', 'größe = 1', 'xpath',
      'JMSXDeliveryCount = 2',
    ],
    false: [
      'no', 'n', "n = '7'", 'yes = 1', 's > 1', 'x AND no', 'n NOT BETWEEN 1 AND 7', 's NOT BETWEEN 1 AND 2', "t NOT IN ('b')", "s LIKE 'A%'",
      "raw = 'b'", "name = 'b'", "t LIKE '!_' ESCAPE '!'", '-0.0 = 0',
      's < t', 'no < yes', 'TRUE = 1',
    ],
    unknown: [
      'x', 'N = 7', 'x <> 1', 'x + 1 > 0', 'x AND yes', 'x OR no', 'n BETWEEN x AND 7', "x NOT IN ('a')", "n IN ('7')", "x NOT LIKE '%'",
      '1 <> x', 'x = x', "t + t = 'bb'", "+t = 'b'",
    ],
  };
  for (const [truth, texts] of Object.entries(truths))
    it.each(texts)(`evaluates %j to ${truth}`, (text) => {
      const negated = text.replace(/^(hyphenated_props:)?(.*)$/s, '$1NOT ($2)');
      expect([run(jms(text)), run(jms(negated))]).toEqual([truth === 'true', truth === 'false']);
    });

  it.each([
    ['n + 1', '1: expected a condition'],
    ["yes AND 'a'", '9: expected a condition'],
    ['NOT 1', '5: expected a condition'],
    ["s < 'b'", '5: expected a number'],
    ["'a' + 1 = 2", '1: expected a number'],
    ['-TRUE = 1', '2: expected a number'],
    ['(n BETWEEN 1 AND 2) BETWEEN 1 AND 2', '1: expected a number'],
    ["'a' IN ('a')", '1: expected only a property'],
    ['n IN (1)', '7: expected a string'],
    ['n NOT 1', '7: expected BETWEEN, IN or LIKE'],
    ['n = n = TRUE', '7: expected an operator or the end of the selector'],
    ['n + 1 IS NULL', '1: expected only a field'],
    ['NULL', '1: write IS NULL'],
    ['n = 1 -- a', '7: end this comment'],
    ['n != 1', '3: write <>'],
    ['n = 08', '5: a number with a leading 0 is octal'],
    ['n = 9223372036854775809', '5: use an integer'],
    ['n = 1e999', '5: use a number below'],
    ['n = 1e39f', '5: use a float below'],
    ["s = 'a", '5: this single quote is not closed'],
    ['a.b = 1', '2: unexpected "."'],
    ["XPATH '/a'", '1: XPATH is not supported'],
    ["s regex 'a'", '3: regex is not supported'],
  ])('refuses %j at character %s', (text, problem) => expect(jms(text)).toContain(`at character ${problem}`));

  it.each<[number, string, (count: number) => string]>([
    [4096, 'selector.bytes.max', (count) => "s <> 'é'".padEnd(count - 1)],
    [64, 'selector.depth.max', (count) => `${'('.repeat(count)}yes${')'.repeat(count)}`],
    [65, 'levels', (count) => `${'+'.repeat(count)}n = 7`],
    [128, 'arithmetic operators', (count) => `${repeat('n', count + 1, '+')} > 0`],
    [32, 'comparisons of two properties', (count) => repeat('s = (s)', count, ' AND ')],
    [32, 'searches', (count) => repeat("s LIKE '%é%'", count, ' AND ')],
  ])('has a limit of %i: %s', (max, problem, write) => {
    expect(run(jms(write(max)))).toBe(true);
    expect(jms(write(max + 1))).toContain(problem);
  });

  it('sees an AMQP 0-9-1 message as an AMQP 1.0 client gets it', async () => {
    const id = fc.oneof(
      fc.string(),
      fc.uuid().map((uuid) => `urn:uuid:${uuid}`),
    );
    const names = ['a', 'b', 'x-a', 'CC', 'JMSType'];
    const value = fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.integer(),
      fc.maxSafeInteger(),
      fc.double(),
      fc.boolean(),
      fc.constantFrom(null, [1]),
    );
    const headers = fc.dictionary(fc.constantFrom(...names), value);
    const fields = {
      headers,
      deliveryMode: fc.nat(2),
      priority: fc.nat(255),
      correlationId: id,
      messageId: id,
      timestamp: fc.maxSafeNat(),
      type: id,
      userId: id,
      appId: id,
    };
    const seen = (subject: Subject) =>
      [...names, ...jmsFields.keys()].map((name) => subject.read({ kind: 'application', name }));
    await fc.assert(
      fc.property(fc.record(fields, { requiredKeys: [] }), (given) => {
        const payload = encodeProperties(given);
        const delivered = sectionsOf({ payload, propertiesStart: 0, bodyStart: payload.length });
        expect(seen(new Subject(selectedOf(payload)))).toEqual(seen(new Subject(delivered)));
      }),
    );
  });

  it('looks nothing up by the text of a property: V8 compares all long keys of one length', () => {
    const applicationProperties = ['a', 'b'].map((name) => [name, name.padStart(20_000)] as const);
    const selector = jms("a LIKE '' OR b LIKE '' OR 'b' LIKE 'a' OR a LIKE '%b' OR b LIKE '%b'") as Selector;
    const get = vi.spyOn(Map.prototype, 'get');
    const isSelected = selector.selects(new Subject({ ...empty, applicationProperties }));
    const keys = get.mock.calls.map(([key]) => key);
    get.mockRestore();
    expect([isSelected, keys.filter((key) => key.length > 1)]).toEqual([true, []]);
  });

  it('converts a text once, however often it is used', () => {
    const selector = jms(`convert_string_expressions:${repeat('a = 1', 100, ' OR ')} OR a > 12`) as Selector;
    const test = vi.spyOn(RegExp.prototype, 'test');
    const isSelected = selector.selects(new Subject({ ...empty, applicationProperties: [['a', '12.5']] }));
    const tests = test.mock.calls.length;
    test.mockRestore();
    expect([isSelected, tests]).toEqual([true, 2]);
  });

  it('selects everything if it is blank', () => {
    expect([jms(''), jms(' \n'), erlang('')].map((selector) => run(selector))).toEqual([true, true, true]);
  });

  it('weighs its bytes, at least 64, 64 for each arithmetic operator, and 512 for each search', () => {
    const texts = ['', "s LIKE 'a%b'", "s = 'é'".padEnd(99), "s LIKE '%a%'", `s LIKE '%${'a'.repeat(33)}%'`];
    expect(texts.map((text) => weigh(jms(text)))).toEqual([64, 64, 100, 576, 1088]);
    expect(weigh(jms('n % 2 + 1 = 1'))).toBe(192);
  });
});

describe('a subject', () => {
  it('has the defaults of JMS for fields that the message lacks', () => {
    const numbers = 'JMSPriority = 4 AND JMSTimestamp = 0 AND JMSExpiration = 0 AND JMSXDeliveryCount = 1';
    const text = `${numbers} AND JMSDeliveryMode = 'NON_PERSISTENT' AND JMSMessageID IS NULL AND JMSType IS NULL`;
    expect(run(jms(text), new Subject(empty))).toBe(true);
  });

  it.each<[Value, string, string?]>([
    ['a', 'ID:AMQP_NO_PREFIX:a', 'a'],
    ['ID:a', 'ID:a'],
    ['ID:AMQP_UUID:a', 'ID:AMQP_STRING:ID:AMQP_UUID:a'],
    [ulong(7), 'ID:AMQP_ULONG:7'],
    [Buffer.of(0xab, 1), 'ID:AMQP_BINARY:AB01'],
    [{ type: 'uuid', value: Buffer.alloc(16, 0xab) }, 'ID:AMQP_UUID:abababab-abab-abab-abab-abababababab'],
  ])('shows the id %j as %s', (id, messageId, correlationId = messageId) => {
    const subject = new Subject({ ...empty, properties: [id, null, null, null, null, id] });
    expect(run(jms(`JMSMessageID = '${messageId}' AND JMSCorrelationID = '${correlationId}'`), subject)).toBe(true);
  });

  it('lets a header replace a field, but not the user or the delivery count', () => {
    const applicationProperties = ['JMSType', 'JMSXUserID', 'JMSXDeliveryCount'].map((name) => [name, 'h'] as const);
    const selector = jms("JMSType = 'h' AND JMSXUserID = 'ann' AND JMSXDeliveryCount = 1");
    expect(run(selector, new Subject({ ...message, applicationProperties }))).toBe(true);
  });

  it('reads its properties once for all selectors', () => {
    const reads: PropertyKey[] = [];
    const get = (sections: Sections, name: keyof Sections) => reads.push(name) && sections[name];
    const subject = new Subject(new Proxy(message, { get }));
    for (const text of ['n = 7', 'x IS NULL', "JMSType LIKE 'o%'", "JMSType = 'order'"])
      expect(run(jms(text), subject)).toBe(true);
    expect(reads).toEqual(['applicationProperties', 'properties']);
  });
});

describe('an Erlang selector', () => {
  /** Writes `@name` as the client writes an identifier. */
  const term = (text: string) => `${text.replace(/@([\w.-]+)/g, `{'ident',<<"$1">>}`)}.`;

  // biome-ignore format: a table
  const truths = {
    true: [
      "'true'", '@yes', '@in', `{'=',@s,<<"aé😀">>}`, String.raw`{'=',@a-b,<<"'\"\\">>}`, "{'<>',@n,7.0E-1}", "{'>=',@n,-1}", "{'=',{'-',10,{'-',2,1}},9}",
      "{'=',{'*',{'+',1,2},3},9}", "{'=',{'/',@n,2},3.5}", `{'and',{'=',{'-',{'-',@n}},{'+',7}},{'=',@lines,<<"a\nb">>}}`, "{'>',{'*',@max,2},@max}",
      "{'between',@n,1,7}", "{'not_between',@n,1,6}", `{'in',@t,[<<"a">>,<<"b">>]}`, `{'like',@s,<<"a_%">>,'no_escape'}`, "{'is_null',@a.b}",
      `{'not_like',@t,<<"!_">>,<<"!">>}`, "{'=',{'not_null',@n},'true'}", `{'=',@JMSType,<<"order">>}`, "{'or',@x,{'not',@no}}",
    ],
    false: ["'false'", "{'and',{'or',@yes,@yes},@no}", "{'<',@n,7}", `{'not_in',@t,[<<"b">>]}`, "{'not',{'or',@no,@yes}}"],
    unknown: ['@x', "{'<=',@x,1}", `{'not_like',@x,<<"%">>,'no_escape'}`],
  };
  for (const [truth, texts] of Object.entries(truths))
    it.each(texts)(`evaluates %j to ${truth}`, (text) => {
      const results = [text, `{'not',${text}}`].map((one) => run(erlang(term(one))));
      expect(results).toEqual([truth === 'true', truth === 'false']);
    });

  it.each([
    ["{'xor',@a,@b}", '1: expected a selector operator'],
    ["{'not',@a,@b}", '1: expected a selector operator'],
    ["{'not','yes'}", '1: expected a selector operator'],
    ["{'ident',1}", '1: expected a selector operator'],
    ["{'in',@a,@b}", '1: expected a selector operator'],
    ["{'not',[1]}", '8: expected a selector operator'],
    ["{'not',true", "12: expected ',' or '}'"],
    ['{}', '2: expected an Erlang term'],
    ['true true', '6: expected the end'],
    ['yes', '1: expected a condition'],
    ['<<"a', '1: unexpected "<"'],
    [`{'<',1,<<"a">>}`, '3: expected a number'],
  ])('refuses %j at character %s', (text, problem) => expect(erlang(term(text))).toContain(`at character ${problem}`));

  it('has the limits and the weight of its selector, however deep the client nests a chain', () => {
    const chain = (count: number) => erlang(term(`${"{'or',@x,".repeat(count)}@yes${'}'.repeat(count)}`));
    expect([run(chain(818)), weigh(chain(818))]).toEqual([true, repeat('x OR ', 818, '').length + 3]);
    expect(chain(819)).toContain('selector.bytes.max');
    expect(erlang(`${"{'not',".repeat(5000)}true${'}'.repeat(5000)}.`)).toContain('selector.bytes.max');
    expect(erlang(`${"{'not',".repeat(65)}true${'}'.repeat(65)}.`)).toContain('selector.depth.max');
    expect(erlang('true.'.padEnd(50_000))).toContain('selector.bytes.max');
  });
});

it.each([
  [
    'text',
    jms,
    "n s x raw 1 0 2L .5 1e 0x ' 'a%' \" ( ) , + - * / % = < NOT AND OR IS NULL IN LIKE ESCAPE BETWEEN /* */ \ud800".split(
      ' ',
    ),
  ],
  [
    'an Erlang term',
    erlang,
    `{ } [ ] , . {'not', {'-', {'in', {'like', {'ident',<<"n">>} <<"a">> <<" \\ 1 -1.5 true no_escape '`.split(' '),
  ],
])('no selector as %s throws', async (_, compile, parts) => {
  const texts = fc.array(fc.constantFrom(...parts), { maxLength: 9 }).map((all) => all.join(' '));
  await fc.assert(
    fc.property(texts, (text) => void run(compile(text))),
    { numRuns: 2000 },
  );
});
