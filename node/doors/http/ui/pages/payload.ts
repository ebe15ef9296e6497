// Formats payloads as readable text. Pure.

import type { Message } from '../../../../http-answers/index.ts';

/** Deeper levels are not indented further, or the text would grow with the square of the depth. */
const indentsMax = 20;

export const fromBase64 = (text: string): Uint8Array => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));

export const bytesOf = ({ payload, payload_encoding: encoding }: Message): Uint8Array =>
  encoding === 'base64' ? fromBase64(payload) : new TextEncoder().encode(payload);

/** Empty if the message has no key. */
export function keyBytesOf({ key_base64: base64, properties }: Message): Uint8Array {
  const key = Object(properties.headers)['x-kafka-key'];
  return base64 === undefined ? new TextEncoder().encode(typeof key === 'string' ? key : '') : fromBase64(base64);
}

/** Indents valid JSON. Works on the text, because parsing and writing it again would change large numbers. */
export function indentJson(text: string): string {
  let depth = 0;
  let result = '';
  const line = () => `\n${'  '.repeat(Math.min(depth, indentsMax))}`;
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s"{}[\],:]+/g)) {
    if (token === '{' || token === '[') {
      depth++;
      result += token + line();
    } else if (token === '}' || token === ']') {
      depth--;
      result += line() + token;
    } else if (token === ',') result += token + line();
    else if (/^[{[]/.test(token)) result += `${token[0]}${token.at(-1)}`;
    else result += token === ':' ? ': ' : token;
  }
  return result;
}

export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const text = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(48)} ${text}`);
  }
  return lines.join('\n');
}
