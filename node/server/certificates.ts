// Reads files with certificates and keys: DER, or PEM in any order, also with other text or without line ends between the parts. Stateless.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';

/** `error`: the end of a sentence that begins with the file's name. */
export type Read<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: string };

const fail = (error: string) => ({ ok: false, error }) as const;
const certificatePattern = /-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----([^-]*)-----END \1-----/g;
const keyPattern = /-----BEGIN ((?:[A-Z]+ )*PRIVATE KEY)-----[\s\S]*?-----END \1-----/;

/** Returns all certificates of a file, at least one. */
export function readCertificates(bytes: Buffer): Read<X509Certificate[]> {
  const blocks = [...bytes.toString('latin1').matchAll(certificatePattern)];
  const found = blocks.length > 0 ? blocks.map(([, , text = '']) => Buffer.from(text, 'base64')) : [bytes];
  const certificates: X509Certificate[] = [];
  for (const [at, der] of found.entries()) {
    try {
      certificates.push(new X509Certificate(der));
    } catch (error) {
      const which =
        blocks.length > 1 ? `certificate ${at + 1} in the file is damaged` : 'is not a PEM or DER certificate';
      return fail(`${which} (${(error as Error).message})${containerHint(bytes)}`);
    }
  }
  return { ok: true, value: certificates };
}

/** Files of Windows and Java that hold certificates within another format. */
function containerHint(bytes: Buffer): string {
  const isPkcs12 = bytes[0] === 0x30 && bytes.subarray(0, 8).includes(Buffer.from([2, 1, 3]));
  if (isPkcs12)
    return ': the file is in PKCS#12 format. Convert it with "openssl pkcs12 -in FILE -nodes -out FILE.pem"';
  const signed = Buffer.from('06092a864886f70d010702', 'hex');
  const isPkcs7 = bytes.includes('-----BEGIN PKCS7-----') || bytes.subarray(0, 32).includes(signed);
  return isPkcs7
    ? ': the file is in PKCS#7 format. Convert it with "openssl pkcs7 -print_certs -in FILE -out FILE.pem"'
    : '';
}

/** Returns all lists of revoked certificates of a file in PEM, at least one. */
export function readRevocations(bytes: Buffer): Read<string[]> {
  const lists = bytes.toString('latin1').match(/-----BEGIN X509 CRL-----[^-]*-----END X509 CRL-----/g) ?? [];
  if (lists.length === 0)
    return fail(
      'contains no PEM certificate revocation list. Convert a DER file with "openssl crl -inform DER -in FILE -out FILE.pem"',
    );
  try {
    createSecureContext({ crl: [...lists] });
  } catch (error) {
    return fail(`contains a damaged revocation list (${(error as Error).message})`);
  }
  return { ok: true, value: [...lists] };
}

/** `passphrase`: '' if none is known. */
export function readKey(bytes: Buffer, passphrase: string): Read<KeyObject> {
  const pem = keyPattern.exec(bytes.toString('latin1'))?.[0];
  const forms =
    pem === undefined
      ? (['pkcs8', 'pkcs1', 'sec1'] as const).map((type) => ({ key: bytes, format: 'der', type }) as const)
      : [{ key: pem, format: 'pem' } as const];
  let problem = '';
  for (const form of forms) {
    try {
      return { ok: true, value: createPrivateKey({ ...form, ...(passphrase === '' ? {} : { passphrase }) }) };
    } catch (error) {
      problem = (error as Error).message;
    }
  }
  if (pem === undefined) return fail(`is not a PEM or DER private key (${problem})`);
  if (!/ENCRYPTED/.test(pem)) return fail(`is not a valid private key (${problem})`);
  return passphrase === ''
    ? fail('is protected by a passphrase: set tls.key.password.file to a file that contains the passphrase')
    : fail(`cannot be decrypted with tls.key.password (${problem})`);
}

/** Returns the chain of certificates that begins with the key's own; each is signed by the next. Null: no certificate belongs to the key. */
export function chainOf(certificates: readonly X509Certificate[], key: KeyObject): X509Certificate[] | null {
  const rest = [...certificates];
  const chain: X509Certificate[] = [];
  let next = rest.findIndex((certificate) => certificate.checkPrivateKey(key));
  if (next < 0) return null;
  while (next >= 0) {
    const [last] = rest.splice(next, 1);
    chain.push(last!);
    next = rest.findIndex((certificate) => last!.checkIssued(certificate));
  }
  return [...chain, ...rest];
}

export const toPem = (certificates: readonly X509Certificate[]): Buffer =>
  Buffer.from(certificates.map((certificate) => certificate.toString()).join(''));
