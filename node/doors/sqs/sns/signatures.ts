// Signs envelopes as Amazon SNS does, and serves the certificates with which handlers verify them.
//
// The first publish that needs a key creates one, and stores it as a global parameter with its private part sealed. So every node can serve every
// certificate, also after a restore. A process creates another key if none is encrypted with its current cluster secret.
//
// State owned: the key that this process signs with; the last signature in progress.

import { createPrivateKey, generateKeyPair, hash, type KeyObject, sign } from 'node:crypto';
import { promisify } from 'node:util';
import { isInForce } from '../../../../cluster/index.ts';
import type { KeySealer } from '../../../access/access-keys.ts';
import type { Author } from '../../../access/changes.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { snsKeyPrefix } from '../../../broker/topology/sns-topics.ts';

export interface Signature {
  readonly SignatureVersion: string;
  readonly Signature: string;
  readonly SigningCertURL: string;
}

/** Parsers need these fields. Validators reject them, and no certificate can be at that host (RFC 2606). */
export const unsigned: Signature = {
  SignatureVersion: '1',
  Signature: 'unsigned',
  SigningCertURL: 'https://unsigned.invalid/',
};

/** The fields that a signature covers, in the order that AWS specifies. */
const signedFields = [
  'Message',
  'MessageId',
  'Subject',
  'SubscribeURL',
  'Timestamp',
  'Token',
  'TopicArn',
  'Type',
] as const;
export type Envelope = { readonly [Field in (typeof signedFields)[number]]?: string | undefined };

const certificatePath = /^\/SimpleNotificationService-([0-9a-f]{32})\.pem(?:\?|$)/;

export const isCertificateRequest = ({
  method,
  url = '',
}: {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
}): boolean => method === 'GET' && certificatePath.test(url);

interface SigningKey {
  readonly id: string;
  readonly key: KeyObject;
}

export class Signatures {
  readonly #admin: Administration;
  readonly #sealer: KeySealer;
  readonly #certificateUrl: string;
  #key: SigningKey | null = null;
  #last: Promise<unknown> = Promise.resolve();

  /** `certificateUrl`: the value of `sns.certificate.url`. */
  constructor(admin: Administration, sealer: KeySealer, certificateUrl: string) {
    this.#admin = admin;
    this.#sealer = sealer;
    this.#certificateUrl = certificateUrl.replace(/\/$/, '');
  }

  /** Returns the certificate that a request names, or null. */
  certificateAt(url: string): string | null {
    const { certificate } = this.#stored(certificatePath.exec(url)![1]!);
    return typeof certificate === 'string' ? certificate : null;
  }

  /** `version`: the topic's attribute `SignatureVersion`. Signs one envelope at a time, because the thread pool also writes the log. */
  sign(
    envelope: Envelope,
    version: string | undefined,
    caller: Author & { readonly origin: string },
  ): Promise<Signature> {
    if (!isInForce('snsSignatures', this.#admin.metadata.machineVersion)) return Promise.resolve(unsigned);
    const run = async (): Promise<Signature> => {
      // The parameter is missing after a revocation, and can be after a full restore.
      if (this.#key === null || this.#stored(this.#key.id).certificate === undefined)
        this.#key = this.#findKey() ?? (await this.#createKey(caller));
      const { id, key } = this.#key;
      const text = signedFields.map((field) => (envelope[field] === undefined ? '' : `${field}\n${envelope[field]}\n`));
      const signature = await promisify(sign)(version === '2' ? 'sha256' : 'sha1', Buffer.from(text.join('')), key);
      return {
        SignatureVersion: version === '2' ? '2' : '1',
        Signature: signature.toString('base64'),
        SigningCertURL: `${this.#certificateUrl || caller.origin}/SimpleNotificationService-${id}.pem`,
      };
    };
    const signing = this.#last.then(run, run);
    this.#last = signing;
    return signing;
  }

  /** An import can store any value. */
  #stored(id: string): { readonly certificate?: unknown; readonly sealed?: unknown } {
    return Object(this.#admin.metadata.parameters.parameter(null, '', snsKeyPrefix + id)?.value);
  }

  #findKey(): SigningKey | null {
    for (const { name } of this.#admin.metadata.parameters.parameters(null)) {
      if (!name.startsWith(snsKeyPrefix)) continue;
      const id = name.slice(snsKeyPrefix.length);
      const { certificate, sealed } = this.#stored(id);
      // The sealed key is bound to its certificate, so a changed certificate is not used.
      const stored = { id: `${certificate}`, sealed: `${sealed}` };
      // A key from an earlier cluster secret may have leaked, above all if that secret was empty.
      const pem = this.#sealer.stateOf(stored) === 'present' ? this.#sealer.open(stored) : null;
      if (pem !== null && isPrivateKey(pem)) return { id, key: createPrivateKey(pem) };
    }
    return null;
  }

  async #createKey(by: Author): Promise<SigningKey> {
    const { privateKey: key } = await promisify(generateKeyPair)('rsa', { modulusLength: 2048 });
    const pem = `${key.export({ type: 'pkcs8', format: 'pem' })}`;
    const certificate = await certificateOf(pem);
    const id = hash('sha256', certificate).slice(0, 32);
    const value = { certificate, sealed: this.#sealer.seal(certificate, pem) };
    await this.#admin.change(by, { kind: 'setParameter', vhost: null, component: '', name: snsKeyPrefix + id, value });
    return { id, key };
  }
}

function isPrivateKey(pem: string): boolean {
  try {
    return createPrivateKey(pem).asymmetricKeyType === 'rsa';
  } catch {
    return false;
  }
}

/** Returns a self-signed certificate. Validators trust it because of the HTTPS host that serves it. */
async function certificateOf(privatePem: string): Promise<string> {
  const { pki, md } = (await import('node-forge')).default;
  const key = pki.privateKeyFromPem(privatePem);
  const certificate = pki.createCertificate();
  certificate.publicKey = pki.setRsaPublicKey(key.n, key.e);
  certificate.serialNumber = '01';
  // RFC 5280 reserves the second date for certificates without an expiry.
  certificate.validity = { notBefore: new Date('2000-01-01T00:00:00Z'), notAfter: new Date('9999-12-31T23:59:59Z') };
  const name = [{ name: 'commonName', value: 'Warren SNS' }];
  certificate.setSubject(name);
  certificate.setIssuer(name);
  certificate.sign(key, md.sha256.create());
  return pki.certificateToPem(certificate);
}
