// Sends the samples of HTTP, SQS and SNS to a bench, spoilt or as they are, and checks what every answer must be: whole, and no internal error.
//
// State owned: the credentials of each sender; whether a request has deleted something.

import { setTimeout } from 'node:timers/promises';
import { vi } from 'vitest';
import type { Random } from '../../cluster/ports.ts';
import type { Subscriber } from '../interop/sqs/subscriber.ts';
import { type AccessKeyPair, signRequest } from '../support/sign-request.ts';
import { type Bench, guest, type Login, rightless } from './bench.ts';
import { definitions, httpSamples, type Sample } from './http-samples.ts';
import { bytesOf, damaged, exchange, type WireAnswer, type WireRequest } from './http-wire.ts';
import { type Fields, oddKinds, pick, placesOf, replaced, scalingsOf, withOddName } from './json-trees.ts';
import { snsPreparations, snsRequest, snsSamples } from './sns-samples.ts';
import { jsonRequest, sqsQueues, sqsSamples } from './sqs-samples.ts';

export type Door = 'HTTP' | 'SQS' | 'SNS';
export type Sender = 'guest' | 'rightless' | 'stranger';

/** A request that is ready to be sent. */
export interface Generated {
  readonly sample: Sample;
  readonly bytes: Buffer;
  /** What was done to the sample. */
  readonly change: string;
  /** Null: the client waits for the answer. */
  readonly hangUpMilliseconds: number | null;
}

/** Repeated wrong logins are answered seconds later. */
const loginMilliseconds = 100;
/** Just within the limits of a request's head, of one value, and of a body. */
const scaledBytes = {
  head: 15_000,
  HTTP: [120_000, 16_000_000],
  SQS: [60_000, 4_000_000],
  SNS: [60_000, 1_000_000],
} as const;

export class HttpSender {
  readonly samples: Readonly<Record<Door, readonly Sample[]>>;
  readonly #bench: Bench;
  readonly #subscriber: Subscriber;
  readonly #port: number;
  readonly #keys = new Map<Sender, AccessKeyPair>([['stranger', { id: 'unknown', secret: 'unknown' }]]);
  #cookie = '';
  #hasDeleted = true;

  constructor(bench: Bench, subscriber: Subscriber) {
    this.#subscriber = subscriber;
    this.#bench = bench;
    this.#port = Number(new URL(bench.node.http).port);
    this.samples = {
      HTTP: httpSamples({ node: bench.node.name, lease: () => this.#lease() }),
      SQS: sqsSamples((operation, input) => this.#call(operation, input)),
      SNS: snsSamples((operation, input) => this.#callSns(operation, input), subscriber),
    };
  }

  async prepare(): Promise<void> {
    const bench = this.#bench;
    await this.restoreDeleted();
    for (const [sender, { user }] of [['guest', guest] as const, ['rightless', rightless] as const])
      this.#keys.set(sender, JSON.parse(await bench.insist('POST', `/api/users/${user}/access-keys`)));
    for (const input of sqsQueues)
      await vi.waitUntil(async () => 'QueueUrl' in (await this.#call('CreateQueue', input)), 30_000);
    for (const [operation, input] of snsPreparations(this.#subscriber))
      await vi.waitUntil(async () => Object.keys(await this.#callSns(operation, input)).length > 0, 30_000);
    this.#cookie = (await bench.ask('POST', '/ui/session', guest)).headers.get('set-cookie')!.split(';')[0]!;
  }

  async valid(sample: Sample, sender: Sender = 'guest'): Promise<Generated> {
    const request = this.generated(sample, await sample.tree(), 'valid', sender);
    return sender === 'guest' ? { ...request, hangUpMilliseconds: null } : request;
  }

  /** Puts an odd value or an odd name at one place. */
  async odd(random: Random, sample: Sample, sender: Sender = 'guest'): Promise<Generated> {
    const tree = await sample.tree();
    const places = placesOf(tree);
    // Few routes have a body, and those have most of the checks.
    const inBody = places.filter(([part, field]) => part === 'body' && field !== undefined);
    const place = pick(random, inBody.length > 0 && random.integer(3) > 0 ? inBody : places);
    const value = pick(random, pick(random, oddKinds));
    const change = random.integer(8) === 0 ? (old: unknown) => withOddName(random, old) : () => value;
    return this.generated(sample, replaced(tree, place, change), `odd ${place.join('.')}`, sender);
  }

  /** Blows one place up. */
  async scaled(random: Random, sample: Sample, door: Door): Promise<Generated> {
    const tree = await sample.tree();
    const place = pick(random, placesOf(tree));
    const bytes = place[0] === 'body' ? scaledBytes[door][random.integer(3) === 0 ? 1 : 0] : scaledBytes.head / 3;
    const spoilt = replaced(tree, place, (old) => pick(random, scalingsOf(old, bytes))());
    return this.generated(sample, spoilt, `scaled ${place.join('.')}`, 'guest');
  }

  async damaged(random: Random, sample: Sample): Promise<Generated> {
    const bytes = damaged(random, this.#signed(sample.wire(await sample.tree()), 'guest'));
    return { sample, bytes, change: 'damaged', hangUpMilliseconds: random.integer(3) };
  }

  generated(sample: Sample, tree: Fields, change: string, sender: Sender): Generated {
    const bytes = bytesOf(this.#signed(sample.wire(tree), sender));
    const isLogin = sender === 'stranger' || ['POST /ui/session', 'GET SubscribeURL'].includes(sample.name);
    return { sample, bytes, change: `${change} as ${sender}`, hangUpMilliseconds: isLogin ? loginMilliseconds : null };
  }

  /** Sends requests before the bench's judge, without waiting for answers in between. */
  send(requests: readonly Generated[]): Promise<WireAnswer[]> {
    const describe = ({ sample, change, bytes }: Generated) =>
      `${sample.name}, ${change}: ${JSON.stringify(bytes.toString('utf8', Math.max(0, bytes.length - 1_000 / requests.length)))}`;
    const size = requests.reduce((sum, { bytes }) => sum + bytes.length, 0);
    const sendOne = async (request: Generated, at: number) => {
      // Hundreds of requests in one turn would count as one that holds the node.
      if (at >= 10) await setTimeout(2 * at);
      return this.#exchange(request);
    };
    return this.#bench.judge(
      () => requests.map(describe).join('\n'),
      size,
      () => Promise.all(requests.map(sendOne)),
    );
  }

  /** Declares again what requests have deleted. */
  async restoreDeleted(): Promise<void> {
    if (this.#hasDeleted) await this.#bench.insist('POST', '/api/definitions?skip=unsupported', definitions);
    this.#hasDeleted = false;
  }

  async #exchange({ sample, bytes, hangUpMilliseconds }: Generated): Promise<WireAnswer> {
    const answer = await exchange(this.#port, bytes, hangUpMilliseconds);
    const { status, head, body, isWhole } = answer;
    this.#hasDeleted ||= status === 204 && /delete/i.test(sample.name);
    if (status === 500) throw new Error(`${sample.name} has status 500: ${body}`);
    if (hangUpMilliseconds !== null) return answer;
    if (!isWhole) throw new Error(`the answer to ${sample.name} breaks off: ${head}`);
    // A message that is received raw has any type.
    if (/^content-type: .*json/im.test(head) && body !== '' && !head.includes('warren-handle')) JSON.parse(body);
    return answer;
  }

  #signed(request: WireRequest, sender: Sender): WireRequest {
    const host = `127.0.0.1:${this.#port}`;
    const basic = ({ user, password }: Login) => ({ authorization: `Basic ${btoa(`${user}:${password}`)}` });
    const ofHttp = { guest: { ...basic(guest), cookie: this.#cookie }, rightless: basic(rightless), stranger: {} };
    const proof =
      request.target === '/'
        ? // A node takes every local program for `guest`, unless it comes through a proxy.
          {
            ...signRequest(this.#keys.get(sender)!, host, `${request.body}`, Date.now(), request.service),
            via: 'proxy',
          }
        : ofHttp[sender];
    return { ...request, headers: { host, ...proof, ...request.headers } };
  }

  async #lease(): Promise<string> {
    await this.#bench.ask('POST', '/api/queues/%2F/jobs/messages', 'leased');
    const { text } = await this.#bench.ask('POST', '/api/queues/%2F/jobs/receive', {});
    return JSON.parse(text).messages?.[0]?.handle ?? 'none';
  }

  async #call(operation: string, input: Fields): Promise<Fields> {
    const { body } = await exchange(this.#port, bytesOf(this.#signed(jsonRequest(operation, input), 'guest')));
    return JSON.parse(body || '{}');
  }

  /** Returns only the ARN of the output. */
  async #callSns(operation: string, input: Fields): Promise<Fields> {
    const { body } = await exchange(this.#port, bytesOf(this.#signed(snsRequest(operation, input), 'guest')));
    const [, name, arn] = /<(\w+Arn)>([^<]*)/.exec(body) ?? [];
    return name === undefined ? {} : { [name]: arn };
  }
}
