// Lookups whose end the test decides.

import { expect, it } from 'vitest';
import { Resolver } from '../../../../node/bridges/outbound/resolver.ts';

function create() {
  const time = { now: 0 };
  const asked: string[] = [];
  let end: (addresses: string[] | Promise<never>) => void;
  const lookup = (name: string) => {
    asked.push(name);
    return new Promise<string[]>((resolve) => (end = resolve));
  };
  /** Without an address the lookup fails. */
  const finish = async (milliseconds: number, address?: string) => {
    await new Promise(setImmediate);
    time.now += milliseconds;
    end(address === undefined ? Promise.reject({ code: 'EAI_AGAIN' }) : [address]);
    await new Promise(setImmediate);
  };
  const resolver = new Resolver(lookup, () => time.now);
  const resolve = (name: string) => resolver.resolve(name).then(({ addresses, code }) => addresses[0] ?? code);
  return { time, asked, finish, resolve };
}

it('one lookup runs at a time, and equal names share it', async () => {
  const { asked, finish, resolve } = create();
  const results = Promise.all(['a', 'b', 'a', 'c'].map(resolve));
  await finish(1, '10.0.0.1');
  expect(asked).toEqual(['a', 'b']);
  await finish(1);
  await finish(1, '10.0.0.3');
  expect(await results).toEqual(['10.0.0.1', 'EAI_AGAIN', '10.0.0.1', '10.0.0.3']);
});

it.each([
  [1, '10.0.0.1', 5_000],
  [1, undefined, 1_000],
  [10_000, undefined, 40_000],
])('a lookup of %i ms with the result %s is kept for %i ms', async (took, address, kept) => {
  const { time, finish, resolve } = create();
  const [first] = await Promise.all([resolve('a'), finish(took, address)]);
  time.now += kept - 1;
  expect(await resolve('a')).toBe(first);
  time.now += 1;
  expect(await Promise.all([resolve('a'), finish(1, '10.0.0.2')])).toContain('10.0.0.2');
});

it('behind slow names a known name keeps its address, and only 256 names wait', async () => {
  const { time, finish, resolve } = create();
  await Promise.all([resolve('a'), finish(1, '10.0.0.1')]);
  time.now += 60_000;
  for (let name = 0; name < 256; name++) void resolve(`slow${name}`);
  expect(await resolve('a')).toBe('10.0.0.1');
  await expect(resolve('b')).rejects.toThrow('256 other DNS lookups are already waiting');
});
