// MQTT's topics as routing keys of `amq.topic`, and its filters as binding keys. PURE.
//
//   topic or filter   a/b.c/+/*/#
//   key               a.b/c.*.+.#      `/` and `.` change places, and so do the levels `+` and `*`
//
// So every topic arrives as it was sent, and AMQP's clients see MQTT's levels as words.

import { BrokerError } from '../../base/errors.ts';
import { sameBytes } from '../../message/bytes.ts';
import type { StoredMessage } from '../../message/types.ts';
import { forbiddenCharacters, malformed } from './packets.ts';

const swapped = /[./]/g;

export function keyOf(topic: string): string {
  const key = topic.replace(swapped, (character) => (character === '.' ? '/' : '.'));
  if (!key.includes('+') && !key.includes('*')) return key;
  return key
    .split('.')
    .map((word) => (word === '+' ? '*' : word === '*' ? '+' : word))
    .join('.');
}

const wildcards = /[#+]/;
const notInTopics = new RegExp(`${wildcards.source}|${forbiddenCharacters.source}`, 'gu');

/** Clients close their connection at a topic that is empty or has a wildcard. So what other protocols put there becomes U+FFFD. */
export function topicOf(key: string): string {
  const levels = key.split('.').map((word) => (word === '+' ? '*' : word.replaceAll('/', '.')));
  return levels.join('/').replace(notInTopics, '\ufffd') || '\ufffd';
}

/** Returns why a topic or filter is refused for its length, or null. */
export function tooLong(topic: string, bytesMax: number): BrokerError | null {
  const bytes = Buffer.byteLength(topic);
  if (bytes <= bytesMax) return null;
  const text = `topic '${topic.slice(0, 64)}…' has ${bytes} bytes, and ${bytesMax} are allowed (mqtt.topic.bytes.max)`;
  return new BrokerError('content-too-large', text);
}

/** Throws unless a message may have this topic. */
export function checkTopic(topic: string, bytesMax: number): void {
  const error = tooLong(topic, bytesMax);
  if (error !== null) throw error;
  if (topic === '' || wildcards.test(topic)) throw malformed(`topic '${topic}' is empty or has a wildcard`);
}

/** Throws unless this is a topic filter. */
export function checkFilter(filter: string): void {
  if (filter === '' || /[^/][#+]|\+[^/]|#./s.test(filter))
    throw malformed(`filter '${filter.slice(0, 255)}' is empty, or has a wildcard within a level, or # before its end`);
}

/** A filter that begins with a wildcard matches no topic that begins with `$`, though its binding does. */
export const isHiddenFrom = (pattern: string, key: string): boolean =>
  key.startsWith('$') && (pattern === '#' || pattern === '*' || pattern.startsWith('*.'));

/** The topic of the last message: the next one, or the same one for the next subscriber, mostly has it too. */
export class LastTopic {
  key = '';
  topic = Buffer.from(topicOf(''));
  #keyBytes = Buffer.alloc(0);

  /** Sets `key` and `topic`. */
  read({ payload, keyStart, propertiesStart }: StoredMessage): this {
    const start = keyStart + payload[keyStart]! + 2;
    if (sameBytes(payload, start, propertiesStart, this.#keyBytes)) return this;
    this.#keyBytes = Buffer.from(payload.subarray(start, propertiesStart));
    this.key = this.#keyBytes.toString('utf8');
    this.topic = Buffer.from(topicOf(this.key));
    return this;
  }
}
