// One MQTT connection: its CONNECT, the order of its packets, and every way to end.
//
//   connect → opening → running → closing → closed
//
// `opening`: the login is checked, and the session begins. `closing`: the last publishes and the will are stored, and then the broker's session ends.
// The socket may be gone by then.
//
// Packets wait in a backlog while a SUBSCRIBE or AUTH has no answer, or the broker has paused the publisher. The socket is still read meanwhile, and PINGREQ and
// the answers to deliveries do not wait: a client without its PINGRESP would connect again.
//
// A connection whose socket has closed, or whose client id was taken, is first leaving (`listener/backlog.ts`), and gets no messages.
//
// PURE. State owned: the stage, the backlog, the will.

import type { Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, BrokerSession, Principal, SessionEvents } from '../../broker/api.ts';
import { clientIdBytesMax } from '../../broker/mqtt-names.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import { keyOf } from '../../message/mqtt-topics.ts';
import type { Sender } from '../listener/assembly.ts';
import { Backlog } from '../listener/backlog.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import type { ClientLife, ConnectionFacts, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import { connectedEvent, disconnectedEvent, type Presence } from './events.ts';
import { Fields } from './fields.ts';
import { type Login, loginOf } from './login.ts';
import { requestOfWill } from './messages.ts';
import { checkFlags, nameOf, PacketReader, type PacketSink, PacketType } from './packets.ts';
import { type OwnWill, Publishing } from './publishing.ts';
import { connackReasonOf, MqttError, malformed, protocolError, Reason, reasonOf } from './reasons.ts';
import {
  type Connect,
  readConnect,
  readFilters,
  readLevel,
  readPacketId,
  readVerdict,
  unexpected,
  type Verdict,
} from './requests.ts';
import type { Client, MqttService } from './service.ts';
import { Session } from './session.ts';
import { expiryOf, firstTerms, grantedProperties, protocolOf, type Terms, termsOf } from './terms.ts';
import { patternIn, topicRefusal } from './topics.ts';
import { explained, writeConnack, writePingresp, writeVerdict } from './writing.ts';

type Stage = 'connect' | 'opening' | 'running' | 'closing' | 'closed';

/** A client may be silent for one and a half times its keep alive, and is disconnected within a further sixth. */
const keepAliveTicks = { perInterval: 6, silentMax: 9 };
/** Memory of a packet in the backlog beside its bytes. */
const overheadBytes = 128;
const urgentTypes: ReadonlySet<number> = new Set([
  PacketType.PUBACK,
  PacketType.PUBREC,
  PacketType.PUBCOMP,
  PacketType.PINGREQ,
]);

export class MqttConnection implements ProtocolConnection, PacketSink, SessionEvents, Sender, Client {
  readonly service: MqttService;
  readonly output: OutputBuffer;
  readonly wasAnswered = false;
  stage: Stage = 'connect';
  user = '';
  terms: Terms;
  isUpgraded = false;
  /** Set by the login. */
  session!: BrokerSession;
  subscriber!: BrokerSubscriber;
  heldBytes = 0;
  readonly #host: SocketHost;
  readonly #reader: PacketReader;
  /** `method`: that of MQTT 5's enhanced authentication. */
  #login: Omit<Login, 'password'> & { readonly method?: string | undefined } = unknownLogin;
  #forgetLogin: (() => void) | null = null;
  #state: Session | null = null;
  #channel: BrokerChannel | null = null;
  #publishing: Publishing | null = null;
  /** `own`: null if a shard keeps the will. */
  #will: { readonly own: OwnWill | null; readonly delayMilliseconds: number } | null = null;
  readonly #backlog: Backlog<{ readonly first: number; readonly bytes: Buffer; readonly heldBytes: number }>;
  #isAsking = false;
  #isPaused = false;
  #isProceeding = false;
  #hasAcknowledged = false;
  #hasWarned = false;
  /** The broker's session is being closed. */
  #isEnding = false;
  /** Why a leaving connection ends; null: its socket has closed. */
  #leavingFor: BrokerError | null = null;
  #linger: Timer | null = null;
  /** What a client of MQTT 5 is told, after the last acknowledgements. */
  #goodbye: BrokerError | null = null;
  #connectedAt = 0;
  /** The client has sent DISCONNECT. */
  #hasDisconnected = false;

  constructor(service: MqttService, host: SocketHost) {
    this.service = service;
    this.#host = host;
    this.#backlog = new Backlog(service, host);
    this.terms = firstTerms(4, service.options);
    this.output = new OutputBuffer(() => host.wake());
    this.#reader = new PacketReader(
      { bytes: service.options.connectBytesMax, setting: 'mqtt.connect.bytes.max' },
      this,
    );
  }

  get life(): ClientLife {
    return this.stage === 'connect' ? 'opening' : this.stage;
  }
  get isAlive(): boolean {
    return this.stage === 'running' || this.stage === 'opening';
  }
  get isLeaving(): boolean {
    return this.#backlog.isLeaving;
  }
  get hasChannel(): boolean {
    return this.#channel !== null;
  }
  get channelCount(): number {
    return Number(this.hasChannel);
  }

  facts(): ConnectionFacts | null {
    if (this.stage !== 'running') return null;
    const { keepAlive, clientId, inFlightMax } = this.terms;
    const { vhost, mechanism } = this.#login;
    const { deliveries, consumers } = this.#state!;
    const channel = {
      ...{ number: 1, hasConfirms: true, isTransactional: false, heldPublishes: 0, heldSettlements: 0, consumers },
      ...{ prefetch: inFlightMax, channelPrefetch: 0 },
      ...{ unsettled: deliveries.inFlight, unconfirmed: this.#publishing?.unconfirmed ?? 0 },
    };
    return {
      ...{ protocol: protocolOf(this.terms), user: this.user, vhost, mechanism, heartbeatSeconds: keepAlive },
      clientProperties: { client_id: clientId },
      ...(clientId !== '' && { clientName: clientId }),
      channels: () => (this.#channel === null ? [] : [channel]),
    };
  }

  get channel(): BrokerChannel {
    if (this.#channel !== null) return this.#channel;
    const state = this.#state!;
    const { deliveries } = state;
    this.#host.channelOpened();
    this.#channel = this.session.openChannel({
      takesForeign: true,
      acceptsEnd: true,
      full: (tag) => this.#publishing!.full(tag),
      confirmed: (first, last, ok) => this.#publishing!.confirmed(first, last, ok),
      publishFailed: (error) => this.#publishing!.failed(error),
      returned: () => {},
      deliver: (consumer, ordinal, message, redelivered, count) =>
        state.deliver(consumer, ordinal, message, redelivered, count),
      get canDeliver() {
        return deliveries.canDeliver;
      },
      room: Number.POSITIVE_INFINITY,
      cancelled: (_consumer, reason) =>
        this.fail(
          reason ??
            new BrokerError(
              'connection-forced',
              'the client can no longer receive messages: either another connection took over the session, or a queue that stores its messages was deleted',
            ),
        ),
    });
    return this.#channel;
  }

  warn({ detail }: BrokerError, message: string): void {
    // A client can cause the same warning with every packet.
    if (!this.#hasWarned) this.#host.warn({ user: this.user, clientId: this.terms.clientId, reason: detail }, message);
    this.#hasWarned = true;
  }

  // ---- from the socket

  push(chunk: Buffer): void {
    if (this.#state !== null && this.isAlive) this.session.received();
    this.#failIfMalformed(() => this.#backlog.parse(chunk, this.#reader));
    this.#countHeld();
    // A client that has not logged in must not fill the memory with one large packet.
    this.#backlog.pauseIfFull(this.stage === 'opening' ? this.heldBytes : 0);
    this.#passAnswers();
  }

  /** What many packets have in common is done once. */
  #passAnswers(): void {
    this.#publishing?.passReleases();
    if (!this.#hasAcknowledged) return;
    this.#hasAcknowledged = false;
    this.#state!.deliveries.resume();
  }

  #failIfMalformed(read: () => void): void {
    try {
      read();
    } catch (error) {
      if (!(error instanceof BrokerError) || error.code === 'internal-error') throw error;
      this.fail(error);
    }
  }

  #countHeld(): void {
    const change = this.#reader.heldBytes - this.heldBytes;
    this.heldBytes += change;
    if (change !== 0) this.service.assembly.changed(this, change);
  }

  packet(first: number, bytes: Buffer, start: number, end: number): void {
    const type = first >> 4;
    if (this.stage === 'connect') return this.#connect(first, bytes.subarray(start, end));
    const isUrgent = this.stage === 'running' && type !== PacketType.PUBLISH && urgentTypes.has(type);
    if (isUrgent || (this.#backlog.isEmpty && !this.#mustWait(type))) return this.#take(first, bytes, start, end);
    this.#backlog.add({ first, bytes: bytes.subarray(start, end), heldBytes: end - start + overheadBytes });
  }

  #mustWait(type: number): boolean {
    if (this.stage !== 'running' || this.#isAsking) return true;
    if (type === PacketType.PUBLISH) return this.#isPaused || this.#publishing?.isFull === true;
    // A subscription must not get what its client has published before, and a lasting one must get that until it ends.
    return (type === PacketType.SUBSCRIBE || type === PacketType.UNSUBSCRIBE) && this.#publishing?.isWaiting === true;
  }

  proceed(): void {
    if (this.#isProceeding || this.stage !== 'running') return;
    this.#isProceeding = true;
    this.#failIfMalformed(() => {
      while (!this.#backlog.isEmpty && !this.#mustWait(this.#backlog.first!.first >> 4)) this.#takeFirst();
    });
    this.#isProceeding = false;
    this.#passAnswers();
    this.#backlog.resumeIfRoom();
    if (this.isLeaving && !this.#hasWork) this.#close(this.#leavingFor);
  }

  get #hasWork(): boolean {
    return !this.#backlog.isEmpty || this.#isAsking;
  }

  #takeFirst(): void {
    const { first, bytes } = this.#backlog.take();
    this.#take(first, bytes, 0, bytes.length);
  }

  #take(first: number, bytes: Buffer, start: number, end: number): void {
    const type = first >> 4;
    if (type === PacketType.PUBLISH) return this.#publisher.take(first, bytes, start, end);
    const { terms } = this;
    checkFlags(first, terms.level);
    switch (type) {
      case PacketType.PUBACK:
      case PacketType.PUBREC:
      case PacketType.PUBREL:
      case PacketType.PUBCOMP: {
        const packetId = readPacketId(type, bytes, start, end);
        const { reason } = readVerdict(type, bytes, start + 2, end, terms);
        if (type === PacketType.PUBREL) return this.#publisher.release(packetId);
        this.#hasAcknowledged = true;
        return this.#state!.deliveries.acknowledged(type, packetId, reason);
      }
      case PacketType.SUBSCRIBE:
      case PacketType.UNSUBSCRIBE: {
        const filters = readFilters(type, bytes.subarray(start, end), terms);
        if (this.isLeaving && this.#state!.isClean) return;
        return this.#ask((done) =>
          this.#state![type === PacketType.SUBSCRIBE ? 'subscribe' : 'unsubscribe'](filters, done),
        );
      }
      case PacketType.PINGREQ:
        if (end > start) throw malformed(`PINGREQ must have a remaining length of 0, not ${end - start}`);
        return writePingresp(this.output);
      case PacketType.DISCONNECT:
        return this.#disconnect(readVerdict(type, bytes, start, end, terms));
      case PacketType.AUTH:
        return this.#renew(readVerdict(type, bytes, start, end, terms));
      default:
        throw unexpected(type);
    }
  }

  get #publisher(): Publishing {
    return (this.#publishing ??= new Publishing(this, this.#state!));
  }

  /** Later packets wait until `request` is done. */
  #ask(request: (done: () => void) => void): void {
    const next = () => {
      this.#isAsking = false;
      this.proceed();
    };
    let isAtOnce = true;
    this.#isAsking = true;
    // A packet can take milliseconds, and a chunk has many: other clients need their turns between them.
    request(() => (isAtOnce ? this.after(0, next) : next()));
    isAtOnce = false;
  }

  #disconnect({ reason, properties: { sessionExpiry } }: Verdict): void {
    const { expiryMilliseconds: before } = this.terms;
    const expiry = sessionExpiry === undefined ? before : expiryOf(sessionExpiry, this.service.options);
    if (before === 0 && expiry > 0)
      throw protocolError('DISCONNECT cannot set a session expiry interval if the interval in CONNECT was 0');
    this.#hasDisconnected = true;
    this.#endWill(reason === Reason.success ? null : expiry);
    if (expiry === before) return this.#close(null);
    this.#state!.deliveries.close();
    this.#ask(() => this.#state!.setExpiry(expiry, (outcome) => this.#close(outcome.ok ? null : outcome.error)));
  }

  /** Says what becomes of the will when the connection ends. It comes with the end of the session at the latest; null: never. */
  #endWill(expiryMilliseconds: number | null): void {
    if (this.#will === null) return;
    this.subscriber.endWill(
      expiryMilliseconds === null ? null : Math.min(this.#will.delayMilliseconds, expiryMilliseconds),
    );
    if (expiryMilliseconds === null) this.#will = null;
  }

  /** Takes an AUTH with a new token. */
  #renew({ reason, properties: { authenticationMethod, authenticationData } }: Verdict): void {
    const { user, method } = this.#login;
    if (method === undefined || authenticationMethod !== method || reason !== Reason.reauthenticate)
      throw unexpected(PacketType.AUTH);
    this.#ask((done) => {
      this.#forgetLogin = this.#host.broker.login(
        user,
        authenticationData?.toString('utf8') ?? '',
        this.#host.remoteAddress,
        (outcome) => {
          const refused = outcome.ok ? this.session.renew(outcome.value) : outcome.error;
          if (refused !== null) return this.fail(refused);
          if (this.isAlive)
            writeVerdict(this.output, this.terms, PacketType.AUTH, Reason.success, { authenticationMethod });
          done();
        },
      );
    });
  }

  // ---- CONNECT

  #connect(first: number, bytes: Buffer): void {
    if (first !== PacketType.CONNECT << 4)
      throw malformed(`the first packet must be CONNECT, but the client sent ${nameOf(first >> 4)}`);
    const { options, newClientId } = this.service;
    const fields = new Fields(bytes);
    const version = readLevel(fields);
    this.terms = firstTerms(version.level, options);
    const connect = { ...version, ...readConnect(fields, this.terms) };
    const { level, clientId, isClean, will } = connect;
    if (clientId === '' ? !isClean && level < 5 : Buffer.byteLength(clientId) > clientIdBytesMax) {
      const text = `the client id is too long or empty. A client id cannot be longer than ${clientIdBytesMax} bytes. Before MQTT 5, an empty client id requires a clean session`;
      throw new MqttError(Reason.clientIdentifierNotValid, 'precondition-failed', text);
    }
    this.terms = termsOf(connect, options, newClientId);
    const refused = will && topicRefusal(will.topic, options.topicBytesMax);
    if (refused !== null) throw refused;
    this.stage = 'opening';
    this.#reader.limit = { bytes: options.packetBytesMax, setting: 'mqtt.packet.bytes.max' };
    const login = loginOf(connect, this.#host.certificate, options, this.#host.broker);
    if (login instanceof BrokerError) return this.fail(login);
    const { user, password, vhost, mechanism } = login;
    this.user = user;
    this.#login = { user, vhost, mechanism, method: connect.properties.authenticationMethod };
    // From here on the client waits for this node, whose operations have their own deadlines.
    this.#host.pauseHandshake();
    this.#forgetLogin = this.#host.broker.login(user, password, this.#host.remoteAddress, (outcome) => {
      if (!outcome.ok) return this.fail(outcome.error);
      this.#failIfMalformed(() => this.#backlog.parseRest(this.#reader));
      this.#countHeld();
      if (this.stage === 'opening') this.#open(outcome.value, connect);
    });
  }

  #open(principal: Principal, connect: Connect): void {
    const { level, isBridge, clientId } = this.terms;
    const { broker, remoteAddress } = this.#host;
    this.user = principal.user;
    // A client that has left must not end its own next connection.
    const claimsName = clientId !== '' && !this.isLeaving;
    const client = { clientProperties: { client_id: clientId }, topics: { clientId, keyOf, patternIn }, claimsName };
    const session = broker.openSession(
      {
        principal,
        vhost: this.#login.vhost,
        protocol: protocolOf(this.terms),
        remoteAddress,
        acknowledgesEarly: true,
        ...client,
      },
      this,
    );
    if (!session.ok) return this.fail(session.error);
    this.session = session.value;
    const state = new Session(this);
    this.#state = state;
    const subscriber = this.session.openSubscriber(state.deliveries);
    if (!subscriber.ok) return this.fail(subscriber.error);
    this.subscriber = subscriber.value;
    this.subscriber.allowTransientLoss();
    const early = this.subscriber.earlyRefusal(isBridge ? "Mosquitto's bridge protocol" : 'MQTT 5');
    this.isUpgraded = early === null;
    // Such clients can fall back to MQTT 3.1.1.
    if (early !== null && (level === 5 || isBridge))
      return this.fail(new MqttError(Reason.unsupportedProtocolVersion, 'not-implemented', early.detail));
    const will = connect.will && { request: requestOfWill(this, connect.will), isRetained: connect.will.retain };
    const refused = will && this.subscriber.publishRefusal(will.request.publication.routingKey);
    if (refused !== null) return this.fail(refused);
    state.begin(claimsName, (isPresent) => this.#succeed(connect, will, isPresent));
  }

  /** Ends the will of the predecessor, and stores this one. Without a session before it, a predecessor has no delayed will. */
  #succeed(connect: Connect, will: OwnWill | null, isPresent: boolean): void {
    const { clientId, expiryMilliseconds } = this.terms;
    const delayMilliseconds = (connect.will?.properties.willDelay ?? 0) * 1000;
    const run = (isKept: boolean) => {
      if (will !== null && !this.isLeaving) this.#will = { own: isKept ? null : will, delayMilliseconds };
      this.#run(connect, isPresent);
    };
    const hadSession = isPresent || this.#state!.hasReplaced;
    if (!this.isUpgraded || this.isLeaving || (will === null && !hadSession)) return run(false);
    const kept = will && { ...will, delayMilliseconds: Math.min(delayMilliseconds, expiryMilliseconds) };
    this.subscriber.succeed(clientId, isPresent, kept, (outcome) => {
      if (!outcome.ok) this.fail(outcome.error);
      else if (this.isAlive) run(outcome.value);
    });
  }

  #run(connect: Connect, isPresent: boolean): void {
    const { terms } = this;
    const { deliveries } = this.#state!;
    writeConnack(
      this.output,
      terms,
      isPresent,
      Reason.success,
      grantedProperties(connect, terms, this.service.options),
    );
    this.#setStage('running', null);
    this.#connectedAt = Math.floor(this.service.wall());
    const presence = this.#presence;
    this.subscriber.publishEvent({ describe: () => connectedEvent(presence) });
    if (this.isLeaving) deliveries.close();
    else {
      this.#endWill(terms.expiryMilliseconds);
      this.#host.startHeartbeats(terms.keepAlive, keepAliveTicks);
      deliveries.release();
    }
    this.proceed();
  }

  get #presence(): Presence {
    return {
      node: this.subscriber.nodeName,
      terms: this.terms,
      user: this.user,
      address: this.#host.remoteAddress,
      connectedAt: this.#connectedAt,
    };
  }

  #publishDisconnect(error: BrokerError | null): void {
    const isTakeover = error !== null && this.subscriber.isTakeover(error);
    const reason = this.#hasDisconnected ? 'normal' : isTakeover ? 'takenover' : (error?.detail ?? 'tcp_closed');
    const [presence, now] = [this.#presence, Math.floor(this.service.wall())];
    this.subscriber.publishEvent({ describe: () => disconnectedEvent(presence, now, reason) });
  }

  // ---- from the listener and the broker

  flush(): void {}
  /** A PINGREQ may wait in the socket behind a full backlog. Clients accept its answer early. */
  heartbeat(): void {
    if (this.stage === 'running' && !this.#host.isRead && !this.#host.isStuffed) writePingresp(this.output);
  }
  drained(): void {
    this.#state?.deliveries.resume();
  }
  get isRead(): boolean {
    return this.#host.isRead;
  }
  hold(isHeld: boolean): void {
    this.#host.setPaused('assembly', isHeld);
  }
  after(milliseconds: number, task: () => void): Timer {
    return this.#host.after(milliseconds, task);
  }

  pause(): void {
    this.#isPaused = true;
  }
  resume(): void {
    this.#isPaused = false;
    this.proceed();
  }
  /** MQTT cannot tell its clients of an alarm. */
  blocked(): void {}
  unblocked(): void {}

  // ---- the end

  shutdown(error: BrokerError): void {
    if (this.subscriber?.isTakeover(error) !== true) return this.fail(error);
    this.#leave(error);
    // The successor waits only so long, and the will must come before it.
    if (this.isAlive)
      this.after(this.service.options.takeoverMilliseconds / 2, () =>
        this.#giveUp(
          'the client reconnected and this old connection did not process them in time (takeover.milliseconds)',
        ),
      );
  }

  fail(error: BrokerError): void {
    const { stage, terms } = this;
    // Before MQTT 5 a malformed CONNECT gets no answer.
    if (stage === 'opening' || (stage === 'connect' && (terms.level === 5 || hasReturnCode(error))))
      writeConnack(
        this.output,
        terms,
        false,
        connackReasonOf(error, this.#login.mechanism === 'PLAIN'),
        explained(error),
      );
    this.#close(error);
  }

  lost(error: BrokerError | null): void {
    if (error === null) this.#leave(null);
    else this.#close(error);
  }

  /** Closes after the packets that have arrived. */
  #leave(error: BrokerError | null): void {
    if (this.isLeaving) return;
    if (!this.isAlive || !this.#hasWork) return error === null ? this.#close(null) : this.fail(error);
    this.#leavingFor = error;
    this.#backlog.leave('mqtt.assembly.bytes.max', (why) => this.#giveUp(why));
    if (!this.isLeaving) return;
    if (this.#state?.isClean) this.#isAsking = false;
    this.#stopTraffic();
    this.proceed();
  }

  #giveUp(why: string): void {
    const { last } = this.#backlog;
    if (last?.first === PacketType.DISCONNECT << 4 && (last.bytes[0] ?? Reason.success) === Reason.success)
      this.#endWill(null);
    this.#close(new BrokerError('resource-error', `dropped the last packets that the client sent, because ${why}`));
  }

  #stopTraffic(): void {
    if (!this.#backlog.hasUnparsed) this.#reader.stop();
    this.#countHeld();
    this.#state?.deliveries.close();
  }

  answerClose(): void {}
  lastWords(): null {
    return null;
  }

  #close(error: BrokerError | null): void {
    if (this.stage === 'closing' || this.stage === 'closed') return;
    if (this.stage === 'running') this.#publishDisconnect(error);
    if (this.stage === 'running' && this.terms.level === 5) this.#goodbye = error;
    this.#forgetLogin?.();
    this.#backlog.close();
    if (error !== null && error.code !== 'login-refused' && error.code !== 'connection-forced')
      this.#host.warn(
        { user: this.user, clientId: this.terms.clientId, reason: error.detail },
        'disconnected an MQTT client',
      );
    this.#setStage('closing', error?.code === 'login-refused' || error?.code === 'connection-forced' ? error : null);
    this.#stopTraffic();
    if (this.#state === null) return this.#setStage('closed', null);
    const will = this.#will?.own ?? null;
    // An alarm may last for days.
    if ((this.#publishing ?? will) === null || !this.session.isOpen || this.session.isStoppedByAlarm)
      return this.#closeSession();
    this.#linger = this.after(this.service.options.lingerMilliseconds, () => this.#closeSession());
    const close = () => this.#closeSession();
    // The will comes after the messages, and a successor waits only so long for it.
    this.#publisher.finish(will, () => {
      if (this.#will === null) return close();
      this.#linger?.cancel();
      this.#linger = this.after(this.service.options.takeoverMilliseconds / 2, close);
      this.#publisher.whenArrived(close);
    });
  }

  #closeSession(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#linger?.cancel();
    const error = this.#goodbye;
    if (error !== null) {
      const reason = this.subscriber.isTakeover(error) ? Reason.sessionTakenOver : reasonOf(error);
      writeVerdict(this.output, this.terms, PacketType.DISCONNECT, reason, explained(error));
    }
    this.session.close(() => this.#setStage('closed', null));
  }

  #setStage(stage: Stage, error: BrokerError | null): void {
    if (this.stage === 'closed') return;
    this.stage = stage;
    this.#host.lifeChanged(this.life, error);
  }
}

const unknownLogin = { user: '', vhost: '', mechanism: 'ANONYMOUS' } as const;

const hasReturnCode = (error: BrokerError): boolean =>
  reasonOf(error) === Reason.unsupportedProtocolVersion || reasonOf(error) === Reason.clientIdentifierNotValid;
