// Certificates by openssl, in a folder of the test: `name.pem` and `name.key`.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

/** An authority that signs itself. */
export function createAuthority(folder: string, name: string): void {
  const files = ['-keyout', join(folder, `${name}.key`), '-out', join(folder, `${name}.pem`)];
  execFileSync('openssl', ['req', '-x509', ...curve, '-days', '2', '-subj', `/CN=${name}`, ...files], {
    stdio: 'pipe',
  });
}

export interface CertificateOptions {
  readonly authority: string;
  /** Names of machines and nodes that it is for, beside its common name. */
  readonly names?: readonly string[];
  /** The common name; default: that of the file. */
  readonly commonName?: string;
  /** False: it has expired. */
  readonly isValid?: boolean;
}

export function createCertificate(
  folder: string,
  name: string,
  { authority, names = ['localhost'], commonName = name, isValid = true }: CertificateOptions,
): void {
  const file = (end: string) => join(folder, `${name}.${end}`);
  const openssl = (...more: string[]) => execFileSync('openssl', more, { stdio: 'pipe' });
  openssl('req', ...curve, '-subj', `/CN=${commonName}`, '-keyout', file('key'), '-out', file('csr'));
  writeFileSync(file('ext'), `subjectAltName=IP:127.0.0.1,${names.map((one) => `DNS:${one}`).join()}\n`);
  const signer = [
    '-CA',
    join(folder, `${authority}.pem`),
    '-CAkey',
    join(folder, `${authority}.key`),
    '-CAcreateserial',
  ];
  // A negative number of days: it has ended yesterday.
  const days = ['-days', isValid ? '2' : '-1'];
  openssl('x509', '-req', '-in', file('csr'), ...signer, ...days, '-extfile', file('ext'), '-out', file('pem'));
}
