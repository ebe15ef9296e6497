// Filter policies of Amazon SNS: what they match, and which ones are refused.

import { describe, expect, test } from 'vitest';
import { BrokerError } from '../../../../node/base/errors.ts';
import { Filtered, readFilter } from '../../../../node/broker/notifications/filter-policy.ts';

const json = (value: unknown) => (typeof value === 'string' ? value : JSON.stringify(value));
const read = (policy: unknown) => readFilter(json(policy), 'MessageBody');
const matches = (policy: unknown, body: unknown) => read(policy).matches(new Filtered(json(body), {}));
const times = <T>(length: number, make: (at: number) => T) => Array.from({ length }, (_, at) => make(at));
const refusal = (reason: string) => new BrokerError('precondition-failed', `FilterPolicy: ${reason}`);
const but = (operand: unknown) => ({ 'anything-but': operand });
const deep = (open: string, core: string, close: string, count = 10_000) =>
  open.repeat(count) + core + close.repeat(count);

describe('a filter policy', () => {
  test.each<[unknown, unknown[], unknown[]]>([
    ['oak', ['oak', ['yew', ['oak'], 'ash']], ['Oak', 'oaks', [], { oak: 'oak' }, undefined]],
    [9, [9, [100, 9, 10, -1]], ['9', 9.5]],
    [false, [false], ['false', 0, true, null]],
    [null, [null], ['null', undefined]],
    [{ prefix: '1a' }, ['1a', ['2', '1ab', '1']], ['1', '1A', 'x1a', 1]],
    [{ suffix: 'a🌳' }, ['a🌳', ['z', 'ba🌳', 'a']], ['a🌳b', '🌳']],
    [{ 'equals-ignore-case': 'Äb' }, ['äB', ['ÄB', 'à']], ['äbc', 'ab']],
    [{ wildcard: 'a\\**\\\\' }, ['a*\\', 'a*b\\'], ['ab\\', 'a*', 1]],
    [{ wildcard: '*aabaaac*' }, ['aabaaabaaac'], ['aabaaabaac']],
    [{ exists: true }, [0, false, 'a', ['', 'a']], [undefined, null, '', [], { b: 1 }]],
    [{ exists: false }, [undefined, [], { b: 1 }], [0, '', null]],
    [{ numeric: ['=', 1.5] }, [1.5], [1.50001, 1, '1.5']],
    [{ numeric: ['<', 0] }, [-1], [0, null]],
    [{ numeric: ['<=', 0] }, [0], [1, false]],
    [{ numeric: ['>', 2, '<=', 10] }, [10, [2, 3, 11]], [2, [1, 11]]],
    [{ numeric: ['>=', 2, '<', 10] }, [2], [1, 10]],
    [{ cidr: '192.0.2.70/26' }, ['192.0.2.64', ['x', '192.0.2.127']], ['192.0.2.63', '192.0.2.128', 'c000:240::']],
    [{ cidr: '0.0.0.0/0' }, ['255.255.255.255'], ['::', '1.2.3', '']],
    [{ cidr: 'fd00:8000::/17' }, ['FD00:ffff::1', 'fd00:8000:0:0:0:0:0:0'], ['fd00::8000', 'fd01::']],
    [{ cidr: '::ffff:102:304/128' }, ['::ffff:1.2.3.4'], ['::ffff:1.2.3.5', '1.2.3.4']],
    [but('oak'), ['ash', ['oak', 'yew'], 1, true], ['oak', ['oak', 'oak'], [], undefined]],
    [but([10, 9]), [8, '9', [9, 11]], [10, [9, 10, 9]]],
    [but({ prefix: ['ab', 'a', 'c'] }), ['b', ['ab', 'b'], 1], [['a', 'ab', 'ac', 'cd'], undefined]],
    [but({ suffix: 'ak' }), ['aka'], [['oak', 'teak']]],
    [but({ 'equals-ignore-case': ['OAK', 'oak'] }), [['oak', 'oaks']], [['Oak', 'oaK']]],
    [but({ wildcard: ['o*k', '*w'] }), [['oak', 'ash'], 1], [['oak', 'yew'], undefined]],
  ])('with the condition %j matches %j, but not %j', (rule, hits, misses) => {
    expect([...hits, ...misses].filter((a) => matches({ a: [rule] }, { a }))).toEqual(hits);
  });

  test.each<[unknown, unknown[], unknown[]]>([
    [{}, ['text', {}], []],
    [{ a: [{ exists: false }] }, [{}], ['text', '', '1', 'null', [{}]]],
    [{ a: [1, 2], b: [3] }, [{ a: 2, b: 3 }], [{ a: 1 }, { b: 3 }]],
    [{ a: { b: [1], c: [2] } }, [{ a: [[{ b: 1 }], { c: 2 }] }, { 'a.b': 1, a: { c: 2 } }], [{ b: 1, c: 2 }]],
    [{ 'a.b.c': [1] }, [{ a: { 'b.c': 1 } }, { 'a.b.c': 1 }], [{ a: { b: 1 } }]],
    ['{"a":[1],"b":{"$or":[{"c":[2]},{"d":[3]}]}}', [{ a: 1, b: { d: 3 } }], [{ a: 1, d: 3 }, { b: { c: 2 } }]],
    [{ $or: [{ prefix: 'a' }, { suffix: 'z' }] }, [{ $or: 'z' }], [{ prefix: 'a' }]],
    ['{"__proto__":{"a":[1]}}', ['{"__proto__":{"a":1}}'], [{ a: 1 }]],
    [{ 'constructor.name': ['Object'] }, [{ constructor: { name: 'Object' } }], [{}]],
  ])('%j matches the bodies %j, but not %j', (policy, hits, misses) => {
    expect([...hits, ...misses].filter((body) => matches(policy, body))).toEqual(hits);
  });

  test.each<[unknown, string, string, boolean]>([
    ['7', 'String', '7', true],
    [7, 'String', '7', false],
    [70, 'Number.float', '7.0e1', true],
    ['7', 'Number', '7', false],
    [7, 'String.Array', '["a", 7]', true],
    ['a', 'String', '["a"]', false],
    [but('b'), 'String.Array', '["a"', false],
    [{ exists: true }, 'Binary', 'a', false],
    [{ exists: false }, 'Binary', 'a', true],
  ])('with the condition %j judges the %s attribute %s as %s', (rule, DataType, StringValue, expected) => {
    for (const name of ['a.b', '__proto__']) {
      const message = new Filtered('', { [name]: { DataType, StringValue }, z: { DataType: 'String', StringValue } });
      expect(readFilter(json({ [name]: [rule] }), 'MessageAttributes').matches(message)).toBe(expected);
    }
  });

  test('on attributes matches no message without attributes, and has no nested keys', () => {
    const [policy, message] = [json({ a: [{ exists: false }] }), new Filtered('{}', {})];
    expect(read(policy).matches(message)).toBe(true);
    expect(readFilter(policy, 'MessageAttributes').matches(message)).toBe(false);
    expect(() => readFilter('{"a":{"b":[1]}}', 'MessageAttributes')).toThrow('does not support nested');
  });

  test('matches every short wildcard as a regular expression does', () => {
    const words = (base: number) => times(base ** 5 * 2, (at) => at.toString(base).slice(1));
    const texts = words(2);
    for (const wildcard of words(3).map((word) => word.replace(/2+/g, '*'))) {
      const [filter, twin] = [read({ a: [{ wildcard }] }), new RegExp(`^${wildcard.replaceAll('*', '.*')}$`)];
      const matched = texts.filter((a) => filter.matches(new Filtered(json({ a }), {})));
      expect(matched, wildcard).toEqual(texts.filter((text) => twin.test(text)));
    }
  });

  test('matches bodies of any depth and width', () => {
    expect(matches({ a: [1] }, `{"a":${deep('[', '1', ']', 200_000)}}`)).toBe(true);
    expect(matches({ 'a.a': [{ exists: false }] }, deep('{"a":', '1', '}', 20_000))).toBe(true);
    expect(matches({ a: [1] }, { a: times(150_000, Number) })).toBe(true);
  });

  test.each<[unknown, string]>([
    [[1], 'Match value must be String, number, true, false, or null'],
    [{}, 'Match expression name not found'],
    [{ prefix: 'a', exists: true }, 'Only one key allowed in match expression'],
    [{ constructor: 'a' }, 'Unrecognized match type constructor'],
    [{ prefix: 1 }, 'prefix match pattern must be a string'],
    [{ exists: 1 }, 'exists match pattern must be either true or false.'],
    [but([]), 'Empty arrays are not allowed'],
    [but([null]), 'Value of anything-but must be an array or single string/number value.'],
    [but({ cidr: '::/0' }), 'Unsupported anything-but pattern: cidr'],
    [{ numeric: 1 }, 'Value of numeric must be an array.'],
    [{ numeric: [{ toString: 1 }] }, 'Invalid member in numeric match: {'],
    [{ numeric: ['!=', 1] }, 'Unrecognized numeric range operator: !='],
    [{ numeric: ['='] }, 'Value of equals must be numeric'],
    [{ numeric: ['=', 1, '<', 2] }, 'Too many elements in numeric expression'],
    [{ numeric: ['>', 1, null] }, 'Bad value in numeric range: null'],
    [{ numeric: ['>', 1, '=', 2] }, 'Bad numeric range operator: ='],
    [{ numeric: ['>=', 1, '<=', 1] }, 'Bottom must be less than top'],
    [{ numeric: ['>', 1, '<', 2, 3] }, 'Too many terms in numeric range expression'],
    [{ cidr: '::1' }, "Malformed CIDR, one '/' required"],
    [{ cidr: '::1/' }, 'Malformed CIDR, mask bits must be an integer'],
    [{ cidr: '1.2.3/8' }, 'Nonstandard IP address: 1.2.3'],
    [{ cidr: '1.2.3.4/33' }, 'IPv4 mask bits must be at most 32'],
    [{ wildcard: 'a**' }, 'Consecutive wildcard characters at pos 1'],
    [{ wildcard: 'a\\b' }, 'Invalid escape character at pos 1'],
  ])('with the condition %j is refused: %s', (rule, reason) => {
    expect(() => read({ a: [rule] })).toThrow(refusal(reason));
  });

  test.each<[string, unknown]>([
    ['failed to parse JSON.', '{'],
    ['Filter is not an object', []],
    ['"a" must be an object or an array', { a: 1 }],
    ['Empty arrays are not allowed', { a: [] }],
    ['Empty objects are not allowed', { a: {} }],
    ['Unrecognized match type a', { $or: [{ a: [1] }] }],
    ['Filter policy is too complex', deep('{"a":', '[1]', '}')],
    ['Filter policy is too complex', deep('{"$or":[', '{"a":[1]}', ',{"a":[1]}]}')],
    ['Invalid member in numeric match: [', `{"a":[{"numeric":${deep('[', '', ']')}}]}`],
  ])('of a wrong shape is refused: %s', (reason, policy) => {
    expect(() => read(policy)).toThrow(refusal(reason));
  });

  test.each<[string, number, string, (count: number) => unknown]>([
    ['leaf keys', 5, '5 keys', (count) => ({ a: { ...times(count, () => [1]) } })],
    ['values', 150, 'too complex', (count) => ({ a: times(count, Number) })],
    ['nested values', 25, 'too complex', (count) => ({ a: { b: times(count, Number) }, c: [1, 2, 3] })],
    ['branches', 75, 'too complex', (count) => ({ a: [1, 2], $or: times(count, (at) => ({ [at]: [1] })) })],
    ['excluded prefixes', 150, 'too complex', (count) => ({ a: [but({ prefix: times(count, String) })] })],
    ['steps of a path', 150, 'too complex', (count) => ({ 'a.a': { ['.'.repeat(count - 3)]: [1] } })],
    ['stars', 3, '3 wildcards', (count) => ({ a: [{ wildcard: 'a*'.repeat(count) }] })],
    ['wildcards', 10, '100 points', (count) => ({ $or: times(count, () => ({ a: [{ wildcard: 'a*' }] })) })],
    ['double wildcards', 4, '100 points', (count) => ({ a: times(count, () => ({ wildcard: '*a*' })) })],
    ['bytes', 262_144, 'larger', (count) => '{}'.padEnd(count)],
  ])('has its %s limited to %i', (_, limit, reason, make) => {
    expect(() => read(make(limit))).not.toThrow();
    expect(() => read(make(limit + 1))).toThrow(reason);
  });
});
