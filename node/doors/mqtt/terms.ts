// What a client and this node agree on by CONNECT and CONNACK. PURE, without state.

import { expirySecondsMax } from '../../message/mqtt-properties.ts';
import type { Properties } from './fields.ts';
import type { MqttOptions } from './options.ts';
import { headBytesMax, remainingLengthMax } from './packets.ts';
import type { Connect, Dialect, Level } from './requests.ts';

export interface Terms extends Dialect {
  readonly isBridge: boolean;
  readonly clientId: string;
  /** Seconds; 0: none. */
  readonly keepAlive: number;
  /** An earlier session of this client id ends. */
  readonly startsAnew: boolean;
  /** How long the session outlives the connection; Infinity: for ever. */
  readonly expiryMilliseconds: number;
  /** Deliveries of QoS 1 and 2 that the client takes before it has acknowledged one. */
  readonly inFlightMax: number;
  /** The largest packet that the client takes. */
  readonly packetBytesMax: number;
  /** Topic aliases that this node may give. */
  readonly aliasesMax: number;
  /** False: only CONNACK and DISCONNECT may have a reason string. */
  readonly tellsProblems: boolean;
}

const neverExpires = 0xffff_ffff;
/** What a client assumes without the property. */
const receiveMaxUsual = 0xffff;

/** The terms before a CONNECT is read whole. */
export const firstTerms = (level: Level, { propertiesBytesMax }: MqttOptions): Terms => ({
  ...{
    level,
    propertiesBytesMax,
    isBridge: false,
    clientId: '',
    keepAlive: 0,
    startsAnew: true,
    expiryMilliseconds: 0,
  },
  ...{ inFlightMax: 0, packetBytesMax: remainingLengthMax + headBytesMax, aliasesMax: 0, tellsProblems: true },
});

/** The time that a session is granted. */
export function expiryOf(askedSeconds: number, { sessionExpirySecondsMax: most }: MqttOptions): number {
  const seconds = most === 0 ? askedSeconds : Math.min(askedSeconds, most);
  return seconds > expirySecondsMax ? Number.POSITIVE_INFINITY : seconds * 1000;
}

/** The time of a persistent session whose client cannot ask for one. */
export const defaultExpiryOf = (options: MqttOptions): number =>
  expiryOf(options.sessionExpirySeconds || neverExpires, options);

/** `newId` names a client that has no name and needs one. */
export function termsOf(connect: Connect, options: MqttOptions, newId: () => string): Terms {
  const { level, isBridge, isClean, clientId, keepAlive, properties } = connect;
  const first = firstTerms(level, options);
  const { keepAliveSecondsMax: longest } = options;
  const isShortened = level === 5 && longest > 0 && (keepAlive === 0 || keepAlive > longest);
  return {
    ...first,
    isBridge,
    clientId: clientId === '' && (level === 5 || isBridge) ? newId() : clientId,
    keepAlive: isShortened ? longest : keepAlive,
    startsAnew: isClean,
    expiryMilliseconds:
      level === 5 ? expiryOf(properties.sessionExpiry ?? 0, options) : isClean ? 0 : defaultExpiryOf(options),
    inFlightMax: Math.min(options.prefetch, properties.receiveMaximum ?? receiveMaxUsual),
    packetBytesMax: Math.min(first.packetBytesMax, properties.maximumPacketSize ?? first.packetBytesMax),
    aliasesMax: Math.min(options.aliasesMax, properties.topicAliasMaximum ?? 0),
    tellsProblems: properties.requestProblemInformation !== 0,
  };
}

/** The properties of the CONNACK that accepts a client of MQTT 5. */
export function grantedProperties(connect: Connect, terms: Terms, options: MqttOptions): Properties {
  const { clientId, keepAlive, expiryMilliseconds } = terms;
  const { sessionExpiry: asked = 0, authenticationMethod } = connect.properties;
  return {
    sessionExpiry: expiryMilliseconds < asked * 1000 ? expiryMilliseconds / 1000 : undefined,
    receiveMaximum: options.receiveMax < receiveMaxUsual ? options.receiveMax : undefined,
    maximumPacketSize: options.packetBytesMax,
    assignedClientIdentifier: clientId === connect.clientId ? undefined : clientId,
    topicAliasMaximum: options.aliasesMax || undefined,
    serverKeepAlive: keepAlive === connect.keepAlive ? undefined : keepAlive,
    authenticationMethod,
  };
}

export const protocolOf = ({ level }: Dialect): string => ({ 3: 'MQTT 3.1', 4: 'MQTT 3.1.1', 5: 'MQTT 5.0' })[level];
