// One STOMP connection: its CONNECT, the order of its frames, and every way to end.
//
//   connect → opening → running → closing → closed
//
// Frames are carried out one after the other. Later ones wait in the backlog while a frame asks the broker, but no frame waits for the confirm of a
// SEND, except COMMIT and DISCONNECT. `closing`: the receipts of earlier frames are sent, then the ERROR, and then the broker's session ends.
//
// PURE. State owned: the stage, the backlog, the present frame, and the settlements that were not passed on yet.

import type { Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type {
  BrokerChannel,
  BrokerSession,
  HeldSettlement,
  Principal,
  PublishRequest,
  Reply,
  SessionEvents,
} from '../../broker/api.ts';
import type { BrokerSubscriber } from '../../broker/subscriptions/api.ts';
import { readKey } from '../../message/stored.ts';
import type { Sender } from '../listener/assembly.ts';
import { Backlog } from '../listener/backlog.ts';
import type { ClientLife, ConnectionFacts, Output, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import { Deliveries } from './deliveries.ts';
import { type Frame, FrameReader, malformed, versions } from './frames.ts';
import { credentialsOf, type Heartbeats, heartbeatsOf, ticksOf, versionOf, vhostOf } from './handshake.ts';
import { required, shortIn } from './headers.ts';
import { Receipts } from './receipts.ts';
import { noQueue, Sending } from './sending.ts';
import type { Client, StompService } from './service.ts';
import { Subscriptions } from './subscriptions.ts';
import { type Transaction, Transactions } from './transactions.ts';
import { FrameWriter, frameText, headerLine } from './writer.ts';

type Stage = 'connect' | 'opening' | 'running' | 'closing' | 'closed';

interface Login {
  readonly vhost: string;
  readonly mechanism: string;
  readonly heartbeats: Heartbeats;
}

/** stomp-php chooses its dialect by the word RabbitMQ in this header. */
const serverName = 'Warren (compatible with RabbitMQ)';
/** Publishes without a confirm, and their receipts, fill this many backlogs. */
const backlogsUnconfirmed = 16;
/** Frames and headers after which the socket is not read until the next turn: some milliseconds, and a turn can bring megabytes. */
const linesPerTurnMax = 8_192;
/** A smaller body is copied for the backlog, because it would keep its whole chunk in memory. */
const copiedBytesMax = 16 * 1024;

export class StompConnection implements ProtocolConnection, SessionEvents, Sender, Client {
  readonly service: StompService;
  readonly writer: FrameWriter;
  readonly wasAnswered = false;
  stage: Stage = 'connect';
  user = '';
  sessionId = '';
  clientId = '';
  /** Set by the login. */
  subscriber!: BrokerSubscriber;
  heldBytes = 0;
  readonly #host: SocketHost;
  readonly #reader: FrameReader;
  readonly #backlog: Backlog<Frame>;
  readonly #receipts: Receipts;
  readonly #deliveries: Deliveries;
  readonly #subscriptions: Subscriptions;
  #sending: Sending | null = null;
  #transactions: Transactions | null = null;
  #login: Login | null = null;
  #forgetLogin: (() => void) | null = null;
  #session: BrokerSession | null = null;
  #channel: BrokerChannel | null = null;
  /** The parts of the present frame that are not done; 0: there is no such frame. */
  #steps = 0;
  /** The present frame's header `receipt`, and the last tag before that frame. */
  #receipt: string | undefined;
  #tagBefore = 0;
  #settlements: HeldSettlement[] = [];
  /** Frames and headers since the last rest. */
  #lines = 0;
  #isPaused = false;
  #isProceeding = false;
  /** The DISCONNECT waits for the confirms. */
  #isDisconnecting = false;
  /** The last frame. `isLast`: it follows the end of the broker's session. */
  #goodbye: { readonly text: string; readonly isLast: boolean } | null = null;
  #isEnding = false;
  #ticksPerBeat = Number.POSITIVE_INFINITY;
  #ticks = 0;

  constructor(service: StompService, host: SocketHost) {
    this.service = service;
    this.#host = host;
    this.writer = new FrameWriter(host);
    this.#reader = new FrameReader(service.options, (frame) => this.#arrived(frame));
    this.#backlog = new Backlog(service, host);
    this.#receipts = new Receipts((id) => this.writer.text(this.#receiptText(id)));
    this.#deliveries = new Deliveries(this);
    this.#subscriptions = new Subscriptions(this, this.#deliveries);
  }

  get output(): Output {
    return this.writer.output;
  }
  get life(): ClientLife {
    return this.stage === 'connect' ? 'opening' : this.stage;
  }
  get #isAlive(): boolean {
    return this.stage !== 'closing' && this.stage !== 'closed';
  }
  get channelCount(): number {
    return Number(this.#channel !== null);
  }
  get #protocol(): string {
    return `STOMP ${this.writer.version}`;
  }
  get #clientProperties(): { client_id?: string } {
    return this.clientId === '' ? {} : { client_id: this.clientId };
  }

  facts(): ConnectionFacts | null {
    if (this.stage !== 'running') return null;
    const { vhost, mechanism, heartbeats } = this.#login!;
    const channel = () => ({
      ...{ number: 1, hasConfirms: true, prefetch: this.service.options.prefetch, channelPrefetch: 0 },
      ...{ unconfirmed: this.#receipts.unconfirmed, ...this.#deliveries.facts, ...this.#open.counts },
    });
    return {
      ...{ protocol: this.#protocol, user: this.user, vhost, mechanism, clientProperties: this.#clientProperties },
      ...{
        heartbeatSeconds: Math.ceil(heartbeats.in / 1000),
        ...(this.clientId !== '' && { clientName: this.clientId }),
      },
      channels: () => (this.#channel === null ? [] : [channel()]),
    };
  }

  get channel(): BrokerChannel {
    if (this.#channel !== null) return this.#channel;
    const deliveries = this.#deliveries;
    this.#host.channelOpened();
    this.#channel = this.#session!.openChannel({
      acceptsEnd: true,
      takesForeign: 'from queues',
      confirmed: (first, last, ok) => {
        if (ok) return this.#confirmed(first, last);
        const text = 'a message may not have been stored, because a queue has no quorum';
        this.#failAt(first, new BrokerError('unavailable', text));
      },
      full: (tag) => this.#failAt(tag, new BrokerError('limit-reached', 'a queue is full and rejected a message')),
      returned: (message, tag, wasRouted) => {
        // A queue that is deleted at this moment would have taken the message with it.
        if (!wasRouted) this.#failAt(tag, noQueue(readKey(message).routingKey));
      },
      publishFailed: (error, tag) => this.#failAt(tag, error),
      deliver: (consumer, ordinal, message, redelivered, counts) =>
        deliveries.deliver(consumer, ordinal, message, redelivered, counts),
      get canDeliver() {
        return deliveries.canDeliver;
      },
      room: Number.POSITIVE_INFINITY,
      cancelled: (consumer, reason) => deliveries.cancelled(consumer, reason),
    });
    // A limit of channels has ended the connection.
    if (!this.#isAlive) throw new BrokerError('not-allowed', 'the connection is closed');
    return this.#channel;
  }

  get #open(): Transactions {
    return (this.#transactions ??= new Transactions(this.service.options.transactionsBytesMax));
  }

  // ---- the order of frames

  push(chunk: Buffer): void {
    if (this.stage === 'running') this.#session!.received();
    this.#isProceeding = true;
    this.#backlog.parse(chunk, this.#reader);
    this.#isProceeding = false;
    this.#proceed();
    // A client that has not logged in must not fill the memory with one large frame.
    this.#backlog.pauseIfFull(this.stage === 'opening' ? this.heldBytes : 0);
    if (this.#lines < linesPerTurnMax) return;
    this.#lines = 0;
    this.#host.rest(0);
  }

  #arrived(frame: Frame): void {
    this.#lines += 1 + frame.headers.size;
    if (this.#backlog.isEmpty && !this.#mustWait(frame)) return this.#take(frame);
    if (frame.body.length < copiedBytesMax) frame.body = Buffer.from(frame.body);
    this.#backlog.add(frame);
  }

  #mustWait({ command }: Frame): boolean {
    if (this.#steps > 0 || !this.#isAlive) return true;
    if (this.#receipts.heldBytes > backlogsUnconfirmed * this.service.options.backlogBytesMax) return true;
    if (command === 'SEND') return this.#isPaused;
    // Another shard may relay the messages of a transaction, which would then overtake an earlier SEND.
    if (command === 'COMMIT') return this.#isPaused || this.#receipts.unconfirmed > 0;
    // A browser's messages are replies.
    return command === 'SUBSCRIBE' && this.#host.isStuffed && !this.#backlog.isLeaving;
  }

  #proceed(): void {
    if (this.#isProceeding || !this.#isAlive) return;
    const backlog = this.#backlog;
    this.#isProceeding = true;
    while (!backlog.isEmpty && !this.#mustWait(backlog.first!)) this.#take(backlog.take());
    this.#isProceeding = false;
    if (!this.#isAlive) return;
    this.#passSettlements();
    this.#adjustPrefetches();
    this.#countHeld();
    if (this.stage === 'running') backlog.resumeIfRoom();
    if (backlog.isLeaving && !this.#hasWork) this.#close(null);
  }

  get #hasWork(): boolean {
    return !this.#backlog.isEmpty || (this.#steps > 0 && !this.#isDisconnecting);
  }

  #countHeld(): void {
    const change = this.#reader.heldBytes + (this.#transactions?.heldBytes ?? 0) - this.heldBytes;
    this.heldBytes += change;
    if (change !== 0) this.service.assembly.changed(this, change);
  }

  #take(frame: Frame): void {
    this.#receipt = frame.headers.get('receipt');
    this.#tagBefore = this.#receipts.last;
    this.#steps = 1;
    this.#step(() => this.#dispatch(frame));
  }

  ask<T>(then?: (value: T) => void, ifMissing?: () => void): Reply<T> {
    this.#steps++;
    return (outcome) => {
      // A frame that is answered at once can take milliseconds, and a chunk has many: other clients need their turns between them.
      if (this.#isProceeding) this.rest();
      this.#step(() => {
        if (outcome.ok) then?.(outcome.value);
        else if (outcome.error.code === 'not-found' && ifMissing !== undefined) ifMissing();
        else throw outcome.error;
      });
      this.#proceed();
    };
  }

  rest(then?: () => void, milliseconds = 0): void {
    const goOn = this.ask(then);
    this.after(milliseconds, () => goOn({ ok: true, value: undefined }));
  }

  #step(work: () => void): void {
    if (!this.#isAlive) return;
    try {
      work();
    } catch (error) {
      if (!(error instanceof BrokerError) || error.code === 'internal-error') throw error;
      return this.#failAt(0, error);
    }
    if (--this.#steps === 0 && this.#receipt !== undefined && this.#isAlive)
      this.#receipts.add(this.#receipt, this.#tagBefore);
  }

  #dispatch(frame: Frame): void {
    const { command, problem } = frame;
    if (problem !== null) throw problem;
    const isConnect = command === 'CONNECT' || command === 'STOMP';
    if (isConnect !== (this.stage === 'connect'))
      throw malformed(
        isConnect ? `the client sent ${command} a second time` : `the first frame must be CONNECT, not ${command}`,
      );
    if (command === 'ACK' || command === 'NACK') return this.#acknowledge(frame);
    this.#passSettlements();
    switch (command) {
      case 'SEND':
        return this.#send(frame);
      case 'SUBSCRIBE':
        return this.#subscriptions.subscribe(frame);
      case 'UNSUBSCRIBE':
        return this.#subscriptions.unsubscribe(frame);
      case 'BEGIN':
        return this.#open.begin(required(frame, 'transaction'));
      case 'COMMIT':
        return this.#commit(required(frame, 'transaction'));
      case 'ABORT':
        return void this.#open.end(required(frame, 'transaction'));
      case 'DISCONNECT':
        return this.#disconnect();
      default:
        return this.#connect(frame);
    }
  }

  // ---- CONNECT

  #connect({ headers }: Frame): void {
    const { options } = this.service;
    const { broker, certificate, remoteAddress } = this.#host;
    // CONNECTED is the answer.
    this.#receipt = undefined;
    const version = versionOf(headers);
    this.#reader.version = this.writer.version = version;
    if (version === '1.0') for (const [name, value] of headers) headers.set(name, value.trim());
    const heartbeats = heartbeatsOf(headers, options);
    this.clientId = shortIn(headers, 'client-id') ?? '';
    shortIn(headers, 'host');
    const { user, password, mechanism } = credentialsOf(headers, certificate, options);
    const login = { vhost: vhostOf(headers, options), mechanism, heartbeats };
    [this.user, this.#login, this.stage] = [user, login, 'opening'];
    // From here on the client waits for this node, whose operations have their own deadlines.
    this.#host.pauseHandshake();
    this.#forgetLogin = broker.login(
      user,
      password,
      remoteAddress,
      this.ask((principal) => this.#run(principal, login)),
    );
  }

  #run(principal: Principal, { vhost, heartbeats }: Login): void {
    const { broker, remoteAddress } = this.#host;
    this.#backlog.parseRest(this.#reader);
    this.user = principal.user;
    const info = {
      principal,
      vhost,
      protocol: this.#protocol,
      remoteAddress,
      clientProperties: this.#clientProperties,
    };
    const session = broker.openSession(info, this);
    if (!session.ok) {
      const { code, detail } = session.error;
      const hint =
        ". The 'host' header selects the virtual host. To use the default virtual host instead, add the header's value to stomp.vhost.aliases";
      throw code === 'not-allowed' && vhost !== this.service.options.vhost
        ? new BrokerError(code, detail + hint)
        : session.error;
    }
    this.#session = session.value;
    this.#session.received();
    const subscriber = session.value.openSubscriber(this.#deliveries);
    if (!subscriber.ok) throw subscriber.error;
    this.subscriber = subscriber.value;
    this.sessionId = `session-${this.service.newName()}`;
    const lines = `version:${this.writer.version}\nsession:${this.sessionId}\nserver:${serverName}\nheart-beat:${heartbeats.out},${heartbeats.in}\n`;
    this.writer.text(frameText('CONNECTED', lines));
    this.#setStage('running', null);
    if (this.#backlog.isLeaving || heartbeats.in + heartbeats.out === 0) return;
    const { milliseconds, perBeat, silentMax } = ticksOf(heartbeats);
    this.#ticksPerBeat = perBeat;
    this.#host.startHeartbeats(milliseconds / 1000, { perInterval: 1, silentMax });
  }

  // ---- messages

  #transactionOf({ headers }: Frame): Transaction | null {
    const name = headers.get('transaction');
    return name === undefined ? null : this.#open.named(name);
  }

  #send(frame: Frame): void {
    const transaction = this.#transactionOf(frame);
    this.#sending ??= new Sending(this, this.#subscriptions);
    this.#sending.send(
      frame,
      transaction === null ? this.#publish : (request) => this.#open.publish(transaction, request),
    );
  }

  readonly #publish = (request: PublishRequest): void => {
    const tag = this.#receipts.nextTag();
    const result = this.channel.publish(request, tag);
    if (result === 'routed') return;
    if (result !== 'unroutable') throw result;
    if (request.publication.mandatory) throw noQueue(request.publication.routingKey);
    this.#receipts.confirmed(tag, tag);
  };

  #confirmed(first: number, last: number): void {
    this.#receipts.confirmed(first, last);
    if (!this.#isAlive || this.#isDisconnecting) this.#endIfDone();
    else if (!this.#backlog.isEmpty) this.#proceed();
  }

  #acknowledge(frame: Frame): void {
    const transaction = this.#transactionOf(frame);
    const acknowledgement = this.#deliveries.read(frame);
    if (acknowledgement === null) return;
    if (transaction !== null) return this.#open.acknowledge(transaction, acknowledgement);
    if (this.#receipt === undefined) return this.#deliveries.take(acknowledgement, this.#settlements);
    this.#passSettlements();
    const settlements: HeldSettlement[] = [];
    this.#deliveries.take(acknowledgement, settlements);
    const tag = this.#receipts.nextTag();
    this.channel.commit([], settlements, (outcome) =>
      outcome.ok ? this.#confirmed(tag, tag) : this.#failAt(tag, outcome.error),
    );
  }

  #passSettlements(): void {
    if (this.#settlements.length === 0) return;
    for (const { settlement, consumer, first, count } of this.#settlements.splice(0))
      this.channel.settle(settlement, consumer, first, count);
  }

  /** Runs once for all frames of a chunk, because each change is a command for the queue's shard. */
  #adjustPrefetches(): void {
    if (this.#transactions === null) return;
    for (const subscription of this.#transactions.takeChanged()) this.#deliveries.adjustPrefetch(subscription);
  }

  #commit(name: string): void {
    const { publishes, acknowledgements } = this.#open.end(name);
    // The prefetch must fall before the commit settles the messages, or the queue would send too many.
    this.#adjustPrefetches();
    for (const { publication } of publishes)
      if (publication.mandatory && !this.subscriber.hasQueue(publication.routingKey))
        throw new BrokerError('not-found', `nothing was committed: no queue '${publication.routingKey}'`);
    if (
      acknowledgements.some(({ subscription, tag }) => !subscription.hasLostQueues && !subscription.unsettled!.has(tag))
    ) {
      const text =
        'nothing was committed: a message in the transaction already had an ACK or NACK outside the transaction';
      throw new BrokerError('precondition-failed', text);
    }
    const settlements: HeldSettlement[] = [];
    for (const acknowledgement of acknowledgements) this.#deliveries.take(acknowledgement, settlements);
    if (publishes.length + settlements.length > 0) this.channel.commit(publishes, settlements, this.ask());
  }

  #receiptText(id: string): string {
    return frameText('RECEIPT', this.writer.line('receipt-id', id));
  }

  // ---- from the listener and the broker

  flush(): void {}
  heartbeat(): void {
    if (this.stage === 'running' && ++this.#ticks % this.#ticksPerBeat === 0) this.writer.text('\n');
  }
  drained(): void {
    this.#deliveries.drained();
    if (this.stage === 'running') this.#channel?.deliveriesResumed();
    this.#proceed();
  }
  /** An ACK may be in the backlog. */
  get isRead(): boolean {
    return this.#host.isRead && this.#backlog.isEmpty;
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
    this.#proceed();
  }
  /** STOMP cannot tell its clients of an alarm. */
  blocked(): void {}
  unblocked(): void {}

  // ---- the end

  /** The frame stays the present one: no other follows it. */
  #disconnect(): void {
    this.#steps++;
    this.#isDisconnecting = this.#deliveries.isStopped = true;
    this.#reader.stop();
    if (this.#receipt !== undefined) this.#goodbye = { text: this.#receiptText(this.#receipt), isLast: true };
    this.#endIfDone();
  }

  shutdown(error: BrokerError): void {
    this.fail(error);
  }

  fail(error: BrokerError): void {
    if (this.#isAlive) this.#failAt(this.#receipts.last + 1, error);
  }

  /** `tag`: that of the publish or settlement that has failed; 0: the present frame has. Of several failures the ERROR tells the earliest. */
  #failAt(tag: number, error: BrokerError): void {
    if (this.#isEnding || !this.#receipts.fail(tag === 0 ? this.#tagBefore + 1 : tag)) return;
    const isPresent = tag === 0 || (this.#steps > 0 && tag > this.#tagBefore && tag <= this.#receipts.last);
    this.#goodbye = {
      text: this.#errorText(error, isPresent ? this.#receipt : this.#receipts.idOf(tag)),
      isLast: false,
    };
    this.#close(error);
  }

  #errorText(error: BrokerError, receipt?: string): string {
    // The reason of a refused login is for the log.
    const text =
      error.code === 'login-refused'
        ? "the login was rejected: check the login and passcode headers, or see the node's log"
        : error.detail;
    const known = this.#reader.version === null ? `version:${versions.toReversed()}\n` : '';
    // Before CONNECTED a client knows no version, and so no escapes.
    const message = headerLine('message', text, this.sessionId === '' ? '1.0' : this.writer.version);
    const lines = message + (receipt === undefined ? '' : this.writer.line('receipt-id', receipt));
    return frameText('ERROR', lines + known, `${text}\n`);
  }

  lastWords(error: BrokerError): Buffer {
    return Buffer.from(this.#errorText(error));
  }

  lost(error: BrokerError | null): void {
    if (this.#backlog.isLeaving && error === null) return;
    if (error !== null || !this.#isAlive || !this.#hasWork) {
      this.#close(error);
      return this.#endSession();
    }
    this.#deliveries.close();
    if (!this.#backlog.hasUnparsed) this.#reader.stop();
    this.#backlog.leave('stomp.assembly.bytes.max', (why) =>
      this.lost(new BrokerError('resource-error', `dropped the last frames that the client sent, because ${why}`)),
    );
    this.#proceed();
  }

  /** The confirms take too long. A DISCONNECT has had all of them. */
  answerClose(): void {
    this.#endSession();
    this.#finish();
  }

  #close(error: BrokerError | null): void {
    if (this.#isAlive) {
      const isUsual = error?.code === 'login-refused' || error?.code === 'connection-forced';
      if (error !== null && !isUsual)
        this.#host.warn({ user: this.user, reason: error.detail }, 'disconnected a STOMP client');
      this.#setStage('closing', isUsual ? error : null);
      this.#forgetLogin?.();
      this.#backlog.close();
      this.#deliveries.close();
      this.#reader.stop();
      this.#transactions = null;
      this.#countHeld();
      if (this.#session?.isOpen) this.#passSettlements();
    }
    // An alarm may last for days.
    const session = this.#session;
    if (this.#receipts.isDone || this.#backlog.isLeaving || !session?.isOpen || session.isStoppedByAlarm)
      this.#endSession();
  }

  #endIfDone(): void {
    if (this.#receipts.isDone) this.#close(null);
  }

  #endSession(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#receipts.fail(0);
    if (this.#goodbye?.isLast === false) this.writer.text(this.#goodbye.text);
    if (this.#session === null) this.#finish();
    else this.#session.close(() => this.#finish());
  }

  #finish(): void {
    if (this.stage === 'closed') return;
    if (this.#goodbye?.isLast === true) this.writer.text(this.#goodbye.text);
    this.#setStage('closed', null);
  }

  #setStage(stage: Stage, error: BrokerError | null): void {
    this.stage = stage;
    this.#host.lifeChanged(this.life, error);
  }
}
