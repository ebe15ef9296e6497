// What a node offers a new client of AMQP 1.0: mechanisms of SASL, the fields of `open`, heartbeats. PURE, without state.

import { BrokerError } from '../../../base/errors.ts';
import { queuePrefix, topicPrefix } from '../../../message/amqp10/addresses.ts';
import { array, symbol, symbolMap, uint, ushort, type Value } from '../../../message/amqp10/values.ts';
import { type Credentials, guest, nameIn } from '../../listener/credentials.ts';
import type { SocketHost } from '../../listener/protocol.ts';
import { type Mechanism, mechanismsFor, readCredentials } from '../credentials.ts';
import type { AmqpOptions } from '../options.ts';

/** RabbitMQ's clients choose their features by this version. */
const version = '4.2.0';
export const soleConnection = 'sole-connection-for-container';
const capabilities = array(
  ['ANONYMOUS-RELAY', 'LINK_PAIR_V1_0', 'SHARED-SUBS', 'DELAYED_DELIVERY', soleConnection].map(symbol),
);
const tickMillisecondsMin = 100;

/** RabbitMQ's clients use ANONYMOUS unless they are told otherwise. Without a user of its own it stands for PLAIN with guest's first password. */
export const mechanismsOf = (
  { mechanisms, anonymousUser, isAnonymousGuest }: AmqpOptions,
  { certificate }: SocketHost,
): readonly Mechanism[] =>
  mechanismsFor(
    certificate !== null,
    mechanisms,
    anonymousUser !== '' || (isAnonymousGuest && mechanisms.includes('PLAIN')),
  );

export function loginOf(
  name: string,
  response: Buffer | undefined,
  options: AmqpOptions,
  host: SocketHost,
): Omit<Credentials, 'mechanism'> | BrokerError {
  const mechanism = mechanismsOf(options, host).find((offered) => offered === name);
  if (mechanism === undefined)
    return new BrokerError(
      'login-refused',
      `the SASL mechanism '${name.slice(0, 20)}' is not enabled (amqp.login.mechanisms)`,
    );
  if (mechanism === 'ANONYMOUS') {
    const { anonymousUser: user, anonymousPassword: password } = options;
    return user === '' ? { ...guest, password: password ?? guest.password } : { user, password };
  }
  if (mechanism === 'EXTERNAL') return { user: nameIn(host.certificate!, options.certificateName), password: null };
  return (
    (response && readCredentials(mechanism, response)) ??
    new BrokerError('login-refused', `the SASL response for ${mechanism} is malformed`)
  );
}

/** Returns the other nodes for a client's `failover:`. Qpid JMS replaces its own list with this one, so it must be able to reach them. */
export function failoverList(options: AmqpOptions, host: SocketHost, hostname: string): Value[] {
  const scheme = host.hasTls ? 'amqps' : 'amqp';
  const places =
    options.failoverList === 'off'
      ? []
      : host.broker.otherNodes(scheme, options.failoverList === 'on' ? null : hostname);
  return places.map(({ host: name, port }) =>
    symbolMap({ 'network-host': name, port: { type: 'int', value: port }, scheme }),
  );
}

/** `failover`: from `failoverList`. Null: a close with the reason of a refusal follows. */
export function openFields(
  options: AmqpOptions,
  { broker: { nodeName, clusterId } }: SocketHost,
  failover: Value[] | null,
): Value[] {
  const { product, platform, clusterName, frameMax, channelMax, heartbeatSeconds } = options;
  const properties = symbolMap({
    ...{ product, version, platform, cluster_name: clusterName, cluster_id: clusterId, node: nodeName },
    ...(failover?.length && { 'failover-server-list': failover }),
    ...(failover === null
      ? { 'amqp:connection-establishment-failed': true }
      : { 'queue-prefix': queuePrefix, 'topic-prefix': topicPrefix }),
  });
  const limits = [uint(frameMax), ushort(channelMax), uint(1000 * heartbeatSeconds)];
  return [nodeName, null, ...limits, null, null, capabilities, null, properties];
}

/** Sends twice within the client's idle-time-out, and ends a client that is silent for twice that of this node. */
export function startHeartbeats(host: SocketHost, { heartbeatSeconds }: AmqpOptions, idleMilliseconds: number): void {
  const own = 1000 * heartbeatSeconds || Number.POSITIVE_INFINITY;
  const tick = Math.max(tickMillisecondsMin, Math.floor(Math.min(own, idleMilliseconds || own) / 2));
  if (Number.isFinite(tick))
    host.startHeartbeats(tick / 1000, { perInterval: 1, silentMax: Math.ceil((2 * own) / tick) });
}
