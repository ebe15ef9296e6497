// Keys for logins by SCRAM (RFC 5802): the client proves that it knows the password, and does not send it.
//
//   record   "sha256$rounds$salt$stored key$server key,sha512$…", the last three in base64
//
// Somebody who has stolen such keys guesses passwords faster than with the hash of `passwords.ts`. So only users who ask for them have any.

import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto';

export const scramDigests = ['sha256', 'sha512'] as const;
export type ScramDigest = (typeof scramDigests)[number];

export interface ScramKeys {
  readonly rounds: number;
  /** In base64, as clients get it. */
  readonly salt: string;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

/** The most that Kafka's own brokers allow. */
export const scramRounds = 16_384;
const saltBytes = 16;

/** Returns the record of all keys of a new password. */
export async function makeScramKeys(password: string): Promise<string> {
  const records = scramDigests.map(async (digest) => {
    const salt = randomBytes(saltBytes);
    const salted = await derive(password, salt, digest);
    const storedKey = createHash(digest)
      .update(hmac(digest, salted, 'Client Key'))
      .digest('base64');
    const serverKey = hmac(digest, salted, 'Server Key').toString('base64');
    return [digest, scramRounds, salt.toString('base64'), storedKey, serverKey].join('$');
  });
  return (await Promise.all(records)).join(',');
}

const derive = (password: string, salt: Buffer, digest: ScramDigest): Promise<Buffer> =>
  new Promise((resolve, reject) => {
    const bytes = createHash(digest).digest().length;
    pbkdf2(password, salt, scramRounds, bytes, digest, (error, key) => (error === null ? resolve(key) : reject(error)));
  });

const hmac = (digest: ScramDigest, key: Buffer, text: string): Buffer => createHmac(digest, key).update(text).digest();

/** Null: the user has no keys of this digest. */
export function readScramKeys(record: string | null, digest: ScramDigest): ScramKeys | null {
  for (const one of (record ?? '').split(',')) {
    const [name, rounds, salt = '', storedKey, serverKey] = one.split('$');
    if (name !== digest || storedKey === undefined || serverKey === undefined) continue;
    const keys = { storedKey: Buffer.from(storedKey, 'base64'), serverKey: Buffer.from(serverKey, 'base64') };
    return { rounds: Number(rounds), salt, ...keys };
  }
  return null;
}

/** Returns the signature by which the client knows the server. Null: the proof is wrong. `messages`: of both sides, as the standard joins them. */
export function checkScramProof(
  digest: ScramDigest,
  { storedKey, serverKey }: ScramKeys,
  messages: string,
  proof: Buffer,
): Buffer | null {
  const signature = hmac(digest, storedKey, messages);
  if (proof.length !== signature.length) return null;
  const clientKey = Buffer.from(signature.map((byte, at) => byte ^ proof[at]!));
  const isRight = timingSafeEqual(createHash(digest).update(clientKey).digest(), storedKey);
  return isRight ? hmac(digest, serverKey, messages) : null;
}
