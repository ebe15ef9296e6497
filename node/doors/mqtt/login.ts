// Finds the user and the virtual host of a CONNECT. PURE, without state.

import type { CertifiedName } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi } from '../../broker/api.ts';
import { type Credentials, nameIn, namelessLogin } from '../listener/credentials.ts';
import type { MqttOptions } from './options.ts';
import { MqttError, protocolError, Reason } from './reasons.ts';
import type { Connect } from './requests.ts';

export type Login = Credentials & { readonly vhost: string };

/** Under these names of MQTT 5's enhanced authentication the data is a token, or a password. */
const methods = ['OAUTH2-JWT', 'OAUTHBEARER'];

export function loginOf(
  { clientId, userName: name, password: plain, properties }: Connect,
  certificate: CertifiedName | null,
  options: MqttOptions,
  broker: Pick<BrokerApi, 'hasUser'>,
): Login | BrokerError {
  const { authenticationMethod: method, authenticationData: data } = properties;
  if (method === undefined && data !== undefined)
    return protocolError('CONNECT has authentication data without a method');
  if (method !== undefined && !methods.includes(method)) {
    const text = `the authentication method '${method.slice(0, 64)}' is not supported: use ${methods.join(' or ')}, or omit the method`;
    return new MqttError(Reason.badAuthenticationMethod, 'not-implemented', text);
  }
  const { vhost, certificateClientId: field } = options;
  // As in RabbitMQ, a client whose certificate lacks the field may choose its id.
  const certified = certificate === null || field === '' ? '' : nameIn(certificate, field);
  if (certified !== '' && certified !== clientId) {
    const text = `the client id must be '${certified.slice(0, 255)}', as in the client's certificate (mqtt.certificate.client.id)`;
    return new MqttError(Reason.clientIdentifierNotValid, 'precondition-failed', text);
  }
  const [userName, password] = [name ?? '', data?.toString('utf8') ?? plain];
  if (userName !== '' || password) {
    const colon = broker.hasUser(userName) ? -1 : userName.lastIndexOf(':');
    const named = { user: userName.slice(colon + 1), vhost: colon < 0 ? vhost : userName.slice(0, colon) };
    return { ...named, password: password ?? '', mechanism: 'PLAIN' };
  }
  const login = namelessLogin(certificate, options, 'mqtt.anonymous');
  return login instanceof BrokerError ? login : { ...login, vhost };
}
