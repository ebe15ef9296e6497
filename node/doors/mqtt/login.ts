// Finds the user and the virtual host of a CONNECT, and the return code of a refusal. PURE, without state.

import type { CertifiedName } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi } from '../../broker/api.ts';
import { type Connect, ConnectReturn } from './packets.ts';
import type { MqttOptions } from './service.ts';

export interface Login {
  readonly user: string;
  /** Null: a certificate has proven the user. */
  readonly password: string | null;
  readonly vhost: string;
  readonly mechanism: 'PLAIN' | 'EXTERNAL' | 'ANONYMOUS';
}

/** A client without a user name gets in exactly where `guest` gets in with its first password (`loopback.users`). */
const guest = { user: 'guest', password: 'guest', mechanism: 'ANONYMOUS' } as const;

export function loginOf(
  { userName, password }: Connect,
  certificate: CertifiedName | null,
  { vhost, allowsAnonymous, certificateName }: MqttOptions,
  broker: Pick<BrokerApi, 'hasUser'>,
): Login | BrokerError {
  if (userName !== null && (userName !== '' || password)) {
    const colon = broker.hasUser(userName) ? -1 : userName.lastIndexOf(':');
    const named = { user: userName.slice(colon + 1), vhost: colon < 0 ? vhost : userName.slice(0, colon) };
    return { ...named, password: password ?? '', mechanism: 'PLAIN' };
  }
  if (certificate !== null && certificateName !== null)
    return { user: certificate[certificateName], password: null, vhost, mechanism: 'EXTERNAL' };
  return allowsAnonymous
    ? { ...guest, vhost }
    : new BrokerError('login-refused', 'the client sent no user name (mqtt.anonymous)');
}

/** `hasPassword`: the client has sent a user name and a password. */
export function returnCodeOf({ code }: BrokerError, hasPassword: boolean): number {
  if (code === 'login-refused') return hasPassword ? ConnectReturn.badLogin : ConnectReturn.notAuthorized;
  return code === 'access-refused' || code === 'not-allowed'
    ? ConnectReturn.notAuthorized
    : ConnectReturn.serverUnavailable;
}
