// Reads the packets of clients, except PUBLISH. Names are those of the specification. PURE, without state.
//
// Each function throws a `BrokerError` for a malformed packet.

import { BrokerError } from '../../base/errors.ts';
import type { SubscriptionOptions } from '../../broker/mqtt-names.ts';
import { Fields, noProperties, type PropertyName, type ReadProperties } from './fields.ts';
import { nameOf, PacketType } from './packets.ts';
import { MqttError, malformed, protocolError, Reason } from './reasons.ts';

/** 3: MQTT 3.1, whose packets are those of 3.1.1. 4: MQTT 3.1.1. 5: MQTT 5. */
export type Level = 3 | 4 | 5;

/** How a client's packets are read. */
export interface Dialect {
  readonly level: Level;
  readonly propertiesBytesMax: number;
}

export interface Will {
  readonly topic: string;
  readonly message: Buffer;
  readonly qos: number;
  readonly retain: boolean;
  readonly properties: ReadProperties;
}

export interface Connect {
  readonly level: Level;
  /** The client is another broker that speaks Mosquitto's variant: it gets none of its own messages, and gets RETAIN as it was published. */
  readonly isBridge: boolean;
  /** Clean Start, or before MQTT 5 Clean Session. */
  readonly isClean: boolean;
  /** Seconds; 0: none. */
  readonly keepAlive: number;
  readonly properties: ReadProperties;
  readonly clientId: string;
  readonly will: Will | null;
  readonly userName: string | null;
  readonly password: string | null;
}

export const messageProperties: readonly PropertyName[] = [
  'payloadFormat',
  'messageExpiry',
  'contentType',
  'responseTopic',
  'correlationData',
];
const connectProperties: readonly PropertyName[] = [
  ...(['sessionExpiry', 'receiveMaximum', 'maximumPacketSize', 'topicAliasMaximum'] as const),
  ...([
    'requestResponseInformation',
    'requestProblemInformation',
    'authenticationMethod',
    'authenticationData',
  ] as const),
];

const ConnectFlag = {
  reserved: 1,
  clean: 2,
  will: 4,
  willQos: 24,
  willRetain: 32,
  password: 64,
  userName: 128,
} as const;
const levels: Readonly<Record<string, readonly number[]>> = { MQIsdp: [3], MQTT: [4, 5] };
const bridgeBit = 0x80;

/** Reads the beginning of a CONNECT. */
export function readLevel(fields: Fields): Pick<Connect, 'level' | 'isBridge'> {
  const name = fields.string('protocol name');
  if (!Object.hasOwn(levels, name)) throw malformed('the protocol name is not MQTT');
  const given = fields.u8('protocol level');
  const [level, isBridge] = [(given & ~bridgeBit) as Level, given >= bridgeBit];
  if (levels[name]!.includes(level) && !(isBridge && level === 5)) return { level, isBridge };
  const text = `protocol level ${given} is not supported: use MQTT 3.1.1 or 5`;
  throw new MqttError(Reason.unsupportedProtocolVersion, 'not-implemented', text);
}

const propertiesIn = (fields: Fields, { level, propertiesBytesMax }: Dialect, allowed: readonly PropertyName[]) =>
  level === 5 ? fields.properties(allowed, propertiesBytesMax) : noProperties;

/** Reads the rest of a CONNECT. */
export function readConnect(fields: Fields, dialect: Dialect): Omit<Connect, 'level' | 'isBridge'> {
  const { level } = dialect;
  const flags = fields.u8('connect flags');
  const has = (flag: number) => (flags & flag) !== 0;
  const qos = (flags & ConnectFlag.willQos) >> 3;
  const isWillValid = has(ConnectFlag.will) ? qos < 3 : qos === 0 && !has(ConnectFlag.willRetain);
  const lacksName = has(ConnectFlag.password) && !has(ConnectFlag.userName) && level < 5;
  if (has(ConnectFlag.reserved) || !isWillValid || lacksName)
    throw malformed(`the connect flags 0x${flags.toString(16)} are not valid`);
  const keepAlive = fields.u16('keep alive');
  const properties = propertiesIn(fields, dialect, connectProperties);
  const clientId = fields.string('client identifier');
  const will = has(ConnectFlag.will) ? readWill(fields, dialect, qos, has(ConnectFlag.willRetain)) : null;
  // In MQTT 3.1 the packet may end before fields that its flags announce.
  const comes = (flag: number) => has(flag) && (level > 3 || !fields.isDone);
  const userName = comes(ConnectFlag.userName) ? fields.string('user name') : null;
  const password = comes(ConnectFlag.password) ? fields.binary('password').toString('utf8') : null;
  if (!fields.isDone) throw malformed('CONNECT has extra bytes after its last field');
  return { isClean: has(ConnectFlag.clean), keepAlive, properties, clientId, will, userName, password };
}

function readWill(fields: Fields, dialect: Dialect, qos: number, retain: boolean): Will {
  const properties = propertiesIn(fields, dialect, [...messageProperties, 'willDelay']);
  return {
    properties,
    topic: fields.string('will topic'),
    message: Buffer.from(fields.binary('will message')),
    qos,
    retain,
  };
}

export const RetainHandling = { always: 0, ifNew: 1, never: 2 } as const;

/** SUBSCRIBE, or UNSUBSCRIBE without options. */
export interface Filters {
  readonly packetId: number;
  readonly filters: readonly {
    readonly filter: string;
    readonly options: SubscriptionOptions;
    readonly retainHandling: number;
  }[];
}

/** Bounds the work of one packet. Home Assistant sends 500 filters at a time. */
const filtersMax = 10_000;

export function readFilters(type: number, bytes: Buffer, dialect: Dialect): Filters {
  const fields = new Fields(bytes);
  const packetId = fields.packetId();
  const hasOptions = type === PacketType.SUBSCRIBE;
  const { subscriptionIdentifier: subscriptionId = 0 } = propertiesIn(
    fields,
    dialect,
    hasOptions ? ['subscriptionIdentifier'] : [],
  );
  const filters: Filters['filters'][number][] = [];
  do {
    if (filters.length === filtersMax)
      throw new BrokerError(
        'limit-reached',
        `${nameOf(type)} has more than ${filtersMax} topic filters: split them across several packets`,
      );
    const filter = fields.string('topic filter');
    const bits = hasOptions ? fields.u8('subscription options') : 0;
    const [qos, retainHandling] = [bits & 3, bits >> 4];
    if (qos > 2 || retainHandling > 2 || (dialect.level < 5 && bits > 2))
      throw malformed(`the subscription options 0x${bits.toString(16)} are not valid`);
    const options: SubscriptionOptions = {
      qos,
      noLocal: (bits & 4) !== 0,
      retainAsPublished: (bits & 8) !== 0,
      subscriptionId,
      ...(retainHandling === RetainHandling.never && { skipsRetained: true }),
    };
    filters.push({ filter, options, retainHandling });
  } while (!fields.isDone);
  return { packetId, filters };
}

/** The end of an acknowledgement, a DISCONNECT or an AUTH. MQTT 5 may leave out the properties, or both. */
export interface Verdict {
  readonly reason: number;
  readonly properties: ReadProperties;
}

const success: Verdict = { reason: Reason.success, properties: noProperties };
const verdictProperties: Readonly<Record<number, readonly PropertyName[]>> = {
  [PacketType.DISCONNECT]: ['reasonString', 'sessionExpiry'],
  [PacketType.AUTH]: ['reasonString', 'authenticationMethod', 'authenticationData'],
};

export function readVerdict(type: number, bytes: Buffer, start: number, end: number, dialect: Dialect): Verdict {
  if (start === end) return success;
  const fields = new Fields(bytes, start, end);
  const reason = dialect.level === 5 ? fields.u8('reason code') : 0;
  const properties = fields.isDone
    ? noProperties
    : propertiesIn(fields, dialect, verdictProperties[type] ?? ['reasonString']);
  if (!fields.isDone) throw malformed(`${nameOf(type)} has extra bytes after its last field`);
  return { reason, properties };
}

/** Reads the beginning of an acknowledgement. */
export function readPacketId(type: number, bytes: Buffer, start: number, end: number): number {
  if (end - start < 2) throw malformed(`${nameOf(type)} is truncated in its packet identifier`);
  const id = (bytes[start]! << 8) | bytes[start + 1]!;
  if (id === 0) throw malformed('the packet identifier is 0');
  return id;
}

export const unexpected = (type: number): BrokerError =>
  protocolError(`the client sent ${nameOf(type)}, which was not expected`);
