// Writes replies in RESP2 or RESP3. PURE.
//
// All bytes count as deliveries, so the socket is still read while they wait: many clients read no reply before they have sent their whole pipeline.

import { ChannelKind } from '../../broker/names.ts';
import { bodyBytesOf, detach, referencedBytesMin } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import type { OutputBuffer } from '../listener/output-buffer.ts';

/** A text or bytes are a bulk string. */
export type Value = string | Buffer | number | null | readonly Value[] | Map<string, Value>;

export class ReplyWriter {
  version: 2 | 3 = 2;
  readonly #output: OutputBuffer;

  constructor(output: OutputBuffer) {
    this.#output = output;
  }

  status(text: string): void {
    this.#ascii(`+${text}\r\n`);
  }

  error(text: string): void {
    this.encoded(Buffer.from(`-${text.replace(/[\r\n]/g, ' ')}\r\n`));
  }

  /** So many values must follow. */
  array(count: number | null): void {
    this.#ascii(count === null && this.version === 3 ? '_\r\n' : `*${count ?? -1}\r\n`);
  }

  /** So many names and their values must follow. */
  map(count: number): void {
    this.#ascii(this.version === 3 ? `%${count}\r\n` : `*${2 * count}\r\n`);
  }

  /** As `map`, but in RESP2 each pair in an array of its own. */
  pairs(count: number): void {
    this.#ascii(`${this.version === 3 ? '%' : '*'}${count}\r\n`);
  }

  value(value: Value): void {
    if (typeof value === 'number') this.#ascii(`:${value}\r\n`);
    else if (value === null) this.#ascii(this.version === 3 ? '_\r\n' : '$-1\r\n');
    else if (typeof value === 'string') this.#bulk('$', Buffer.from(value));
    else if (Buffer.isBuffer(value)) this.#bulk('$', value);
    else if (value instanceof Map) {
      this.map(value.size);
      for (const pair of value) for (const part of pair) this.value(part);
    } else {
      this.array(value.length);
      for (const item of value) this.value(item);
    }
  }

  /** Values that answer no single command. */
  push(values: readonly Value[]): void {
    this.#beginPush(values.length);
    for (const value of values) this.value(value);
  }

  /** `key`: the kind and the name of the subscription. */
  message(key: string, message: StoredMessage): void {
    const { payload, keyStart, propertiesStart } = message;
    const isPattern = key[0] === ChannelKind.pattern;
    this.#beginPush(isPattern ? 4 : 3);
    if (isPattern) this.#ascii(`$8\r\npmessage\r\n$${key.length - 1}\r\n${key.slice(1)}\r\n`);
    else this.#ascii(key[0] === ChannelKind.shard ? '$8\r\nsmessage\r\n' : '$7\r\nmessage\r\n');
    // The exchange comes first, and each name after its length.
    this.#bulk('$', payload.subarray(keyStart + payload[keyStart]! + 2, propertiesStart));
    this.body(message);
  }

  #beginPush(count: number): void {
    this.#ascii(`${this.version === 3 ? '>' : '*'}${count}\r\n`);
  }

  /** Lines for people. */
  verbatim(text: string): void {
    if (this.version === 3) this.#bulk('=', Buffer.from(`txt:${text}`));
    else this.value(text);
  }

  body(message: StoredMessage): void {
    const { before, payload, bodyStart, bodyEnd } = detach(message);
    this.#ascii(`$${bodyBytesOf(message)}\r\n`);
    for (const piece of before) this.encoded(piece);
    this.encoded(payload.subarray(bodyStart, bodyEnd));
    this.#ascii('\r\n');
  }

  #bulk(mark: string, bytes: Buffer): void {
    this.#ascii(`${mark}${bytes.length}\r\n`);
    this.encoded(bytes);
    this.#ascii('\r\n');
  }

  /** Bytes of RESP, which must never change. */
  encoded(bytes: Buffer): void {
    const output = this.#output;
    output.deliveryBytes += bytes.length;
    if (bytes.length >= referencedBytesMin) return output.refer(bytes);
    const at = output.reserve(bytes.length);
    output.buffer.set(bytes, at);
  }

  #ascii(text: string): void {
    const output = this.#output;
    const at = output.reserve(text.length);
    for (let i = 0; i < text.length; i++) output.buffer[at + i] = text.charCodeAt(i);
    output.deliveryBytes += text.length;
  }
}
