// Writes the packets that a server sends. PURE, without state.

import type { BrokerError } from '../../base/errors.ts';
import { copyBytes } from '../../message/bytes.ts';
import { forbiddenCharacters } from '../../message/mqtt-topics.ts';
import { bodyBytesOf, referencedBytesMin } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import type { OutputBuffer } from '../listener/output-buffer.ts';
import { encodeProperties, nothing, type Properties, variableBytes, writeVariable } from './fields.ts';
import { PacketType, PublishFlag } from './packets.ts';
import { Reason, returnCodeOf } from './reasons.ts';
import type { Terms } from './terms.ts';

const reasonLengthMax = 512;
const notInReasons = new RegExp(forbiddenCharacters.source, 'gu');

/** Bytes of a whole packet with this remaining length. */
export const packetBytes = (length: number): number => 1 + variableBytes(length) + length;

/** Writes type, flags and remaining length, and reserves `reserved` bytes after them. Returns the offset of these. */
function writeHead(output: OutputBuffer, first: number, length: number, reserved = length): number {
  const at = output.reserve(1 + variableBytes(length) + reserved);
  output.buffer[at] = first;
  return writeVariable(output.buffer, at + 1, length);
}

export function writeU16(buffer: Buffer, at: number, value: number): number {
  buffer[at] = value >>> 8;
  buffer[at + 1] = value;
  return at + 2;
}

/** Writes PUBACK, PUBREC, PUBREL or PUBCOMP. Only MQTT 5 may get another reason than success. */
export function writeAck(output: OutputBuffer, type: number, packetId: number, reason: number = Reason.success): void {
  const first = (type << 4) | (type === PacketType.PUBREL ? 2 : 0);
  const at = writeHead(output, first, reason === Reason.success ? 2 : 3);
  writeU16(output.buffer, at, packetId);
  if (reason !== Reason.success) output.buffer[at + 2] = reason;
}

export const writePingresp = (output: OutputBuffer): void => void writeHead(output, PacketType.PINGRESP << 4, 0);

/** Writes a packet that has properties in MQTT 5. It goes without its reason string if the client would not take it otherwise. */
function writeAnswer(
  output: OutputBuffer,
  terms: Terms,
  type: number,
  [before, after]: readonly [before: readonly number[], after: readonly number[]],
  properties: Properties,
): void {
  const encoded = terms.level === 5 ? encodeProperties(properties) : nothing;
  const bytes = Buffer.concat([Buffer.from(before), encoded, Buffer.from(after)]);
  if (packetBytes(bytes.length) > terms.packetBytesMax && properties.reasonString !== undefined)
    return writeAnswer(output, terms, type, [before, after], { ...properties, reasonString: undefined });
  const at = writeHead(output, type << 4, bytes.length);
  bytes.copy(output.buffer, at);
}

/** The reason of a refused login is for the log alone. */
export const explained = (error: BrokerError | null): Properties =>
  error === null || error.code === 'login-refused'
    ? {}
    : { reasonString: error.detail.slice(0, reasonLengthMax).replace(notInReasons, '\ufffd') };

export function writeConnack(
  output: OutputBuffer,
  terms: Terms,
  isPresent: boolean,
  reason: number,
  properties: Properties,
): void {
  const head = [Number(isPresent && terms.level > 3), terms.level === 5 ? reason : returnCodeOf(reason)];
  writeAnswer(output, terms, PacketType.CONNACK, [head, []], properties);
}

/** Writes SUBACK or UNSUBACK, with a reason code for each filter. `problem`: of one that was refused. */
export function writeReasons(
  output: OutputBuffer,
  terms: Terms,
  type: number,
  packetId: number,
  reasons: readonly number[],
  problem: BrokerError | null = null,
): void {
  const older = () =>
    type === PacketType.SUBACK ? reasons.map((reason) => Math.min(reason, Reason.unspecifiedError)) : [];
  const parts = [[packetId >> 8, packetId & 0xff], terms.level === 5 ? reasons : older()] as const;
  writeAnswer(output, terms, type, parts, explained(terms.tellsProblems ? problem : null));
}

/** Writes DISCONNECT or AUTH, for MQTT 5. */
export const writeVerdict = (
  output: OutputBuffer,
  terms: Terms,
  type: number,
  reason: number,
  properties: Properties,
): void => writeAnswer(output, terms, type, [[reason], []], properties);

/** The remaining length of a PUBLISH. */
export const publishLength = (flags: number, topic: Buffer, properties: Buffer, message: StoredMessage): number =>
  2 +
  topic.length +
  ((flags & PublishFlag.qos) === 0 ? 0 : 2) +
  properties.length +
  (message.before.length === 0 ? message.bodyEnd - message.bodyStart : bodyBytesOf(message));

/** Writes a PUBLISH. All before its payload is in one buffer. `packetId` counts if `flags` have a QoS. `properties`: with their length, or `nothing`. */
export function writePublish(
  output: OutputBuffer,
  flags: number,
  topic: Buffer,
  packetId: number,
  properties: Buffer,
  message: StoredMessage,
): void {
  const { payload, bodyStart, bodyEnd, before } = message;
  const hasId = (flags & PublishFlag.qos) !== 0;
  const headBytes = 2 + topic.length + (hasId ? 2 : 0) + properties.length;
  const length = publishLength(flags, topic, properties, message);
  const isCopied = length - headBytes < referencedBytesMin && before.length === 0;
  const bytesBefore = output.bytes;
  let at = writeHead(output, (PacketType.PUBLISH << 4) | flags, length, isCopied ? length : headBytes);
  const { buffer } = output;
  at = copyBytes(buffer, writeU16(buffer, at, topic.length), topic, 0, topic.length);
  if (hasId) at = writeU16(buffer, at, packetId);
  at = copyBytes(buffer, at, properties, 0, properties.length);
  if (isCopied) copyBytes(buffer, at, payload, bodyStart, bodyEnd);
  else for (const piece of [...before, payload.subarray(bodyStart, bodyEnd)]) output.refer(piece);
  output.deliveryBytes += output.bytes - bytesBefore;
}
