// Generates the frames of one STOMP connection, header by header. Most frames fit what the connection has sent before, so that subscriptions get
// messages and transactions are committed. Few topics and queues exist, so that frames meet what others have left.

import { queueArgumentRows } from '../../../node/broker/topology/queue-arguments.ts';
import type { Frame as Read, Version } from '../../../node/doors/stomp/frames.ts';
import { guest, type Login } from '../bench.ts';
import { type Dice, show } from '../dice.ts';

export type Command = NonNullable<Read['command']>;

export interface Terms {
  readonly dice: Dice;
  readonly version: Version;
  /** The share of headers with a boundary value, and of frames that do not fit the earlier ones. */
  readonly oddness: number;
  /** Frames declare at most this many queues with arguments, beside those with odd names. */
  readonly queuesMax: number;
  /** Lists of headers and of destinations are as long as the default settings allow. */
  readonly isScaled?: boolean;
  /** Default: `guest`. */
  readonly login?: Login;
}

export interface Frame {
  readonly command: Command;
  /** May contain `anyMessage`. */
  readonly bytes: Buffer;
  /** False: the node may rightly wait for further bytes, or read other frames than were meant. */
  readonly isWhole: boolean;
  /** The id of the RECEIPT that the frame must get; null: it has none, or an odd one. */
  readonly receipt: string | null;
}

/** The caller replaces this with the id of a message that it has got. */
export const anyMessage = '<message>';
/** A queue and a stream that exist before the first frame. */
export const collecting = { quorum: 'all-quorum', stream: 'all-stream' } as const;

/** How often each command is chosen. */
const weights: Readonly<Record<Command, number>> = {
  ...{ SEND: 24, SUBSCRIBE: 12, ACK: 8, NACK: 6, UNSUBSCRIBE: 6, BEGIN: 6, COMMIT: 6, ABORT: 2 },
  ...{ DISCONNECT: 1, CONNECT: 0, STOMP: 0 },
};
export const commands = Object.keys(weights) as Command[];
const weighted = commands.flatMap((command) => Array<Command>(weights[command]).fill(command));

/** Usual values by the header's name. A header without any gets only odd values. */
type Table = Readonly<Record<string, readonly string[]>>;

const flags = ['true', 'false', 'True'];
/** Most of these contradict the prefix of the destination and end the connection, so they must be rare. */
const routingTypes = ['ANYCAST', 'MULTICAST'];
const subscriptionNames = { 'activemq.subscriptionName': ['n'], 'durable-subscription-name': ['m'] };
const connectHeaders: Table = {
  host: ['/', 'localhost', '127.0.0.1', '::1'],
  'heart-beat': ['0,0', '0,1', '60000,60000', '999999999999999,999999999999999'],
  receipt: ['unanswered'],
};
const sendHeaders: Table = {
  ...{ 'content-type': ['text/plain'], 'content-encoding': ['gzip'], 'correlation-id': ['c'], type: ['t'] },
  ...{ persistent: flags, priority: ['0', '9', '255'], timestamp: ['1', 'noon'], 'app-id': ['a'] },
  ...{ 'message-id': ['m'], 'amqp-message-id': ['m'], 'user-id': [], expiration: ['0', '20', '60000'] },
  ...{ expires: ['0', '100000000000', '999999999999999'] },
  ...{ JMSXGroupID: ['g'], _AMQ_GROUP_ID: ['g'], 'amq-msg-type': ['text', 'bytes'], transformation: ['jms-byte'] },
  ...{ AMQ_SCHEDULED_DELAY: ['0', '20'], AMQ_SCHEDULED_TIME: ['1'], AMQ_SCHEDULED_REPEAT: ['0'] },
  ...{ AMQ_SCHEDULED_CRON: [''], subscription: ['s'], ack: ['a'], redelivered: flags, browser: ['end'] },
  ...{ 'x-delay': ['20'], 'x-deduplication-id': ['1', '2'], 'x-group-id': ['g'], 'x-stream-filter-value': ['f'] },
  ...{ 'x-death': ['d'], 'x-delivery-count': ['1'], CC: [], BCC: [], 'a:b\\': ['c:d\\'] },
};
const subscribeHeaders: Table = {
  ...{ 'prefetch-count': ['0', '1', '65536'], 'activemq.prefetchSize': ['2'], 'activemq.exclusive': flags },
  ...{ 'x-priority': ['-1', '5'], 'activemq.priority': ['1'] },
  ...{ browser: flags, selector: [''], 'activemq.noLocal': ['false'], 'no-local': ['false'] },
  ...{ persistent: flags, 'x-queue-name': ['named'], 'durable-subscriber-name': [] },
};
const streamHeaders: Table = {
  'x-stream-offset': ['first', 'last', 'next', '1', 'offset=7', 'timestamp=1', 'timestamp=999999999999999', '1h'],
  ...{ 'x-stream-filter': ['f', 'f,g'], 'x-stream-match-unfiltered': flags },
  'x-stream-automatic-offset-tracking': flags,
};
const argumentValues = [
  ...[0, 1, 50, 60_000, true, 'classic', 'quorum', 'stream', '7D', 'amq.topic', 'lazy', 'all'],
  ...['reject-publish', 'reject-publish-dlx', 'at-least-once'],
];
const queueHeaders: Table = {
  ...{ durable: flags, exclusive: flags, 'auto-delete': flags },
  ...Object.fromEntries(
    queueArgumentRows.map(([name, { value }]) => [
      name,
      argumentValues.filter((one) => value.check(one) === null).map(String),
    ]),
  ),
};
const allHeaders = Object.entries({
  ...{ ...connectHeaders, ...sendHeaders, ...subscribeHeaders, ...subscriptionNames, ...streamHeaders },
  ...{ ...queueHeaders, destination: ['a'], id: ['1'], transaction: ['1'], requeue: flags, 'reply-to': ['a'] },
});

const places = [
  ...['/queue/a', '/queue/a', 'b', '/queue/c%2Fd', '/queue/c/d', `/amq/queue/${collecting.quorum}`],
  ...['/topic/a', '/topic/a', '/topic/a.b', '/exchange/amq.direct/a', '/exchange/amq.fanout'],
  ...['/queue/Consumer.A.VirtualTopic.T', '/topic/VirtualTopic.T', '/queue/a,/topic/a', '/topic/a, /topic/a.b'],
];
const patterns = ['/topic/#', '/topic/>', '/topic/a.*'];
const temporaries = ['/temp-queue/t', '/temp-topic/t', 'amq.rabbitmq.reply-to'];
const prefixes = [
  ...['', '/', '/queue/', '/topic/', '/exchange/', '/exchange/amq.topic/', '/exchange/amq.headers/', '/amq/queue/'],
  ...['/reply-queue/', '/temp-queue/', '/remote-temp-queue/', '/remote-temp-topic/', '/queue/a,/queue/'],
  ...['queue://', 'topic://', 'temp-queue://', '/queues/', '/exchanges/'],
  ...['/queue/Consumer.A.VirtualTopic.', '/reply-queue/amq.rabbitmq.reply-to.', '/queue/amq.broadcast.'],
];
/** Written as they are, so they may break their line or their frame. */
const badTexts = ['\\', '\\t', 'a\\', '\\\\\\', '\r', 'a\nb', '\n', '\0', '\xff', '\xc3', '\xed\xa0\x80', 'a:b'];
const escapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', ':': '\\c', '\\': '\\\\' };
const headersMax = 950;
const destinationsMax = 16;

export class Generator {
  readonly #terms: Terms;
  readonly #dice: Dice;
  /** The queue that this connection declares with arguments. */
  readonly #own: string;
  /** Where this connection has subscribed. It mostly sends there. */
  readonly #heard: string[] = [];
  readonly #subscriptions: string[] = [];
  readonly #transactions: string[] = [];
  #isOwnDeclared = false;
  #count = 0;
  /** The headers of the present frame. */
  #headers: [name: string, value: string][] = [];

  constructor(terms: Terms) {
    this.#terms = terms;
    this.#dice = terms.dice;
    this.#own = `/queue/own-${terms.dice.below(terms.queuesMax)}`;
  }

  /** Without `command` chooses one. */
  next(command: Command = this.#choose()): Frame {
    const dice = this.#dice;
    const isConnect = command === 'CONNECT' || command === 'STOMP';
    const name = `${++this.#count}`;
    this.#headers = [];
    if (isConnect) this.#connect();
    else if (command === 'SEND') this.#send();
    else if (command === 'SUBSCRIBE') this.#subscribe(name);
    else if (command === 'UNSUBSCRIBE') this.#unsubscribe();
    else if (command === 'ACK' || command === 'NACK') this.#acknowledge();
    else if (command === 'BEGIN') this.#transactions.push(this.#add('transaction', [name]));
    else if (command !== 'DISCONNECT') this.#add('transaction', [this.#takeOne(this.#transactions)]);
    if (!isConnect && dice.chance(0.5)) this.#add('receipt', [`r${name}`]);
    const body = command === 'SEND' || this.#isOdd() ? this.#body() : Buffer.alloc(0);
    const length = `${body.length}`;
    const wrongLengths = [`${body.length - 1}`, `${body.length + 1}`, `${2 ** 24}`, `${2 ** 24 + 1}`, ` 0${length} `];
    if (body.includes(0) || dice.chance(0.3)) this.#add('content-length', [length], wrongLengths);
    this.#disorder();
    const first = (header: string) => this.#headers.find(([one]) => one === header)?.[1];
    const { head, isWhole } = this.#write(command);
    return {
      command,
      bytes: Buffer.concat([head, body, Buffer.from(dice.pick(['\0', '\0', '\0\n', '\0\r\n\n']))]),
      isWhole: isWhole && (first('content-length') ?? (body.includes(0) ? null : length)) === length,
      receipt: first('receipt') === `r${name}` ? `r${name}` : null,
    };
  }

  #choose(): Command {
    if (this.#isOdd()) return this.#dice.pick(commands);
    const command = this.#dice.pick(weighted);
    if (command === 'COMMIT' || command === 'ABORT') return this.#transactions.length > 0 ? command : 'BEGIN';
    return this.#subscriptions.length === 0 && /ACK|UNSUBSCRIBE/.test(command) ? 'SUBSCRIBE' : command;
  }

  // ---- the headers of each command

  #connect(): void {
    const { version, login = guest } = this.#terms;
    // The version stays as it is: the caller reads the answers by it.
    const accepted = this.#dice.pick([version, `1.0, ${version}`, `${version},9`]);
    if (version !== '1.0' || this.#dice.chance(0.5)) this.#headers.push(['accept-version', accepted]);
    if (this.#isOdd()) this.#headers.unshift(['accept-version', this.#oddValue()]);
    this.#add('client-id', ['one', 'two.%']);
    this.#addSome(connectHeaders, 0.4);
    if (login === guest && this.#dice.chance(0.5)) return;
    // Refused logins are delayed by seconds, so they must be rare.
    this.#add('login', [login.user], [], 0.2);
    this.#add('passcode', [login.password], [], 0.2);
  }

  #send(): void {
    const dice = this.#dice;
    if (dice.chance(0.1)) this.#declareOwn();
    else this.#addDestination(this.#heard.length > 0 && dice.chance(0.7) ? this.#heard : [...places, '/reply-queue/a']);
    this.#addSome(sendHeaders, dice.pick([0, 0.05, 0.3]));
    if (dice.chance(0.02)) this.#add('destination-type', routingTypes);
    if (dice.chance(0.15)) this.#add('reply-to', [...temporaries, '/queue/a', 'a'], prefixes);
    this.#joinTransaction();
    if (this.#terms.isScaled) for (let at = 0; at < headersMax; at++) this.#headers.push([`h${at}`, 'v'.repeat(50)]);
  }

  #subscribe(id: string): void {
    const dice = this.#dice;
    const kind = dice.pick(['plain', 'plain', 'plain', 'plain', 'own', 'durable', 'named', 'stream', 'temporary']);
    if (kind === 'own') this.#heard.push(this.#declareOwn());
    else if (kind === 'temporary') this.#heard.push(this.#addDestination(temporaries));
    else if (kind === 'stream') {
      this.#heard.push(this.#addDestination([`/amq/queue/${collecting.stream}`]));
      this.#add('prefetch-count', ['1', '10']);
      this.#addSome(streamHeaders, 0.4);
    } else {
      const usual = kind === 'plain' ? [...places, ...patterns] : ['/topic/a', '/topic/#', '/exchange/amq.direct/a'];
      this.#heard.push(this.#addDestination(usual));
      if (kind === 'durable') this.#add('durable', ['true']);
      if (kind === 'named') this.#add(...dice.pick(Object.entries(subscriptionNames)));
      if (kind !== 'plain' || dice.chance(0.05)) this.#addSome(queueHeaders, 0.02);
    }
    if (dice.chance(0.02)) this.#add('subscription-type', routingTypes);
    // The id is part of a durable queue's name, so it must be one of few.
    if (kind === 'durable') this.#subscriptions.push(this.#add('id', ['d', 'e']));
    else this.#subscriptions.push(dice.chance(0.9) ? this.#add('id', [id], temporaries) : this.#headers[0]![1]);
    if (kind === 'stream' || dice.chance(0.8))
      this.#add('ack', ['client', 'client-individual', ...(kind === 'stream' ? [] : ['auto'])]);
    this.#addSome(subscribeHeaders, dice.pick([0, 0.1]));
  }

  #unsubscribe(): void {
    const dice = this.#dice;
    this.#add(dice.chance(0.9) ? 'id' : 'destination', [this.#takeOne(this.#subscriptions)], temporaries);
    this.#addSome({ durable: flags, persistent: flags, ...subscriptionNames }, 0.1);
  }

  #acknowledge(): void {
    const [own, other] = this.#terms.version === '1.2' ? ['id', 'message-id'] : ['message-id', 'id'];
    const oddIds = [`${anyMessage}0`, `${anyMessage}${'9'.repeat(400)}`, `${anyMessage}.1`, 'session.1.1'];
    this.#add(this.#dice.chance(0.9) ? own! : other!, [anyMessage], oddIds);
    this.#addSome({ requeue: flags, subscription: ['1'] }, 0.5);
    this.#joinTransaction();
  }

  #joinTransaction(): void {
    if (this.#transactions.length > 0 && this.#dice.chance(0.6)) this.#add('transaction', this.#transactions);
  }

  #declareOwn(): string {
    const destination = this.#addDestination([this.#own]);
    if (!this.#isOwnDeclared) this.#addSome(queueHeaders, 0.07);
    this.#isOwnDeclared = true;
    return destination;
  }

  #addDestination(usual: readonly string[]): string {
    const many = (count: number) => Array.from({ length: count }, (_, at) => `/topic/${at}.#`).join(',');
    const odd = [this.#dice.pick(prefixes) + this.#dice.oddText(300), many(destinationsMax + 1), ...temporaries];
    return this.#add('destination', this.#terms.isScaled ? [many(destinationsMax)] : usual, [odd[0]!, odd[0]!, ...odd]);
  }

  // ---- values

  #isOdd(factor = 1): boolean {
    return this.#dice.chance(factor * this.#terms.oddness);
  }

  #oddValue(): string {
    const dice = this.#dice;
    if (dice.chance(0.5)) return dice.oddText(60_000);
    const number = () => dice.pick([`${dice.boundary(dice.pick([32, 64]))}`, '999999999999999', '-999999999999999']);
    return dice.pick([number(), number(), number(), `${number()},${number()}`, `offset=${number()}`, 'true', '1.5']);
  }

  /** Returns the value. `factor`: for the chance of an odd one. */
  #add(name: string, usual: readonly string[], odd: readonly string[] = [], factor = 1): string {
    const dice = this.#dice;
    const oddOne = () => (odd.length > 0 && dice.chance(0.7) ? dice.pick(odd) : this.#oddValue());
    const value = usual.length === 0 || this.#isOdd(factor) ? oddOne() : dice.pick(usual);
    this.#headers.push([name, value]);
    return value;
  }

  /** These headers are rare, so more of their values are odd. */
  #addSome(table: Table, share: number): void {
    for (const [name, usual] of Object.entries(table))
      if (this.#dice.chance(share) && (usual.length > 0 || this.#isOdd(5))) this.#add(name, usual, [], 3);
  }

  #takeOne(names: string[]): string {
    return names.splice(this.#dice.below(Math.max(1, names.length)), 1)[0] ?? 'unknown';
  }

  #body(): Buffer {
    const dice = this.#dice;
    const length = dice.chance(0.05) ? dice.pick([16_384, 70_000, 300_000]) : dice.pick([0, 1, 10, 200]);
    return length <= 200 && dice.chance(0.5) ? dice.bytes(length) : Buffer.alloc(length, 'b');
  }

  /** Leaves out a header, repeats one, or adds one of another command or with an odd name. */
  #disorder(): void {
    const dice = this.#dice;
    const headers = this.#headers;
    const somewhere = () => dice.below(headers.length + 1);
    if (this.#isOdd(0.5)) headers.splice(somewhere(), 1);
    if (this.#isOdd()) this.#add(...dice.pick(allHeaders));
    if (this.#isOdd()) this.#add(dice.oddText(300), ['v']);
    if (this.#isOdd() && headers.length > 0) headers.splice(somewhere(), 0, [dice.pick(headers)[0], this.#oddValue()]);
  }

  #write(command: Command): { head: Buffer; isWhole: boolean } {
    const dice = this.#dice;
    const isPlain = this.#terms.version === '1.0' || command === 'CONNECT';
    const write = (text: string) =>
      Buffer.from(isPlain ? text : text.replace(/[\n\r:\\]/g, (one) => escapes[one]!)).toString('latin1');
    const lines = [command, ...this.#headers.map(([name, value]) => `${write(name)}:${write(value)}`)];
    const isBad = this.#isOdd(0.5);
    if (isBad) {
      const at = dice.below(lines.length);
      const place = dice.pick([0, lines[at]!.length]);
      lines[at] = lines[at]!.slice(0, place) + dice.pick(badTexts) + lines[at]!.slice(place);
    }
    const end = dice.pick(['\n', '\n', '\n', '\r\n']);
    const isWhole = !isBad && !lines.some((line) => /[\n\0]/.test(line));
    return { head: Buffer.from(lines.join(end) + end + end, 'latin1'), isWhole };
  }
}

/** Describes a frame for a failure's message. */
export function describeFrame({ bytes }: Frame): string {
  const lines = bytes.toString('latin1').split('\n', 24);
  return lines.map((line) => show(line).slice(1, -1)).join('|');
}
