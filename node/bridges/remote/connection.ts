// One connection to another broker by AMQP 0-9-1, with one channel.
//
//   login ──► opened ──► requests, publishes, deliveries ──► closed
//
// State owned: the requests without an answer, the bytes of this turn of the event loop, and how long the broker has been silent.
// Invariants: silence is never an answer. Nothing is called after `closed`. Nothing but the protocol's header goes to a server of another protocol.

import type { Timer } from '../../../cluster/index.ts';
import { addPublish, closing, login, methodFrame, ServerReader, type ServerSink } from '../../amqp-wire/client.ts';
import { frameBytesMin, heartbeatFrame, protocolHeader } from '../../amqp-wire/frames.ts';
import type { Method, MethodName } from '../../amqp-wire/methods.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { Wire } from '../ports.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { Address } from './uris.ts';

export interface ConnectionEvents extends Pick<ServerSink, 'keeps' | 'begun' | 'divert' | 'message'> {
  opened(connection: Connection): void;
  confirmed?(tag: number, isMultiple: boolean, isTaken: boolean): void;
  /** All that has arrived is passed on. */
  read(): void;
  closed(obstacle: Obstacle): void;
}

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
const unsentWindowsMax = 8;
const silentHeartbeatsMax = 2.5;
const again = 'it connects again by itself, and messages wait at their source';

export class Connection {
  readonly address: Address;
  /** Why the broker takes no publishes at the moment. */
  alarm: string | null = null;
  clusterName = '';
  /** The reply text with which the broker has ended the connection, or null. */
  refusal: string | null = null;
  readonly #run: BareRun;
  readonly #events: ConnectionEvents;
  readonly #wire: Wire;
  readonly #reader: ServerReader;
  readonly #requests: Request[] = [];
  #unsent: Buffer[] = [];
  #state: 'greeting' | 'login' | 'open' | 'closed' = 'greeting';
  #frameBytesMax = sentFrameBytesMax;
  #publishes = 0;
  #isPaused = false;
  /** Counted in ticks, so that a pause of this process is not held against the broker. */
  #silentMilliseconds = 0;
  #owedMilliseconds = 0;
  #timer: Timer | null = null;

  constructor(run: BareRun, address: Address, events: ConnectionEvents) {
    this.address = address;
    this.#run = run;
    this.#events = events;
    this.#reader = new ServerReader(run.node.options.frameBytesMax + frameSlackBytes, {
      method: (method) => this.#method(method),
      keeps: (bodyBytes) => this.#state === 'open' && events.keeps(bodyBytes),
      begun: (head) => events.begun?.(head),
      divert: (head) => events.divert?.(head),
      message: (message) => (this.#state === 'open' ? events.message(message) : this.#broken('a message too early')),
      broken: (what) => this.#broken(what),
    });
    this.#wire = run.dial(address, {
      data: (chunk) => this.#read(chunk),
      closed: (reason, isForbidden) =>
        this.#end(
          isForbidden
            ? { state: 'blocked', reason, hint: "change the URI, or the nodes' settings" }
            : { state: 'down', reason, hint: again },
        ),
    });
    this.#wire.write([protocolHeader]);
    this.#expect('connection.start', (start) => this.#logIn(start));
    this.#tickLater();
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
    this.#pieces().push(methodFrame(method));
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
    addPublish(this.#pieces(), request, this.#frameBytesMax);
    return ++this.#publishes;
  }

  pause(isPaused: boolean): void {
    if (isPaused !== this.#isPaused) this.#wire.pause(isPaused);
    this.#isPaused = isPaused;
  }

  /** Ends once the broker has read all that was sent. */
  close(): void {
    const end = () => this.fail('was left');
    if (this.#state !== 'open' || this.alarm !== null) return end();
    this.ask({ kind: 'channel.close', ...closing }, () => this.ask({ kind: 'connection.close', ...closing }, end));
  }

  /** Ends at once. `what`: follows the broker's address. */
  fail(what: string, hint = again): void {
    this.#end({ state: 'down', reason: `${this.address.shown} ${what}`, hint });
  }

  #expect<Kind extends MethodName>(answer: Kind, done: (answer: MethodOf<Kind>) => void): void {
    this.#requests.push({ answer, done, refused: undefined });
  }

  #logIn({ serverProperties, mechanisms }: MethodOf<'connection.start'>): void {
    const { node, parameter } = this.#run;
    const { user, password, mechanism, vhost, heartbeatSeconds: heartbeat } = this.address;
    // A proxy can hide this cluster from the guard, and make the node seem a local program.
    if (serverProperties.cluster_id === node.broker.clusterId)
      return this.fail('is this cluster', 'name another broker, or use a shovel without a host in its URI');
    if (!`${mechanisms}`.split(' ').includes(mechanism))
      return this.fail(`has no login by ${mechanism}`, 'change auth_mechanism in the URI');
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
    this.#silentMilliseconds = 0;
    this.#reader.push(chunk);
    if (this.#state !== 'open') return;
    // An answer waits behind the deliveries.
    if (this.#reader.contentFrames > before) this.#owedMilliseconds = 0;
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
        return this.fail('has cancelled the consumer');
      case 'channel.close':
      case 'connection.close':
        return this.#refused(method);
      default:
        if (this.#requests[0]?.answer !== method.kind) return this.#broken(`an unexpected ${method.kind}`);
        this.#owedMilliseconds = 0;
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
    this.#flush();
    this.refusal = replyText;
    const isOfUser = replyCode === ReplyCode.accessRefused || replyCode === ReplyCode.notAllowed;
    const hint = isOfUser ? "check the URI's user, password and vhost, and the permissions there" : again;
    this.fail(`has answered ${replyCode} ${printable(replyText)}`, hint);
  }

  #broken(what: string): void {
    if (this.#state === 'greeting')
      this.fail('does not speak AMQP 0-9-1', 'check the port, and whether it needs amqps');
    else this.fail(`has sent ${what}`);
  }

  #pieces(): Buffer[] {
    const { node, compartment } = this.#run;
    if (this.#unsent.length === 0) node.clock.soon(() => compartment.run(() => this.#flush()));
    return this.#unsent;
  }

  #flush(): void {
    const pieces = this.#unsent;
    this.#unsent = [];
    if (this.#state === 'closed' || pieces.length === 0) return;
    const { messageBytesMax, windowBytes } = this.#run.node.options;
    const bytesMax = unsentWindowsMax * windowBytes + (this.#publishes === 0 ? 0 : messageBytesMax);
    if (this.#wire.unsentBytes > bytesMax) this.fail('does not read what it is sent');
    else this.#wire.write(pieces);
  }

  #tickLater(): void {
    const { remoteMilliseconds } = this.#run.node.options;
    const heartbeat = 1_000 * this.address.heartbeatSeconds;
    const tick = Math.min(heartbeat / 2, remoteMilliseconds / 4);
    this.#timer = this.#run.after(tick, () => {
      this.#tickLater();
      if (this.#state !== 'greeting') this.#pieces().push(heartbeatFrame);
      if (this.#isPaused) return;
      this.#silentMilliseconds += tick;
      if (this.#requests.length > 0 && this.alarm === null) this.#owedMilliseconds += tick;
      if (this.#silentMilliseconds > silentHeartbeatsMax * heartbeat || this.#owedMilliseconds > remoteMilliseconds)
        this.fail('does not answer');
    });
  }

  #end(obstacle: Obstacle): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#timer?.cancel();
    this.#reader.stop();
    this.#wire.close();
    this.#events.closed(obstacle);
  }
}

/** Words of another broker reach logs and terminals. */
const printable = (text: string): string => text.slice(0, 255).replace(/\p{C}/gu, ' ');
