// Access keys: what protects their secrets.

import { expect, it } from 'vitest';
import { KeySealer } from '../../../node/access/access-keys.ts';

it('access keys of a node without a secret are made with a warning, and still open when the cluster has one', () => {
  const warnings: string[] = [];
  const log = { warn: (_: object, text: string) => void warnings.push(text) } as never;
  const { key, secret } = new KeySealer('', log).create();
  expect(warnings).toEqual([expect.stringContaining('set cluster.secret')]);
  expect(new KeySealer('later', log).open(key)).toBe(secret);
  const { key: sealed } = new KeySealer('later', log).create();
  expect(warnings).toHaveLength(1);
  expect(new KeySealer('', log).open(sealed)).toBeNull();
});

it('access keys open with the secret before, and are sealed with the present one', () => {
  const { key, secret } = new KeySealer('before').create();
  const sealer = new KeySealer('present', null, ['before']);
  expect([sealer.stateOf(key), sealer.open(key)]).toEqual(['old', secret]);
  const renewed = sealer.renew(key);
  expect([sealer.stateOf(renewed), new KeySealer('present').open(renewed)]).toEqual(['present', secret]);
  expect(sealer.renew(renewed)).toBe(renewed);
  const { key: foreign } = new KeySealer('foreign').create();
  expect([sealer.stateOf(foreign), sealer.renew(foreign)]).toEqual(['lost', foreign]);
});
