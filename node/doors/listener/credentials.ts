// Finds the user of a client that has sent no name, or one with a virtual host in it. PURE, without state.

import type { CertifiedName } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';

export interface Credentials {
  readonly user: string;
  /** Null: a certificate has proven the user. */
  readonly password: string | null;
  readonly mechanism: 'PLAIN' | 'EXTERNAL' | 'ANONYMOUS';
}

export interface NamelessOptions {
  readonly allowsAnonymous: boolean;
  /** The login of anonymous clients. Absent: `guest`. */
  readonly anonymous?: Pick<Credentials, 'user' | 'password'>;
  /** The field of a certificate that names the user (`nameIn`); null: certificates name no user. */
  readonly certificateName: string | null;
}

const alternativeTypes: Readonly<Record<string, string>> = { dns: 'DNS:', email: 'email:', uri: 'URI:' };

/** Returns a field of a certificate, or '' if the certificate lacks it. `field`: a value of the setting `tls.login.name`. */
export function nameIn(certificate: CertifiedName, field: string): string {
  if (field === 'subject') return certificate.subject;
  if (field === 'common-name') return certificate.commonName;
  const [type, index = 0] = field.split(':');
  const prefix = alternativeTypes[type!]!;
  return (
    certificate.alternativeNames?.filter((name) => name.startsWith(prefix))[Number(index)]?.slice(prefix.length) ?? ''
  );
}

/** Such a client gets in exactly where `guest` gets in with its first password (`loopback.users`). */
export const guest = { user: 'guest', password: 'guest', mechanism: 'ANONYMOUS' } as const;

/** `setting`: that of `allowsAnonymous`. */
export function namelessLogin(
  certificate: CertifiedName | null,
  { allowsAnonymous, anonymous, certificateName }: NamelessOptions,
  setting: string,
): Credentials | BrokerError {
  if (certificate !== null && certificateName !== null)
    return { user: nameIn(certificate, certificateName), password: null, mechanism: 'EXTERNAL' };
  if (!allowsAnonymous) return new BrokerError('login-refused', `the client sent no user name, and ${setting} is off`);
  return { ...guest, ...anonymous };
}

/** Reads VHOST:USER. A user's own name may have a colon. */
export function splitName(
  name: string,
  usualVhost: string,
  broker: { hasUser(name: string): boolean },
): { readonly user: string; readonly vhost: string } {
  const colon = name.lastIndexOf(':');
  return colon <= 0 || broker.hasUser(name)
    ? { user: name, vhost: usualVhost }
    : { user: name.slice(colon + 1), vhost: name.slice(0, colon) };
}
