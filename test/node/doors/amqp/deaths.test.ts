// The headers of dead letters, byte for byte.

import { describe, expect, it } from 'vitest';
import { withDeath } from '../../../../node/message/deaths.ts';
import { readHeaders } from '../../../../node/message/properties.ts';

const hex = (text: string) => Buffer.from(text.replace(/\s/g, ''), 'hex');
const ascii = (text: string) => Buffer.from(text).toString('hex');
const word = (value: number) => value.toString(16).padStart(8, '0');
const long = (text: string) => `53 ${word(text.length)} ${ascii(text)}`;
const named = (name: string, value: string) => `${name.length.toString(16).padStart(2, '0')} ${ascii(name)} ${value}`;
const sized = (value: string) => `${word(value.replace(/\s/g, '').length / 2)} ${value}`;

const noted = { header: 'notes', texts: [] };
const death = { queue: 'q', reason: 'rejected', exchange: 'x', routingKeys: ['k'], time: 1, isRekeyed: false, noted };

describe('a dead letter', () => {
  it('says where, why and when it died, and keeps everything else', () => {
    // content-type, a header, delivery mode, expiration, message id.
    const before = hex(`b180 04 ${ascii('text')} ${sized(named('h', '42 07'))} 02 02 3530 03 ${ascii('mid')}`);
    const line = [
      named('count', '6c 0000000000000001'),
      named('reason', long('rejected')),
      named('queue', long('q')),
      named('time', '54 0000000000000001'),
      named('exchange', long('x')),
      named('routing-keys', `41 ${sized(long('k'))}`),
      named('original-expiration', long('50')),
    ].join('');
    const table = [
      named('h', '42 07'),
      named('x-death', `41 ${sized(`46 ${sized(line)}`)}`),
      ...['last', 'first'].flatMap((which) => [
        named(`x-${which}-death-queue`, long('q')),
        named(`x-${which}-death-reason`, long('rejected')),
        named(`x-${which}-death-exchange`, long('x')),
      ]),
    ].join('');
    const after = hex(`b080 04 ${ascii('text')} ${sized(table)} 02 03 ${ascii('mid')}`);
    expect(withDeath(before, death).toString('hex')).toBe(after.toString('hex'));
  });

  // The smallest and largest value of each type, and for floats also a fraction and no number.
  const extremes = ['6c', '54', '64'].flatMap((type) =>
    [
      '0000000000000000',
      '3ff8000000000000',
      '7fefffffffffffff',
      '7fffffffffffffff',
      '8000000000000000',
      'ffffffffffffffff',
    ].map((bytes) => `${type} ${bytes}`),
  );
  it.each(['count', 'reason', 'queue', 'time', 'exchange', 'routing-keys', 'original-expiration'])(
    "is made whatever the field %s of a publisher's x-death holds",
    (field) => {
      for (const value of [
        ...extremes,
        '66 3fc00000',
        '66 7f800000',
        '44 ff 80000000',
        '56',
        '74 01',
        '78 00000001 ff',
      ])
        for (const queue of ['q', 'other']) {
          const line = { count: '6c 0000000000000001', reason: long('rejected'), queue: long(queue), [field]: value };
          const fields = Object.entries(line).map(([name, bytes]) => named(name, bytes));
          const before = hex(`2000 ${sized(named('x-death', `41 ${sized(`46 ${sized(fields.join(''))}`)}`))}`);
          const [latest] = readHeaders(withDeath(before, death))['x-death'] as unknown[];
          expect(latest).toMatchObject({ table: { queue: 'q', reason: 'rejected' } });
        }
    },
  );

  it("counts its earlier deaths, the latest first, and keeps the first one's place", () => {
    let properties: Buffer = hex('0000');
    for (const [queue, reason] of [
      ['a', 'expired'],
      ['b', 'rejected'],
      ['a', 'expired'],
      ['a', 'maxlen'],
    ] as const)
      properties = withDeath(properties, { ...death, queue, reason });
    const headers = readHeaders(properties);
    expect(headers['x-death']).toMatchObject([
      { table: { queue: 'a', reason: 'maxlen', count: 1 } },
      { table: { queue: 'a', reason: 'expired', count: 2 } },
      { table: { queue: 'b', reason: 'rejected', count: 1 } },
    ]);
    expect(headers).toMatchObject({
      'x-first-death-queue': 'a',
      'x-first-death-reason': 'expired',
      'x-last-death-reason': 'maxlen',
    });
  });

  it('loses its CC and BCC keys when it is routed by a new key', () => {
    const cc = hex(`2000 ${sized(named('CC', `41 ${sized(long('k2'))}`))}`);
    expect(readHeaders(withDeath(cc, death)).CC).toEqual(['k2']);
    expect(readHeaders(withDeath(cc, { ...death, isRekeyed: true })).CC).toBeUndefined();
  });

  it('keeps one note for brokers, which replaces the last one', () => {
    const first = withDeath(hex('0000'), { ...death, noted: { header: 'notes', texts: ['a', 'b'] } });
    expect(readHeaders(first).notes).toEqual(['a', 'b']);
    expect(readHeaders(withDeath(first, { ...death, noted: { header: 'notes', texts: ['c'] } })).notes).toEqual(['c']);
    expect('notes' in readHeaders(withDeath(first, death))).toBe(false);
  });

  it('ignores `x-death` headers in another form', () => {
    const odd = hex(`2000 ${sized(named('x-death', long('odd')))}`);
    expect(readHeaders(withDeath(odd, death))['x-death']).toMatchObject([{ table: { count: 1 } }]);
  });
});
