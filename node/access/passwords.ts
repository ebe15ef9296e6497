// Hashes of passwords: creates them with scrypt, and checks those that RabbitMQ created with any of its algorithms.
//
//   scrypt                            "cost$block size$parallel$salt$key", the last two in base64
//   rabbit_password_hashing_sha256    base64 of 4 bytes of salt and SHA-256(salt, password); likewise _sha512, _md5
//
// State owned: new passwords that wait for their hash. One is computed at a time, because hashes share the system's threads with the log's writes; the
// order of comparisons is the caller's (`checks.ts`).

import { createHash, randomBytes, type ScryptOptions, scrypt, scryptSync, timingSafeEqual } from 'node:crypto';
import type { Password } from '../../cluster/index.ts';
import { makeScramKeys } from './scram.ts';

/** One hash takes some 40 ms and 16 MiB. */
const costs = { N: 16_384, r: 8, p: 1 } as const;
const scryptMemoryMax = 64 * 1024 * 1024;
const saltBytes = 16;
const keyBytes = 32;

const rabbitSaltBytes = 4;
/** Algorithms of RabbitMQ's definitions, by their name there. */
export const rabbitAlgorithms: ReadonlyMap<string, string> = new Map([
  ['rabbit_password_hashing_sha256', 'sha256'],
  ['rabbit_password_hashing_sha512', 'sha512'],
  ['rabbit_password_hashing_md5', 'md5'],
]);
export const defaultRabbitAlgorithm = 'rabbit_password_hashing_sha256';

let hashing: Promise<unknown> = Promise.resolve();

const deriveScrypt = (password: string, salt: Buffer, length: number, options: ScryptOptions): Promise<Buffer> =>
  new Promise((resolve, reject) => {
    scrypt(password, salt, length, { ...options, maxmem: scryptMemoryMax }, (error, key) =>
      error === null ? resolve(key) : reject(error),
    );
  });

/** Returns the record that is stored for a new password. `hasScramKeys`: also those keys, which are faster to guess. */
export async function hashPassword(password: string, hasScramKeys = false): Promise<Password> {
  const salt = randomBytes(saltBytes);
  const deriving = hashing.then(() => deriveScrypt(password, salt, keyBytes, costs));
  hashing = deriving.catch(() => {});
  const key = await deriving;
  const hash = [costs.N, costs.r, costs.p, salt.toString('base64'), key.toString('base64')].join('$');
  return { algorithm: 'scrypt', hash, scram: hasScramKeys ? await makeScramKeys(password) : null };
}

/** Whether a comparison with this hash takes noticeable time. */
export const isSlow = ({ algorithm }: Password): boolean => algorithm === 'scrypt';

/** Compares a password with a hash. False also for an unknown algorithm. */
export async function isPassword(given: string, password: Password): Promise<boolean> {
  const stored = readScrypt(password);
  if (stored === null) return isRabbitPassword(given, password);
  return isSame(await deriveScrypt(given, stored.salt, stored.key.length, stored.options), stored.key);
}

/** Like `isPassword`, but holds up the process for the time of the hash. Never call it for what a client sends. */
export function isPasswordSync(given: string, password: Password): boolean {
  const stored = readScrypt(password);
  if (stored === null) return isRabbitPassword(given, password);
  return isSame(
    scryptSync(given, stored.salt, stored.key.length, { ...stored.options, maxmem: scryptMemoryMax }),
    stored.key,
  );
}

/** Null: the password has no hash of scrypt. */
function readScrypt({ algorithm, hash }: Password) {
  const [cost, blockSize, parallelization, salt, key] = algorithm === 'scrypt' ? hash.split('$') : [];
  if (key === undefined) return null;
  const options = { cost: Number(cost), blockSize: Number(blockSize), parallelization: Number(parallelization) };
  return { options, salt: Buffer.from(salt!, 'base64'), key: Buffer.from(key, 'base64') };
}

function isRabbitPassword(given: string, { algorithm, hash }: Password): boolean {
  const digest = rabbitAlgorithms.get(algorithm);
  if (digest === undefined) return false;
  const stored = Buffer.from(hash, 'base64');
  const salt = stored.subarray(0, rabbitSaltBytes);
  return isSame(createHash(digest).update(salt).update(given, 'utf8').digest(), stored.subarray(rabbitSaltBytes));
}

const isSame = (left: Buffer, right: Buffer): boolean => left.length === right.length && timingSafeEqual(left, right);

/** Returns a stored hash as definitions have it: base64, without which RabbitMQ refuses a whole file. */
export const exportHash = ({ algorithm, hash }: Password): string =>
  algorithm === 'scrypt' ? Buffer.from(hash).toString('base64') : hash;

/** The reverse of `exportHash`. */
export const importHash = (hash: string, algorithm: string): string =>
  algorithm === 'scrypt' && !hash.includes('$') ? Buffer.from(hash, 'base64').toString('latin1') : hash;

const scryptPattern = new RegExp(`^${costs.N}\\$${costs.r}\\$${costs.p}\\$[A-Za-z0-9+/]{22}==\\$[A-Za-z0-9+/]{43}=$`);

/** Returns the algorithm that makes hashes of this form. RabbitMQ before 3.6 did not name it, and some tools drop it from their exports. */
export function algorithmOf(hash: string): string {
  if (scryptPattern.test(importHash(hash, 'scrypt'))) return 'scrypt';
  const bytes = Buffer.from(hash, 'base64').length - rabbitSaltBytes;
  const found = [...rabbitAlgorithms].find(([, digest]) => createHash(digest).digest().length === bytes);
  return found?.[0] ?? defaultRabbitAlgorithm;
}

/** Returns the problem of an imported hash, or null. */
export function hashProblem(hash: string, algorithm: string): string | null {
  // With other costs a login could take all memory.
  if (algorithm === 'scrypt')
    return scryptPattern.test(hash) ? null : "password_hash is not a scrypt hash in Warren's format";
  const digest = rabbitAlgorithms.get(algorithm);
  if (digest === undefined)
    return `unknown hashing algorithm '${algorithm}'; the supported algorithms are scrypt, ${[...rabbitAlgorithms.keys()].join(', ')}`;
  const expected = rabbitSaltBytes + createHash(digest).digest().length;
  return Buffer.from(hash, 'base64').length === expected
    ? null
    : `password_hash is not a valid ${algorithm} hash: specify a password instead`;
}
