// A cluster in memory whose nodes speak STOMP, and clients that send exactly what a test wants.

import { stompOptions } from '../../node/doors/stomp/door.ts';
import type { StompOptions } from '../../node/doors/stomp/options.ts';
import { createStompServer } from '../../node/doors/stomp/server.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { DoorWorld, MemoryClient, type Terms } from './door-world.ts';
import { statusOf } from './memory-cluster.ts';

/** As on the wire: nothing is escaped or unescaped. */
type Headers = Readonly<Record<string, string | number | boolean>>;

export interface Received {
  readonly command: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export const frame = (command: string, headers: Headers = {}, body = ''): string =>
  `${command}\n${Object.entries(headers)
    .map(([name, value]) => `${name}:${value}\n`)
    .join('')}\n${body}\0`;

export class StompWorld extends DoorWorld {
  static start(terms: Terms & { readonly stomp?: Partial<StompOptions> } = {}): Promise<StompWorld> {
    const options = { ...stompOptions(defaultSettings()), ...terms.stomp };
    return new StompWorld(terms, (node) => createStompServer(options, node)).begin();
  }

  /** A socket on which nothing was sent yet. */
  socket(node = 1): Script {
    return this.attach(new Script(this, node));
  }

  /** Sends CONNECT, and waits for its answer. */
  async connect(node = 1, headers: Headers = {}): Promise<Script> {
    const script = this.socket(node).send('CONNECT', { 'accept-version': '1.2', ...headers });
    await this.until(() => script.answers.length > 0 || script.isClosed);
    return script;
  }

  /** The messages that are ready in a queue; null: there is no such queue. */
  async ready(queue: string): Promise<number | null> {
    await this.run();
    const node = this.cluster.nodes.find(({ alive }) => alive)!;
    const record = node.cluster.metadata.queue('/', queue);
    return record === undefined ? null : statusOf(node, record)!.ready;
  }

  /** The names of the queues that clients see. */
  get queues(): string[] {
    const { metadata } = this.cluster.nodes.find(({ alive }) => alive)!.cluster;
    return [...metadata.queues()].map(({ name }) => name).filter((name) => !name.startsWith('amq.broadcast'));
  }
}

export class Script extends MemoryClient {
  /** All but MESSAGE. */
  readonly answers: Received[] = [];
  readonly messages: Received[] = [];
  /** Line feeds beside the one after each frame. */
  heartbeats = 0;
  readonly #world: StompWorld;
  #lastReceipt = 0;

  constructor(world: StompWorld, node: number) {
    super(world, node);
    this.#world = world;
  }

  /** The node writes whole frames. */
  protected receive(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      if (bytes[at] === 10) {
        this.heartbeats++;
        at++;
        continue;
      }
      const start = bytes.indexOf('\n\n', at) + 2;
      const [command, ...lines] = bytes.toString('utf8', at, start - 2).split('\n');
      const headers = Object.fromEntries(lines.map((line) => line.split(/:(.*)/s, 2)));
      const length = headers['content-length'];
      const end = length === undefined ? bytes.indexOf(0, start) : start + Number(length);
      if (lines.length !== Object.keys(headers).length || bytes.toString('latin1', end, end + 2) !== '\0\n')
        throw new Error(`a bad frame: ${JSON.stringify(bytes.toString('utf8', at, end + 2))}`);
      const body = bytes.toString('utf8', start, end);
      (command === 'MESSAGE' ? this.messages : this.answers).push({ command: command!, headers, body });
      at = end + 2;
    }
  }

  raw(text: string): this {
    return this.write(Buffer.from(text));
  }

  send(command: string, headers: Headers = {}, body = ''): this {
    return this.raw(frame(command, headers, body));
  }

  /** Sends the frame with a receipt. Returns `ok`, or the text of the ERROR once the socket has closed. */
  async ask(command: string, headers: Headers = {}, body = ''): Promise<string> {
    const receipt = `r${++this.#lastReceipt}`;
    this.send(command, { ...headers, receipt }, body);
    await this.#world.until(() => this.isClosed || this.receipts.includes(receipt), 60_000);
    return this.receipts.includes(receipt) ? 'ok' : (this.error?.body.trimEnd() ?? 'closed');
  }

  /** As `ask`, and throws at an ERROR. */
  async do(command: string, headers: Headers = {}, body = ''): Promise<this> {
    const answer = await this.ask(command, headers, body);
    if (answer !== 'ok') throw new Error(`${command}: ${answer}`);
    return this;
  }

  get receipts(): string[] {
    return this.answers.flatMap(({ command, headers }) => (command === 'RECEIPT' ? [headers['receipt-id']!] : []));
  }

  get error(): Received | undefined {
    return this.answers.find(({ command }) => command === 'ERROR');
  }

  /** Returns the messages since the last call, after a moment. */
  async taken(): Promise<Received[]> {
    await this.#world.run();
    return this.messages.splice(0);
  }

  /** As `taken`: their bodies. */
  async heard(): Promise<string[]> {
    return (await this.taken()).map(({ body }) => body);
  }
}
