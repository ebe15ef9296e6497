// Access keys: an id and a secret with which clients of Amazon's protocols sign requests. Only the secret itself can check a signature. So the secret is
// stored, encrypted with a key that is derived from the cluster's secret.
//
// A single node may have no cluster secret. Then anybody who can read the data folder can read the access keys, because a key stored beside them would not
// protect them. The log says so when an access key is created. Once there is a cluster secret, it protects new access keys, and the old ones still work.

import { createCipheriv, createDecipheriv, hkdfSync, randomBytes, randomInt } from 'node:crypto';
import {
  type AccessKey,
  changedKeys,
  isInForce,
  type KeyChange,
  type TenantCommand,
  type UserRecord,
} from '../../cluster/index.ts';
import type { Log } from '../base/logger.ts';

const algorithm = 'aes-256-gcm';
const nonceBytes = 12;
const tagBytes = 16;
/** Ids have the form of Amazon's, because some tools check it. */
const idPrefix = 'WKIA';
const idLetters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

const sealingKey = (clusterSecret: string): Buffer =>
  Buffer.from(hkdfSync('sha256', clusterSecret, '', 'warren access keys', 32));

/** The command for a change of one key. While a node runs an earlier release, the command replaces all keys, and may undo another change of the same moment. */
export const keyCommand = (
  { name, accessKeys }: UserRecord,
  keyChange: KeyChange,
  machineVersion: number,
): TenantCommand =>
  isInForce('keyChanges', machineVersion)
    ? { kind: 'setUser', name, keyChange }
    : { kind: 'setUser', name, accessKeys: changedKeys(accessKeys, keyChange) };

export class KeySealer {
  readonly #isProtected: boolean;
  readonly #log: Pick<Log, 'warn'> | null;
  /** Keys for decryption. The first one also encrypts. */
  readonly #keys: readonly Buffer[];

  /** `otherSecrets`: earlier or later values of the cluster's secret, which only decrypt. */
  constructor(clusterSecret: string, log: Pick<Log, 'warn'> | null = null, otherSecrets: readonly string[] = []) {
    this.#isProtected = clusterSecret !== '';
    this.#log = log;
    this.#keys = [...new Set([clusterSecret, ...otherSecrets, ''])].map(sealingKey);
  }

  /** Creates an access key. Returns its secret, which is stored only in encrypted form. */
  create(): { readonly key: AccessKey; readonly secret: string } {
    const id = idPrefix + Array.from({ length: 16 }, () => idLetters[randomInt(idLetters.length)]).join('');
    const secret = randomBytes(30).toString('base64');
    if (!this.#isProtected)
      this.#log?.warn(
        { id },
        'cluster.secret is not set, so anyone who can read the data directory can read the secret of this access key: set cluster.secret, then create a new key',
      );
    return { key: { id, sealed: this.seal(id, secret) }, secret };
  }

  seal(id: string, secret: string): string {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, this.#keys[0]!, nonce).setAAD(Buffer.from(id));
    const sealed = Buffer.concat([cipher.update(secret, 'utf8'), cipher.final()]);
    return Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString('base64');
  }

  /** `old`: encrypted with another secret that is known here. `lost`: with one that is not. */
  stateOf({ id, sealed }: AccessKey): 'present' | 'old' | 'lost' {
    const found = this.#keys.findIndex((key) => openWith(key, id, sealed) !== null);
    return found < 0 ? 'lost' : found === 0 ? 'present' : 'old';
  }

  /** Returns the key, encrypted with the present secret if it can be decrypted. */
  renew(key: AccessKey): AccessKey {
    const secret = this.stateOf(key) === 'old' ? this.open(key) : null;
    return secret === null ? key : { id: key.id, sealed: this.seal(key.id, secret) };
  }

  /** Decrypts the secret of an access key. Null: it was encrypted with another cluster secret, or is damaged. */
  open({ id, sealed }: AccessKey): string | null {
    for (const key of this.#keys) {
      const secret = openWith(key, id, sealed);
      if (secret !== null) return secret;
    }
    return null;
  }
}

function openWith(key: Buffer, id: string, sealed: string): string | null {
  const bytes = Buffer.from(sealed, 'base64');
  if (bytes.length < nonceBytes + tagBytes) return null;
  const [nonce, tag] = [bytes.subarray(0, nonceBytes), bytes.subarray(nonceBytes, nonceBytes + tagBytes)];
  const decipher = createDecipheriv(algorithm, key, nonce).setAAD(Buffer.from(id)).setAuthTag(tag);
  try {
    return decipher.update(bytes.subarray(nonceBytes + tagBytes), undefined, 'utf8') + decipher.final('utf8');
  } catch {
    return null;
  }
}
