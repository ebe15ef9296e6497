import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { expect, test } from 'vitest';
import { checkScramProof, makeScramKeys, readScramKeys, scramDigests } from '../../../node/access/scram.ts';

test('a proof is checked as in the example of RFC 7677', () => {
  const salted = pbkdf2Sync('pencil', Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64'), 4096, 32, 'sha256');
  const hmac = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest();
  const storedKey = createHash('sha256').update(hmac(salted, 'Client Key')).digest();
  const keys = { rounds: 4096, salt: '', storedKey, serverKey: hmac(salted, 'Server Key') };
  const nonces = 'r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0';
  const messages = `n=user,r=rOprNGfwEbeRWgbNEkqO,${nonces},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,${nonces}`;
  const proof = Buffer.from('dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=', 'base64');
  const signature = checkScramProof('sha256', keys, messages, proof);
  expect(signature?.toString('base64')).toBe('6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=');
  expect(checkScramProof('sha256', keys, `${messages} `, proof)).toBeNull();
  expect(checkScramProof('sha256', keys, messages, proof.subarray(1))).toBeNull();
});

test('a record has keys of both digests, and no salt twice', async () => {
  const record = await makeScramKeys('x');
  const [first, second] = scramDigests.map((digest) => readScramKeys(record, digest)!);
  expect([first!.storedKey.length, second!.serverKey.length]).toEqual([32, 64]);
  expect(first!.salt).not.toBe(second!.salt);
  expect([readScramKeys(null, 'sha256'), readScramKeys('sha1$1$a$b$c', 'sha256')]).toEqual([null, null]);
});
