// One client of Kafka's protocol: requests in, answers out in the same order.
//
//   bytes ──► `frames.ts` ──► head: operation, version, number ──► login, or a handler of `apis.ts` ──► answer
//
// A request begins when all earlier ones are answered, as in Kafka. Only batches of a producer begin together: their order is that of their calls.
//
// State owned: the login, the broker's session, and requests without an answer.

import type { Clock, Timer } from '../../../cluster/index.ts';
import { internalError } from '../../base/bulkhead.ts';
import { BrokerError } from '../../base/errors.ts';
import { isLoopbackHost, placeOf } from '../../base/hosts.ts';
import type { BrokerApi, BrokerChannel, BrokerSession, ChannelEvents, Reply } from '../../broker/api.ts';
import type { Assembly, Sender } from '../listener/assembly.ts';
import type { ClientLife, ConnectionFacts, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import { operationsByKey, type Served } from './apis.ts';
import {
  type DoorName,
  EndConnection,
  type KafkaClient,
  type KafkaOptions,
  type KafkaService,
  type WhenSent,
} from './client.ts';
import { codeOf, ErrorCode } from './errors.ts';
import { Frames } from './frames.ts';
import type { Coordinator } from './groups/coordinator.ts';
import { lackingByKey } from './lacking.ts';
import { beginExchange, type Exchange, type Login, logInGuest, mechanismsFor } from './login.ts';
import { AnswerOutput } from './output.ts';
import { type Api, noPause } from './schemas/api.ts';
import { apiVersions, saslAuthenticate, saslHandshake } from './schemas/connecting.ts';
import { produce } from './schemas/records.ts';
import { TransactionSteps } from './transactions/steps.ts';
import { Turns } from './turns.ts';
import { announced, connecting } from './versions.ts';
import { Malformed, MessageReader } from './wire/reader.ts';
import { writeInSteps } from './wire/steps.ts';
import { MessageWriter } from './wire/writer.ts';

/** Largest request before the login, without a token. */
const greetingBytesMax = 8 * 1024;
/** Batches of one producer that are stored at the same time. */
const togetherMax = 64;
/** A Produce that waits looks again after this time, because the limits may have changed. */
const restMillisecondsMax = 1_000;

interface Head {
  readonly key: number;
  readonly version: number;
  readonly number: number;
  readonly bytes: number;
  readonly reader: MessageReader;
}

/** A request without an answer, or an answer behind such a request. */
interface Pending {
  readonly isProduce: boolean;
  readonly bytes: number;
  answer: readonly Buffer[] | null;
  readonly whenSent: (() => void)[];
}

export class KafkaConnection implements ProtocolConnection, KafkaClient, Sender {
  readonly output = new AnswerOutput();
  readonly options: KafkaOptions;
  readonly coordinator: Coordinator;
  readonly steps: TransactionSteps;
  readonly turns: Turns;
  readonly door: DoorName;
  readonly wasAnswered = false;
  life: ClientLife = 'opening';
  user = '';
  vhost = '';
  clientId = '';
  readonly #broker: BrokerApi;
  readonly #host: SocketHost;
  readonly #assembly: Assembly;
  readonly #frames = new Frames(greetingBytesMax);
  /** Bytes of unfinished requests that the assembly knows of. */
  heldBytes = 0;
  readonly #pending: Pending[] = [];
  /** The request that waits for the earlier ones. */
  #held: Buffer | null = null;
  /** The login that the client has begun; null: none. */
  #exchange: Exchange | null = null;
  #isBare = false;
  #hasToken = false;
  readonly #unique: () => string;
  readonly #unreachable: Set<string>;
  readonly #clock: Clock;
  #requestsBeforeLogin = 0;
  #isLoggingIn = false;
  #hasProduced = false;
  #hasReported = false;
  /** The first Produce waits for the limits of its user or virtual host. */
  #isResting = false;
  #giveUpLogin: () => void = () => {};
  #software: { readonly product?: string; readonly version?: string } = {};
  #session: BrokerSession | null = null;
  #channel: BrokerChannel | null = null;
  readonly #goneTasks = new Set<() => void>();

  constructor(
    { options, coordinator, assembly, unique, clock, unreachable, lateEnds }: KafkaService,
    host: SocketHost,
  ) {
    this.options = options;
    this.#frames.bytesMax += options.tokenBytesMax ?? 0;
    this.coordinator = coordinator;
    this.#assembly = assembly;
    this.#unique = unique;
    this.#clock = clock;
    this.steps = new TransactionSteps(() => this.transactions, options.transactions, lateEnds);
    this.turns = new Turns(clock);
    this.#unreachable = unreachable;
    const isOutside = host.localAddress.endsWith(`:${options.outsidePort}`);
    this.door = host.hasTls ? 'kafkas' : isOutside ? 'kafka/outside' : 'kafka';
    this.#broker = host.broker;
    this.#host = host;
  }

  get stage(): string {
    return this.#exchange === null ? this.life : 'login';
  }
  get channelCount(): number {
    return 0;
  }
  facts(): ConnectionFacts | null {
    if (this.life !== 'running') return null;
    const clientProperties = { ...this.#software, connection_name: this.clientId };
    return { protocol, user: this.user, vhost: this.vhost, clientProperties, channels: () => [] };
  }

  // ---- for the handlers

  get remoteHost(): string {
    return `/${this.#host.remoteAddress.replace(/:\d+$/, '')}`;
  }
  get dialledHost(): string {
    return placeOf(this.#host.localAddress).host;
  }
  get isLocal(): boolean {
    const remote = placeOf(this.#host.remoteAddress).host;
    return isLoopbackHost(remote) || remote === this.dialledHost;
  }
  reportUnreachable(node: number, address: string): void {
    if (this.#unreachable.has(address)) return;
    this.#unreachable.add(address);
    this.#host.warn(
      { node, address },
      'a node advertised a loopback address to a remote Kafka client, which cannot reach it: set kafka.address on that node',
    );
  }
  warnOnce(facts: Readonly<Record<string, string>>, text: string): void {
    if (!this.#hasReported) this.#host.warn(facts, text);
    this.#hasReported = true;
  }
  get transactions() {
    return this.#session!.transactions;
  }
  get topics() {
    return this.#session!.topics;
  }
  ask<T>(question: (channel: BrokerChannel, reply: Reply<T>) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      question(this.#channel!, (outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error)));
    });
  }
  wall(): number {
    return this.#clock.wall();
  }
  after(milliseconds: number, task: () => void): Timer {
    return this.#host.after(milliseconds, task);
  }
  onGone(task: () => void): () => void {
    // The request may have waited for its turn meanwhile.
    if (this.life !== 'running') task();
    this.#goneTasks.add(task);
    return () => this.#goneTasks.delete(task);
  }

  // ---- requests

  push(chunk: Buffer): void {
    this.#session?.received();
    this.#frames.add(chunk);
    this.#proceed();
  }

  /** Begins requests, as far as they need not wait. */
  #proceed(): void {
    // A client that does not read its answers gets no further ones.
    while (!this.#isWaiting && !this.#host.isStuffed && (this.life === 'opening' || this.life === 'running')) {
      const frame = this.#held ?? this.#frames.next();
      this.#held = null;
      if (frame === null) break;
      if (frame === 'too large') {
        // A client without a login may begin with many records.
        if (this.life === 'opening' && this.#exchange === null) return this.#logInGuest(() => {});
        return this.#end(`the request is larger than ${this.#frames.bytesMax} bytes`);
      }
      if (!this.#mayBegin(frame)) {
        this.#held = frame;
        break;
      }
      this.#take(frame);
    }
    this.#host.setPaused('backlog', this.#held !== null || this.#isWaiting);
    this.#countHeld();
  }

  get #isWaiting(): boolean {
    return this.#isLoggingIn || this.#isResting;
  }

  #mayBegin(frame: Buffer): boolean {
    if (this.#pending.length === 0) return true;
    if (!isProduce(frame) || this.#pending.length >= togetherMax) return false;
    const bytes = this.#pending.reduce((sum, other) => sum + other.bytes, frame.length);
    return bytes <= this.options.requestBytesMax && this.#pending.every((other) => other.isProduce);
  }

  #countHeld(): void {
    const { bytes } = this.#frames;
    const change = bytes - this.heldBytes;
    this.heldBytes = bytes;
    if (change !== 0) this.#assembly.changed(this, change);
  }
  get isRead(): boolean {
    return this.#host.isRead;
  }
  hold(isHeld: boolean): void {
    this.#host.setPaused('assembly', isHeld);
  }
  fail(error: BrokerError): void {
    this.#end(error.message);
  }

  #take(frame: Buffer): void {
    const { handshakeRequestsMax: max } = this.options;
    if (this.#session === null && ++this.#requestsBeforeLogin > max)
      return this.#end(
        `the client sent more than ${max} requests before logging in: log in first, or raise kafka.handshake.requests.max`,
      );
    if (this.#isBare && this.#session === null) return this.#takeToken(frame, null);
    this.#endIfMalformed(() => {
      const head = this.#readHead(frame);
      if (head !== null) this.#dispatch(head);
    });
  }

  #endIfMalformed(read: () => void): void {
    try {
      read();
    } catch (error) {
      if (!(error instanceof Malformed)) throw error;
      this.#end(`invalid request: ${error.message}`);
    }
  }

  /** Null: the request was answered, or has ended the connection. */
  #readHead(frame: Buffer): Head | null {
    const reader = new MessageReader(frame, 0, 0);
    const [key, version, number] = [reader.int16(), reader.int16(), reader.int32()];
    const api = connecting.find((one) => one.key === key) ?? servedOf(key)?.api;
    const isKnown = api !== undefined && version >= api.versions[0] && version <= api.versions[1];
    if (!isKnown) {
      // Newer clients begin with a version that this node lacks, and learn here which ones it has.
      if (key === apiVersions.key) this.#answerVersions(ErrorCode.unsupportedVersion, 0, number);
      else this.#end(`this node does not support version ${version} of API key ${key}`);
      return null;
    }
    const body = new MessageReader(frame, reader.at, version, this.options.requestItemsMax);
    this.clientId = body.sized(true)?.toString('utf8') ?? '';
    body.isFlexible = version >= api.flexibleSince;
    body.tags();
    return { key, version, number, bytes: frame.length, reader: body };
  }

  #dispatch(head: Head): void {
    switch (head.key) {
      case apiVersions.key: {
        const { clientSoftwareName: product, clientSoftwareVersion: version } = apiVersions.request.read(head.reader);
        if (product !== '') this.#software = { product, version };
        return this.#answerVersions(ErrorCode.none, head.version, head.number);
      }
      case saslHandshake.key:
        return this.#handshake(head);
      case saslAuthenticate.key:
        return this.#takeToken(saslAuthenticate.request.read(head.reader).authBytes, head);
      default:
        if (this.#session !== null) return this.#run(head);
        if (this.#exchange !== null) return this.#end('the client sent a request before completing the login');
        this.#logInGuest(() => this.#endIfMalformed(() => this.#run(head)));
    }
  }

  /** The session pauses after a batch beyond the limits. A new connection has had no such pause. */
  #rest(milliseconds: number, again: () => void): void {
    this.#isResting = true;
    this.after(Math.min(milliseconds, restMillisecondsMax), () => {
      this.#isResting = false;
      if (this.life !== 'running') return;
      again();
      this.#proceed();
    });
  }

  #run(head: Head): void {
    const served = servedOf(head.key)!;
    this.#begin(head, served, served.api.request.read(head.reader));
  }

  #begin(head: Head, served: Served, request: never): void {
    if (head.key === produce.key && !this.#hasProduced) {
      // A producer without acknowledgements can leave meanwhile, so its batch waits in the broker, which keeps it.
      const wait = (request as { readonly acks: number }).acks === 0 ? 0 : this.topics.waitMilliseconds;
      if (wait > 0) return this.#rest(wait, () => this.#begin(head, served, request));
      this.#hasProduced = true;
    }
    const pending: Pending = { isProduce: head.key === produce.key, bytes: head.bytes, answer: null, whenSent: [] };
    this.#pending.push(pending);
    this.#answer(head, served, request, (task) => pending.whenSent.push(task)).then(
      (answer) => this.#host.attempt(() => this.#answered(pending, answer)),
      (error: unknown) => this.#host.attempt(() => this.#failed(pending, head, served, request, error)),
    );
  }

  async #answer(head: Head, { api, handle }: Served, request: never, whenSent: WhenSent): Promise<readonly Buffer[]> {
    const value = await this.turns.run(() => handle(this as KafkaClient, request, head.version, whenSent));
    if (value === null) return [];
    const writer = beginAnswer(head, api);
    const steps = writeInSteps(api.answer, writer, value);
    if (steps.next().done !== true) await this.turns.finish(steps);
    return writer.finish();
  }

  /** The handler has thrown, or its answer cannot be written. Only this request fails, if its answer has a place for an error. */
  #failed(pending: Pending, head: Head, { api, refuse }: Served, request: never, thrown: unknown): void {
    if (thrown instanceof EndConnection) return this.#end(thrown.message);
    if (!(thrown instanceof BrokerError)) {
      this.#host.requestFailed(thrown);
      const { groupId } = request as { readonly groupId?: string };
      if (groupId !== undefined) this.coordinator.reload(this.vhost, groupId);
    }
    const error = thrown instanceof BrokerError ? thrown : internalError();
    const value = refuse(request, { errorCode: codeOf(error), errorMessage: error.detail });
    if (value === null) this.#end(`a request failed: ${error.detail}`);
    else this.#answered(pending, this.#encode(head, api, value));
  }

  #answered(pending: Pending, answer: readonly Buffer[]): void {
    pending.answer = answer;
    if (this.life === 'closed') return;
    while (this.#pending.length > 0 && this.#pending[0]!.answer !== null) {
      const first = this.#pending.shift()!;
      this.#send(first.answer!, first.whenSent);
    }
    if (this.life === 'closing' && this.#pending.length === 0) this.#setLife('closed');
    else this.#proceed();
  }

  #encode(head: Head, api: Api<never>, value: unknown): Buffer[] {
    const writer = beginAnswer(head, api);
    api.answer.write(writer, value as never);
    return writer.finish();
  }

  #send(pieces: readonly Buffer[], whenSent: Pending['whenSent'] = []): void {
    this.output.add(pieces, whenSent);
    this.#host.wake();
  }

  #reply<A>(head: Head, api: Api<never, A>, value: A): void {
    this.#send(this.#encode(head, api as Api<never>, value));
  }

  #answerVersions(errorCode: ErrorCode, version: number, number: number): void {
    const head = { key: apiVersions.key, version, number } as Head;
    const answer = { errorCode, ...announced(this.#broker, version), throttleTimeMs: noPause };
    this.#reply(head, apiVersions as Api<never, unknown>, answer);
  }

  // ---- login

  #handshake(head: Head): void {
    const { mechanism } = saslHandshake.request.read(head.reader);
    const context = { broker: this.#broker, remoteAddress: this.#host.remoteAddress, unique: this.#unique };
    const mechanisms = mechanismsFor(this.options.takesTokens === true);
    // A client whose token expires logs in again with a new one.
    const mayBegin = this.#session === null || this.#hasToken;
    const exchange = mayBegin && mechanisms.includes(mechanism) ? beginExchange(mechanism, context) : null;
    const refusal = mayBegin ? ErrorCode.unsupportedSaslMechanism : ErrorCode.illegalSaslState;
    const errorCode = exchange === null ? refusal : ErrorCode.none;
    this.#reply(head, saslHandshake as Api<never, unknown>, { errorCode, mechanisms });
    if (exchange === null)
      this.#end(`SASL mechanism ${mechanism.slice(0, 40)} is not supported: use one of ${mechanisms.join(', ')}`);
    this.#exchange = exchange;
    // Then the tokens come without heads.
    this.#isBare = head.version === 0 && this.#session === null;
  }

  /** `head`: of the request that has the token; null: it came without. */
  #takeToken(token: Buffer, head: Head | null): void {
    const exchange = this.#exchange;
    if (exchange === null) return this.#end('the client sent a SASL token without a SASL handshake');
    let lifetime = 0;
    const answer = (errorCode: ErrorCode, errorMessage: string | null, given: Buffer = nothing) => {
      if (head !== null)
        this.#reply(head, saslAuthenticate as Api<never, unknown>, {
          errorCode,
          errorMessage,
          authBytes: given,
          sessionLifetimeMs: lifetime,
        });
      else if (errorCode === ErrorCode.none) this.#send([lengthOf(given), given]);
    };
    this.#wait((done) => {
      const giveUp = exchange.take(token, (outcome) =>
        done(() => {
          const login = outcome.ok ? outcome.value.login : null;
          const error = login === null ? (outcome.ok ? null : outcome.error) : this.#enter(login);
          if (login !== null) this.#exchange = null;
          lifetime = this.#lifetimeOf(login);
          if (outcome.ok && error === null) return answer(ErrorCode.none, null, outcome.value.token);
          answer(ErrorCode.saslAuthenticationFailed, "the login was rejected: see the node's log for the reason");
          this.#end('the login was rejected', error);
        }),
      );
      if (this.#session === null) this.user = exchange.user;
      return giveUp;
    });
  }

  #logInGuest(done: () => void): void {
    this.#wait((welcome) =>
      logInGuest(this.#broker, this.#host.remoteAddress, (outcome) =>
        welcome(() => {
          const error = outcome.ok ? this.#open(outcome.value) : outcome.error;
          if (error === null) done();
          else
            this.#end(
              error.code === 'login-refused' ? 'the client sent a request without logging in' : error.detail,
              error,
            );
        }),
      ),
    );
  }

  /** Clients open connections ahead of use. An idle one stays as long as it would get in without a login, and may still log in as another user. */
  handshakeTimedOut(): boolean {
    if (this.life !== 'opening' || this.#exchange !== null) return false;
    this.#wait((done) =>
      logInGuest(this.#broker, this.#host.remoteAddress, ({ ok }) =>
        done(() =>
          ok
            ? this.#host.restartHandshake()
            : this.#end('the client did not log in within kafka.handshake.milliseconds'),
        ),
      ),
    );
    return true;
  }

  /** Begins nothing else until a login is checked. `begin` returns a function that gives up. */
  #wait(begin: (done: (then: () => void) => void) => () => void): void {
    this.#isLoggingIn = true;
    const isFirst = this.life === 'opening';
    if (isFirst) this.#host.pauseHandshake();
    this.#giveUpLogin = begin((then) => {
      this.#isLoggingIn = false;
      if (isFirst) this.#host.resumeHandshake();
      if (this.life !== 'opening' && this.life !== 'running') return;
      then();
      this.#proceed();
    });
  }

  /** Opens the session, or gives it a new token. */
  #enter(login: Login): BrokerError | null {
    if (this.#session === null) return this.#open(login);
    return login.vhost === this.vhost
      ? this.#session.renew(login.principal)
      : new BrokerError(
          'not-allowed',
          `the client is connected to vhost '${this.vhost}', but its new token specifies a different vhost`,
        );
  }

  /** Milliseconds after which the client has to log in again; 0: never. */
  #lifetimeOf(login: Login | null): number {
    const expiresAt = login?.principal.grant?.expiresAt;
    return expiresAt === undefined ? 0 : Math.max(1, expiresAt - this.#clock.wall());
  }

  #open({ principal, vhost }: Login): BrokerError | null {
    const { remoteAddress } = this.#host;
    const clientProperties = { ...this.#software, connection_name: this.clientId };
    const info = { principal, vhost, protocol, remoteAddress, clientProperties };
    const opened = this.#broker.openSession(info, {
      pause: () => this.#host.setPaused('broker', true),
      resume: () => this.#host.setPaused('broker', false),
      // Batches are refused until there is room: a client whose requests are not read would also lose its place in its group.
      blocked: () => this.#host.setPaused('broker', false),
      unblocked: () => {},
      shutdown: (error) => this.shutdown(error),
    });
    if (!opened.ok) return opened.error;
    this.user = principal.user;
    this.vhost = vhost;
    this.#hasToken = principal.grant !== undefined;
    this.#session = opened.value;
    this.#channel = opened.value.openChannel(noDeliveries);
    this.#frames.bytesMax = this.options.requestBytesMax;
    this.#setLife('running');
    return null;
  }

  // ---- the end

  /** Ends the connection, because the protocol has no other way to tell. `what` the client has sent, for the log. */
  #end(what: string, error: BrokerError | null = null): void {
    if (this.life === 'closed') return;
    if (error?.code !== 'login-refused')
      this.#host.warn({ client: this.clientId, what }, 'disconnected a Kafka client');
    this.lost(error);
  }

  /** The protocol has errors in answers only. */
  lastWords(): null {
    return null;
  }
  flush(): void {}
  heartbeat(): void {}
  drained(): void {
    this.#proceed();
  }
  answerClose(): void {
    this.lost(null);
  }
  /** Requests that have begun are answered first. */
  shutdown(error: BrokerError): void {
    if (this.life === 'running' && this.#pending.length > 0) {
      this.#setLife('closing', error);
      for (const task of [...this.#goneTasks]) task();
    } else this.lost(error);
  }
  lost(error: BrokerError | null): void {
    if (error === null) this.#takeLastBatches();
    if (this.life === 'closed') return;
    this.#giveUpLogin();
    this.#frames.clear();
    this.#countHeld();
    this.#setLife('closed', error);
    for (const task of [...this.#goneTasks]) task();
    this.#goneTasks.clear();
    this.#session?.close();
  }

  /** A producer that asks for no acknowledgement may leave as soon as it has sent its batches, while some of them still wait for their turn. */
  #takeLastBatches(): void {
    const frames: Buffer[] = [];
    let frame = this.life === 'running' ? (this.#held ?? this.#frames.next()) : null;
    for (; frame !== null && frame !== 'too large'; frame = this.#frames.next())
      if (isProduce(frame)) frames.push(frame);
    this.#held = null;
    this.#frames.clear();
    for (const one of frames) if (this.life === 'running' && !this.#isWaiting) this.#take(one);
  }

  #setLife(life: ClientLife, error: BrokerError | null = null): void {
    this.life = life;
    this.#host.lifeChanged(life, error);
  }
}

function beginAnswer({ key, version, number }: Head, api: Api<never>): MessageWriter {
  const writer = new MessageWriter(version, version >= api.flexibleSince);
  writer.int32(number);
  // The head of this answer never changes, so that every client can read it.
  if (key !== apiVersions.key) writer.tags();
  return writer;
}

const servedOf = (key: number): Served | undefined => operationsByKey.get(key) ?? lackingByKey.get(key);
const protocol = 'Kafka';
const nothing = Buffer.alloc(0);
const isProduce = (frame: Buffer): boolean => frame.length >= 2 && frame.readInt16BE(0) === produce.key;
function lengthOf({ length }: Buffer): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(length);
  return bytes;
}

/** The channel declares and deletes only. */
const noDeliveries: ChannelEvents = {
  confirmed: () => {},
  returned: () => {},
  publishFailed: () => {},
  deliver: () => {},
  canDeliver: false,
  room: 0,
  cancelled: () => {},
};
