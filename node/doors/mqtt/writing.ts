// Writes the packets that a server sends. PURE, without state.

import { copyBytes } from '../../message/bytes.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { type OutputBuffer, referencedBytesMin } from '../listener/output-buffer.ts';
import { PacketType, PublishFlag } from './packets.ts';

const lengthBytes = (length: number): number => (length < 0x80 ? 1 : length < 0x4000 ? 2 : length < 0x20_0000 ? 3 : 4);

/** Writes type, flags and remaining length, and reserves `reserved` bytes after them. Returns the offset of these. */
function writeHead(output: OutputBuffer, first: number, length: number, reserved = length): number {
  let at = output.reserve(1 + lengthBytes(length) + reserved);
  const { buffer } = output;
  buffer[at++] = first;
  for (; length >= 0x80; length >>>= 7) buffer[at++] = length | 0x80;
  buffer[at] = length;
  return at + 1;
}

export function writeU16(buffer: Buffer, at: number, value: number): number {
  buffer[at] = value >>> 8;
  buffer[at + 1] = value;
  return at + 2;
}

/** Writes PUBACK, PUBREC, PUBCOMP or UNSUBACK. */
export function writeAck(output: OutputBuffer, type: number, packetId: number): void {
  const at = writeHead(output, type << 4, 2);
  writeU16(output.buffer, at, packetId);
}

export const writeConnack = (output: OutputBuffer, sessionPresent: boolean, returnCode: number): void =>
  writeAck(output, PacketType.CONNACK, (sessionPresent ? 0x100 : 0) | returnCode);

export const writePingresp = (output: OutputBuffer): void => void writeHead(output, PacketType.PINGRESP << 4, 0);

export function writeSuback(output: OutputBuffer, packetId: number, returnCodes: readonly number[]): void {
  const at = writeHead(output, PacketType.SUBACK << 4, 2 + returnCodes.length);
  output.buffer.set(returnCodes, writeU16(output.buffer, at, packetId));
}

/** Writes a PUBLISH. All before its payload is in one buffer. `packetId` counts if `flags` have a QoS. */
export function writePublish(
  output: OutputBuffer,
  flags: number,
  topic: Buffer,
  packetId: number,
  message: StoredMessage,
): void {
  const { payload, bodyStart, bodyEnd, before } = message;
  const hasId = (flags & PublishFlag.qos) !== 0;
  const headBytes = 2 + topic.length + (hasId ? 2 : 0);
  const bodyBytes = before.length === 0 ? bodyEnd - bodyStart : bodyBytesOf(message);
  const isCopied = bodyBytes < referencedBytesMin;
  const bytesBefore = output.bytes;
  const first = (PacketType.PUBLISH << 4) | flags;
  let at = writeHead(output, first, headBytes + bodyBytes, isCopied ? headBytes + bodyBytes : headBytes);
  const { buffer } = output;
  at = copyBytes(buffer, writeU16(buffer, at, topic.length), topic, 0, topic.length);
  if (hasId) at = writeU16(buffer, at, packetId);
  if (isCopied) copyBytes(buffer, at, payload, bodyStart, bodyEnd);
  else for (const piece of [...before, payload.subarray(bodyStart, bodyEnd)]) output.refer(piece);
  output.deliveryBytes += output.bytes - bytesBefore;
}
