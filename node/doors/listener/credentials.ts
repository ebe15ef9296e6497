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
  /** The part of a certificate that names the user; null: certificates name no user. */
  readonly certificateName: 'commonName' | 'subject' | null;
}

/** Such a client gets in exactly where `guest` gets in with its first password (`loopback.users`). */
export const guest = { user: 'guest', password: 'guest', mechanism: 'ANONYMOUS' } as const;

/** `setting`: that of `allowsAnonymous`. */
export function namelessLogin(
  certificate: CertifiedName | null,
  { allowsAnonymous, certificateName }: NamelessOptions,
  setting: string,
): Credentials | BrokerError {
  if (certificate !== null && certificateName !== null)
    return { user: certificate[certificateName], password: null, mechanism: 'EXTERNAL' };
  return allowsAnonymous ? guest : new BrokerError('login-refused', `the client sent no user name (${setting})`);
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
