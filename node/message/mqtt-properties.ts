// What a message of MQTT has besides topic and payload: how that is stored (`foreign.ts`), and how it looks to other protocols and back. The manual has
// the table. PURE.
//
//   the head of `foreign.ts` | u8 QoS and `Bit` | if it expires: u32 seconds, u48 time of the publish | if it has an origin: u8 length, bytes
//     | the other properties of its PUBLISH that subscribers get, as they came

import type { ArgumentValue } from '../../cluster/index.ts';
import type { MessageProperties } from './fields.ts';
import { forbiddenCharacters, keyOf, topicOf } from './mqtt-topics.ts';

export interface MqttProperties {
  readonly qos: number;
  readonly isRetained: boolean;
  /** 0: the message does not expire. */
  readonly expirySeconds: number;
  /** Milliseconds since 1970; 0: unknown, so the expiry does not count down. */
  readonly publishedAt: number;
  /** The publisher's client id, if its session does not want its own messages. */
  readonly origin: Buffer | null;
  /** Valid properties with an identifier of `PassedOn`. */
  readonly passedOn: Buffer;
}

/** Identifiers of the properties that go from a publisher to its subscribers unchanged. */
export const PassedOn = { payloadFormat: 1, contentType: 3, responseTopic: 8, correlationData: 9, user: 0x26 } as const;
/** Ten years, as for other protocols. */
export const expirySecondsMax = 315_360_000;

const Bit = { qos: 3, retained: 4, expires: 8, origin: 16 } as const;
const mqttFormat = 1;
const headBytes = 5;
const expiryBytes = 10;
/** Headers as in RabbitMQ. */
const replyHeader = 'x-reply-to-topic';
const correlationHeader = 'x-correlation-id';
const shortBytesMax = 255;
const textBytesMax = 0xffff;

export function storeMqtt({ qos, isRetained, expirySeconds, publishedAt, origin, passedOn }: MqttProperties): Buffer {
  const expires = expirySeconds > 0;
  const bytes = Buffer.allocUnsafe(
    headBytes + (expires ? expiryBytes : 0) + (origin === null ? 0 : 1 + origin.length) + passedOn.length,
  );
  const bits = qos | (isRetained ? Bit.retained : 0) | (expires ? Bit.expires : 0) | (origin === null ? 0 : Bit.origin);
  bytes.set([0x10, 0x01, qos === 0 ? 1 : 2, mqttFormat, bits]);
  let at = expires ? bytes.writeUIntBE(publishedAt, bytes.writeUInt32BE(expirySeconds, headBytes), 6) : headBytes;
  if (origin !== null) at += 1 + origin.copy(bytes, bytes.writeUInt8(origin.length, at));
  passedOn.copy(bytes, at);
  return bytes;
}

export function readMqtt(stored: Buffer): MqttProperties {
  const bits = stored[headBytes - 1]!;
  const expires = (bits & Bit.expires) !== 0;
  const at = headBytes + (expires ? expiryBytes : 0);
  const origin = (bits & Bit.origin) === 0 ? null : stored.subarray(at + 1, at + 1 + stored[at]!);
  return {
    qos: bits & Bit.qos,
    isRetained: (bits & Bit.retained) !== 0,
    expirySeconds: expires ? stored.readUInt32BE(headBytes) : 0,
    publishedAt: expires ? stored.readUIntBE(headBytes + 4, 6) : 0,
    origin,
    passedOn: stored.subarray(origin === null ? at : at + 1 + origin.length),
  };
}

export function fieldsOfMqtt(stored: Buffer): MessageProperties {
  const { qos, expirySeconds, passedOn } = readMqtt(stored);
  const fields: { -readonly [Name in keyof MessageProperties]: MessageProperties[Name] } = {
    deliveryMode: qos === 0 ? 1 : 2,
  };
  if (expirySeconds > 0) fields.expiration = `${Math.min(expirySeconds, expirySecondsMax) * 1000}`;
  // Without a prototype, so that `__proto__` is a name like any other.
  const headers: Record<string, ArgumentValue> = Object.create(null);
  let at = 0;
  const next = () => passedOn.subarray(at + 2, (at += 2 + passedOn.readUInt16BE(at)));
  while (at < passedOn.length) {
    const identifier = passedOn[at++];
    if (identifier === PassedOn.payloadFormat) {
      at++;
      continue;
    }
    const value = next();
    const text = value.toString('utf8');
    const isShort = value.length <= shortBytesMax;
    if (identifier === PassedOn.user) {
      const second = next().toString('utf8');
      // These two would name further queues when the message is moved.
      if (isShort && text !== 'CC' && text !== 'BCC') headers[text] ??= second;
    } else if (identifier === PassedOn.responseTopic) headers[replyHeader] = keyOf(text);
    else if (identifier === PassedOn.contentType) fields.contentType = text;
    else if (isShort && !forbiddenCharacters.test(text) && Buffer.from(text).equals(value)) fields.correlationId = text;
    else headers[correlationHeader] = { bytes: value.toString('base64') };
  }
  return Object.keys(headers).length === 0 ? fields : { ...fields, headers };
}

/** Returns the properties with which subscribers of MQTT 5 get a message of another protocol. Leaves out what they would take for malformed. */
export function mqttOfFields(fields: MessageProperties): Pick<MqttProperties, 'expirySeconds' | 'passedOn'> {
  const { contentType, correlationId, expiration, headers = {} } = fields;
  const { [replyHeader]: replyKey, [correlationHeader]: correlation = correlationId, ...others } = headers;
  const pieces: Buffer[] = [];
  const add = (identifier: number, ...values: (string | Buffer)[]) => {
    const property = encodePassedOn(identifier, ...values);
    if (property !== null) pieces.push(property);
  };
  if (contentType !== undefined) add(PassedOn.contentType, contentType);
  if (typeof replyKey === 'string' && replyKey !== '') add(PassedOn.responseTopic, topicOf(replyKey));
  if (typeof correlation === 'string') add(PassedOn.correlationData, Buffer.from(correlation));
  else if (typeof correlation === 'object' && correlation !== null && 'bytes' in correlation)
    add(PassedOn.correlationData, Buffer.from(correlation.bytes, 'base64'));
  for (const [name, value] of Object.entries(others)) {
    const text = textOf(value);
    if (text !== null) add(PassedOn.user, name, text);
  }
  const seconds = Math.max(1, Math.ceil(Number(expiration) / 1000));
  return { expirySeconds: seconds <= expirySecondsMax ? seconds : 0, passedOn: Buffer.concat(pieces) };
}

/** Encodes a property that consists of strings or binary data. Returns null if MQTT does not allow one of the values. */
export function encodePassedOn(identifier: number, ...values: readonly (string | Buffer)[]): Buffer | null {
  if (values.some((value) => typeof value === 'string' && forbiddenCharacters.test(value))) return null;
  const all = values.map((value) => Buffer.from(value));
  if (all.some(({ length }) => length > textBytesMax)) return null;
  return Buffer.concat([
    Buffer.of(identifier),
    ...all.flatMap((one) => [Buffer.of(one.length >> 8, one.length & 0xff), one]),
  ]);
}

/** Null for lists, tables, bytes and the like. */
function textOf(value: ArgumentValue): string | null {
  if (value === null) return null;
  if (typeof value !== 'object') return `${value}`;
  return 'int64' in value ? value.int64 : 'double' in value ? `${value.double}` : null;
}
