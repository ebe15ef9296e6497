// One MQTT connection: its CONNECT, the order of its packets, and every way to end.
//
//   connect → opening → running → closing → closed
//
// `opening`: the login is checked, and the session begins. `closing`: the last publishes and the will are stored, and then the broker's session ends.
// The socket may be gone by then.
//
// Packets wait in a backlog while a SUBSCRIBE has no answer, or the broker has paused the publisher. The socket is still read meanwhile, and PUBACK and
// PINGREQ do not wait: a client without its PINGRESP would connect again.
//
// Many clients publish and disconnect without waiting for any answer. So a connection whose socket has closed, or whose client id was taken, is first
// `leaving`: it gets no messages, and works off its backlog.
//
// PURE. State owned: the stage, the backlog, the will.

import type { Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, BrokerSession, Principal, SessionEvents } from '../../broker/api.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import type { Sender } from '../listener/assembly.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import type { ClientLife, ConnectionFacts, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import { type Login, loginOf, returnCodeOf } from './login.ts';
import {
  type Connect,
  ConnectReturn,
  checkFlags,
  malformed,
  nameOf,
  PacketReader,
  type PacketSink,
  PacketType,
  readConnect,
  readFilters,
  readPacketId,
  type Will,
} from './packets.ts';
import { Publishing, publicationOf } from './publishing.ts';
import type { Client, MqttService } from './service.ts';
import { clientIdBytesMax, Session } from './session.ts';
import { checkTopic, keyOf } from './topics.ts';
import { writeConnack, writePingresp } from './writing.ts';

type Stage = 'connect' | 'opening' | 'running' | 'closing' | 'closed';

/** A client may be silent for one and a half times its keep alive, and is disconnected within a further sixth. */
const keepAliveTicks = { perInterval: 6, silentMax: 9 };
/** Memory of a packet in the backlog beside its bytes. */
const overheadBytes = 128;
/** Memory of a connection without its packets. */
const connectionBytes = 16 * 1024;

export class MqttConnection implements ProtocolConnection, PacketSink, SessionEvents, Sender, Client {
  readonly service: MqttService;
  readonly output: OutputBuffer;
  readonly wasAnswered = false;
  stage: Stage = 'connect';
  user = '';
  /** Set by the login. */
  session!: BrokerSession;
  subscriber!: BrokerSubscriber;
  heldBytes = 0;
  readonly #host: SocketHost;
  readonly #reader: PacketReader;
  #about: Pick<Connect, 'level' | 'keepAlive' | 'clientId'> & Omit<Login, 'password'> = unknownClient;
  #forgetLogin: (() => void) | null = null;
  #state: Session | null = null;
  #channel: BrokerChannel | null = null;
  #publishing: Publishing | null = null;
  #will: Will | null = null;
  readonly #backlog: { readonly first: number; readonly bytes: Buffer }[] = [];
  #backlogBytes = 0;
  #isSubscribing = false;
  #isPaused = false;
  #isProceeding = false;
  #hasAcknowledged = false;
  #hasWarned = false;
  /** `bytes`: what the connection has added to `service.leavingBytes`. */
  #leaving: { readonly error: BrokerError | null; readonly bytes: number } | null = null;
  #linger: Timer | null = null;

  constructor(service: MqttService, host: SocketHost) {
    this.service = service;
    this.#host = host;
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
    return this.#leaving !== null;
  }
  get channelCount(): number {
    return this.#channel === null ? 0 : 1;
  }

  facts(): ConnectionFacts | null {
    if (this.stage !== 'running') return null;
    const { level, keepAlive, clientId, vhost, mechanism } = this.#about;
    const { deliveries, consumers } = this.#state!;
    const channel = {
      ...{ number: 1, hasConfirms: true, isTransactional: false, heldPublishes: 0, heldSettlements: 0, consumers },
      ...{ prefetch: this.service.options.prefetch, channelPrefetch: 0 },
      ...{ unsettled: deliveries.inFlight, unconfirmed: this.#publishing?.unconfirmed ?? 0 },
    };
    return {
      ...{ protocol: protocolOf(level), user: this.user, vhost, mechanism, heartbeatSeconds: keepAlive },
      clientProperties: { client_id: clientId },
      ...(clientId !== '' && { clientName: clientId }),
      channels: () => (this.#channel === null ? [] : [channel]),
    };
  }

  get channel(): BrokerChannel {
    const { deliveries } = this.#state!;
    this.#channel ??= this.session.openChannel({
      confirmed: (first, last, ok) => this.#publishing!.confirmed(first, last, ok),
      publishFailed: (error) => this.#publishing!.failed(error),
      returned: () => {},
      deliver: (_consumer, ordinal, message, redelivered) => deliveries.leased(ordinal, message, redelivered),
      get canDeliver() {
        return deliveries.canDeliver;
      },
      room: Number.POSITIVE_INFINITY,
      cancelled: (_consumer, reason) =>
        this.fail(
          reason ??
            new BrokerError('connection-forced', 'the session was deleted, or another connection has taken it over'),
        ),
    });
    return this.#channel;
  }

  warn({ detail }: BrokerError, message: string): void {
    // A client can cause the same warning with every packet.
    if (!this.#hasWarned) this.#host.warn({ user: this.user, clientId: this.#about.clientId, reason: detail }, message);
    this.#hasWarned = true;
  }

  // ---- from the socket

  push(chunk: Buffer): void {
    if (this.#state !== null && this.isAlive) this.session.received();
    this.#failIfMalformed(() => this.#reader.push(chunk));
    this.#countHeld();
    // A client that has not logged in must not fill the memory with one large packet.
    const waitingBytes = this.#backlogBytes + (this.stage === 'opening' ? this.heldBytes : 0);
    if (waitingBytes > this.service.options.backlogBytesMax) this.#host.setPaused('backlog', true);
    if (this.#hasAcknowledged) this.#state!.deliveries.resume();
    this.#hasAcknowledged = false;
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
    const isUrgent = this.stage === 'running' && (type === PacketType.PUBACK || type === PacketType.PINGREQ);
    if (isUrgent || (this.#backlog.length === 0 && !this.#mustWait(type))) return this.#take(first, bytes, start, end);
    this.#backlog.push({ first, bytes: bytes.subarray(start, end) });
    this.#backlogBytes += end - start + overheadBytes;
  }

  #mustWait(type: number): boolean {
    if (this.stage !== 'running' || this.#isSubscribing) return true;
    if (type === PacketType.PUBLISH) return this.#isPaused || this.#publishing?.isFull === true;
    // A subscription must not get what its client has published before, and a lasting one must get that until it ends.
    return (type === PacketType.SUBSCRIBE || type === PacketType.UNSUBSCRIBE) && this.#publishing?.isWaiting === true;
  }

  proceed(): void {
    if (this.#isProceeding || this.stage !== 'running') return;
    this.#isProceeding = true;
    this.#failIfMalformed(() => {
      while (this.#backlog.length > 0 && !this.#mustWait(this.#backlog[0]!.first >> 4)) this.#takeFirst();
    });
    this.#isProceeding = false;
    if (this.#backlogBytes <= this.service.options.backlogBytesMax / 2) this.#host.setPaused('backlog', false);
    if (this.#leaving !== null && !this.#hasWork) this.#close(this.#leaving.error);
  }

  get #hasWork(): boolean {
    return this.#backlog.length > 0 || this.#isSubscribing;
  }

  #takeFirst(): void {
    const { first, bytes } = this.#backlog.shift()!;
    this.#backlogBytes -= bytes.length + overheadBytes;
    this.#take(first, bytes, 0, bytes.length);
  }

  #take(first: number, bytes: Buffer, start: number, end: number): void {
    const type = first >> 4;
    if (type === PacketType.PUBLISH) return (this.#publishing ??= new Publishing(this)).take(first, bytes, start, end);
    checkFlags(first, this.#about.level);
    switch (type) {
      case PacketType.PUBACK:
        this.#hasAcknowledged = true;
        return this.#state!.deliveries.acknowledged(readPacketId(type, bytes, start, end));
      case PacketType.PUBREL:
        return (this.#publishing ??= new Publishing(this)).release(readPacketId(type, bytes, start, end));
      case PacketType.SUBSCRIBE:
      case PacketType.UNSUBSCRIBE:
        return this.#changeSubscriptions(type, bytes.subarray(start, end));
      case PacketType.PINGREQ:
      case PacketType.DISCONNECT:
        if (end > start) throw malformed(`${nameOf(type)} has ${end - start} bytes instead of none`);
        if (type === PacketType.PINGREQ) return writePingresp(this.output);
        this.#will = null;
        return this.#close(null);
      default:
        throw new BrokerError('unexpected-frame', `the client sent ${nameOf(type)}, which was not expected`);
    }
  }

  #changeSubscriptions(type: number, bytes: Buffer): void {
    const filters = readFilters(type, bytes, this.service.options.subscriptionsMax);
    if (this.isLeaving && this.#state!.isClean) return;
    const next = () => {
      this.#isSubscribing = false;
      this.proceed();
    };
    let isAtOnce = true;
    this.#isSubscribing = true;
    // A packet can take milliseconds, and a chunk has many: other clients need their turns between them.
    this.#state![type === PacketType.SUBSCRIBE ? 'subscribe' : 'unsubscribe'](filters, () =>
      isAtOnce ? this.after(0, next) : next(),
    );
    isAtOnce = false;
  }

  // ---- CONNECT

  #connect(first: number, bytes: Buffer): void {
    if (first !== PacketType.CONNECT << 4)
      throw malformed(`the client began with ${nameOf(first >> 4)} instead of CONNECT`);
    const { options } = this.service;
    const connect = readConnect(bytes);
    if (typeof connect === 'number') {
      const text = `protocol level ${connect} is not available: use MQTT 3.1.1`;
      return this.#refuse(ConnectReturn.unacceptableVersion, new BrokerError('not-implemented', text));
    }
    const { level, keepAlive, clientId, cleanSession, will } = connect;
    if (clientId === '' ? !cleanSession : Buffer.byteLength(clientId) > clientIdBytesMax) {
      const text = `a client id may have ${clientIdBytesMax} bytes, and may be empty only for a clean session`;
      return this.#refuse(ConnectReturn.identifierRejected, new BrokerError('precondition-failed', text));
    }
    if (will !== null) checkTopic(will.topic, options.topicBytesMax);
    this.stage = 'opening';
    this.#reader.limit = { bytes: options.packetBytesMax, setting: 'mqtt.packet.bytes.max' };
    const login = loginOf(connect, this.#host.certificate, options, this.#host.broker);
    if (login instanceof BrokerError) return this.fail(login);
    const { user, password, vhost, mechanism } = login;
    this.user = user;
    this.#about = { level, keepAlive, clientId, user, vhost, mechanism };
    // From here on the client waits for this node, whose operations have their own deadlines.
    this.#host.pauseHandshake();
    this.#forgetLogin = this.#host.broker.login(user, password, this.#host.remoteAddress, (outcome) => {
      if (outcome.ok) this.#open(outcome.value, cleanSession, will);
      else this.fail(outcome.error);
    });
  }

  #open(principal: Principal, isClean: boolean, will: Will | null): void {
    const { level, keepAlive, clientId, vhost } = this.#about;
    const { broker, remoteAddress } = this.#host;
    this.user = principal.user;
    // A client that has left must not end its own next connection.
    const claimsName = clientId !== '' && !this.isLeaving;
    const client = { clientProperties: { client_id: clientId }, topics: { clientId, keyOf }, claimsName };
    const session = broker.openSession(
      { principal, vhost, protocol: protocolOf(level), remoteAddress, ...client },
      this,
    );
    if (!session.ok) return this.fail(session.error);
    this.session = session.value;
    const state = new Session(this, clientId, isClean);
    this.#state = state;
    const subscriber = this.session.openSubscriber(state.deliveries);
    if (!subscriber.ok) return this.fail(subscriber.error);
    this.subscriber = subscriber.value;
    const refused = will === null ? null : this.subscriber.publishRefusal(publicationOf(will.topic).routingKey);
    if (refused !== null) return this.fail(refused);
    state.begin(claimsName, (isPresent) => {
      writeConnack(this.output, isPresent && level > 3, ConnectReturn.accepted);
      this.#setStage('running', null);
      if (this.isLeaving) state.deliveries.close();
      else {
        this.#will = will;
        this.#host.startHeartbeats(keepAlive, keepAliveTicks);
        state.deliveries.release();
      }
      this.proceed();
    });
  }

  #refuse(returnCode: number, error: BrokerError): void {
    writeConnack(this.output, false, returnCode);
    this.#close(error);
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
        this.#giveUp('its successor waits (takeover.milliseconds)'),
      );
  }

  fail(error: BrokerError): void {
    if (this.stage === 'opening') this.#refuse(returnCodeOf(error, this.#about.mechanism === 'PLAIN'), error);
    else this.#close(error);
  }

  lost(error: BrokerError | null): void {
    if (error === null) this.#leave(null);
    else this.#close(error);
  }

  /** Closes after the packets that have arrived. */
  #leave(error: BrokerError | null): void {
    if (this.isLeaving) return;
    if (!this.isAlive || !this.#hasWork) return error === null ? this.#close(null) : this.fail(error);
    const { service } = this;
    // The listener's limit counts only connections with a socket.
    const bytes = this.#backlogBytes + connectionBytes;
    if (service.leavingBytes + bytes > service.options.assemblyBytesMax)
      return this.#giveUp('too many wait (mqtt.assembly.bytes.max)');
    service.leavingBytes += bytes;
    this.#leaving = { error, bytes };
    this.#linger = this.after(service.options.lingerMilliseconds, () =>
      this.#giveUp('they have waited too long (publish.deadline.milliseconds)'),
    );
    if (this.#state?.isClean) this.#isSubscribing = false;
    this.#stopTraffic();
    this.proceed();
  }

  #giveUp(why: string): void {
    if (this.#backlog.at(-1)?.first === PacketType.DISCONNECT << 4) this.#will = null;
    this.#close(new BrokerError('resource-error', `the last packets of a client that has left are dropped: ${why}`));
  }

  #stopTraffic(): void {
    this.#reader.stop();
    this.#countHeld();
    this.#state?.deliveries.close();
  }

  answerClose(): void {}
  lastWords(): null {
    return null;
  }

  #close(error: BrokerError | null): void {
    if (this.stage === 'closing' || this.stage === 'closed') return;
    this.#forgetLogin?.();
    this.#linger?.cancel();
    this.service.leavingBytes -= this.#leaving?.bytes ?? 0;
    this.#backlog.length = 0;
    if (error !== null && error.code !== 'login-refused' && error.code !== 'connection-forced')
      this.#host.warn(
        { user: this.user, clientId: this.#about.clientId, reason: error.detail },
        'MQTT client is disconnected',
      );
    this.#setStage('closing', error?.code === 'login-refused' || error?.code === 'connection-forced' ? error : null);
    this.#stopTraffic();
    if (this.#state === null || !this.session.isOpen) return this.#setStage('closed', null);
    const will = this.#will;
    if (will !== null) this.#publishing ??= new Publishing(this);
    // An alarm may last for days.
    if (this.#publishing === null || this.session.isStoppedByAlarm) return this.#closeSession();
    this.#linger = this.after(this.service.options.lingerMilliseconds, () => this.#closeSession());
    this.#publishing.finish(will, () => this.#closeSession());
  }

  #closeSession(): void {
    this.#linger?.cancel();
    this.session.close(() => this.#setStage('closed', null));
  }

  #setStage(stage: Stage, error: BrokerError | null): void {
    if (this.stage === 'closed') return;
    this.stage = stage;
    this.#host.lifeChanged(this.life, error);
  }
}

const unknownClient = { level: 4, keepAlive: 0, clientId: '', user: '', vhost: '', mechanism: 'ANONYMOUS' } as const;

const protocolOf = (level: number): string => (level === 3 ? 'MQTT 3.1' : 'MQTT 3.1.1');
