// One connection to another broker by AMQP 0-9-1, with one channel.
//
//   login ──► opened ──► requests, publishes, deliveries ──► closed
//
// State owned: the requests without an answer.
// Invariants: silence is never an answer. Nothing is called after `closed`. Nothing but the protocol's header goes to a server of another protocol.

import type { Arguments } from '../../../cluster/index.ts';
import { addPublish, closing, login, methodFrame, ServerReader } from '../../amqp-wire/client.ts';
import { frameBytesMin, heartbeatFrame, protocolHeader } from '../../amqp-wire/frames.ts';
import type { Method, MethodName } from '../../amqp-wire/methods.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import { type ConnectionEvents, loginHint, printable, reconnectHint, Transport } from './transport.ts';
import type { Address } from './uris.ts';

type MethodOf<Kind> = Extract<Method, { readonly kind: Kind }>;

interface Request {
  readonly answer: string;
  done(answer: never): void;
  readonly refused: ((code: number) => void) | undefined;
}

export const ReplyCode = { accessRefused: 403, notFound: 404, locked: 405, notAllowed: 530 } as const;

const sentFrameBytesMax = 131_072;
/** RabbitMQ delivers properties of any size, whatever the client has asked for. */
const frameSlackBytes = 1024 * 1024;

export class Connection {
  readonly address: Address;
  /** Why the broker takes no publishes at the moment. */
  alarm: string | null = null;
  clusterName = '';
  /** Empty unless the broker is a Warren cluster. */
  clusterId = '';
  /** The reply text with which the broker has ended the connection, or null. */
  refusal: string | null = null;
  readonly #run: BareRun;
  readonly #events: ConnectionEvents<Connection>;
  readonly #transport: Transport;
  readonly #reader: ServerReader;
  readonly #requests: Request[] = [];
  #state: 'greeting' | 'login' | 'open' | 'closed' = 'greeting';
  #frameBytesMax = sentFrameBytesMax;
  #publishes = 0;

  constructor(run: BareRun, address: Address, events: ConnectionEvents<Connection>) {
    this.address = address;
    this.#run = run;
    this.#events = events;
    this.#reader = new ServerReader(run.node.options.frameBytesMax + frameSlackBytes, {
      method: (method) => this.#method(method),
      keeps: (bodyBytes) => this.#state === 'open' && events.keeps(bodyBytes),
      begun: (head) => events.begun?.(head),
      divert: (head) => events.divert?.(head),
      message: (message) =>
        this.#state === 'open' ? events.message(message) : this.#broken('a message before the connection was open'),
      broken: (what) => this.#broken(what),
    });
    this.#transport = new Transport(run, address, protocolHeader, {
      read: (chunk) => this.#read(chunk),
      heartbeat: () => (this.#state === 'greeting' ? null : heartbeatFrame),
      isOwed: () => this.awaitsAnswer && this.alarm === null,
      closed: (why) => {
        this.#state = 'closed';
        this.#reader.stop();
        events.closed(why);
      },
    });
    this.#expect('connection.start', (start) => this.#logIn(start));
  }

  /** True if a connection through the network has led back to this cluster. It has ended before the login. */
  get isDetour(): boolean {
    return this.clusterId === this.#run.node.broker.clusterId && !this.#transport.isOwn;
  }

  /** Rises with each sign that no delivery is stuck on its way. */
  get signs(): number {
    return this.#reader.signs;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get awaitsAnswer(): boolean {
    return this.#requests.length > 0;
  }

  get isWithinLargest(): boolean {
    return this.#reader.isWithinLargest;
  }

  send(method: Method): void {
    this.#transport.pieces().push(methodFrame(method));
  }

  /** A refusal ends the connection. With `refused`, one for a missing thing or right, or an exclusive queue, opens a new channel instead; nothing else may use the old one. */
  ask<Kind extends MethodName>(
    method: Method & { readonly kind: Kind },
    done: (answer: MethodOf<`${Kind}-ok`>) => void = () => {},
    refused?: (code: number) => void,
  ): void {
    this.send(method);
    this.#requests.push({ answer: `${method.kind}-ok`, done, refused });
  }

  /** Publishes as mandatory, and returns the tag of the confirm. */
  publish(request: PublishRequest): number {
    this.#transport.hasPublished = true;
    addPublish(this.#transport.pieces(), request, this.#frameBytesMax);
    return ++this.#publishes;
  }

  consume(queue: string, consumerTag: string, prefetchCount: number, table: Arguments, done: () => void): void {
    const flags = { noLocal: false, noAck: false, exclusive: false, nowait: false };
    this.ask({ kind: 'basic.qos', prefetchSize: 0, prefetchCount, global: false });
    this.ask({ kind: 'basic.consume', ticket: 0, queue, consumerTag, ...flags, arguments: table }, done);
  }

  cancel(consumerTag: string, done: () => void): void {
    this.ask({ kind: 'basic.cancel', consumerTag, nowait: false }, done);
  }

  /** `multiple`: also all earlier deliveries. */
  acknowledge(deliveryTag: number, multiple: boolean): void {
    this.send({ kind: 'basic.ack', deliveryTag, multiple });
  }

  pause(isPaused: boolean): void {
    this.#transport.pause(isPaused);
  }

  /** Ends once the broker has read all that was sent. */
  close(): void {
    const end = () => this.fail('was disconnected by Warren');
    if (this.#state !== 'open' || this.alarm !== null) return end();
    this.ask({ kind: 'channel.close', ...closing }, () => this.ask({ kind: 'connection.close', ...closing }, end));
  }

  /** Ends at once. `what`: follows the broker's address. */
  fail(what: string, hint?: string): void {
    this.#transport.fail(what, hint);
  }

  #expect<Kind extends MethodName>(answer: Kind, done: (answer: MethodOf<Kind>) => void): void {
    this.#requests.push({ answer, done, refused: undefined });
  }

  #logIn({ serverProperties, mechanisms }: MethodOf<'connection.start'>): void {
    const { parameter } = this.#run;
    const { user, password, mechanism, vhost, heartbeatSeconds: heartbeat } = this.address;
    this.clusterId = typeof serverProperties.cluster_id === 'string' ? printable(serverProperties.cluster_id) : '';
    // A proxy can hide this cluster from the guard, and make the node seem a local program.
    if (this.isDetour) return this.fail('is this cluster, not a remote broker', 'point the URI at another broker');
    if (!`${mechanisms}`.split(' ').includes(mechanism))
      return this.fail(`does not support ${mechanism} authentication`, 'change auth_mechanism in the URI');
    this.clusterName =
      typeof serverProperties.cluster_name === 'string' ? printable(serverProperties.cluster_name) : '';
    this.send(login(`${parameter.component} ${parameter.name}`, user, password, mechanism));
    this.#expect('connection.tune', (tune) => {
      const frameMax = Math.max(frameBytesMin, Math.min(tune.frameMax || sentFrameBytesMax, sentFrameBytesMax));
      this.#frameBytesMax = frameMax;
      this.#state = 'login';
      this.send({ kind: 'connection.tune-ok', channelMax: 1, frameMax, heartbeat });
      this.ask({ kind: 'connection.open', virtualHost: vhost, reserved1: '', reserved2: false }, () =>
        this.#openChannel(() => {
          this.#state = 'open';
          this.#events.opened(this);
        }),
      );
    });
  }

  #openChannel(done: () => void): void {
    this.ask({ kind: 'channel.open', reserved1: '' }, done);
  }

  #read(chunk: Buffer): void {
    const before = this.#reader.contentFrames;
    this.#reader.push(chunk);
    if (this.#state !== 'open') return;
    // An answer waits behind the deliveries.
    if (this.#reader.contentFrames > before) this.#transport.answered();
    this.#events.read();
  }

  #method(method: Method): void {
    switch (method.kind) {
      case 'basic.ack':
      case 'basic.nack':
        return this.#events.confirmed?.(method.deliveryTag, method.multiple, method.kind === 'basic.ack');
      case 'connection.blocked':
      case 'connection.unblocked':
        this.alarm = 'reason' in method ? printable(method.reason) : null;
        return;
      case 'basic.cancel':
        return this.fail('cancelled the consumer');
      case 'channel.close':
      case 'connection.close':
        return this.#refused(method);
      default:
        if (this.#requests[0]?.answer !== method.kind) return this.#broken(`an unexpected ${method.kind}`);
        this.#transport.answered();
        this.#requests.shift()!.done(method as never);
    }
  }

  #refused({ kind, replyCode, replyText }: MethodOf<'channel.close' | 'connection.close'>): void {
    const refused = this.#requests.length === 1 ? this.#requests[0]!.refused : undefined;
    const isLack =
      replyCode === ReplyCode.notFound || replyCode === ReplyCode.accessRefused || replyCode === ReplyCode.locked;
    this.send({ kind: `${kind}-ok` });
    if (kind === 'channel.close' && isLack && refused !== undefined) {
      this.#requests.length = 0;
      return this.#openChannel(() => refused(replyCode));
    }
    if (kind === 'channel.close') this.send({ kind: 'connection.close', ...closing });
    this.#transport.flush();
    this.refusal = replyText;
    const isOfUser = replyCode === ReplyCode.accessRefused || replyCode === ReplyCode.notAllowed;
    const hint = isOfUser ? loginHint : reconnectHint;
    this.fail(`returned the error ${replyCode} ${printable(replyText)}`, hint);
  }

  #broken(what: string): void {
    if (this.#state === 'greeting')
      this.fail('does not speak AMQP 0-9-1', 'check the port, and whether the broker requires amqps://');
    else this.fail(`sent ${what}`);
  }
}
