// Times, ages and sizes as people type them.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { parseMaxAge } from '../../../cluster/machine/streams/limits.ts';
import { readAge, readSize, readTime } from '../../../node/base/quantities.ts';
import { readMaxAge } from '../../../node/cli/values.ts';

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
const now = Date.UTC(2030, 0, 31, 12);

describe('an age', () => {
  test.each(['1Y', '1M', '7D', '12h', '90m', '30s', '0s', '999999999999Y'])(
    '%s means what it means in x-max-age',
    (text) => {
      expect(readAge(text)).toBe(parseMaxAge(text));
    },
  );

  test.each([
    ['7d', 7 * day],
    ['2H', 2 * hour],
    ['1h30m', 90 * minute],
    ['3 h 12 min', 192 * minute],
    ['1.5 hours', 90 * minute],
    ['2w', 14 * day],
    ['1Y6M', 545 * day],
    ['1mo', 30 * day],
    ['500ms', 500],
  ])('%s is taken', (text, milliseconds) => {
    expect(readAge(text)).toBe(milliseconds);
  });

  test.each(['1H30M', '5M30s', '1y6m', '1m15d'])('%s is named as ambiguous', (text) => {
    expect(readAge(text)).toContain('months or minutes');
  });

  test('needs a known unit', () => {
    expect(readAge('7')).toContain('the unit is missing');
    for (const text of ['', 'h', '7x', '1,5h', '1h30', '-1h', '1h'.repeat(51)]) expect(readAge(text), text).toBeNull();
  });

  test.each([
    ...['1Y', '1M', '30D', '24h', '90m', '3600s'].map((text) => [text, text]),
    ['7d', '7D'],
    ['24H', '24h'],
    ['1h30m', '90m'],
    ['2 weeks', '14D'],
    ['1.5d', '36h'],
  ])('%s becomes the x-max-age %s', (text, argument) => {
    expect(readMaxAge('max-age', text!)).toBe(argument);
  });

  test.each(['0s', '1500ms', '7', 'long'])('%s becomes no x-max-age', (text) => {
    expect(() => readMaxAge('max-age', text)).toThrow(`invalid --max-age '${text}': `);
  });
});

describe('a time', () => {
  test.each([
    ['2026-12-25T10:00', '2026-12-25T10:00Z'],
    ['2026-12-25 10:00', '2026-12-25T10:00Z'],
    ['2026-12-25 9:05:07,5 UTC', '2026-12-25T09:05:07.500Z'],
    ['2026-12-25t10:00:00.123456z', '2026-12-25T10:00:00.123Z'],
    ['2026-12-25T00:30+01:00', '2026-12-24T23:30Z'],
    ['2026-12-25 10:00 -0530', '2026-12-25T15:30Z'],
    ['2026-12-25 10:00:00+01', '2026-12-25T09:00Z'],
    ['2026-12-25T24:00', '2026-12-26T00:00Z'],
    ['2028-02-29', '2028-02-29T00:00Z'],
    ['2026-12', '2026-12-01T00:00Z'],
    ['2026/12/25 10:00', '2026-12-25T10:00Z'],
    ['2026-12-25 10:00 PM', '2026-12-25T22:00Z'],
    ['2026-12-25 23:00 EST', '2026-12-26T04:00Z'],
    ['Dec 25 2026', '2026-12-25T00:00Z'],
    ['Fri Dec 25 10:00:00 UTC 2026', '2026-12-25T10:00Z'],
    ['Fri, 25 Dec 2026 00:00:00 +0100', '2026-12-24T23:00Z'],
    ['Fri Dec 25 2026 10:00:00 GMT+0100 (Central European Standard Time)', '2026-12-25T09:00Z'],
    ['1767225600', '2026-01-01T00:00Z'],
    ['@1767225600000', '2026-01-01T00:00Z'],
    ['now', '2030-01-31T12:00Z'],
    ...['2h', '2 hours ago', '-2H'].map((text) => [text, '2030-01-31T10:00Z']),
  ])('%s is %s, whatever the zone of the machine', (text, time) => {
    vi.stubEnv('TZ', 'America/New_York');
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(readTime(text!, now)).toBe(Date.parse(time!));
  });

  test.each([
    ...['2026-02-30', '2026-02-29 10:00', '2026-13-01', '2026-12-25T25:00', 'Feb 30 2026 02:00'].map((text) => [
      text,
      'this date or time does not exist',
    ]),
    ['01/02/2026', 'day and month is ambiguous'],
    ['3600', 'the unit is missing'],
    ['1800', 'the unit is missing'],
    ['25.12.2026 10:00', 'day and month is ambiguous'],
    ['10:00', 'the date is missing'],
  ])('%s is refused: %s', (text, problem) => {
    expect(readTime(text!, now)).toContain(problem);
  });

  test.each(['', 'soon', 'release 2026', 'Dec 25', '2026-12-25 10:00 CET', '@5', '9999999999'])(
    '%j is none',
    (text) => {
      expect(readTime(text, now)).toBeNull();
    },
  );
});

test('a size has decimal or binary units', () => {
  expect(['500', '1GB', '1.5 g', '2GiB'].map(readSize)).toEqual([500, 1e9, 1.5e9, 2 ** 31]);
  expect(['1,5GB', '1.234', '-1', '1XB', '9999999TB'].map(readSize)).toEqual(new Array(5).fill(null));
});
