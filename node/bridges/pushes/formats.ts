// Makes the request for some messages, in the format `plain`, `lambda` or `sns`, and signs it. Changes nothing.

import { createHash, createHmac } from 'node:crypto';
import type { LeasedMessage } from '../../broker/api.ts';
import { attributesIn } from '../../broker/notifications/subscription-terms.ts';
import { parseJson } from '../../broker/topology/redrive-policy.ts';
import { requestHeader } from '../../broker/topology/sns-topics.ts';
import { bodyOf, propertiesOf, readKey, storedBytesOf } from '../../message/stored.ts';
import type { Headers, Post } from '../ports.ts';
import type { Run } from '../work.ts';
import type { PushTerms } from './definition.ts';

/** `ids`: what the target calls the first messages, which the request has. The others did not fit. */
export interface Composed {
  readonly post: Post;
  readonly ids: readonly string[];
}
/** Why no request can have the first message. */
export type Unsendable = string;

/** The properties of a request are decoded in one turn, which can take 0.1 ms for each KiB. */
const decodedBytesMax = 256 * 1024;
const propertiesBytesOf = ({ message }: LeasedMessage): number => message.bodyStart - message.propertiesStart;

const [eventStart, eventEnd] = ['{"Records":[', ']}'];

export class Formats {
  readonly #run: Run;
  readonly #terms: PushTerms;
  readonly #url: URL;
  readonly #headers: Headers;
  readonly #keys: readonly Buffer[];
  /** Tells this queue from all others, and from a later one of its name, whose places begin anew. */
  readonly #idStart: string;
  readonly #source: string;

  constructor(run: Run, terms: PushTerms) {
    const { uid, vhost, name } = run.queue;
    this.#run = run;
    this.#terms = terms;
    this.#url = new URL(terms.url);
    this.#headers = Object.fromEntries(Object.entries(terms.headers).map(([key, text]) => [key.toLowerCase(), text]));
    this.#keys = terms.keys.map((key) => Buffer.from(key.replace(/^whsec_/, ''), 'base64'));
    this.#idStart = `${digest(run.node.cluster.clusterId, 8)}-${uid}`;
    // Most SDKs do not decode headers, so the usual names must need no encoding.
    this.#source = headerValue(`/queues/${encode(name)}?vhost=${encode(vhost).replaceAll('%2F', '/')}`);
  }

  compose(messages: readonly LeasedMessage[]): Composed | Unsendable {
    if (this.#terms.format === 'sns') return this.#notification(messages[0]!);
    return this.#terms.format === 'plain' ? this.#plain(messages[0]!) : this.#lambda(messages);
  }

  #plain(leased: LeasedMessage): Composed | Unsendable {
    const { dialects, options } = this.#run.node;
    const id = this.#idOf(leased);
    const raw = propertiesBytesOf(leased) > 2 * options.propertiesBytesMax ? null : dialects.rawHeaders(leased);
    if (raw === null || Object.values(raw).some(({ length }) => length > options.propertiesBytesMax))
      return `the properties of a message exceed ${options.propertiesBytesMax} bytes when encoded as a header (http.raw.properties.bytes.max)`;
    const headers: Record<string, string> = {
      'ce-specversion': '1.0',
      'ce-id': id,
      'ce-source': this.#source,
      'ce-type': 'warren.message',
      ...raw,
    };
    const { routingKey } = readKey(leased.message);
    if (routingKey !== '') headers['ce-subject'] = headerValue(routingKey);
    return { post: this.#sign(id, headers, bodyOf(leased.message)), ids: [id] };
  }

  #notification(leased: LeasedMessage): Composed | Unsendable {
    const { message } = leased;
    // The default exchange reaches every queue, and takes no permission on the topic.
    if (readKey(message).exchange !== this.#terms.topic)
      return "a message in the subscription's queue did not come from the SNS topic, so the message cannot be sent as an SNS notification";
    const id = this.#idOf(leased);
    const headers = Object.entries(attributesIn(parseJson(propertiesOf(message).headers?.[requestHeader]))).filter(
      ([name, text]) => /^(content-type|x-amz-sns-[a-z-]+)$/.test(name) && /^[ -~]*$/.test(text),
    );
    return { post: this.#sign(id, Object.fromEntries(headers), bodyOf(message)), ids: [id] };
  }

  #lambda(messages: readonly LeasedMessage[]): Composed | Unsendable {
    const { node, queue } = this.#run;
    const { eventBytesMax } = node.options;
    const ids: string[] = [];
    const records: string[] = [];
    let room = eventBytesMax - eventStart.length - eventEnd.length;
    let decodedBytes = 0;
    for (const leased of messages) {
      decodedBytes += propertiesBytesOf(leased);
      if (storedBytesOf(leased.message) > room || (decodedBytes > decodedBytesMax && ids.length > 0)) break;
      const record = node.dialects.lambdaRecord(queue, leased, this.#terms['aws-region']);
      const text = JSON.stringify(record);
      room -= Buffer.byteLength(text) + 1;
      if (room < 0) break;
      ids.push(record.messageId);
      records.push(text);
    }
    if (ids.length === 0)
      return `a message exceeds the maximum event size of ${eventBytesMax} bytes (bridges.event.bytes.max)`;
    const places = messages.slice(0, ids.length).map((leased) => this.#idOf(leased));
    const id = places.length === 1 ? places[0]! : digest(places.join(), 32);
    const body = Buffer.from(eventStart + records.join() + eventEnd);
    return { post: this.#sign(id, { 'content-type': 'application/json' }, body), ids };
  }

  #idOf({ place }: LeasedMessage): string {
    return `${this.#idStart}-${place.index}-${place.ordinal}`;
  }

  /** Adds the definition's headers, and the signatures of Standard Webhooks and of AWS. */
  #sign(id: string, headers: Record<string, string>, body: Buffer): Post {
    const { clock, dialects } = this.#run.node;
    const [url, terms] = [this.#url, this.#terms];
    const seconds = Math.floor(clock.wall() / 1000);
    Object.assign(headers, this.#headers);
    headers['webhook-id'] = id;
    headers['webhook-timestamp'] = `${seconds}`;
    if (this.#keys.length > 0)
      headers['webhook-signature'] = this.#keys
        .map((key) => `v1,${createHmac('sha256', key).update(`${id}.${seconds}.`).update(body).digest('base64')}`)
        .join(' ');
    const { 'aws-region': region, 'aws-access-key-id': keyId, 'aws-secret-access-key': secret } = terms;
    if (region !== undefined && keyId !== undefined && secret !== undefined)
      Object.assign(headers, dialects.signForLambda(url, headers, body, { region, id: keyId, secret }));
    const timeoutMilliseconds = Math.ceil(terms.timeout * 1000);
    return { url, headers, body, timeoutMilliseconds, needsBody: terms.format === 'lambda' };
  }
}

const digest = (text: string, digits: number): string =>
  createHash('sha256').update(text).digest('hex').slice(0, digits);

/** Half of a surrogate pair would make `encodeURIComponent` throw. */
const encode = (name: string): string => encodeURIComponent(name.replace(/\p{Surrogate}/gu, '\ufffd'));

/** CloudEvents' binding for HTTP, 3.1.3.2: spaces, quotes, percent signs and all beyond printable ASCII are encoded. */
const headerValue = (text: string): string => text.replace(/[^!#$&-~]+/g, encode);
