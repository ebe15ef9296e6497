// One connection of AMQP 1.0: SASL, `open`, frames for its sessions, and every way to end. PURE.
//
//   header → sasl → authenticating → second header → open → running → closing → closed        without SASL: header → authenticating → open
//
// Each stage has the name of what the connection waits for. State owned: the stage, the client's limits, the sessions, and the counts of bytes that
// pause its socket. Invariants: the broker's session is closed once, when the connection stops running; `close` is the last frame.

import type { Arguments, Timer } from '../../../../cluster/index.ts';
import {
  errorOf,
  type Fault,
  faultOf,
  invalidField,
  type Kind,
  limitExceeded,
  ProtocolError,
  readComposite,
} from '../../../amqp-wire/amqp10-composites.ts';
import {
  amqpHeader,
  emptyFrame,
  encodeFrame,
  FrameReader,
  type FrameSink,
  frameBytesMin,
  saslHeader,
} from '../../../amqp-wire/amqp10-frames.ts';
import { BrokerError, ConnectionLimitError } from '../../../base/errors.ts';
import type { BrokerSession, Principal, Reply, SessionEvents } from '../../../broker/api.ts';
import { Decoder } from '../../../message/amqp10/decoder.ts';
import { type Fields, uintMax } from '../../../message/amqp10/fields.ts';
import { argumentsOf } from '../../../message/amqp10/tables.ts';
import { array, symbol, ubyte, type Value } from '../../../message/amqp10/values.ts';
import type { Sender } from '../../listener/assembly.ts';
import { OutputBuffer } from '../../listener/output-buffer.ts';
import type { ClientLife, ConnectionFacts, ProtocolConnection, SocketHost } from '../../listener/protocol.ts';
import type { AmqpOptions, AmqpService } from '../options.ts';
import { failoverList, loginOf, mechanismsOf, openFields, soleConnection, startHeartbeats } from './handshake.ts';
import type { SessionHost } from './hosts.ts';
import { OpenTransactions } from './open-transactions.ts';
import { RequestLine } from './request-line.ts';
import { Session } from './session.ts';

type Stage = 'header' | 'sasl' | 'authenticating' | 'second header' | 'open' | 'running' | 'closing' | 'closed';

const protocol = 'AMQP 1.0';
const creditMin = 4;
const SaslCode = { ok: 0, auth: 1, sysTemp: 4 } as const;
/** In `creditBytes`: what paused publishers may still send before their windows close, and before the socket is not read any more. */
const Excess = { window: 2, socket: 16 } as const;
/** Frames such as an attach with a filter take long. After a slow chunk the socket rests as long, so that other clients get their turns. */
const Slow = { millisecondsMin: 20, restMillisecondsMax: 1_000 } as const;

export class Amqp10Connection implements ProtocolConnection, FrameSink, SessionHost, SessionEvents, Sender {
  readonly output: OutputBuffer;
  readonly options: AmqpOptions;
  stage: Stage = 'header';
  /** The name that the client claims; verified only from the stage `open` on. */
  user = '';
  vhost = '/';
  containerId = '';
  isSole = false;
  writeBytesMax = frameBytesMin;
  withholdsCredit = false;
  linkCount = 0;
  transactedValues = 0;
  heldBytes = 0;
  wasAnswered = false;
  readonly #service: AmqpService;
  readonly #host: SocketHost;
  /** Null after a wrong size of a frame. */
  #reader: FrameReader | null = new FrameReader(this);
  #handshakeBytes = 0;
  #mechanism = '';
  #principal: Principal | null = null;
  #forgetLogin: (() => void) | null = null;
  #clientProperties: Arguments = {};
  #arePausedFrames = false;
  #broker: BrokerSession | null = null;
  /** By the client's channel, which is also this node's. */
  readonly #sessions = new Map<number, Session>();
  /** The session of the last frame. */
  #current: Session | undefined;
  #resumed: Set<Session> | null = null;
  #requests: RequestLine | null = null;
  #transactions: OpenTransactions | null = null;
  #backlogBytes = 0;
  /** Bytes that publishers have sent during the present pause. */
  #excessBytes = 0;
  #owesClose = false;

  constructor(service: AmqpService, host: SocketHost) {
    this.#service = service;
    this.#host = host;
    this.options = service.options;
    this.output = new OutputBuffer(() => host.wake());
  }

  get life(): ClientLife {
    const { stage } = this;
    return stage === 'running' || stage === 'closing' || stage === 'closed' ? stage : 'opening';
  }
  get channelCount(): number {
    return this.#sessions.size;
  }
  get isRead(): boolean {
    return this.#host.isRead;
  }
  get requests(): RequestLine {
    return (this.#requests ??= new RequestLine(this));
  }
  get transactions(): OpenTransactions {
    return (this.#transactions ??= new OpenTransactions());
  }
  after(milliseconds: number, task: () => void): Timer {
    return this.#host.after(milliseconds, task);
  }
  inTurn(work: () => void): void {
    this.#service.inTurn(() => this.#host.attempt(work));
  }
  wall(): number {
    return this.#service.wall();
  }
  makeName(): string {
    return this.#service.makeName();
  }
  warn(details: object, message: string): void {
    this.#host.warn({ user: this.user, vhost: this.vhost, ...details }, message);
  }

  facts(): ConnectionFacts | null {
    if (this.stage !== 'running') return null;
    const [sessions, clientProperties] = [this.#sessions, this.#clientProperties];
    return {
      protocol,
      user: this.user,
      vhost: this.vhost,
      clientProperties,
      ...(clientProperties.connection_name === undefined && { clientName: this.containerId }),
      containerId: this.containerId,
      mechanism: this.#mechanism,
      channelsMax: this.options.channelMax,
      frameBytesMax: this.writeBytesMax,
      heartbeatSeconds: this.options.heartbeatSeconds,
      *channels() {
        for (const session of sessions.values()) yield session.facts();
      },
    };
  }

  // ---- from the socket

  get awaitsHeader(): boolean {
    return this.stage === 'header' || this.stage === 'second header';
  }
  get isPaused(): boolean {
    return this.#arePausedFrames || this.stage === 'authenticating' || this.stage === 'closed';
  }

  pauseFrames(): () => void {
    this.#setFramesPaused(true);
    return () => {
      this.#setFramesPaused(false);
      this.push(Buffer.alloc(0));
    };
  }
  #setFramesPaused(arePaused: boolean): void {
    this.#arePausedFrames = arePaused;
    this.#host.setPaused('frames', arePaused);
  }

  get readBytesMax(): number {
    return this.life === 'opening' ? this.options.handshakeFrameMax : this.options.frameMax;
  }

  push(chunk: Buffer): void {
    if (this.#principal === null && (this.#handshakeBytes += chunk.length) > this.options.preAuthBytesMax)
      this.#setStage('closed');
    const reader = this.#reader;
    if (this.stage === 'closed' || reader === null) return;
    this.#broker?.received();
    // A login may be answered during this call, and then pushes too.
    this.#reader = null;
    const began = this.wall();
    try {
      reader.push(chunk);
      this.#reader = reader;
    } catch (error) {
      this.fail(faultOf(error));
    }
    this.#current?.flush();
    for (const session of this.#resumed ?? []) session.resumeDeliveries();
    this.#resumed = null;
    const took = this.wall() - began;
    if (took >= Slow.millisecondsMin && this.stage === 'running')
      this.#host.rest(Math.min(took, Slow.restMillisecondsMax));
    if (this.heldBytes > this.options.assemblyBytesMax)
      this.fail(
        limitExceeded(
          "the connection's incomplete messages and open transactions are too large (amqp.assembly.bytes.max)",
        ),
      );
  }

  header(bytes: Buffer): void {
    if (this.stage === 'second header') {
      this.#write(amqpHeader);
      return this.#setStage(bytes.equals(amqpHeader) ? 'open' : 'closed');
    }
    if (bytes.equals(amqpHeader)) return this.#logIn('ANONYMOUS', undefined, false);
    this.#write(saslHeader);
    // Section 2.2 of the specification: a header for another layer is answered with one that the port serves.
    if (!bytes.equals(saslHeader)) return this.#setStage('closed');
    this.send(0, 'sasl-mechanisms', [array(mechanismsOf(this.options, this.#host).map(symbol))]);
    this.#setStage('sasl');
  }

  frame(channel: number, bytes: Buffer, start: number, end: number): void {
    try {
      const decoder = new Decoder(bytes, start, end, this.options.valuesMax);
      let fields = readComposite(decoder.value(), 'the frame body');
      // The answer to an attach repeats some of its values, in a later turn.
      if (fields.kind === 'attach')
        fields = readComposite(new Decoder(Buffer.from(bytes.subarray(start, end))).value(), '');
      const session = this.#sessions.get(channel);
      if (session !== this.#current) this.#current?.flush();
      this.#current = session;
      if (session === undefined || fields.kind === 'close') this.#takeOwn(channel, fields);
      else if (fields.kind === 'end') this.#endSession(channel, session, fields.value(0) === null);
      else session.frame(fields, bytes, decoder.at, end, end - start);
    } catch (error) {
      this.fail(faultOf(error));
    }
  }

  #takeOwn(channel: number, fields: Fields): void {
    const { stage } = this;
    const { kind } = fields;
    if (stage === 'sasl' && kind === 'sasl-init') this.#saslInit(fields);
    else if (stage === 'sasl' && kind === 'sasl-response')
      this.#logIn(this.#mechanism, fields.binary(0, 'response'), true);
    else if (stage === 'open' && kind === 'open') this.#open(fields);
    else if (stage === 'running' && kind === 'begin') this.#begin(channel, fields);
    else if (stage === 'running' && kind === 'close') this.#closedByClient(fields.value(0) === null);
    else if (stage !== 'closing')
      throw new ProtocolError(
        'illegal-state',
        `the '${kind}' frame is not expected ${stage === 'running' ? `on channel ${channel}, which has no session` : `during the '${stage}' step of the handshake`}`,
      );
    else if (kind === 'close' && !this.#owesClose) this.#setStage('closed');
  }

  #saslInit(fields: Fields): void {
    this.#mechanism = fields.text(0, 'mechanism') ?? '';
    const response = fields.binary(1, 'initial-response');
    if (response === undefined && this.#mechanism === 'PLAIN') this.send(0, 'sasl-challenge', [Buffer.alloc(0)]);
    else this.#logIn(this.#mechanism, response, true);
  }

  /** A client without SASL learns of a refusal by the header of SASL. */
  #logIn(mechanism: string, response: Buffer | undefined, hasSasl: boolean): void {
    const host = this.#host;
    const refuse = (error: BrokerError) => {
      if (hasSasl) this.send(0, 'sasl-outcome', [ubyte(error.replyCode === 403 ? SaslCode.auth : SaslCode.sysTemp)]);
      else this.#write(saslHeader);
      this.#setStage('closed', error);
    };
    const login = loginOf(mechanism, response, this.options, host);
    if (login instanceof BrokerError) return refuse(login);
    [this.#mechanism, this.user] = [mechanism, login.user];
    this.#setStage('authenticating');
    host.pauseHandshake();
    this.#forgetLogin = host.broker.login(login.user, login.password, host.remoteAddress, (outcome) => {
      if (this.stage !== 'authenticating') return;
      host.resumeHandshake();
      if (!outcome.ok) return refuse(outcome.error);
      [this.#principal, this.user] = [outcome.value, outcome.value.user];
      if (hasSasl) this.send(0, 'sasl-outcome', [ubyte(SaslCode.ok)]);
      else this.#write(amqpHeader);
      this.#setStage(hasSasl ? 'second header' : 'open');
      this.push(Buffer.alloc(0));
    });
  }

  #open(fields: Fields): void {
    const { options } = this;
    const { broker, remoteAddress } = this.#host;
    const hostname = fields.text(1, 'hostname');
    if (hostname?.startsWith('vhost:')) this.vhost = hostname.slice('vhost:'.length);
    this.containerId = fields.text(0, 'container-id') ?? '';
    this.isSole = fields.symbols(8, 'desired-capabilities').includes(soleConnection);
    this.writeBytesMax = Math.min(fields.number(2, 'max-frame-size') || uintMax, options.frameMax);
    if (this.writeBytesMax < frameBytesMin)
      throw invalidField(`the max-frame-size in the open frame must be at least ${frameBytesMin}`);
    const idleMilliseconds = fields.number(4, 'idle-time-out') ?? 0;
    const clientProperties = (this.#clientProperties = argumentsOf(fields.map(9, 'properties')));
    const info = {
      principal: this.#principal!,
      vhost: this.vhost,
      protocol,
      remoteAddress,
      clientProperties,
      clientId: this.containerId,
      hasLinks: true,
      acknowledgesEarly: true,
    };
    const opened = broker.openSession(info, this);
    if (!opened.ok) throw refusalOfOpen(opened.error);
    this.#broker = opened.value;
    if (!this.isSole) return this.#answerOpen([], idleMilliseconds);
    const resume = this.pauseFrames();
    opened.value.takeClientId((outcome) => {
      if (outcome.ok) this.#answerOpen(failoverList(options, this.#host, hostname ?? ''), idleMilliseconds);
      else
        this.fail(
          new ProtocolError('invalid-field', outcome.error.detail, { 'invalid-field': symbol('container-id') }),
        );
      resume();
    });
  }

  #answerOpen(failover: Value[], idleMilliseconds: number): void {
    this.send(0, 'open', openFields(this.options, this.#host, failover));
    startHeartbeats(this.#host, this.options, idleMilliseconds);
    this.#setStage('running');
  }

  #begin(channel: number, fields: Fields): void {
    const { channelMax } = this.options;
    if (channel > channelMax)
      throw limitExceeded(`channel ${channel} is above the channel-max of ${channelMax} (amqp.channels.max)`);
    const session = new Session(this, this.#broker!, channel, fields);
    // The broker has closed the connection: the user may not open another channel.
    if (this.stage !== 'running') return;
    this.#sessions.set(channel, session);
    this.#host.channelOpened();
    session.answerBegin();
  }

  /** Answers at once, because the client may use the channel again. */
  #endSession(channel: number, session: Session, isOrderly: boolean): void {
    this.#sessions.delete(channel);
    session.end(true, isOrderly);
    this.send(channel, 'end', []);
  }

  /** A client that has logged in by a password may send anything, as with AMQP 0-9-1. */
  renewToken(token: string, reply: Reply<void>): void {
    if (this.#principal!.grant === undefined) return reply({ ok: true, value: undefined });
    this.#forgetLogin = this.#host.broker.login(this.user, token, this.#host.remoteAddress, (outcome) => {
      if (this.stage !== 'running') return;
      const refused = outcome.ok ? this.#broker!.renew(outcome.value) : outcome.error;
      if (refused === null) reply({ ok: true, value: undefined });
      else
        this.#close(
          new BrokerError('access-refused', "the new token was rejected: see the node's log for the reason"),
          refused,
        );
    });
  }

  // ---- to the socket

  send(channel: number, kind: Kind, fields: Value[]): void {
    this.#write(encodeFrame(channel, kind, fields));
  }
  heartbeat(): void {
    if (this.stage === 'running') this.#write(emptyFrame);
  }
  #write(bytes: Buffer): void {
    const at = this.output.reserve(bytes.length);
    this.output.buffer.set(bytes, at);
  }
  flush(): void {}

  resumeAfterChunk(session: Session): void {
    (this.#resumed ??= new Set()).add(session);
  }

  drained(): void {
    for (const session of this.#sessions.values()) session.resumeDeliveries();
    // Otherwise the first session could fill the socket each time.
    const [first] = this.#sessions;
    if (first !== undefined && this.#sessions.delete(first[0])) this.#sessions.set(...first);
  }

  // ---- memory

  pause(): void {
    this.withholdsCredit = true;
  }
  resume(): void {
    this.withholdsCredit = false;
    this.#excessBytes = 0;
    this.#host.setPaused('broker', false);
    for (const session of this.#sessions.values()) session.resumePublishers();
  }
  blocked(): void {}
  unblocked(): void {}

  creditFor(bytesEach: number): number {
    if (this.withholdsCredit) return 0;
    const byBytes = Math.max(creditMin, Math.floor(this.options.creditBytes / bytesEach));
    return Math.min(byBytes, this.#broker?.creditByRates?.(bytesEach) ?? byBytes);
  }

  countPublished(bytes: number): boolean {
    if (!this.withholdsCredit) return false;
    this.#excessBytes += bytes;
    if (this.#excessBytes > Excess.socket * this.options.creditBytes) this.#host.setPaused('broker', true);
    return this.#excessBytes > Excess.window * this.options.creditBytes;
  }

  backlogChanged(bytes: number): void {
    this.#backlogBytes += bytes;
    this.#host.setPaused('backlog', this.#backlogBytes > this.options.channelBacklogBytesMax);
  }
  heldChanged(bytes: number): void {
    this.heldBytes += bytes;
    this.#service.assembly.changed(this, bytes);
  }
  hold(isHeld: boolean): void {
    this.#host.setPaused('assembly', isHeld);
  }

  // ---- the end

  shutdown(error: BrokerError): void {
    this.fail(error);
  }
  fail(fault: Fault): void {
    this.#close(fault, fault);
  }

  /** `cause`: what is logged. */
  #close(fault: Fault, cause: BrokerError): void {
    if (this.stage === 'closing' || this.stage === 'closed') return;
    const frames = this.lastWords(fault);
    if (frames !== null) this.#write(frames);
    this.#setStage(frames === null ? 'closed' : 'closing', cause);
    this.#leave();
  }

  lastWords(fault: Fault): Buffer | null {
    const close = encodeFrame(0, 'close', [errorOf(fault)]);
    if (this.stage === 'open')
      return Buffer.concat([encodeFrame(0, 'open', openFields(this.options, this.#host, null)), close]);
    return this.stage === 'running' ? close : null;
  }

  /** Answers once the client's messages are back in their queues and its exclusive queues are deleted, because it may check that next. */
  #closedByClient(isOrderly: boolean): void {
    if (this.#broker!.isStoppedByAlarm)
      return this.fail(
        limitExceeded(
          'the client closed the connection while a disk alarm was blocking publishers, so the messages that were still waiting to be published were dropped',
        ),
      );
    this.#owesClose = true;
    this.#setStage('closing');
    this.#leave(() => this.answerClose(), isOrderly);
  }

  answerClose(): void {
    if (!this.#owesClose || this.stage === 'closed') return;
    this.wasAnswered = true;
    this.send(0, 'close', []);
    this.#setStage('closed');
  }

  lost(error: BrokerError | null): void {
    this.#setStage('closed', error);
    this.#leave();
  }

  #leave(done?: () => void, isOrderly = false): void {
    for (const session of this.#sessions.values()) session.end(false, isOrderly);
    this.#sessions.clear();
    // What has paused the frames may never be answered now, and the client's close must be read.
    this.#setFramesPaused(false);
    const broker = this.#broker;
    this.#broker = null;
    broker?.close(done);
  }

  #setStage(stage: Stage, error: BrokerError | null = null): void {
    if (this.stage === 'closed') return;
    this.stage = stage;
    if (stage === 'closed') this.#forgetLogin?.();
    this.#host.lifeChanged(this.life, error);
  }
}

function refusalOfOpen(error: BrokerError): Fault {
  if (error instanceof ConnectionLimitError) return limitExceeded(error.detail);
  return error.code === 'not-allowed' ? new BrokerError('access-refused', error.detail) : error;
}
