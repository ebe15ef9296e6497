// One client's socket: reads bytes, writes once per turn, handles timeouts, heartbeats, and backpressure in both directions. The protocol is behind
// `protocol.ts`.
//
// State owned: the socket, timers, the reasons why reading is paused, the bytes that wait for the socket, and whether the socket takes any.
// Invariants: at most one flush is scheduled. Buffers do not change while the socket has them. Deliveries wait while `socketBufferBytesMax` is reached;
// reading pauses only when as many replies wait beyond that (a slow consumer's acks are always read, or it could never continue). A peer whose socket
// is not read does not count as silent. The protocol's code runs within the connection's compartment (`base/bulkhead.ts`).

import type { CertifiedName, Clock, Connection as Socket, Timer } from '../../../cluster/index.ts';
import { type Bulkhead, Compartment, internalError } from '../../base/bulkhead.ts';
import { type BrokerError, refusedLogin } from '../../base/errors.ts';
import type { BrokerApi, LoginGuard } from '../../broker/api.ts';
import { GuardedBroker } from '../../broker/guarded-broker.ts';
import type { Counters } from '../../observe/statistics/connections.ts';
import type { Flushes } from './flushes.ts';
import type { Handshakes } from './handshakes.ts';
import type {
  ClientLife,
  ConnectionFacts,
  HeartbeatTicks,
  ListenerLog,
  ListenerOptions,
  OpenProtocol,
  PauseReason,
  ProtocolConnection,
  SocketHost,
} from './protocol.ts';

/** What a client's socket needs of its listener. */
export interface ClientSocketHost {
  readonly protocol: string;
  readonly options: ListenerOptions;
  readonly broker: BrokerApi;
  readonly bulkhead: Bulkhead;
  readonly clock: Clock;
  readonly log: ListenerLog;
  readonly counters: Counters;
  readonly open: OpenProtocol;
  readonly flushes: Flushes;
  readonly handshakes: Handshakes;
  /** The socket has closed. Called again when `isLeaving` may have ended. */
  ended(client: ClientSocket): void;
}

/** How a client connected. */
export interface Arrival {
  /** Increases with each client of the listener. */
  readonly number: number;
  readonly hasTls: boolean;
  /** Absent: the client does not use WebSocket. */
  readonly web?: WebClient;
}

export interface WebClient {
  /** Refuses logins that the client's web page may not use; null: it may use all. */
  readonly guard: LoginGuard | null;
  loggedIn(): void;
}

/** A running connection, for management tools. */
export interface ClientFacts extends ConnectionFacts, Omit<Arrival, 'web'> {
  /** The client's certificate; null: none. */
  readonly certificate: CertifiedName | null;
  /** `address:port`. */
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** Milliseconds since 1970. */
  readonly connectedAt: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly channelCount: number;
  /** The connection's publishers are paused. */
  readonly isHeld: boolean;
}

/** Two heartbeats in an interval, because a client may disconnect after one interval of silence. */
const usualTicks: HeartbeatTicks = { perInterval: 2, silentMax: 4 };
/** Checks of a socket with waiting bytes, within its send timeout. */
const looksPerTimeout = 4;

export class ClientSocket implements SocketHost {
  readonly arrival: Arrival;
  readonly #connectedAt: number;
  #receivedBytes = 0;
  #sentBytes = 0;
  readonly #host: ClientSocketHost;
  readonly #socket: Socket;
  readonly #compartment: Compartment;
  readonly #guarded: GuardedBroker;
  #connection!: ProtocolConnection;
  /** Until running: the handshake timeout. From closing on: the timeout for the client's answer, or for its close of the socket. */
  #deadline: Timer | null = null;
  #handshakeMilliseconds = 0;
  #handshakeSince = 0;
  #closingSince = 0;
  #heartbeat: Timer | null = null;
  #tickMilliseconds = 0;
  #silentTicks = 0;
  #silentTicksMax = 0;
  #hasReceived = false;
  #hasSent = false;
  #tickProgress = 0;

  /** Runs while bytes wait for the socket. */
  #sending: Timer | null = null;
  #progress = 0;
  /** Successive checks at which the socket had taken none of the waiting bytes. */
  #idleLooks = 0;

  readonly #paused = new Set<PauseReason>();
  /** Events of the socket that wait for their turn among the handshakes. */
  #deferred = 0;
  #flushScheduled = false;
  readonly #flushTask = () => this.attempt(() => this.#flush());
  /** Deliveries or methods may have had to wait since the last `drained`. */
  #wasFull = false;
  /** Reply bytes given to the socket since it last drained. */
  #replyBytes = 0;
  #socketOpen = true;
  #isGone = false;
  /** The timeout of a socket that stays after `ProtocolConnection.halfClosed`. */
  #halfClose: Timer | null = null;
  #hasEndedWriting = false;
  /** The client has its answer and should close the socket. */
  #isLeft = false;
  /** True once the connection was counted as open. */
  #isOpened = false;

  constructor(socket: Socket, host: ClientSocketHost, arrival: Arrival) {
    this.arrival = arrival;
    this.#connectedAt = host.clock.wall();
    this.#host = host;
    this.#socket = socket;
    const abortSoon = () => host.clock.soon(() => this.#abort());
    this.#compartment = new Compartment(
      host.bulkhead,
      host.protocol,
      { remoteAddress: socket.remoteAddress },
      abortSoon,
    );
    this.#guarded = new GuardedBroker(host.broker, this.#compartment, arrival.web?.guard ?? null);
    this.handOver(host.open(this));
    this.restartHandshake();
    socket.paceWrites?.();
    socket.onData = (chunk) => this.attempt(() => this.#received(chunk));
    socket.onDrain = () => this.attempt(() => this.#drained());
    socket.onEnd = () => this.#halfClosed();
    socket.onClose = (error) => (this.#deferred > 0 ? this.#defer(() => this.#closed(error)) : this.#closed(error));
  }

  handOver(connection: ProtocolConnection): void {
    this.#connection = connection;
    connection.output.room = this.#host.options.socketBufferBytesMax;
  }

  get broker(): BrokerApi {
    return this.#guarded.api;
  }
  get remoteAddress(): string {
    return this.#socket.remoteAddress;
  }
  get localAddress(): string {
    return this.#socket.localAddress;
  }
  get hasTls(): boolean {
    return this.arrival.hasTls;
  }
  get isWebSocket(): boolean {
    return this.arrival.web !== undefined;
  }
  get certificate(): CertifiedName | null {
    return this.#socket.certificate ?? null;
  }
  get channelCount(): number {
    return this.#connection.channelCount;
  }
  /** The connection's publishers are paused. */
  get isHeld(): boolean {
    return this.#paused.has('broker') || this.#connection.withholdsCredit === true;
  }

  /** Describes the client. Null: the client has not logged in yet, or the connection is ending. */
  facts(): ClientFacts | null {
    const facts = this.#connection.facts();
    if (facts === null) return null;
    const { web, ...arrival } = this.arrival;
    // As RabbitMQ names it.
    const protocol = web === undefined ? facts.protocol : `Web ${facts.protocol}`;
    const { certificate, remoteAddress, localAddress, channelCount, isHeld } = this;
    const addresses = { certificate, remoteAddress, localAddress };
    const figures = { connectedAt: this.#connectedAt, receivedBytes: this.#receivedBytes, sentBytes: this.#sentBytes };
    return { ...facts, protocol, ...arrival, ...addresses, ...figures, channelCount, isHeld };
  }

  /** Asks the client to disconnect; the socket is closed within `closeMilliseconds`, or the protocol's `drainMilliseconds`. */
  close(error: BrokerError): void {
    const { life } = this.#connection;
    this.attempt(() => {
      this.#connection.shutdown(error);
      // The client has closed the connection and got its answer: close the socket.
      if (life !== 'closed') return;
      this.#flush();
      this.#endSocket();
    });
  }

  /** Closes the socket without a goodbye. */
  destroy(): void {
    this.attempt(() => this.#connection.lost(null));
    this.#endSocket();
  }

  cutOff(): void {
    this.destroy();
    this.#socket.discard?.();
  }

  /** Cuts off a client that has more than `closeMilliseconds` for its last replies. */
  stopDraining(): void {
    if (this.#connection.drainMilliseconds) this.cutOff();
  }

  // ---- exceptions

  attempt(task: () => void): void {
    this.#compartment.run(task);
  }

  requestFailed(error: unknown): void {
    this.#compartment.report(error);
  }

  /** Ends a connection whose code has thrown. Its waiting output is dropped: a frame may be half written, and a confirm wrong without the ones before. */
  #abort(): void {
    const error = internalError();
    try {
      const bytes = this.#socketOpen ? this.#connection.lastWords(error) : null;
      if (bytes !== null) this.#socket.write([bytes]);
      this.#connection.lost(error);
    } catch (further) {
      this.#compartment.report(further);
    }
    this.#guarded.closeSessions();
    this.#endSocket();
    if (this.#isGone) this.#host.ended(this);
  }

  // ---- in

  #received(chunk: Buffer): void {
    this.#hasReceived = true;
    // A WebSocket reports so that a part of a message has arrived.
    if (chunk.length === 0) return;
    this.#host.counters.receivedBytes += chunk.length;
    this.#receivedBytes += chunk.length;
    const connection = this.#connection;
    // The last chunk of a handshake causes the work for all its bytes.
    if (this.#deferred === 0 && (connection.life !== 'opening' || this.#host.handshakes.admit(this.#receivedBytes)))
      return connection.push(chunk);
    // Such a socket is not paused, so its chunks would pile up. Its timeout ends the connection.
    if (connection.life === 'closing' || connection.life === 'closed') return;
    this.#defer(() => {
      if (this.#socketOpen) this.attempt(() => this.#connection.push(chunk));
    });
  }

  #defer(event: () => void): void {
    this.#deferred++;
    this.setPaused('handshakes', true);
    this.#host.handshakes.wait(this.#receivedBytes, () => {
      event();
      this.setPaused('handshakes', --this.#deferred > 0);
    });
  }

  setPaused(reason: PauseReason, paused: boolean): void {
    const before = this.#paused.size;
    if (paused) this.#paused.add(reason);
    else this.#paused.delete(reason);
    // While closing, the client's answer must be read, whatever else waits.
    const { life } = this.#connection;
    if (!this.#socketOpen || life === 'closing' || life === 'closed') return;
    if (before === 0 && this.#paused.size > 0) this.#socket.pause();
    else if (before > 0 && this.#paused.size === 0) this.#socket.resume();
  }

  get isRead(): boolean {
    return this.#paused.size === 0;
  }

  after(milliseconds: number, task: () => void): Timer {
    return this.#host.clock.after(milliseconds, () => this.attempt(task));
  }

  warn(details: object, message: string): void {
    this.#host.log.warn({ remoteAddress: this.remoteAddress, ...details }, message);
  }

  channelOpened(): void {
    this.#host.counters.channelsOpened++;
  }

  rest(milliseconds: number): void {
    this.setPaused('rest', true);
    this.#host.clock.after(milliseconds, () => this.setPaused('rest', false));
  }

  // ---- out

  get isStuffed(): boolean {
    const { output } = this.#connection;
    return this.#replyBytes + output.bytes - output.deliveryBytes > this.#host.options.socketBufferBytesMax;
  }

  wake(): void {
    if (this.#flushScheduled) return this.#host.flushes.hurry(this.#flushTask);
    this.#flushScheduled = true;
    this.#host.flushes.add(this.#flushTask);
  }

  #flush(): void {
    this.#flushScheduled = false;
    if (!this.#socketOpen) return;
    const { output } = this.#connection;
    this.#connection.flush();
    if (this.#compartment.hasFailed) return;
    if (output.bytes > 0) {
      if (!output.hasRoom || this.isStuffed) this.#wasFull = true;
      const replyBytes = output.bytes - output.deliveryBytes;
      this.#hasSent = true;
      this.#host.counters.sentBytes += output.bytes;
      this.#sentBytes += output.bytes;
      const drained = this.#socket.write(output.take(), output.takeWhenSent?.());
      this.#replyBytes = drained ? 0 : this.#replyBytes + replyBytes;
      // The socket reports that it has drained only after a write that returned false.
      this.#measureRoom(drained ? 0 : this.#socket.bufferedBytes);
      if (this.#sending === null && this.#socket.bufferedBytes > 0) this.#watchSending();
    }
    if (this.#connection.life !== 'closed') return;
    if (this.#connection.wasAnswered) this.#awaitClientClose();
    else this.#endSocket(this.#drainMillisecondsLeft);
  }

  #drained(): void {
    // The protocol may have stopped since the last flush, and the next flush would not see that any more.
    if (this.isStuffed) this.#wasFull = true;
    this.#replyBytes = 0;
    this.#measureRoom(this.#socket.bufferedBytes);
  }

  #measureRoom(bufferedBytes: number): void {
    const { output } = this.#connection;
    output.room = this.#host.options.socketBufferBytesMax - bufferedBytes;
    if (this.#hasEndedWriting) output.room = Math.min(0, output.room);
    if (output.room <= 0) this.#wasFull = true;
    const stuffed = this.isStuffed;
    this.setPaused('replies', stuffed);
    if (stuffed || !this.#wasFull || output.room <= 0) return;
    this.#wasFull = false;
    this.#connection.drained();
  }

  // ---- time

  pauseHandshake(): void {
    this.#cancelDeadline();
    this.#handshakeMilliseconds -= this.#host.clock.now() - this.#handshakeSince;
  }

  resumeHandshake(): void {
    this.#handshakeSince = this.#host.clock.now();
    this.#deadline = this.after(Math.max(0, this.#handshakeMilliseconds), () => this.#handshakeTimedOut());
  }

  restartHandshake(): void {
    this.#cancelDeadline();
    this.#handshakeMilliseconds = this.#host.options.handshakeMilliseconds;
    this.resumeHandshake();
  }

  #handshakeTimedOut(): void {
    if (this.#connection.handshakeTimedOut?.() === true) return;
    // A connection that has closed has logged its own reason.
    if (this.#connection.life !== 'closed')
      this.#host.log.warn(
        { remoteAddress: this.remoteAddress, life: this.#connection.stage },
        'handshake took too long',
      );
    this.destroy();
  }

  get #drainMillisecondsLeft(): number {
    return Math.max(0, this.#closingSince + (this.#connection.drainMilliseconds ?? 0) - this.#host.clock.now());
  }

  #closeWithin(milliseconds: number): void {
    this.#deadline = this.after(milliseconds, () => this.#closeTimedOut());
  }

  #closeTimedOut(): void {
    const left = Math.floor(this.#drainMillisecondsLeft);
    if (left > 0) {
      this.#closeWithin(left);
      return this.#connection.beginDrain?.();
    }
    this.#connection.answerClose();
    if (this.#connection.life !== 'closed') this.destroy();
  }

  startHeartbeats(seconds: number, { perInterval, silentMax } = usualTicks): void {
    if (seconds === 0) return;
    this.#tickMilliseconds = (seconds * 1000) / perInterval;
    this.#silentTicksMax = silentMax;
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    this.#heartbeat = this.after(this.#tickMilliseconds, () => this.#tick());
  }

  #tick(): void {
    this.#silentTicks = this.#hasReceived || this.#isUnread() ? 0 : this.#silentTicks + 1;
    this.#hasReceived = false;
    if (this.#silentTicks >= this.#silentTicksMax) {
      this.#host.log.warn(
        { remoteAddress: this.remoteAddress, user: this.#connection.user },
        'missed heartbeats from client',
      );
      this.destroy();
      return;
    }
    if (!this.#hasSent) this.#connection.output.release();
    this.#connection.heartbeat();
    this.#hasSent = false;
    this.#scheduleTick();
  }

  /** Whether the client's bytes are not being read. If that is because the client must read replies first, it has to read some between two ticks. */
  #isUnread(): boolean {
    if (!this.#paused.has('replies')) return this.#paused.size > 0;
    const before = this.#tickProgress;
    this.#tickProgress = this.#socket.progress;
    return this.#tickProgress !== before;
  }

  /** A client that reads nothing, and has no heartbeats or keeps sending, would hold its messages and waiting bytes forever. */
  #watchSending(): void {
    const { sendTimeoutMilliseconds: timeout } = this.#host.options;
    if (timeout === 0) return;
    this.#progress = this.#socket.progress;
    this.#sending = this.#host.clock.after(timeout / looksPerTimeout, () => this.#checkSending());
  }

  /** Counts checks instead of time: a node that was paused itself has not checked meanwhile. */
  #checkSending(): void {
    this.#sending = null;
    const { bufferedBytes, progress } = this.#socket;
    const isIdle = bufferedBytes > 0 && progress === this.#progress && this.#connection.mayStall !== true;
    this.#idleLooks = isIdle ? this.#idleLooks + 1 : 0;
    if (bufferedBytes === 0) return;
    const { sendTimeoutMilliseconds: usual } = this.#host.options;
    const milliseconds = Math.max(usual, this.#connection.sendTimeoutMilliseconds ?? 0);
    if (this.#idleLooks * usual < looksPerTimeout * milliseconds) return this.#watchSending();
    this.#host.log.warn(
      { remoteAddress: this.remoteAddress, milliseconds, bufferedBytes },
      'disconnected a client that stopped reading data',
    );
    this.destroy();
  }

  // ---- the end

  lifeChanged(life: ClientLife, error: BrokerError | null): void {
    const { log, counters } = this.#host;
    if (life === 'running') counters.connectionsOpened++;
    else if (this.#isOpened) counters.connectionsClosed++;
    this.#isOpened = life === 'running';
    if (error?.code === 'login-refused') counters.loginsRefused++;
    if (error?.code === 'login-refused')
      log.warn(refusedLogin(this.#connection.user, this.remoteAddress, error), 'login refused');
    else if (error !== null)
      log.info({ remoteAddress: this.remoteAddress, code: error.code, error: error.message }, 'closing connection');
    switch (life) {
      case 'running':
        this.#cancelDeadline();
        this.arrival.web?.loggedIn();
        log.debug({ remoteAddress: this.remoteAddress, user: this.#connection.user }, 'connection opened');
        return;
      case 'closing':
        this.#cancelDeadline();
        if (!this.#socketOpen) return;
        this.#closingSince = this.#host.clock.now();
        this.#closeWithin(this.#host.options.closeMilliseconds);
        if (this.#paused.size > 0) this.#socket.resume();
        return;
      case 'closed':
        // Write the waiting bytes first.
        this.wake();
        if (this.#isGone) this.#host.ended(this);
        return;
      default:
    }
  }

  #cancelDeadline(): void {
    this.#deadline?.cancel();
    this.#deadline = null;
  }

  #halfClosed(): boolean {
    const connection = this.#connection;
    this.attempt(() => {
      if (!connection.halfClosed?.(this.#socket.bufferedBytes + connection.output.bytes > 0)) return;
      this.#halfClose = this.after(connection.drainMilliseconds ?? 0, () => this.cutOff());
      this.wake();
    });
    return this.#halfClose !== null;
  }

  endWriting(): void {
    if (this.#hasEndedWriting) return;
    this.#hasEndedWriting = true;
    this.#socket.close(this.#connection.drainMilliseconds);
    this.#measureRoom(this.#socket.bufferedBytes);
  }

  /** The socket has closed, and the protocol's work goes on. */
  get isLeaving(): boolean {
    const { outlivesSocket = false, life } = this.#connection;
    return outlivesSocket && this.#isGone && life !== 'closed' && !this.#compartment.hasFailed;
  }

  #closed(error: Error | null): void {
    if (error !== null)
      this.#host.log.debug({ remoteAddress: this.remoteAddress, error: error.message }, 'socket failed');
    this.#socketOpen = false;
    this.#stopTimers();
    this.attempt(() => this.#connection.lost(null));
    this.#isGone = true;
    this.#host.ended(this);
  }

  /**
   * The side that closed the connection closes the socket: many clients report a lost connection if the socket's end comes together with the answer.
   */
  #awaitClientClose(): void {
    if (this.#isLeft) return;
    this.#isLeft = true;
    this.#stopTimers();
    this.#deadline = this.#host.clock.after(this.#host.options.closeMilliseconds, () => this.#endSocket());
  }

  #stopTimers(): void {
    this.#cancelDeadline();
    this.#heartbeat?.cancel();
    this.#sending?.cancel();
    this.#halfClose?.cancel();
  }

  #endSocket(lingerMilliseconds = 0): void {
    if (!this.#socketOpen) return;
    this.#socketOpen = false;
    this.#stopTimers();
    this.#socket.close(lingerMilliseconds);
    if (this.#halfClose !== null && lingerMilliseconds === 0) this.#socket.discard?.();
  }
}
