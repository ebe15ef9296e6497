// Finds the user and the virtual host of a CONNECT. PURE, without state.

import type { CertifiedName } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi } from '../../broker/api.ts';
import type { MqttOptions } from './options.ts';
import { MqttError, protocolError, Reason } from './reasons.ts';
import type { Connect } from './requests.ts';

export interface Login {
  readonly user: string;
  /** Null: a certificate has proven the user. */
  readonly password: string | null;
  readonly vhost: string;
  readonly mechanism: 'PLAIN' | 'EXTERNAL' | 'ANONYMOUS';
}

/** A client without a user name gets in exactly where `guest` gets in with its first password (`loopback.users`). */
const guest = { user: 'guest', password: 'guest', mechanism: 'ANONYMOUS' } as const;

/** Under these names of MQTT 5's enhanced authentication the data is a token, or a password. */
const methods = ['OAUTH2-JWT', 'OAUTHBEARER'];

export function loginOf(
  { userName: name, password: plain, properties }: Connect,
  certificate: CertifiedName | null,
  { vhost, allowsAnonymous, certificateName }: MqttOptions,
  broker: Pick<BrokerApi, 'hasUser'>,
): Login | BrokerError {
  const { authenticationMethod: method, authenticationData: data } = properties;
  if (method === undefined && data !== undefined)
    return protocolError('CONNECT has authentication data without a method');
  if (method !== undefined && !methods.includes(method)) {
    const text = `the authentication method '${method.slice(0, 64)}' is not available: use ${methods.join(' or ')}, or none`;
    return new MqttError(Reason.badAuthenticationMethod, 'not-implemented', text);
  }
  const [userName, password] = [name ?? '', data?.toString('utf8') ?? plain];
  if (userName !== '' || password) {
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
