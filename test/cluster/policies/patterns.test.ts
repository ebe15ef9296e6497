// Patterns of names, compared with JavaScript's own engine, which supports lookahead and can take exponential time.

import { describe, expect, it } from 'vitest';
import { createPattern, matches } from '../../../cluster/policies/patterns.ts';
import { fc } from '../../support/fast-check.ts';

const names = [
  '',
  'a',
  'amq.topic',
  'amqp',
  'orders',
  'orders.eu',
  'eu.orders',
  'x-test-1',
  'Test',
  'a|b',
  'a.b',
  'é',
  'a(b',
];

describe('a pattern', () => {
  it.each([
    '',
    '.*',
    '^.*',
    '^.*$',
    '^$',
    '^orders',
    '^orders$',
    '^orders.*',
    '^orders\\.',
    '^orders\\.eu$',
    '^(?!amq\\.).*',
    '^(?!amq\\.).*$',
    '^(?!(amq|orders)\\.).*',
    '^(?!orders$)',
    '^(?=orders)(?!orders$).*',
    '^((?!test).)*$',
    '^(?:(?!\\.).)*$',
    '^(?!amq\\.).*|^amq\\.topic$',
    '^(?![|)]).*$|b',
    '^(?!\\(|a).*',
    '^(?![^\\]a]).*',
    '(orders|eu)\\.',
    '[a-m].*r',
    'e',
    '(?i)test',
    'a\\|b',
  ])("has RabbitMQ's meaning: %s", (text) => {
    const flags = text.startsWith('(?i)') ? 'i' : '';
    const expected = new RegExp(text.replace('(?i)', ''), flags);
    expect(names.filter((name) => matches(text, name))).toEqual(names.filter((name) => expected.test(name)));
  });

  it('matches the same as in JavaScript, whatever it consists of', async () => {
    const part = fc.constantFrom(
      'a',
      'b',
      '\\.',
      '.',
      '|',
      '(a|b)',
      '(?!a)',
      '(?!b$)',
      '(?=a)',
      '^',
      '$',
      '*',
      '[^a]',
      '[a|)]',
    );
    const name = fc.string({ unit: fc.constantFrom('a', 'b', '.', '|', ')'), maxLength: 6 });
    let understood = 0;
    await fc.assert(
      fc.property(fc.array(part, { maxLength: 6 }), fc.array(name, { maxLength: 8 }), (parts, all) => {
        const text = parts.join('');
        const pattern = createPattern(text);
        if (typeof pattern === 'string') return;
        // Some errors of one engine are operators of the other.
        let expected: RegExp;
        try {
          expected = new RegExp(text);
        } catch {
          return;
        }
        understood++;
        for (const one of all) expect(pattern.matches(one), `${text} on '${one}'`).toBe(expected.test(one));
      }),
      { numRuns: 3_000 },
    );
    expect(understood).toBeGreaterThan(500);
  });

  it.each([
    ['[a', /cannot be used: missing closing/],
    ['a(?!b)', /lookahead is supported only directly after a leading \^/],
    ['(?!amq).*', /lookahead is supported only/],
    ['(?<!a)b', /lookbehind is not/],
    ['(a)\\1', /invalid escape/],
    ['(a{1000}){1000}', /invalid repeat/],
  ])('that is invalid gives a reason, and matches nothing: %s', (text, reason) => {
    expect(createPattern(text)).toMatch(reason);
    expect(matches(text, 'a')).toBe(false);
  });

  it('takes time in proportion to the length of the name', () => {
    const start = performance.now();
    expect(matches('^(a+)+$', `${'a'.repeat(5_000)}!`)).toBe(false);
    expect(matches('(x*)*(x*)*y', 'x'.repeat(5_000))).toBe(false);
    expect(performance.now() - start).toBeLessThan(2_000);
  });
});
