// Generates the frames of one connection of AMQP 1.0. The generator counts handles and deliveries as a client does, so that an odd frame meets links at work.

import { encodeValues } from '../../../node/message/amqp10/encoder.ts';
import {
  array,
  described,
  map,
  symbol,
  symbolMap,
  ubyte,
  uint,
  ulong,
  ushort,
  type Value,
} from '../../../node/message/amqp10/values.ts';
import { amqpHeader, codes, frameOf, plainLogin, saslHeader } from '../../bench/amqp10-wire.ts';
import { guest, type Login } from '../bench.ts';
import { type Dice, show } from '../dice.ts';
import { annotationsOf, anyValue, createMessage, distort, simpleValue } from './messages.ts';

export type Name = keyof typeof codes;

export interface Frame {
  readonly bytes: Buffer;
  /** What a node sends if it takes the frame; null: nothing. */
  readonly answer: Name | null;
  describe(): string;
}

/** The test declares these. */
export const queues = { quorum: 'generated', stream: 'generated-stream', dead: 'generated-dead' } as const;

const sources = [queues.quorum, ...Object.values(queues)].map((name) => `/queues/${name}`);
const targets = [...sources, '/exchanges/amq.topic/a.b', '/exchanges/amq.fanout', 'topic://a', 'queue://jms'];
const oddAddresses =
  `/queues/ /queues/% /queues/%ff /queues/%00 /queues/none /queues/a/b /exchanges/ /exchanges//a /exchanges/none bare /queue/bare
  queue://bare topic://a /topic/# /amq/queue/bare /exchange/amq.topic/a /management /queues/amq.rabbitmq.reply-to.a`.split(
    /\s+/,
  );
const requests =
  `PUT /queues/made,PUT /queues/made,GET /queues/made,DELETE /queues/made,DELETE /queues/made/messages,PUT /exchanges/made
  DELETE /exchanges/made,POST /bindings,GET /bindings?src=amq.direct&dstq=made&key=a,PUT /auth/tokens
  DELETE /bindings/src=amq.direct;dstq=made;key=a;args=`.split(/,|\n +/);
const queueArguments = ['x-queue-type', 'x-message-ttl', 'x-max-length', 'x-dead-letter-exchange', 'x-match', 'x-a'];
const sqlWords = "a p.subject h.priority = < + / % ( ) , 0 1e999 'x' '%_' ' AND NOT IN LIKE IS NULL UTC()".split(' ');
const selectorWords =
  `a JMSPriority JMSMessageID "x-a" = <> + / ( ) , 0x 09 1e999 'x' '%_' ' AND NOT IN LIKE ESCAPE BETWEEN IS NULL`.split(
    ' ',
  );
const zero = uint(0);
const wide = uint(100_000);
const partBytesMax = 30_000;

export class Generator {
  readonly #dice: Dice;
  /** The share of fields that are replaced. */
  readonly #oddness: number;
  /** The number of the first transfer and delivery. Some wrap soon. */
  readonly #first: number;
  #handles = 0;
  #deliveries = 0;
  #transfers = 0;
  /** By handle: 0 unsettled, 1 settled, 2 mixed. */
  readonly #settleModes: number[] = [];
  #senders: number[] = [];
  #receivers: number[] = [];
  #management: number | null = null;
  #coordinator: number | null = null;
  #declared = 0;
  /** The id of the open transaction. Warren's ids are the channel and a count. */
  #transaction: Buffer | null = null;

  constructor(dice: Dice, oddness: number) {
    this.#dice = dice;
    this.#oddness = oddness;
    this.#first = dice.pick([0, 2 ** 31 - 2, 2 ** 32 - 2]);
  }

  /** Logs in, opens the connection, and begins a session. */
  start({ user, password }: Login = guest): Frame[] {
    const login = plainLogin(user, password);
    const isSole = this.#dice.chance(0.3);
    const frameMax = uint(this.#dice.pick([512, 65_536, 2 ** 32 - 1]));
    return [
      { bytes: saslHeader, answer: 'saslMechanisms', describe: () => 'SASL header' },
      ...(this.#dice.chance(0.8)
        ? [this.#frame('saslInit', login, 'saslOutcome')]
        : [
            this.#frame('saslInit', login.slice(0, 1), 'saslChallenge'),
            this.#frame('saslResponse', login.slice(1), 'saslOutcome'),
          ]),
      { bytes: amqpHeader, answer: null, describe: () => 'AMQP header' },
      this.#frame(
        'open',
        [
          isSole ? `generated ${this.#dice.below(2 ** 30)}` : 'generated',
          'vhost:/',
          frameMax,
          ushort(100),
          zero,
          null,
          null,
          null,
          isSole ? symbol('sole-connection-for-container') : null,
          symbolMap({ product: 'a' }),
        ],
        'open',
      ),
      this.#begin(),
    ];
  }

  next(): Frame[] {
    const dice = this.#dice;
    const address = (usual: readonly string[]) => dice.pick(dice.chance(0.85) ? usual : oddAddresses);
    const sender = () => [this.sender(dice.chance(0.2) ? null : address(targets), dice.below(3))];
    const receiver = () => [
      this.receiver(dice.chance(0.15) ? null : address(sources), dice.below(3)),
      this.flow(5, false),
    ];
    const publish = () =>
      this.#senders.length === 0
        ? sender()
        : this.transfer(createMessage(dice, this.#oddness, address(targets)), dice.chance(0.1));
    const flow = () =>
      this.#receivers.length === 0
        ? receiver()
        : [this.flow(dice.pick([0, 1, 10, 2 ** 32 - 1]), dice.chance(0.5), uint(dice.pick([0, 1, 1000, 1000])))];
    const settle = () => (this.#receivers.length === 0 ? receiver() : [this.#disposition()]);
    const manage = () => this.#manage();
    if (dice.chance(0.02)) return [this.#frame('close', [this.#error()], 'close')];
    if (dice.chance(0.03)) return [this.#frame('end', [this.#error()], 'end'), this.#begin()];
    if (dice.chance(this.#transaction === null ? 0.08 : 0.25)) return this.#transact();
    if (dice.chance(0.08) && this.#handles > 0) return [this.#detach()];
    const subscriber = () => [this.#jmsReceiver(), this.flow(5, dice.chance(0.5))];
    return dice.pick([sender, receiver, subscriber, publish, publish, publish, flow, flow, settle, settle, manage])();
  }

  sender(address: string | null, settleMode = 0): Frame {
    this.#senders.push(this.#handles);
    return this.#attach(
      false,
      settleMode,
      described(codes.target, [address, zero, symbol('session-end'), zero, false]),
    );
  }

  /** Null: a dynamic source. */
  receiver(address: string | null, settleMode = 0): Frame {
    this.#receivers.push(this.#handles);
    const filters = address?.endsWith(queues.stream) || this.#dice.chance(this.#oddness) ? this.#filters() : null;
    const capabilities = array(address === null ? this.#dice.some(1, () => symbol('rabbitmq:volatile-queue')) : []);
    const source = [
      address,
      zero,
      symbol('link-detach'),
      zero,
      address === null,
      null,
      null,
      filters,
      null,
      null,
      capabilities,
    ];
    return this.#attach(true, settleMode, described(codes.source, source));
  }

  /** A subscription or a browser. Few names, so that links meet the subscriptions of earlier ones. */
  #jmsReceiver(): Frame {
    const dice = this.#dice;
    this.#receivers.push(this.#handles);
    const selector = dice.pick([
      "a > 0 OR JMSType LIKE '%n_'",
      'NOT JMSCorrelationID = JMSMessageID',
      dice.some(6, () => dice.pick(selectorWords)).join(' '),
    ]);
    const filters = symbolMap({
      ...(dice.chance(0.6) && { 'jms-selector': described(0x468c_0000_0004, selector) }),
      ...(dice.chance(0.1) && { 'no-local': described(0x468c_0000_0003, []) }),
    });
    const address = dice.pick(['topic://a', 'topic://>', 'queue://jms', sources[0]!]);
    const capabilities = array(dice.pick([[], ['topic'], ['shared'], ['shared', 'global']]).map(symbol));
    const fields = [
      address,
      uint(dice.pick([0, 2])),
      symbol('never'),
      zero,
      false,
      null,
      symbol('copy'),
      filters,
      null,
      null,
      capabilities,
    ];
    const source = dice.chance(0.1) ? null : described(codes.source, fields);
    return this.#attach(true, dice.below(3), source, dice.pick(['n', 'n|2', 'n|global', 'm']));
  }

  flow(credit: number, isDrain: boolean, window = wide, handle = this.#dice.pick(this.#receivers)): Frame {
    const session = [null, window, uint((this.#first + this.#transfers) >>> 0), wide];
    const isEcho = !isDrain && this.#dice.chance(0.3);
    return this.#frame(
      'flow',
      [...session, uint(handle), null, uint(credit), null, isDrain, isEcho, null],
      isDrain ? 'flow' : 'transfer',
    );
  }

  /** Returns the frames of one delivery. */
  transfer(message: Buffer, isAborted = false, handle = this.#dice.pick(this.#senders)): Frame[] {
    const id = (this.#first + this.#deliveries++) >>> 0;
    const isSettled = [false, true, this.#dice.chance(0.5)][this.#settleModes[handle]!]!;
    const answer = handle === this.#management ? 'transfer' : isSettled ? null : 'disposition';
    const frames: Frame[] = [];
    for (let at = 0, more = true; more; this.#transfers++) {
      const length = this.#dice.pick([partBytesMax, partBytesMax, this.#dice.below(50)]);
      const part = message.subarray(at, (at += length));
      more = at <= message.length;
      const head = frames.length === 0 ? [uint(id), Buffer.from(`${id}`), zero] : [null, null, null];
      const fields = [
        uint(handle),
        ...head,
        isSettled,
        more,
        null,
        this.#stateOf(null),
        false,
        isAborted && !more,
        false,
      ];
      frames.push(this.#frame('transfer', fields, more || isAborted ? null : answer, part));
    }
    return frames;
  }

  #begin(): Frame {
    this.#handles = this.#deliveries = this.#transfers = this.#declared = 0;
    this.#coordinator = this.#transaction = null;
    [this.#senders, this.#receivers, this.#management] = [[], [], null];
    return this.#frame('begin', [null, uint(this.#first), wide, wide, uint(1000)], 'begin');
  }

  #attach(isReceiver: boolean, settleMode: number, terminus: Value, name = `link-${this.#handles}`): Frame {
    this.#settleModes[this.#handles] = settleMode;
    const isPaired = name === 'pair';
    const own = described(isReceiver ? codes.target : codes.source, isPaired ? ['/management'] : []);
    const head = [name, uint(this.#handles++), isReceiver, ubyte(settleMode), ubyte(0)];
    const ranked = this.#dice.chance(10 * this.#oddness) ? { 'rabbitmq:priority': simpleValue(this.#dice, 'int') } : {};
    const properties = symbolMap(isPaired ? { paired: true } : ranked);
    const tail = [null, false, uint(this.#first), ulong(0), null, null, properties];
    return this.#frame(
      'attach',
      [...head, ...(isReceiver ? [terminus, own] : [own, terminus]), ...tail],
      isReceiver ? 'attach' : 'flow',
    );
  }

  #detach(): Frame {
    const handle = this.#dice.below(this.#handles);
    this.#senders = this.#senders.filter((other) => other !== handle);
    this.#receivers = this.#receivers.filter((other) => other !== handle);
    return this.#frame('detach', [uint(handle), this.#dice.chance(0.7), this.#error()], 'detach');
  }

  #disposition(): Frame {
    const dice = this.#dice;
    const modified = described(codes.modified, [dice.chance(0.5), dice.chance(0.5), annotationsOf(dice)]);
    const outcomes = [
      described(codes.accepted, []),
      described(codes.released, []),
      described(codes.rejected, [this.#error()]),
      modified,
      modified,
    ];
    const others = [
      null,
      described(codes.received, [zero, ulong(0)]),
      described(codes.transactionalState, [Buffer.of(1), modified]),
    ];
    const first = dice.below(4);
    const last = uint((first + dice.pick([0, 0, 1, 3, 10, 2 ** 31 - 1, -1])) >>> 0);
    return this.#frame(
      'disposition',
      [true, uint(first), last, dice.chance(0.7), this.#stateOf(dice.pick(dice.chance(0.9) ? outcomes : others))],
      null,
    );
  }

  /** Declares a transaction, or discharges the open one. */
  #transact(): Frame[] {
    const frames = this.#coordinator === null ? [this.#attach(false, 0, described(codes.coordinator, []))] : [];
    this.#coordinator ??= this.#handles - 1;
    const id = this.#transaction;
    this.#transaction = null;
    const request =
      id === null ? described(codes.declare, [null]) : described(codes.discharge, [id, this.#dice.chance(0.3)]);
    const body = described(codes.value, distort(this.#dice, request, this.#oddness));
    frames.push(...this.transfer(encodeValues([body]), false, this.#coordinator));
    if (id === null) this.#transaction = Buffer.from(`0.${++this.#declared}`);
    return frames;
  }

  #stateOf(outcome: Value): Value {
    return this.#transaction === null ? outcome : described(codes.transactionalState, [this.#transaction, outcome]);
  }

  #error(): Value {
    return this.#dice.pick([
      null,
      described(codes.error, [symbol('a:b'), this.#dice.oddText(300), annotationsOf(this.#dice)]),
    ]);
  }

  #filters(): Value {
    const dice = this.#dice;
    const all: [string, Value][] = [
      ['rabbitmq:stream-offset-spec', dice.pick(['last', '10m', simpleValue(dice, 'ulong'), simpleValue(dice)])],
      ['rabbitmq:stream-filter', dice.pick(['a', anyValue(dice)])],
      ['rabbitmq:stream-match-unfiltered', true],
      [
        'amqp:properties-filter',
        symbolMap({ [dice.pick(['subject', 'message-id', 'creation-time'])]: simpleValue(dice) }),
      ],
      ['amqp:application-properties-filter', map([['a', dice.pick(['&p:', '&s:n', simpleValue(dice)])]])],
      [
        'amqp:sql-filter',
        dice.pick(["a / 0 > b OR p.subject LIKE '%n_'", dice.some(6, () => dice.pick(sqlWords)).join(' ')]),
      ],
    ];
    const chosen = new Map([['rabbitmq:stream-offset-spec', 'first'], ...dice.some(2, () => dice.pick(all))]);
    return map(
      [...chosen].map(([name, value]) => [
        symbol(name.replace('amqp:', '')),
        { type: 'described', descriptor: symbol(name), value },
      ]),
    );
  }

  /** Sends a request to `/management`. The first one attaches the pair of links. */
  #manage(): Frame[] {
    const dice = this.#dice;
    const frames: Frame[] = [];
    if (this.#management === null) {
      this.#management = this.#handles;
      for (const code of [codes.target, codes.source])
        frames.push(this.#attach(code === codes.source, 1, described(code, ['/management']), 'pair'));
      frames.push({ ...this.flow(1000, false, wide, this.#management + 1), answer: null });
    }
    const [method, path] = dice.pick(requests).split(' ') as [string, string];
    const fields =
      method === 'POST'
        ? { source: 'amq.direct', destination_queue: 'made', binding_key: 'a' }
        : {
            durable: true,
            auto_delete: false,
            ...(path.startsWith('/queues') ? { exclusive: dice.chance(0.3) } : { type: 'topic' }),
          };
    const table = map(dice.some(1, () => [dice.pick(queueArguments), anyValue(dice)]));
    const body =
      path === '/auth/tokens'
        ? dice.bytes(8)
        : method.startsWith('P')
          ? map([...Object.entries(fields), ['arguments', table]])
          : null;
    const to = dice.chance(0.1) ? path + dice.oddText(300) : path;
    const sections = [
      described(codes.properties, [simpleValue(dice, 'id'), null, to, method, '$me']),
      described(codes.value, body),
    ];
    const request = encodeValues(sections.map((section) => distort(dice, section, 3 * this.#oddness)));
    return [...frames, ...this.transfer(request, false, this.#management)];
  }

  #frame(name: Name, usual: Value[], answer: Name | null, payload?: Buffer): Frame {
    const dice = this.#dice;
    const fields = usual.map((field) => distort(dice, field, this.#oddness));
    if (dice.chance(this.#oddness)) fields.length = dice.below(fields.length);
    const channel = dice.chance(this.#oddness) ? dice.pick([1, 101, 0xffff]) : 0;
    const describe = () => `${name}@${channel}(${fields.map(show)}) ${payload?.toString('hex', 0, 200) ?? ''}`;
    return { bytes: frameOf(codes[name], fields, payload, channel), answer, describe };
  }
}
