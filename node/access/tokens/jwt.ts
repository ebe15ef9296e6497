// Signatures of JSON Web Tokens (RFC 7515, 7518). Stateless.
//
//   HEADER.CLAIMS.SIGNATURE     each in base64url; the header names the algorithm and the key
//
// The key decides which algorithms are possible, never the token: there is no entry for `none`, nor for those with a shared secret. So nobody can
// sign with a public key as if it were a secret.

import { constants, createPublicKey, type KeyObject, verify, type webcrypto } from 'node:crypto';
import type { algorithms } from '../../settings/oauth.ts';

export interface SignedToken {
  readonly algorithm: string;
  /** Null: the token names no key. */
  readonly keyId: string | null;
  readonly claims: Claims;
  readonly signed: Buffer;
  readonly signature: Buffer;
}
export type Claims = { readonly [name: string]: unknown };

/** A public key of the provider. */
export interface TokenKey {
  /** '': the key has no id. */
  readonly id: string;
  readonly key: KeyObject;
  /** The only algorithm that the provider uses the key for; null: any that fits. */
  readonly algorithm: string | null;
}

interface Algorithm {
  /** Kinds of keys, by Node's names. */
  readonly keys: readonly string[];
  /** The curve that the key must have, by OpenSSL's name. */
  readonly curve?: string;
  readonly digest: 'sha256' | 'sha384' | 'sha512' | null;
  readonly padding?: number;
}

const rsa = (digest: 'sha256' | 'sha384' | 'sha512') =>
  ({ keys: ['rsa'], digest, padding: constants.RSA_PKCS1_PADDING }) as const;
const pss = (digest: 'sha256' | 'sha384' | 'sha512') =>
  ({ keys: ['rsa', 'rsa-pss'], digest, padding: constants.RSA_PKCS1_PSS_PADDING }) as const;

const known: Readonly<Record<string, Algorithm>> = {
  RS256: rsa('sha256'),
  RS384: rsa('sha384'),
  RS512: rsa('sha512'),
  PS256: pss('sha256'),
  PS384: pss('sha384'),
  PS512: pss('sha512'),
  ES256: { keys: ['ec'], curve: 'prime256v1', digest: 'sha256' },
  ES384: { keys: ['ec'], curve: 'secp384r1', digest: 'sha384' },
  ES512: { keys: ['ec'], curve: 'secp521r1', digest: 'sha512' },
  EdDSA: { keys: ['ed25519', 'ed448'], digest: null },
} satisfies Record<(typeof algorithms)[number], Algorithm>;

const tokenPattern = /^[\w-]+\.[\w-]+\.[\w-]*$/;
/** Shorter keys of RSA can be broken. */
const rsaBitsMin = 2048;

/** Reads a token, and checks nothing. Null: the text is none. */
export function readToken(text: string): SignedToken | null {
  if (!tokenPattern.test(text)) return null;
  const [head = '', body = '', signature = ''] = text.split('.');
  const [header, claims] = [readPart(head), readPart(body)];
  if (header === null || claims === null || typeof header.alg !== 'string') return null;
  // Extensions that a receiver must understand: this one knows none.
  if (header.crit !== undefined) return null;
  return {
    algorithm: header.alg,
    keyId: typeof header.kid === 'string' ? header.kid : null,
    claims,
    signed: Buffer.from(`${head}.${body}`),
    signature: Buffer.from(signature, 'base64url'),
  };
}

function readPart(text: string): Claims | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(text, 'base64url').toString('utf8'));
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Claims) : null;
  } catch {
    return null;
  }
}

/** Returns why a key does not prove this token, or null if it does. */
export function signatureProblem(token: SignedToken, { key, algorithm: only }: TokenKey): string | null {
  const { algorithm, signed, signature } = token;
  const found = Object.hasOwn(known, algorithm) ? known[algorithm]! : null;
  if (found === null) return `the signing algorithm '${algorithm.slice(0, 20)}' is not allowed`;
  const { keys, curve, digest, padding } = found;
  const details = key.asymmetricKeyDetails ?? {};
  const fits = keys.includes(key.asymmetricKeyType ?? '') && (curve === undefined || details.namedCurve === curve);
  if (!fits || (only !== null && only !== algorithm))
    return `the signing key cannot be used with the algorithm ${algorithm}`;
  if (details.modulusLength !== undefined && details.modulusLength < rsaBitsMin)
    return `the signing key is too short (${details.modulusLength} bits)`;
  const options = { key, dsaEncoding: 'ieee-p1363', ...(padding === undefined ? {} : { padding }) } as const;
  const saltLength =
    padding === constants.RSA_PKCS1_PSS_PADDING ? { saltLength: constants.RSA_PSS_SALTLEN_DIGEST } : {};
  const isRight = verify(digest, signed, { ...options, ...saltLength }, signature);
  return isRight ? null : 'its signature is invalid';
}

/** Reads the public keys of a key set (RFC 7517). Keys for encryption, shared secrets and unknown kinds are left out. */
export function readKeySet(value: unknown): TokenKey[] | null {
  const keys = (value as { readonly keys?: unknown } | null)?.keys;
  if (!Array.isArray(keys)) return null;
  return keys.flatMap((one: webcrypto.JsonWebKey & { readonly kid?: unknown }) => {
    if (one === null || typeof one !== 'object' || one.kty === 'oct' || one.use === 'enc') return [];
    try {
      const key = createPublicKey({ key: one, format: 'jwk' });
      return [{ id: textOr(one.kid, ''), key, algorithm: textOr(one.alg, null) }];
    } catch {
      return [];
    }
  });
}

const textOr = <T>(value: unknown, other: T): string | T => (typeof value === 'string' ? value : other);
