// One Redis connection: when its commands are read, and every way to end.
//
//   read a batch of commands → the broker answers them → all replies are written → read the next batch
//
// `closing`: no further command is read. The batch gets its replies, unless it waits for an element; then the broker's session ends.
//
// PURE. State owned: the life, the size of the batch, a command that runs alone, and the writes with popped elements that have not ended.
//
// Invariant: a session ends only after its popped elements were sent, or with its socket. Otherwise they would return, and arrive all the same.

import type { Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { ListTransaction } from '../../broker/lists/api.ts';
import type { StoredMessage } from '../../message/types.ts';
import type { Sender } from '../listener/assembly.ts';
import { Backlog } from '../listener/backlog.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import type { ClientLife, ConnectionFacts, ProtocolConnection, SocketHost } from '../listener/protocol.ts';
import {
  type CallSink,
  Commands,
  changesSubscriptions,
  governsNext,
  needsLogin,
  refused,
  weightOf,
} from './commands.ts';
import { errorText, Refusal } from './errors.ts';
import { Login, type LoginOwner, noLogin, protocolName } from './login.ts';
import { CommandReader } from './reader.ts';
import { Replies, type RepliesOwner } from './replies.ts';
import type { WaitingReply } from './reply-memory.ts';
import type { Call, Client, Done, RedisService } from './service.ts';
import { Subscriptions, type SubscriptionsOwner } from './subscriptions.ts';
import { optionOf, type Words } from './words.ts';
import { ReplyWriter } from './writer.ts';

/** A connection ends after so many commands without a login. */
const namelessCommandsMax = 64;
/** What a socket gives at a time. */
const readBytesMax = 64 * 1024;
/** A command that runs alone takes as long as this many others. */
const aloneWeight = 64;

export class RedisConnection
  implements ProtocolConnection, Client, CallSink, LoginOwner, RepliesOwner, SubscriptionsOwner, Sender
{
  readonly service: RedisService;
  readonly host: SocketHost;
  readonly id: number;
  readonly about = { name: '', product: '', version: '' };
  readonly output: OutputBuffer;
  readonly writer: ReplyWriter;
  readonly login: Login;
  readonly channelCount = 0;
  readonly wasAnswered = false;
  life: ClientLife = 'opening';
  heldBytes = 0;
  isWriting = false;
  subscriptions: Subscriptions | null = null;
  #reader = new CommandReader();
  readonly #replies = new Replies(this);
  readonly #commands = new Commands(this);
  /** Set once the socket has closed while commands were left. */
  #leaving: Backlog<Sender> | null = null;
  /** The broker has not got these transactions of the batch yet. Those behind a call on streams wait in `#behind` for its reply. */
  #transactions: (ListTransaction & Pick<Call, 'steps'>)[] = [];
  #lastOfStreams: Call | null = null;
  readonly #behind = new Map<Call, ListTransaction[]>();
  #whenWritable: (() => void) | null = null;
  /** Replies with entries that are not sent. The last so many belong to no write yet. */
  readonly #waitingReplies: WaitingReply[] = [];
  #unwrittenReplies = 0;
  #batchBytes = 0;
  /** Commands and their memory since the connection last waited. */
  #turnCommands = 0;
  #turnBytes = 0;
  #namelessCommands = 0;
  /** `running`: also while the connection leaves a turn to others. */
  #alone: ((done: Done) => void) | 'running' | null = null;
  /** The batch changes subscriptions, and has no other commands: subscriptions decide what those mean, and which publishes come back. */
  #isSubscribing = false;
  #unsentWrites = 0;
  #isProceeding = false;
  #isEnding = false;
  #hasEntries = false;
  /** The client has sent QUIT after a login. */
  #hasQuit = false;
  /** The session has ended with unsent pops. Their elements return, so they should not arrive. */
  #hasReturned = false;
  /** `stopping`: the broker is ending the wait for an element. A move that was carried out meanwhile must get its reply. */
  #waits: 'allowed' | 'stopping' | 'stopped' = 'allowed';
  #isHalfClosed = false;

  constructor(service: RedisService, host: SocketHost) {
    this.service = service;
    this.host = host;
    this.id = ++service.lastId;
    this.output = Object.assign(new OutputBuffer(() => host.wake()), { takeWhenSent: () => this.#takeWhenSent() });
    this.writer = new ReplyWriter(this.output);
    this.login = new Login(this, service.options, this.#replies);
  }

  get stage(): string {
    return this.life;
  }
  get user(): string {
    return this.login.user;
  }
  get #isAlive(): boolean {
    return this.life === 'opening' || this.life === 'running';
  }

  facts(): ConnectionFacts | null {
    const { user, vhost, identity } = this.login;
    const { name, product, version } = this.about;
    if (this.life !== 'running' || identity === null) return null;
    const clientProperties = { ...(name && { connection_name: name }), ...(product && { product, version }) };
    return { protocol: protocolName, user, vhost, mechanism: identity.mechanism, clientProperties, channels: () => [] };
  }

  // ---- commands

  push(chunk: Buffer): void {
    if (!this.#isAlive) return;
    this.#reader.push(chunk);
    // The rest of the pipeline is likely to follow in this turn, and would have to wait for a batch of its own.
    const isCut = chunk.length === readBytesMax && this.login.lists !== null;
    if (!isCut || this.#reader.unreadBytes > this.service.options.backlogBytesMax) return this.#proceed();
    this.#limitReading();
    this.after(0, () => this.#proceed());
  }

  #proceed(): void {
    if (this.#isProceeding) return;
    this.#isProceeding = true;
    while (this.#isAlive && this.#replies.isEmpty && this.#step()) this.#submit();
    this.#isProceeding = false;
    // A wait must take nothing that cannot be sent.
    if (this.#isHalfClosed && this.#replies.isWaiting && this.#isIdle) {
      this.beginDrain();
      this.#close(null);
    }
    if (this.#isHalfClosed) this.host.wake();
    if (this.#isAlive) this.#limitReading();
    if (this.hasLeft && this.#replies.isEmpty && !this.#hasMoreCommands) this.#abort();
    if (this.life === 'closing' && this.#isIdle && !this.#hasUnsent) this.#endSession();
  }

  /** No reply is under way. */
  get #isIdle(): boolean {
    return this.#replies.isEmpty || (this.#waits === 'stopping' ? this.#replies.isParked : this.#replies.isWaiting);
  }

  /** Begins a command that runs alone, or reads a batch. False if there is nothing to do now. */
  #step(): boolean {
    const { pipelineCommandsMax, backlogBytesMax } = this.service.options;
    const alone = this.#alone;
    this.#batchBytes = 0;
    this.#isSubscribing = false;
    if (alone !== null) return alone !== 'running' && !this.#hasUnsent && this.#begin(alone);
    if (!this.canTake || this.#reader.unreadBytes === 0) return false;
    const hasTurn = () => this.#turnCommands < pipelineCommandsMax && this.#turnBytes < backlogBytesMax;
    if (!hasTurn()) {
      this.#turnCommands = this.#turnBytes = 0;
      return this.#begin((done) => this.after(0, () => done(null)));
    }
    while (hasTurn() && this.#alone === null && this.#isAlive) if (!this.#read()) break;
    return true;
  }

  #begin(run: (done: Done) => void): true {
    const done: Done = (error) => {
      if (error !== null) this.writer.error(error);
      if (this.#alone === 'running') this.#alone = null;
      if (this.login.pubSub === null && this.subscriptions?.size)
        this.#refuse('ERR the subscriptions were canceled because the connection logged in again or was reset');
      this.#submit();
      this.#proceed();
    };
    this.#alone = 'running';
    try {
      run(done);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      done(error.message);
    }
    return true;
  }

  /** False if no whole command has arrived. */
  #read(): boolean {
    const { commandBytesMax, loginBytesMax } = this.service.options;
    const isIn = this.login.lists !== null;
    let words: ReturnType<CommandReader['next']> = null;
    try {
      words = this.#reader.next(isIn ? commandBytesMax : loginBytesMax);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.#refuse(error.message);
    }
    if (words === null) return false;
    if (words !== 'large') this.#arrived(words, this.#reader.commandBytes);
    else if (isIn || this.#reader.commandBytes > commandBytesMax)
      this.#refuse(
        `ERR Protocol error: a command cannot be larger than ${commandBytesMax} bytes (redis.command.bytes.max)`,
      );
    else this.runAlone((done) => this.login.ensure((error) => (error === null ? done(null) : this.#refuse(error))));
    return true;
  }

  #arrived(words: Words, bytes: number): void {
    const name = optionOf(words[0]);
    const isIn = this.login.lists !== null;
    this.#turnBytes += bytes;
    this.#turnCommands += weightOf(name);
    if (name === 'POST' || name === 'HOST:')
      return this.#close('the client sent an HTTP request, possibly from a web page');
    if (!isIn && ++this.#namelessCommands > namelessCommandsMax)
      return this.#close('the client sent too many commands without logging in');
    const mustWait = changesSubscriptions(name) ? !this.#isSubscribing && !this.#replies.isEmpty : this.#isSubscribing;
    if (!mustWait && (isIn || words.length === 0 || !needsLogin(name))) return this.#take(name, words, bytes);
    this.runAlone((done) =>
      this.login.ensure((error) => {
        if (error === null) this.#take(name, words, bytes);
        // The login may succeed for the next command. And after a reply, ioredis would send only the further ones again.
        else if (error !== noLogin && governsNext(name)) return this.#close(error);
        done(error);
      }),
    );
  }

  #take(name: string, words: Words, bytes: number): void {
    const { heldBytes } = this.#commands;
    this.#isSubscribing ||= changesSubscriptions(name);
    this.#commands.take(name, words, bytes);
    this.#batchBytes += bytes + heldBytes - this.#commands.heldBytes;
  }

  add(call: Call, transaction: ListTransaction | null = call): void {
    const last = this.#lastOfStreams;
    if (call.isOfStreams) this.#lastOfStreams = call;
    else if (transaction !== null && transaction.requests.length > 0)
      (last === null ? this.#transactions : (this.#behind.get(last) ?? this.#behind.set(last, []).get(last)!)).push(
        transaction,
      );
    this.#replies.add(call);
  }

  passed(call: Call): void {
    if (call === this.#lastOfStreams) this.#lastOfStreams = null;
    this.#transactions = this.#transactions.concat(this.#behind.get(call) ?? []);
    this.#behind.delete(call);
  }

  runAlone(run: (done: Done) => void): void {
    this.#alone = run;
    this.#turnCommands += aloneWeight;
  }

  ask(calls: readonly Call[]): void {
    for (const call of calls) this.add(call);
    this.#submit();
  }

  #submit(): void {
    if (this.#transactions.length === 0) return;
    const transactions = this.#transactions.filter(({ steps }) => !steps?.error);
    this.#transactions = [];
    this.login.lists?.run(transactions);
    if (!this.#replies.isEmpty) this.#turnCommands = this.#turnBytes = 0;
  }

  /** Reads on while the client may wait for that: before it reads its replies, and to be noticed when it hangs up. */
  #limitReading(): void {
    const { backlogBytesMax, pipelineBytesMax, loginBytesMax } = this.service.options;
    const { unreadBytes, heldBytes } = this.#reader;
    const usual = this.login.lists === null ? loginBytesMax : backlogBytesMax;
    const isStuck = this.#replies.isWaiting || !this.canTake;
    this.host.setPaused('backlog', unreadBytes > (isStuck && this.login.lists !== null ? pipelineBytesMax : usual));
    this.#setHeld(heldBytes + this.#batchBytes + this.#commands.heldBytes);
  }

  #setHeld(bytes: number): void {
    const change = bytes - this.heldBytes;
    this.heldBytes = bytes;
    if (change !== 0) this.service.assembly.changed(this, change);
  }

  reset(): void {
    this.login.reset();
    for (const names of Object.values(this.subscriptions?.names ?? {})) names.clear();
    this.#commands.reset();
    [this.writer.version, this.about.name] = [2, ''];
  }

  // ---- replies

  get canTake(): boolean {
    if (this.#leaving !== null) this.output.take();
    return this.#leaving !== null || this.output.hasRoom || this.subscriptions?.leavesRoom === true;
  }

  replied({ waitMilliseconds }: Call): void {
    if (!this.isInReply) this.subscriptions?.release();
    // Redis would still wait, and drop the further commands.
    if (this.#leaving !== null && waitMilliseconds !== undefined) return this.#abort();
    this.#submit();
    if (this.#replies.isEmpty || this.#replies.isWaiting) this.#proceed();
  }

  popped(): void {
    this.login.lists?.endReply();
  }

  whenWritable(done: () => void): void {
    this.#whenWritable = done;
    this.#resumeWriting();
  }

  get hasLeft(): boolean {
    return this.#leaving !== null;
  }
  get hasHungUp(): boolean {
    return this.hasLeft || this.#isHalfClosed;
  }

  beginWriting(): ReplyWriter {
    this.isWriting = true;
    return this.writer;
  }

  writeEntries(encoded: readonly Buffer[]): void {
    if (this.#isEnding) return;
    this.#hasEntries = true;
    for (const bytes of encoded) this.writer.encoded(bytes);
    const reply = this.#leaving === null ? this.service.replyMemory.add(this, encoded) : null;
    if (reply === null) return;
    this.#waitingReplies.push(reply);
    this.#unwrittenReplies++;
  }

  breakOff(reason: string): void {
    this.#close(reason);
    this.#endSession();
  }

  cutOff(reason: string): void {
    this.breakOff(reason);
    this.host.cutOff();
  }

  setParked(isParked: boolean): void {
    this.#replies.isParked = isParked;
    if (isParked && this.#leaving !== null) this.#abort();
    else if (isParked) this.#proceed();
  }

  #resumeWriting(): void {
    if (this.#whenWritable === null || !this.canTake) return;
    this.#whenWritable();
    this.#whenWritable = null;
  }

  get #hasUnsent(): boolean {
    return this.#leaving === null && (this.#unsentWrites > 0 || this.#replies.hasPopped);
  }

  #takeWhenSent(): (() => void) | undefined {
    const [popsSent, replies] = [this.#takePopsSent(), this.#unwrittenReplies];
    if (replies === 0) return popsSent;
    this.#unwrittenReplies = 0;
    return () => {
      this.service.replyMemory.release(this.#waitingReplies.splice(0, replies));
      popsSent?.();
    };
  }

  #takePopsSent(): (() => void) | undefined {
    if (!this.#replies.hasPopped) return undefined;
    const sent = this.login.lists?.takeWhenSent();
    this.#replies.hasPopped = this.#replies.isInPop;
    this.#unsentWrites++;
    return () =>
      this.host.attempt(() => {
        this.#unsentWrites--;
        sent?.();
        if (this.#alone !== null || !this.#isAlive) this.#proceed();
      });
  }

  // ---- messages

  listen(): Subscriptions {
    return (this.subscriptions ??= new Subscriptions(this));
  }
  get isSubscriberOnly(): boolean {
    return this.subscriptions !== null && this.writer.version === 2 && this.subscriptions.size > 0;
  }
  get isListening(): boolean {
    return this.#isAlive && !this.hasHungUp;
  }
  get mayStall(): boolean {
    return this.isListening && !this.#hasUnsent && this.#replies.isEmpty && this.subscriptions?.mayStall === true;
  }
  get isInReply(): boolean {
    return this.isWriting || this.#replies.isInReply;
  }
  broadcast(message: StoredMessage, keys: readonly string[]): boolean {
    return this.subscriptions!.broadcast(message, keys);
  }

  // ---- from the listener and the broker

  loginChanged(error: BrokerError | null): void {
    if (error !== null && this.life === 'opening') this.host.lifeChanged('opening', error);
    else if (error !== null) this.host.warn({ user: this.user, reason: error.detail }, 'login refused');
    else {
      this.#namelessCommands = 0;
      this.#commands.sessionChanged();
      this.#waits = 'allowed';
      if (this.hasLeft) this.login.lists!.leave();
      else if (this.#isHalfClosed) this.#stopWaits();
      if (this.life === 'opening') this.#setLife('running');
    }
  }

  /** A client that needs no login may be silent for as long as it likes. */
  handshakeTimedOut(): boolean {
    if (this.#alone !== null) return false;
    this.host.restartHandshake();
    return this.#begin((done) =>
      this.login.ensure((error) => (error === null ? done(null) : this.#close('the client did not log in'))),
    );
  }

  flush(): void {
    this.subscriptions?.measure();
    if (this.#isAlive && !this.output.hasRoom) this.#limitReading();
    if (this.#isHalfClosed) this.#flushHalfClosed();
  }
  heartbeat(): void {}
  drained(): void {
    this.subscriptions?.measure();
    this.login.lists?.resume();
    this.#resumeWriting();
    this.#proceed();
  }
  /** A client whose commands wait is not slow to send. */
  get isRead(): boolean {
    return this.host.isRead && (this.#replies.isEmpty || this.#replies.isWaiting);
  }
  hold(isHeld: boolean): void {
    this.host.setPaused('assembly', isHeld);
  }
  after(milliseconds: number, task: () => void): Timer {
    return this.host.after(milliseconds, task);
  }

  /** The broker holds back pushes and publishes itself, and refuses them during an alarm. Pops go on. */
  pause(): void {}
  resume(): void {}
  blocked(): void {}
  unblocked(): void {}

  // ---- the end

  get #isWorker(): boolean {
    return this.#hasEntries || this.#replies.hasTaken || this.#isHalfClosed;
  }
  get sendTimeoutMilliseconds(): number {
    const { options, assembly } = this.service;
    // A client that reads only after it has written its pipeline cannot finish one that is too long.
    const holdsTooMuch = this.#reader.unreadBytes > options.pipelineBytesMax || assembly.isInTheWay(this);
    return this.#isWorker && !holdsTooMuch ? options.workerTimeoutMilliseconds : 0;
  }
  get outlivesSocket(): boolean {
    return this.#replies.hasTaken || this.hasLeft;
  }
  get drainMilliseconds(): number {
    return (this.#isWorker || this.#hasQuit) && !this.#hasReturned ? this.service.options.drainMilliseconds : 0;
  }

  beginDrain(): void {
    this.login.refuseRequests(new BrokerError('connection-forced', 'the connection is closing: reconnect'));
  }

  get #hasMoreCommands(): boolean {
    return this.#isAlive && (this.#reader.unreadBytes > 0 || this.#alone !== null);
  }

  halfClosed(isSending: boolean): boolean {
    // Commands that have not begun may be moves.
    if (!this.#replies.isTaking && !(this.#isWorker && (isSending || this.#hasMoreCommands))) return false;
    this.#isHalfClosed = true;
    // Further commands may need its place, for a SELECT.
    if (!this.#hasMoreCommands) this.login.stopCounting();
    this.login.lists?.cutReply();
    this.#stopWaits();
    this.#proceed();
    return true;
  }

  /** A client that may have gone gets the replies that it cannot ask for again, but no popped element: that would be final. */
  #flushHalfClosed(): void {
    if (this.#replies.hasPopped) return this.host.endWriting();
    if (this.#hasMoreCommands || (this.#replies.isTaking && !this.#isIdle)) return;
    if (this.output.bytes > 0) this.host.wake();
    else this.host.endWriting();
  }

  #stopWaits(): void {
    if (this.#waits !== 'allowed' || this.login.lists === null) return;
    this.#waits = 'stopping';
    this.login.lists.stopWaiting(() => {
      this.#waits = 'stopped';
      this.#proceed();
    });
  }

  quit(): void {
    this.#hasQuit = this.life === 'running';
    this.#close(null);
  }

  shutdown(error: BrokerError): void {
    if (!this.login.session?.isOpen) return this.#abort(error);
    if (!this.#isAlive) return;
    this.#stopWaits();
    this.#close(null, error);
  }

  accessChanged(): void {
    if (!this.login.hasDatabaseMoved) return;
    this.shutdown(
      new BrokerError('connection-forced', `database ${this.login.database} now maps to a different vhost: reconnect`),
    );
  }

  fail(error: BrokerError): void {
    this.#refuse(errorText(error));
  }

  /** The last reply. */
  #refuse(text: string): void {
    if (this.#isAlive) this.add(refused(text));
    this.#close(text);
  }

  /** A reply may be half written, and would take these bytes for its own. */
  lastWords(): null {
    return null;
  }

  lost(error: BrokerError | null): void {
    this.subscriptions?.close();
    this.service.replyMemory.release(this.#waitingReplies.splice(0));
    if (this.#leaving !== null && error === null) return;
    const hasWork = this.#hasMoreCommands || this.#replies.hasChanges;
    if (error !== null || !this.#isAlive || this.#replies.isWaiting || !hasWork) return this.#abort();
    this.#leaving = new Backlog(this.service, this.host);
    this.#leaving.add(this);
    this.#leaving.leave('redis.assembly.bytes.max', (why) =>
      this.#abort(new BrokerError('resource-error', `dropped the last commands that the client sent, because ${why}`)),
    );
    this.login.lists?.leave();
    this.#resumeWriting();
    this.#proceed();
  }

  /** The last replies take too long. */
  answerClose(): void {
    this.#abort();
    this.#setLife('closed');
  }

  #abort(error: BrokerError | null = null): void {
    this.#close(null, error);
    this.#endSession();
  }

  /** `fault`: of the client, for the log. */
  #close(fault: string | null, error: BrokerError | null = null): void {
    if (!this.#isAlive) return;
    if (fault !== null) this.host.warn({ user: this.user, reason: fault }, 'disconnected a Redis client');
    this.#setLife('closing', error);
    this.login.giveUp();
    this.#reader = new CommandReader();
    this.#commands.reset();
    this.#setHeld(0);
    this.#proceed();
  }

  #endSession(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#hasReturned = this.#hasUnsent;
    this.#leaving?.close();
    this.login.end(() => this.#setLife('closed'));
  }

  #setLife(life: ClientLife, error: BrokerError | null = null): void {
    if (this.life === life) return;
    this.life = life;
    this.host.lifeChanged(life, error);
  }
}
