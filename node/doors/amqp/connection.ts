// One connection of AMQP 0-9-1: handshake, frames for its channels, and every way to end. A client of AMQP 1.0 goes to `amqp10/` by its first bytes.
//
// PURE. State owned: the stage, the negotiated limits, the channels. Stages:
//
//   header → start → authenticating → tune → open → running → closing → closed
//
// Each stage has the name of what the connection waits for. `closing` waits for the client's close-ok. If the client closes, it waits until the
// broker has returned the client's messages. Invariants: frames on channels other than 0 are processed only while running; after our connection.close
// only its answer counts; the broker's connection is closed exactly once, when the connection stops running; nothing is written once closed.

import type { Arguments, Timer } from '../../../cluster/index.ts';
import { isAmqp10Header } from '../../amqp-wire/amqp10-frames.ts';
import {
  describePayload,
  FrameReader,
  type FrameSink,
  FrameType,
  frameBytesMin,
  frameOverheadBytes,
  protocolHeader,
  undecodable,
} from '../../amqp-wire/frames.ts';
import {
  idOf,
  type Method,
  type MethodArguments,
  type MethodId,
  methodId,
  readMethod,
} from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi, BrokerSession, Outcome, Principal, SessionEvents } from '../../broker/api.ts';
import { readU32 } from '../../message/bytes.ts';
import { tooDeep } from '../../message/table.ts';
import type { Sender } from '../listener/assembly.ts';
import { nameIn } from '../listener/credentials.ts';
import type { ClientLife, ConnectionFacts, Output, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import { Amqp10Connection } from './amqp10/connection.ts';
import { Channel } from './channel.ts';
import type { ChannelHost } from './channel-host.ts';
import { type Mechanism, mechanismsFor, readCredentials } from './credentials.ts';
import type { AmqpOptions, AmqpService } from './options.ts';
import { FrameWriter } from './writer.ts';

/** Each stage has the name of what the connection waits for. */
type Stage = 'header' | 'start' | 'authenticating' | 'tune' | 'open' | 'running' | 'closing' | 'closed';

const protocol = 'AMQP 0-9-1';
const copyright = 'Apache License 2.0';
const serverCapabilities: Arguments = {
  publisher_confirms: true,
  exchange_exchange_bindings: true,
  'basic.nack': true,
  consumer_cancel_notify: true,
  'connection.blocked': true,
  consumer_priorities: true,
  authentication_failure_close: true,
  per_consumer_qos: true,
  direct_reply_to: true,
};

/** Time to read what a client has sent during an alarm, which may end with its close, before it gets deliveries again. */
const unreadMilliseconds = 1_000;

export class AmqpConnection implements ProtocolConnection, FrameSink, ChannelHost, SessionEvents, Sender {
  readonly writer: FrameWriter;
  /** The name that the client claims; verified only from the stage `running` on. */
  user = '';
  vhost = '';
  readonly #options: AmqpOptions;
  readonly #broker: BrokerApi;
  readonly #host: SocketHost;
  readonly #service: AmqpService;
  readonly #reader: FrameReader;
  #stage: Stage = 'header';
  #bytesBeforeLogin = 0;
  #clientProperties: Arguments = {};
  #mechanism = '';
  #heartbeatSeconds = 0;
  #capabilities: Arguments = {};
  #channelMax = 0;
  /** The user who logged in; null before the login. */
  #principal: Principal | null = null;
  /** Forgets the login while it is being checked. */
  #forgetLogin: () => void = () => {};
  #session: BrokerSession | null = null;
  #isBlocked = false;
  /** An alarm has stopped the connection once, so frames that the client has sent over a long time may be done together. */
  #hadAlarm = false;
  /** The client's connection.close waits behind such frames. */
  #isClosePutOff = false;
  mustDeliveriesWait = false;
  #unreadTimer: Timer | null = null;
  /** The client has sent connection.close and waits for the answer. */
  #owesCloseOk = false;
  /** The client has closed the connection and got the answer. */
  wasAnswered = false;

  /** Channels by number, which can be any 16-bit number: channel-max limits how many are open, not their numbers. */
  readonly #channels = new Map<number, Channel>();
  /** The channel of the last frame. */
  #current: Channel | undefined;
  /** The channels with frames in this chunk. */
  #touched: Channel[] = [];
  /** Channels that must send confirms at the end of the turn. */
  #withConfirms: { flush(): void }[] = [];
  #backlogBytes = 0;
  #heldBytes = 0;
  /** Bytes read since the last pause while many bytes of unfinished messages were held. */
  #bytesSinceRest = 0;

  constructor(service: AmqpService, host: SocketHost) {
    const { options } = service;
    this.#service = service;
    this.#options = options;
    this.#broker = host.broker;
    this.#host = host;
    this.writer = new FrameWriter(() => host.wake());
    this.#reader = new FrameReader(options.handshakeFrameMax - frameOverheadBytes, this);
  }

  get output(): Output {
    return this.writer.output;
  }
  get life(): ClientLife {
    return lifeOf(this.#stage);
  }
  get stage(): string {
    return this.#stage;
  }
  get #isBeforeLogin(): boolean {
    return this.#stage === 'header' || this.#stage === 'start' || this.#stage === 'authenticating';
  }
  heartbeat(): void {
    this.writer.heartbeat();
  }
  get mustMethodsWait(): boolean {
    return this.#host.isStuffed || this.#session?.isStoppedByAlarm === true;
  }
  get isRead(): boolean {
    return this.#host.isRead;
  }
  after(milliseconds: number, task: () => void): Timer {
    return this.#host.after(milliseconds, task);
  }
  warn(details: object, message: string): void {
    this.#host.warn({ user: this.user, vhost: this.vhost, ...details }, message);
  }
  get channelCount(): number {
    return this.#channels.size;
  }
  facts(): ConnectionFacts | null {
    if (this.#stage !== 'running') return null;
    const channels = this.#channels;
    return {
      protocol,
      user: this.user,
      vhost: this.vhost,
      clientProperties: this.#clientProperties,
      mechanism: this.#mechanism,
      channelsMax: this.#channelMax,
      frameBytesMax: this.writer.frameBytesMax,
      heartbeatSeconds: this.#heartbeatSeconds,
      *channels() {
        for (const channel of channels.values()) if (channel.isOpen) yield channel.facts();
      },
    };
  }
  get messageBytesMax(): number {
    return this.#options.messageBytesMax;
  }
  get consumersPerChannelMax(): number {
    return this.#options.consumersPerChannelMax;
  }
  get cancelNotify(): boolean {
    return this.#capabilities.consumer_cancel_notify === true;
  }
  makeConsumerTag(): string {
    return `amq.ctag-${this.#service.makeName()}`;
  }

  // ---- from the socket

  push(chunk: Buffer): void {
    if (this.#stage === 'closing' && this.#reader.isStopped) {
      // The stream has a framing error, but the client's answer is still recognisable.
      if (chunk.includes(closeOkFrame)) this.#setStage('closed');
      return;
    }
    if (this.#isBeforeLogin) {
      this.#bytesBeforeLogin += chunk.length;
      if (this.#bytesBeforeLogin > this.#options.preAuthBytesMax) return this.#setStage('closed');
    }
    this.#session?.received();
    this.#reader.push(chunk);
    this.#pauseIfDue(chunk.length);
  }

  /** Pauses a client that sends a large body, so that other clients get their turn. */
  #pauseIfDue(bytes: number): void {
    const { largeBytesAtOnce, largeRestMilliseconds: milliseconds } = this.#options;
    if (this.#heldBytes <= largeBytesAtOnce) {
      this.#bytesSinceRest = 0;
      return;
    }
    this.#bytesSinceRest += bytes;
    if (this.#bytesSinceRest < largeBytesAtOnce) return;
    this.#bytesSinceRest = 0;
    if (milliseconds > 0 && this.#session?.isBusy === true) this.#host.rest(milliseconds);
  }

  protocolHeader(matches: boolean, received: Buffer): void {
    if (isAmqp10Header(received)) {
      const successor = new Amqp10Connection(this.#service, this.#host);
      this.#host.handOver(successor);
      return successor.push(received);
    }
    if (!matches) {
      this.writer.raw(protocolHeader);
      return this.#setStage('closed');
    }
    this.#send({
      kind: 'connection.start',
      versionMajor: 0,
      versionMinor: 9,
      serverProperties: {
        capabilities: { table: serverCapabilities },
        // By this `warren migrate` tells its target from its source.
        cluster_id: this.#broker.clusterId,
        cluster_name: this.#options.clusterName,
        copyright,
        information: `${this.#options.platform}, compatible with ${this.#options.product} ${this.#options.version}`,
        platform: this.#options.platform,
        product: this.#options.product,
        version: this.#options.version,
      },
      mechanisms: Buffer.from(this.#mechanisms.join(' ')),
      locales: Buffer.from('en_US'),
    });
    this.#setStage('start');
  }

  frame(type: number, number: number, bytes: Buffer, start: number, end: number): void {
    if (number !== 0 && this.#stage === 'running' && type !== FrameType.heartbeat) {
      let channel = this.#current;
      if (channel === undefined || channel.number !== number) {
        channel = this.#channels.get(number);
        if (channel === undefined) return this.#frameWithoutChannel(type, number, bytes, start, end);
        this.#current = channel;
        this.#touched.push(channel);
      }
      channel.frame(type, bytes, start, end);
      return;
    }
    if (this.#stage === 'closing') this.#takeClosing(type, number, bytes, start, end);
    else if (number !== 0 || type === FrameType.header || type === FrameType.body)
      this.#unexpected(type, number, bytes, start, end);
    else if (type === FrameType.method) this.#takeMethod(bytes, start, end);
  }

  chunkDone(): void {
    // A channel may be listed more than once: the second call does nothing.
    for (let i = 0; i < this.#touched.length; i++) this.#touched[i]!.chunkDone();
    this.#touched.length = 0;
    this.#current = undefined;
    if (this.#heldBytes > this.#options.assemblyBytesMax)
      this.fail(
        new BrokerError(
          'resource-error',
          "the connection's incomplete messages and open transactions are too large (amqp.assembly.bytes.max)",
          'connection',
        ),
        0,
      );
  }

  broken(error: BrokerError): void {
    if (this.#stage === 'closing') this.#setStage('closed');
    else this.fail(error, 0);
  }

  // ---- channel 0

  #send(method: Method): void {
    this.writer.method(0, method);
  }

  #takeMethod(bytes: Buffer, start: number, end: number): void {
    const method = readMethod(bytes, start, end);
    const id = end - start < 4 ? 0 : readU32(bytes, start);
    if (method === 'unknown') return this.fail(new BrokerError('command-invalid', 'unknown method'), id);
    if (method === 'malformed') return this.fail(undecodable(bytes, start + 4, end), id);
    if (method === 'too-deep') return this.fail(tooDeep('a method'), id);
    if (method.kind === 'connection.close') return this.#closedByClient();
    if (this.#stage === 'start' && method.kind === 'connection.start-ok') this.#startOk(method);
    else if (this.#stage === 'tune' && method.kind === 'connection.tune-ok') this.#tuneOk(method);
    else if (this.#stage === 'open' && method.kind === 'connection.open') this.#open(method);
    else if (this.#stage === 'running' && method.kind === 'connection.update-secret') this.#updateSecret(method);
    else if (method.kind !== 'connection.close-ok' || this.#stage !== 'running') {
      const text = `unexpected method in connection state ${this.#stage}`;
      this.fail(new BrokerError('channel-error', text), id);
    }
  }

  get #mechanisms(): readonly Mechanism[] {
    const { mechanisms, anonymousUser } = this.#options;
    return mechanismsFor(this.#host.certificate !== null, mechanisms, anonymousUser !== '');
  }

  #startOk(method: MethodArguments<'connection.start-ok'>): void {
    this.#clientProperties = method.clientProperties;
    this.#capabilities = tableOf(method.clientProperties.capabilities);
    const mechanism = this.#mechanisms.find((known) => known === method.mechanism);
    const id = idOf('connection.start-ok');
    if (mechanism === undefined)
      return this.fail(
        new BrokerError('command-invalid', `unknown authentication mechanism '${method.mechanism}'`),
        id,
      );
    this.#mechanism = mechanism;
    if (mechanism === 'EXTERNAL') {
      const [certificate, field] = [this.#host.certificate!, this.#options.certificateName];
      return this.#logIn(nameIn(certificate, field), null, nameIn({ ...certificate, ...certificate.released }, field));
    }
    if (mechanism === 'ANONYMOUS') return this.#logIn(this.#options.anonymousUser, this.#options.anonymousPassword);
    const credentials = readCredentials(mechanism, method.response);
    if (credentials === null)
      return this.fail(new BrokerError('syntax-error', `response for mechanism ${mechanism} is not well formed`), id);
    this.#logIn(credentials.user, credentials.password);
  }

  /** Checks a login. `otherName`: a second name by which the user may be known if there is none of the first. */
  #logIn(user: string, password: string | null, otherName = user): void {
    this.#setStage('authenticating');
    this.user = user;
    const done = (outcome: Outcome<Principal>): void => {
      if (this.#stage !== 'authenticating') return;
      this.#host.resumeHandshake();
      if (!outcome.ok) return this.#loginRefused(outcome.error, this.#mechanism);
      this.#principal = outcome.value;
      this.user = outcome.value.user;
      const { channelMax, frameMax, heartbeatSeconds: heartbeat } = this.#options;
      this.#send({ kind: 'connection.tune', channelMax, frameMax, heartbeat });
      this.#setStage('tune');
    };
    const { remoteAddress } = this.#host;
    this.#host.pauseHandshake();
    this.#forgetLogin = this.#broker.login(user, password, remoteAddress, (outcome) => {
      if (outcome.ok || otherName === user) return done(outcome);
      this.#broker.login(otherName, password, remoteAddress, (other) => done(other.ok ? other : outcome));
    });
  }

  /** The client has a new token. One that has logged in by a password may send anything, as to RabbitMQ. */
  #updateSecret({ newSecret }: MethodArguments<'connection.update-secret'>): void {
    const id = idOf('connection.update-secret');
    const refuse = (cause: BrokerError) =>
      this.fail(
        new BrokerError('not-allowed', 'New secret was refused. For details see the broker logfile.'),
        id,
        cause,
      );
    if (this.#principal?.grant === undefined) return this.#send({ kind: 'connection.update-secret-ok' });
    const token = newSecret.toString('utf8');
    this.#forgetLogin = this.#broker.login(this.user, token, this.#host.remoteAddress, (outcome) => {
      if (this.#stage !== 'running') return;
      if (!outcome.ok) return refuse(outcome.error);
      const refused = this.#session!.renew(outcome.value);
      if (refused !== null) return refuse(refused);
      this.#send({ kind: 'connection.update-secret-ok' });
    });
  }

  /** The reason is for the log only. A client that does not understand connection.close during the login gets none. */
  #loginRefused(error: BrokerError, mechanism: string): void {
    if (error.code !== 'login-refused' && error.code !== 'access-refused') return this.fail(error, 0);
    if (this.#capabilities.authentication_failure_close !== true) return this.#setStage('closed', error);
    const text = `Login was refused using authentication mechanism ${mechanism}. For details see the broker logfile.`;
    this.fail(new BrokerError('login-refused', text), 0, error);
  }

  #tuneOk(method: MethodArguments<'connection.tune-ok'>): void {
    const { frameMax, channelMax } = this.#options;
    const refusal =
      outside('frame_max', method.frameMax, frameBytesMin, frameMax) ??
      outside('channel_max', method.channelMax, 1, channelMax);
    if (refusal !== null) return this.fail(new BrokerError('not-allowed', refusal), idOf('connection.tune-ok'));
    // A frame-max of 0 means that the client sets no limit.
    this.writer.frameBytesMax = method.frameMax === 0 ? frameMax : method.frameMax;
    this.#reader.payloadBytesMax = this.writer.frameBytesMax - frameOverheadBytes;
    if (this.#principal?.grant !== undefined) this.#reader.secretBytesMax = this.#options.handshakeFrameMax;
    this.#channelMax = method.channelMax === 0 ? channelMax : method.channelMax;
    this.#heartbeatSeconds = method.heartbeat;
    this.#host.startHeartbeats(method.heartbeat);
    this.#setStage('open');
  }

  #open(method: MethodArguments<'connection.open'>): void {
    const info = {
      principal: this.#principal!,
      vhost: method.virtualHost,
      protocol,
      remoteAddress: this.#host.remoteAddress,
      clientProperties: this.#clientProperties,
    };
    const outcome = this.#broker.openSession(info, this);
    if (!outcome.ok) return this.fail(asConnectionError(outcome.error), idOf('connection.open'));
    this.vhost = method.virtualHost;
    this.#session = outcome.value;
    this.#send({ kind: 'connection.open-ok', reserved1: '' });
    this.#setStage('running');
  }

  // ---- channels

  #frameWithoutChannel(type: number, number: number, bytes: Buffer, start: number, end: number): void {
    const id = end - start < 4 ? 0 : readU32(bytes, start);
    if (type !== FrameType.method || id !== methodId.channelOpen) {
      const error = new BrokerError('channel-error', "expected 'channel.open'");
      return this.fail(error, type === FrameType.method ? id : 0);
    }
    const open = this.#channels.size;
    if (open >= this.#channelMax) {
      const text = `number of channels opened (${open}) has reached the negotiated channel_max (${this.#channelMax})`;
      return this.fail(new BrokerError('not-allowed', text), id);
    }
    const session = this.#session!;
    const channel = new Channel(number, this, (events) => session.openChannel(events));
    // The broker has closed the connection: the user may not open another channel.
    if (this.#stage !== 'running') return;
    this.#channels.set(number, channel);
    this.#host.channelOpened();
    channel.send({ kind: 'channel.open-ok', reserved1: Buffer.alloc(0) });
  }

  ended(channel: { readonly number: number }): void {
    if (this.#channels.get(channel.number) === channel) this.#channels.delete(channel.number);
    if (this.#current === channel) this.#current = undefined;
  }

  confirmsPending(publishing: { flush(): void }): void {
    this.#withConfirms.push(publishing);
    this.#host.wake();
  }

  /** Sends the collected confirms. */
  flush(): void {
    for (let i = 0; i < this.#withConfirms.length; i++) this.#withConfirms[i]!.flush();
    this.#withConfirms.length = 0;
  }

  backlogChanged(bytes: number): void {
    const limit = this.#options.channelBacklogBytesMax;
    this.#backlogBytes += bytes;
    if (bytes > 0 && this.#backlogBytes > limit) this.#host.setPaused('backlog', true);
    else if (bytes < 0 && this.#backlogBytes <= limit / 2) this.#host.setPaused('backlog', false);
    // The last frame is done after this call.
    if (this.#isClosePutOff && this.#backlogBytes === 0) this.after(0, () => this.#proceed());
  }

  heldChanged(bytes: number): void {
    this.#heldBytes += bytes;
    this.#service.assembly.changed(this, bytes);
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  hold(isHeld: boolean): void {
    this.#host.setPaused('assembly', isHeld);
  }

  /** The socket drained: resumes deliveries, and methods that waited because too many replies did. */
  drained(): void {
    if (this.#stage !== 'running') return;
    for (const channel of this.#channels.values()) {
      channel.proceed();
      channel.deliveriesResumed();
    }
  }

  // ---- from the broker

  pause(): void {
    this.#host.setPaused('broker', true);
  }
  resume(): void {
    this.#host.setPaused('broker', false);
    if (this.#hadAlarm) this.#proceed();
    if (!this.mustDeliveriesWait || this.#session?.isStoppedByAlarm === true) return;
    this.#unreadTimer ??= this.after(unreadMilliseconds, () => {
      this.#unreadTimer = null;
      this.mustDeliveriesWait = this.#isClosePutOff;
      this.drained();
    });
  }
  /** Goes on with what an alarm has put off, as far as that is possible now. */
  #proceed(): void {
    this.drained();
    if (this.#isClosePutOff && this.#stage === 'running') this.#closedByClient();
  }
  shutdown(error: BrokerError): void {
    // Before the login a client may not understand connection.close.
    if (this.#isBeforeLogin) this.lost(error);
    else this.fail(error, 0);
  }
  blocked(reason: string, isOfStreams: boolean): void {
    this.#hadAlarm = true;
    // The socket is not read, so a close goes unseen. But in the general alarm the consumers may be the ones that end it.
    if (isOfStreams) {
      this.mustDeliveriesWait = true;
      this.#unreadTimer?.cancel();
      this.#unreadTimer = null;
    }
    if (this.#stage !== 'running' || this.#isBlocked || this.#capabilities['connection.blocked'] !== true) return;
    this.#isBlocked = true;
    this.#send({ kind: 'connection.blocked', reason });
  }
  unblocked(): void {
    if (this.#stage === 'running' && this.#isBlocked) this.#send({ kind: 'connection.unblocked' });
    this.#isBlocked = false;
  }

  // ---- the end

  /** Closes the connection with an error, if it is not closing already. `method`: what failed, 0 for none. `cause`: what is logged. */
  fail(error: BrokerError, method: MethodId, cause: BrokerError = error): void {
    if (this.#stage === 'closing' || this.#stage === 'closed') return;
    if (this.#stage === 'header') return this.#setStage('closed', cause);
    this.#leave();
    this.#send(closeMethod(error, method));
    this.#setStage('closing', cause);
  }

  lastWords(error: BrokerError): Buffer | null {
    if (this.#stage === 'header') return null;
    const writer = new FrameWriter(() => {});
    writer.method(0, closeMethod(error, 0));
    return Buffer.concat(writer.output.take());
  }

  /** Answers the client once its messages are back in their queues and its exclusive queues are deleted, because the client may check that next. */
  #closedByClient(): void {
    if (this.#hadAlarm && (this.#backlogBytes > 0 || this.#session?.isStoppedByAlarm === true)) {
      this.#isClosePutOff = true;
      this.mustDeliveriesWait = true;
      return;
    }
    this.#owesCloseOk = true;
    this.#setStage('closing');
    this.#leave(() => this.answerClose());
  }

  /** Answers the client's connection.close. Also called when the broker takes too long to return messages and delete queues. */
  answerClose(): void {
    if (!this.#owesCloseOk || this.#stage === 'closed') return;
    this.#owesCloseOk = false;
    this.wasAnswered = true;
    this.#send({ kind: 'connection.close-ok' });
    this.#setStage('closed');
  }

  /** After our connection.close only its answer counts, and a connection.close that crossed it. */
  #takeClosing(type: number, number: number, bytes: Buffer, start: number, end: number): void {
    if (type !== FrameType.method || number !== 0 || end - start < 4) return;
    const id = readU32(bytes, start);
    if (id === methodId.connectionClose) this.#send({ kind: 'connection.close-ok' });
    else if (id === methodId.connectionCloseOk) this.#setStage('closed');
  }

  /** The socket has closed, or must be closed. */
  lost(error: BrokerError | null): void {
    if (this.#stage === 'closed') return;
    this.#leave();
    this.#setStage('closed', error);
  }

  /** Ends the channels, then tells the broker. */
  #leave(done: () => void = () => {}): void {
    for (const channel of this.#channels.values()) channel.end();
    this.#channels.clear();
    this.#current = undefined;
    this.#withConfirms.length = 0;
    const session = this.#session;
    this.#session = null;
    if (session === null) done();
    else session.close(done);
  }

  #setStage(stage: Stage, error: BrokerError | null = null): void {
    if (this.#stage === 'closed') return;
    this.#stage = stage;
    if (stage === 'closed') {
      this.#reader.stop();
      this.#forgetLogin();
    }
    this.#host.lifeChanged(lifeOf(stage), error);
  }

  #unexpected(type: number, number: number, bytes: Buffer, start: number, end: number): void {
    const text = `type ${type}, channel ${number}, ${describePayload(bytes, start, end)}`;
    this.fail(new BrokerError('unexpected-frame', text), 0);
  }
}

const closeMethod = ({ replyCode, message }: BrokerError, method: MethodId): Method => ({
  kind: 'connection.close',
  replyCode,
  replyText: message,
  classId: method >>> 16,
  methodId: method & 0xffff,
});

/** A whole connection.close-ok frame on channel 0. */
const closeOkFrame = Buffer.from([FrameType.method, 0, 0, 0, 0, 0, 4, 0, 10, 0, 51, 0xce]);

/** Every error of connection.open closes the connection. */
const asConnectionError = (error: BrokerError): BrokerError =>
  error.scope === 'connection' ? error : new BrokerError(error.code, error.detail, 'connection');

/** Returns the problem of a client's connection.tune-ok, or null. */
function outside(field: string, value: number, least: number, most: number): string | null {
  if (value === 0 || (value >= least && value <= most)) return null;
  return value < least
    ? `negotiated ${field} = ${value} is lower than the minimum allowed value (${least})`
    : `negotiated ${field} = ${value} is higher than the maximum allowed value (${most})`;
}

const lifeOf = (stage: Stage): ClientLife =>
  stage === 'running' || stage === 'closing' || stage === 'closed' ? stage : 'opening';

const tableOf = (value: Arguments[string] | undefined): Arguments =>
  typeof value === 'object' && value !== null && 'table' in value ? value.table : {};
