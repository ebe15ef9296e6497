// Rules for new passwords.

import { expect, it } from 'vitest';
import { passwordProblem } from '../../../node/access/password-rules.ts';
import { readUser } from '../../../node/doors/http/api/access-routes.ts';

it('a new password needs its length and must match the pattern, and a stored hash is taken as it is', async () => {
  const rules = { lengthMin: 8, pattern: '[0-9]' };
  expect(passwordProblem('short1', rules)).toBe('must have at least 8 characters (password.length.min)');
  expect(passwordProblem('long enough', rules)).toBe('must match [0-9] (password.pattern)');
  expect(passwordProblem('long enough 1', rules)).toBeNull();
  expect(passwordProblem('x', { lengthMin: 0, pattern: '' })).toBeNull();
  await expect(readUser({ password: 'short1', tags: [], scram: false }, 'user', rules)).rejects.toThrow(
    'user.password must have at least 8',
  );
  const hash = 'lUxZUDa6VPGPcqYO8/6aoqnDwJ5VDf1cBnuPvMzii/D00H0K';
  expect((await readUser({ password_hash: hash, tags: [], scram: false }, 'user', rules)).password?.hash).toBe(hash);
});
