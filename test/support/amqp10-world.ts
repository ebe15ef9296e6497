// A cluster in memory whose nodes speak AMQP 1.0, and clients that send exactly the frames that a test wants. rhea encodes and decodes their messages.

import rhea from 'rhea';
import { accepted, composite, type Kind, readComposite } from '../../node/amqp-wire/amqp10-composites.ts';
import { amqpHeader, encodeFrame, saslHeader } from '../../node/amqp-wire/amqp10-frames.ts';
import { type AmqpOptions, createAmqpServer } from '../../node/doors/amqp/server.ts';
import { Decoder } from '../../node/message/amqp10/decoder.ts';
import type { Fields } from '../../node/message/amqp10/fields.ts';
import { symbol, ubyte, uint, type Value } from '../../node/message/amqp10/values.ts';
import { DoorWorld, MemoryClient, type Terms } from './door-world.ts';
import { statusOf } from './memory-cluster.ts';

type Content = string | Buffer | Partial<rhea.Message>;

export const encoded = (content: Content): Buffer =>
  Buffer.isBuffer(content) ? content : rhea.message.encode(typeof content === 'string' ? { body: content } : content);

/** Returns `condition: description`, or an empty text. */
export function errorText(value: Value): string {
  const error = value === null ? null : readComposite(value, 'error');
  return error === null ? '' : `${error.text(0, '')}: ${error.text(1, '')}`;
}

export class Amqp10World extends DoorWorld {
  static start(terms: Terms & { readonly amqp?: Partial<AmqpOptions> } = {}): Promise<Amqp10World> {
    return new Amqp10World(terms, (node) => createAmqpServer({ heartbeatSeconds: 0, ...terms.amqp }, node)).begin();
  }

  socket(node = 1): Script {
    return this.attach(new Script(this, node));
  }

  connect(node = 1, terms?: Parameters<Script['open']>[0]): Promise<Script> {
    return this.socket(node).open(terms);
  }

  /** The messages that are ready in a queue; null: there is no such queue. */
  async ready(queue: string): Promise<number | null> {
    await this.run();
    const node = this.cluster.nodes.find(({ alive }) => alive)!;
    const record = node.cluster.metadata.queue('/', queue);
    return record === undefined ? null : statusOf(node, record)!.ready;
  }
}

export class Script extends MemoryClient {
  readonly world: DoorWorld;
  readonly headers: Buffer[] = [];
  readonly frames: Fields[] = [];
  /** The states of this client's deliveries, by their ids. */
  readonly states = new Map<number, Fields>();
  heartbeats = 0;
  largestFrame = 0;
  window = 0;
  nextId = 0;
  #transfers = 0;
  readonly #links: ScriptLink[] = [];
  /** By the node's handle. */
  readonly #answered = new Map<number, ScriptLink>();
  #management: [ScriptLink, ScriptLink] | null = null;

  constructor(world: DoorWorld, node: number) {
    super(world, node);
    this.world = world;
  }

  /** Sends SASL, open and begin at once. `open`: its fields from the hostname on. */
  greet({ user = 'guest', id = 'test', open = [] as Value[], window = 100_000 } = {}): void {
    this.write(saslHeader);
    this.window = window;
    this.send('sasl-init', symbol('PLAIN'), Buffer.from(`\0${user}\0${user}`)).write(amqpHeader);
    this.send('open', id, ...open).send('begin', null, uint(0), uint(window), uint(100_000));
  }

  /** Greets, and waits for the last answer. */
  async open(terms?: Parameters<Script['greet']>[0]): Promise<Script> {
    this.greet(terms);
    await this.world.until(() => this.last('begin') !== undefined || this.error !== undefined || this.isClosed);
    return this;
  }

  /** The node writes whole frames. */
  protected receive(bytes: Buffer): void {
    for (let at = 0, size = 8; at < bytes.length; at += size) {
      size = bytes[at] === amqpHeader[0] ? 8 : bytes.readUInt32BE(at);
      this.largestFrame = Math.max(this.largestFrame, size);
      const decoder = new Decoder(bytes, at + 8, at + size);
      if (size > 8) this.#take(readComposite(decoder.value(), 'a frame'), bytes.subarray(decoder.at, at + size));
      else if (bytes[at] === 0) this.heartbeats++;
      else this.headers.push(bytes.subarray(at, at + 8));
    }
  }

  #take(fields: Fields, payload: Buffer): void {
    const { kind } = fields;
    this.frames.push(fields);
    if (kind === 'transfer') this.#transfers++;
    if (kind === 'disposition' && fields.flag(0, ''))
      for (let id = fields.required(1, ''); id <= fields.required(2, ''); id++)
        this.states.set(id, readComposite(fields.value(4), ''));
    const isAsking = ({ name, answer }: ScriptLink) => answer === undefined && name === fields.value(0);
    if (kind === 'attach') this.#answered.set(fields.required(1, ''), this.#links.find(isAsking)!);
    const place = { attach: 1, flow: 4, transfer: 0, detach: 0 }[kind];
    if (place !== undefined) this.#answered.get(fields.number(place, '') ?? -1)?.take(fields, payload);
  }

  send(kind: Kind, ...fields: Value[]): this {
    return this.write(encodeFrame(0, kind, fields));
  }

  /** `fields`: those of a link. */
  flow(...fields: Value[]): this {
    return this.send('flow', uint(this.#transfers), uint(this.window), uint(0), uint(100_000), ...fields);
  }

  settle(first: number, state: Value = accepted, last = first, isSettled = true): this {
    return this.send('disposition', true, uint(first), uint(last), isSettled, state);
  }

  last(kind: Kind): Fields | undefined {
    return this.frames.findLast((frame) => frame.kind === kind);
  }

  /** Of the node's close. */
  get error(): string | undefined {
    const close = this.last('close');
    return close && errorText(close.value(0));
  }

  /** `target`: an address, or the whole value. */
  sender(target: Value, name?: string): Promise<ScriptLink> {
    const whole = typeof target === 'string' ? composite('target', target) : target;
    return this.#attach(name, false, ubyte(2), null, null, whole, null, null, uint(0));
  }

  /** `further`: the fields of attach from `unsettled` on. */
  receiver(
    source: Value,
    { name = undefined as string | undefined, isSettled = false, further = [] as Value[] } = {},
  ): Promise<ScriptLink> {
    const whole = typeof source === 'string' ? composite('source', source) : source;
    return this.#attach(name, true, ubyte(Number(isSettled)), null, whole, null, ...further);
  }

  async #attach(name = `link ${this.#links.length}`, ...fields: Value[]): Promise<ScriptLink> {
    const link = new ScriptLink(this, name, uint(100 + this.#links.length));
    this.#links.push(link);
    this.send('attach', name, link.handle, ...fields);
    await this.world.until(() => link.answer !== undefined || this.error !== undefined, 60_000);
    return link;
  }

  /** Returns status and body of the answer to a request like `PUT /queues/q`. */
  async manage(request: string, body: unknown = null): Promise<[number, rhea.Message['body']]> {
    this.#management ??= [
      await this.sender('/management', 'pair'),
      (await this.receiver('/management', { name: 'pair' })).give(10_000),
    ];
    const [requests, answers] = this.#management;
    const [subject, to] = request.split(' ') as [string, string];
    requests.send({ subject, to, reply_to: '$me', message_id: request, body }, true);
    await this.world.until(() => answers.deliveries.length > 0);
    const answer = answers.deliveries.shift()!;
    if (answer.correlation_id !== request) throw new Error(`the answer to ${answer.correlation_id}`);
    return [Number(answer.subject), answer.body];
  }

  /** Declares a queue, publishes to it, and returns the link. */
  async fill(queue: string, contents: readonly Content[] = [], table: object = {}): Promise<ScriptLink> {
    const [status, problem] = await this.manage(`PUT /queues/${queue}`, { arguments: table });
    if (status >= 300) throw new Error(problem);
    const link = await this.sender(`/queues/${queue}`);
    for (const content of contents) {
      if (link.credit === 0) await this.world.until(() => link.credit > 0);
      link.send(content);
    }
    if (contents.length > 0) await this.world.until(() => this.states.has(this.nextId - 1));
    return link;
  }
}

export class ScriptLink {
  readonly name: string;
  readonly handle: Value;
  answer: Fields | undefined;
  /** Of the node's detach. */
  error: string | undefined;
  readonly deliveries: (rhea.Message & { readonly id: number; readonly bytes: Buffer })[] = [];
  deliveryCount = 0;
  /** The delivery count at which the credit ends. */
  #limit = 0;
  #pieces: Buffer[] = [];
  drains = 0;
  readonly #script: Script;

  constructor(script: Script, name: string, handle: Value) {
    this.#script = script;
    this.name = name;
    this.handle = handle;
  }

  get credit(): number {
    return this.#limit - this.deliveryCount;
  }

  /** The source or target at the node. */
  get terminus(): Fields {
    return readComposite(this.answer!.value(this.answer!.flag(2, '') ? 6 : 5), 'the terminus');
  }

  take(fields: Fields, payload: Buffer): void {
    if (fields.kind === 'attach') this.answer = fields;
    else if (fields.kind === 'detach') this.error = errorText(fields.value(2));
    else if (fields.kind === 'transfer') {
      this.#pieces.push(payload);
      if (fields.flag(5, '')) return;
      const bytes = Buffer.concat(this.#pieces.splice(0));
      this.deliveries.push({ body: undefined, ...rhea.message.decode(bytes), id: fields.required(1, ''), bytes });
      this.deliveryCount++;
    } else if (fields.flag(8, '')) {
      this.deliveryCount = fields.required(5, '');
      this.drains++;
    } else this.#limit = fields.required(5, '') + fields.required(6, '');
  }

  give(credit: number, drains = false): this {
    this.#limit = this.deliveryCount + credit;
    this.#script.flow(this.handle, uint(this.deliveryCount), uint(credit), null, drains);
    return this;
  }

  /** Returns the deliveries up to the end of a drain. */
  async drain(credit = 100) {
    const { drains } = this.give(credit, true);
    await this.#script.world.until(() => this.drains > drains, 60_000);
    return this.deliveries.splice(0);
  }

  /** Returns the bodies since the last call, after a moment. */
  async heard(): Promise<unknown[]> {
    await this.#script.world.run();
    return bodies(this.deliveries.splice(0));
  }

  /** `fields`: of transfer, from the delivery id on. */
  transfer(payload: Buffer, ...fields: Value[]): void {
    const frame = Buffer.concat([encodeFrame(0, 'transfer', [this.handle, ...fields]), payload]);
    frame.writeUInt32BE(frame.length);
    this.#script.write(frame);
  }

  /** Returns the delivery id. */
  send(content: Content, isSettled = false, state: Value = null): number {
    const [id, bytes, step] = [this.#script.nextId++ >>> 0, encoded(content), 100_000];
    this.deliveryCount++;
    for (let at = 0; at === 0 || at < bytes.length; at += step)
      this.transfer(
        bytes.subarray(at, at + step),
        uint(id),
        Buffer.of(1),
        uint(0),
        isSettled,
        at + step < bytes.length,
        null,
        state,
      );
    return id;
  }

  /** Returns the name of the outcome, or the error of `rejected`. */
  async publish(content: Content, state: Value = null): Promise<string> {
    const id = this.send(content, false, state);
    const { world, states } = this.#script;
    await world.until(() => states.has(id), 120_000);
    const told = states.get(id)!;
    const outcome = told.kind === 'transactional-state' ? readComposite(told.value(1), '') : told;
    return outcome.kind === 'rejected' ? errorText(outcome.value(0)) : outcome.kind;
  }

  async detach(closes = true): Promise<void> {
    this.#script.send('detach', this.handle, closes);
    await this.#script.world.until(() => this.error !== undefined);
  }
}

export const bodies = (deliveries: readonly rhea.Message[]): unknown[] => deliveries.map(({ body }) => body);
