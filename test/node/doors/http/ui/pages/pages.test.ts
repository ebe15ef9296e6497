// The web UI's texts for figures, queues, addresses and messages, without a browser.

import { describe, expect, it } from 'vitest';
import { linkTo, readRoute } from '../../../../../../node/doors/http/ui/pages/address.ts';
import { diagnose, type Facts } from '../../../../../../node/doors/http/ui/pages/causes.ts';
import { byteSize, count, counted, duration, rate, short } from '../../../../../../node/doors/http/ui/pages/format.ts';
import { hexDump, indentJson } from '../../../../../../node/doors/http/ui/pages/payload.ts';
import { fits } from '../../../../../../node/doors/http/ui/pages/routing.ts';
import type { Queue } from '../../../../../../node/http-answers/index.ts';

describe('figures', () => {
  it('are a dash when unknown, and never 0', () => {
    for (const write of [count, rate, byteSize, duration]) expect([write(undefined), write(null)]).toEqual(['–', '–']);
    expect([count(0), rate(0), byteSize(0)]).toEqual(['0', '0', '0 B']);
  });

  it.each([
    [count(184_220), '184,220'],
    [rate(9.64), '9.6'],
    [rate(2), '2'],
    [rate(0.01), '< 0.1'],
    [rate(412.4), '412'],
    [byteSize(1.2e9), '1.1 GiB'],
    [byteSize(12_000_000), '11 MiB'],
    [duration(581), '9 min 41 s'],
    [duration(0.4), '< 1 s'],
    [duration(3600), '1 h'],
    [duration(90_220), '1 d 1 h'],
    [short(250_000), '250 k'],
    [counted(0, 'consumer'), '0 consumers'],
    [counted(1, 'consumer'), '1 consumer'],
    [counted(1200, 'message'), '1,200 messages'],
  ])('%s', (written, expected) => {
    expect(written).toBe(expected);
  });
});

describe('the cause', () => {
  const slow = { messages_ready: 184_220, messages_unacknowledged: 300, consumers: 3, state: 'running' };
  const because = (queue: object, facts: Partial<Facts> = {}) =>
    diagnose({
      queue: { name: 'q', vhost: '/', ...queue } as Queue,
      growth: undefined,
      publishRate: undefined,
      outRate: undefined,
      prefetch: undefined,
      ...facts,
    });

  it.each<[string, object, Partial<Facts>, string | null]>([
    [
      'Growing by 316 messages per second: consumers are too slow',
      slow,
      { growth: 316, publishRate: 412, outRate: 96, prefetch: 300 },
      'held',
    ],
    [
      'Growing by 316 messages per second: messages arrive faster than they are consumed',
      slow,
      { growth: 316, outRate: 96, prefetch: 3000 },
      'ready',
    ],
    [
      'Growing by 12 messages per second: all consumers have selectors',
      { ...slow, messages_unacknowledged: 0, consumers: 1, consumer_details: [{ selector: 'a = 1' }] },
      { growth: 12, outRate: 0 },
      'ready',
    ],
    [
      'Growing by 12 messages per second: consumers are not acknowledging messages',
      slow,
      { growth: 12, outRate: 0 },
      'held',
    ],
    [
      'Growing by 12 messages per second: the queue has no consumers',
      { ...slow, consumers: 0 },
      { growth: 12 },
      'ready',
    ],
    [
      'Clients are fetching 96 messages per second',
      { messages_ready: 1, consumers: 0 },
      { growth: 0, outRate: 96 },
      null,
    ],
    ['1 message waiting: the queue has no consumers', { messages_ready: 1, consumers: 0 }, { growth: 0 }, 'ready'],
    [
      'Shrinking by 10 messages per second: the queue will be empty in about 1 min 40 s',
      { ...slow, messages_ready: 1000 },
      { growth: -10 },
      null,
    ],
    [
      'Consumers are keeping up: the queue is empty',
      { messages_ready: 0, messages_unacknowledged: 0, consumers: 2 },
      { growth: 0 },
      null,
    ],
    [
      'Unavailable: n2 and n3 are unreachable',
      { ...slow, state: 'down', members: ['n1', 'n2', 'n3'], online: ['n1'] },
      {},
      'published',
    ],
  ])('%s', (headline, queue, facts, blocked) => {
    expect(because(queue, facts)).toMatchObject({ headline, blocked });
  });

  it('includes the number of consumers that would keep up', () => {
    const { advice } = because(slow, { growth: 316, publishRate: 412, outRate: 96, prefetch: 300 });
    expect(advice).toBe('At the current rate per consumer, the queue needs about 13 consumers instead of 3.');
  });
});

describe('addresses', () => {
  it.each([
    ['/', 'orders'],
    ['/', 'a/b'],
    ['billing', '<img src=x>'],
    ['a b', 'name?with=query#and\nline'],
    ['/', '100 %'],
  ])('lead back to %j %j', (vhost, name) => {
    expect(readRoute(linkTo('queues', vhost, name))).toMatchObject({ page: 'queues', names: [vhost, name] });
  });

  it('work after a proxy has decoded them', () => {
    expect(readRoute('#/queues///orders?name=x')).toMatchObject({ page: 'queues', names: ['/', 'orders'] });
    expect(readRoute('#/queues/%2F/orders%')).toMatchObject({ names: ['/', 'orders%'] });
    expect(readRoute('')).toMatchObject({ page: '', names: [] });
  });
});

describe('where a key goes', () => {
  const binding = (routing_key: string) => ({ routing_key }) as never;
  it.each([
    ['order.*.paid', 'order.1.paid', true],
    ['order.*.paid', 'order.paid', false],
    ['order.#', 'order', true],
    ['#.paid', 'order.1.paid', true],
    ['#.1.#.paid', 'order.1.paid', true],
    ['*', 'a.b', false],
    ['#', '', true],
    [`${'#.'.repeat(60)}x`, 'a.'.repeat(100), false],
  ])('%s, %s', (pattern, key, isHit) => {
    expect(fits({ type: 'topic' }, binding(pattern), key)).toBe(isHit);
  });

  it('depends on the type of the exchange', () => {
    const of = (type: string) => fits({ type }, binding('*'), 'a');
    expect(['direct', 'fanout', 'headers'].map(of)).toEqual([false, true, null]);
  });
});

describe('payloads', () => {
  it('are indented without a change of large numbers, order or escapes', () => {
    const text = '{"b":12345678901234567890,"a":[1,{"x":"a, \\"b\\": {"}],"e":{},"l":[]}';
    const shown = indentJson(text);
    expect(shown).toContain('"b": 12345678901234567890,\n  "a": [\n    1,\n');
    expect(shown).toContain('"e": {},\n  "l": []');
    expect(shown.replace(/\s/g, '')).toBe(text.replace(/\s/g, ''));
  });

  it('are shown as bytes', () => {
    expect(hexDump(Uint8Array.from([0x1f, 0x8b, 0x41]))).toBe(`000000  1f 8b 41${' '.repeat(40)} ..A`);
  });
});
