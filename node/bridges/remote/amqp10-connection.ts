// One connection to another broker by AMQP 1.0, with one session and one link. Fields are listed in the order of the specification's section 2.7.
//
//   SASL ──► open, begin ──► opened ──► attach ──► transfers ──► closed
//
// State owned: the stage, the session's transfer ids and window, and the link. Invariants: as for `connection.ts`.

import { createHash } from 'node:crypto';
import type { Arguments } from '../../../cluster/index.ts';
import { composite, faultOf, type Kind, readComposite, released } from '../../amqp-wire/amqp10-composites.ts';
import {
  amqpHeader,
  emptyFrame,
  encodeFrame,
  FrameReader,
  type FrameSink,
  frameBytesMin,
  saslHeader,
} from '../../amqp-wire/amqp10-frames.ts';
import { Decoder } from '../../message/amqp10/decoder.ts';
import { type Fields, uintMax } from '../../message/amqp10/fields.ts';
import { entryOf, symbol, symbolMap, textOf, ubyte, uint, ushort, type Value } from '../../message/amqp10/values.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { BareRun } from '../work.ts';
import { filterOf, Receiver } from './amqp10-receiver.ts';
import { Sender } from './amqp10-sender.ts';
import { type ConnectionEvents, loginHint, printable, reconnectHint, Transport } from './transport.ts';
import type { Amqp10Address, Remote } from './uris.ts';

type Terminus = NonNullable<Remote['terminus']>;

const frameBytesMax = 131_072;
/** Credit limits the link, so the session's windows need not. */
const windowFrames = uint(0x7fff_ffff);
const handle = uint(0);
/** `unsettled-state`, as RabbitMQ's shovel asks for: a queue or subscription that the link creates is durable. */
const durable = uint(2);
/** RabbitMQ offers this capability only on the links of streams. */
const streamCapability = 'AMQP_FILTEX_PROP_V1_0';
const outcomes = [symbol('amqp:accepted:list'), symbol('amqp:released:list')];

export class Amqp10Connection implements FrameSink {
  readonly address: Amqp10Address;
  /** AMQP 1.0 has no notice of alarms: the broker only stops giving credit. */
  readonly alarm = null;
  /** The error with which the broker has ended the link, the session or the connection, or null. */
  refusal: string | null = null;
  /** True if the connection has ended because its source is a stream, and no offset was given. */
  hasFoundStream = false;
  /** As `Connection.isDetour`, except that it has ended after the login. */
  isDetour = false;
  awaitsHeader = true;
  readonly readBytesMax = frameBytesMax;
  readonly #run: BareRun;
  readonly #terminus: Terminus;
  readonly #events: ConnectionEvents<Amqp10Connection>;
  readonly #transport: Transport;
  readonly #reader = new FrameReader(this);
  /** The name of the link and the container. Each connection has the same one, so that a broker with topics keeps the subscription. */
  readonly #name: string;
  #stage: 'greeting' | 'sasl' | 'opening' | 'open' | 'closing' | 'closed' = 'greeting';
  #sentFrameBytesMax = frameBytesMax;
  #nextIncomingId = 0;
  #remoteWindow = 0;
  #sender: Sender | null = null;
  #receiver: Receiver | null = null;
  /** Waits for the broker's attach. */
  #attached: (() => void) | null = null;
  #heartbeats = 0;
  #isRabbitMq = false;
  #expectsQueue = false;

  constructor(run: BareRun, address: Amqp10Address, terminus: Terminus, events: ConnectionEvents<Amqp10Connection>) {
    const owner = [run.node.broker.clusterId, run.parameter.vhost, run.parameter.name, terminus];
    this.address = address;
    this.#run = run;
    this.#terminus = terminus;
    this.#events = events;
    this.#name = `warren-shovel-${createHash('sha256').update(JSON.stringify(owner)).digest('hex').slice(0, 16)}`;
    this.#transport = new Transport(run, address, saslHeader, {
      read: (chunk) => this.#read(chunk),
      heartbeat: () => (this.isOpen ? emptyFrame : null),
      isOwed: () => this.awaitsAnswer,
      closed: (why) => {
        this.#stage = 'closed';
        events.closed(why);
      },
    });
  }

  /** As `Connection.signs`. */
  get signs(): number {
    return this.#heartbeats + (this.#receiver?.messages ?? 0);
  }

  get isOpen(): boolean {
    return this.#stage === 'open';
  }

  /** Makes the reader of frames stop. */
  get isPaused(): boolean {
    return this.#stage === 'closed';
  }

  get awaitsAnswer(): boolean {
    return !this.isOpen || this.#attached !== null;
  }

  get isWithinLargest(): boolean {
    return this.#receiver?.isWithinLargest === true;
  }

  /** Attaches the link at the first call. A later call only changes the prefetch. `table`: consumer arguments, as in AMQP 0-9-1. */
  consume(_queue: string, _tag: string, prefetch: number, table: Arguments, done: () => void): void {
    const grant = () => {
      this.#receiver!.grant(prefetch);
      done();
    };
    if (this.#receiver !== null) return grant();
    this.#expectsQueue = filterOf(table) === null;
    this.#receiver = new Receiver(this.#run.node.options, this.#events, {
      settle: (...fields) => this.#send('disposition', ...fields),
      flow: (deliveryCount, credit) => this.#sendFlow(handle, uint(deliveryCount), uint(credit)),
    });
    const fields = [
      null,
      null,
      null,
      null,
      null,
      filterOf(table),
      released,
      { type: 'array', value: outcomes } as const,
    ];
    const priority = table['x-priority'];
    const properties =
      typeof priority === 'number' ? symbolMap({ 'rabbitmq:priority': { type: 'int', value: priority } }) : null;
    const source = composite('source', this.#terminus.address, durable, ...fields);
    this.#attach(source, composite('target'), properties, grant);
  }

  /** The link stays, because the next `consume` can change its credit. */
  cancel(_tag: string, done: () => void): void {
    done();
  }

  acknowledge(tag: number, isMultiple: boolean): void {
    this.#receiver!.accept(tag, isMultiple);
  }

  /** Attaches the link for `publish`. */
  preparePublishing(done: () => void): void {
    this.#transport.hasPublished = true;
    this.#sender = new Sender(this.#sentFrameBytesMax, this.#remoteWindow, this.#events, {
      pieces: () => this.#transport.pieces(),
      settle: (...fields) => this.#send('disposition', ...fields),
    });
    this.#attach(composite('source'), composite('target', this.#terminus.address, durable), null, done);
  }

  /** Returns the tag of the confirm. */
  publish(request: PublishRequest): number {
    return this.#sender!.add(this.#run.node.dialects.amqp10Sections(request));
  }

  pause(isPaused: boolean): void {
    this.#transport.pause(isPaused);
  }

  /** Ends once the broker has read all that was sent. */
  close(): void {
    if (!this.isOpen) return this.fail('was disconnected by Warren');
    const { vhost, component, name } = this.#run.parameter;
    const isDeleted = this.#run.node.cluster.metadata.parameters.parameter(vhost, component, name) === undefined;
    // Closing the link ends a durable subscription, which must collect messages during a pause or a restart.
    if ((this.#receiver ?? this.#sender) !== null) this.#send('detach', handle, isDeleted || this.#sender !== null);
    // RabbitMQ drops the frames that a session has not handled yet when its connection closes, so the close waits for the end.
    this.#send('end');
    this.#stage = 'closing';
  }

  /** Ends at once. `what`: follows the broker's address. */
  fail(what: string, hint?: string): void {
    this.#transport.fail(what, hint);
  }

  header(bytes: Buffer): void {
    const isFirst = this.#stage === 'greeting';
    if (!bytes.equals(isFirst ? saslHeader : amqpHeader))
      return this.fail('does not speak AMQP 1.0 with SASL', 'check the port, and whether the broker requires amqps://');
    this.awaitsHeader = false;
    if (isFirst) this.#stage = 'sasl';
  }

  frame(_channel: number, bytes: Buffer, start: number, end: number): void {
    const decoder = new Decoder(bytes, start, end, this.#run.node.options.valuesMax);
    const fields = readComposite(decoder.value(), 'the body of a frame');
    if (this.#stage === 'sasl') this.#logIn(fields);
    else if (this.#stage === 'closing') this.#finishClose(fields);
    else if (fields.kind === 'close' || fields.kind === 'end') this.#refused(fields.value(0));
    else if (this.#stage === 'opening') this.#begin(fields);
    else this.#takeOfLink(fields, bytes.subarray(decoder.at, end));
  }

  #read(chunk: Buffer): void {
    if (chunk.equals(emptyFrame) && this.#receiver?.isWithinMessage === false) this.#heartbeats++;
    try {
      this.#reader.push(chunk);
    } catch (error) {
      this.fail(`sent an invalid frame (${printable(faultOf(error).detail)})`);
    }
    if (this.isOpen) this.#events.read();
  }

  #logIn(fields: Fields): void {
    const { user, password, mechanism, hostname, containerId, heartbeatSeconds } = this.address;
    if (fields.kind === 'sasl-mechanisms') {
      if (!fields.symbols(0, 'sasl-server-mechanisms').includes(mechanism))
        return this.fail(
          `does not support ${mechanism} authentication`,
          'change the credentials or the sasl parameter in the URI',
        );
      const response = Buffer.from(mechanism === 'PLAIN' ? `\0${user}\0${password}` : '');
      return this.#send('sasl-init', symbol(mechanism), response);
    }
    if (fields.kind !== 'sasl-outcome') return this.#unexpected(fields);
    if (fields.required(0, 'code') !== 0) return this.fail(`rejected the login (${mechanism})`, loginHint);
    const { component, name } = this.#run.parameter;
    const limits = [uint(frameBytesMax), ushort(0), uint(1_000 * heartbeatSeconds)];
    const properties = symbolMap({ product: 'Warren', connection_name: `${component} ${name}` });
    this.#stage = 'opening';
    this.awaitsHeader = true;
    this.#transport.pieces().push(amqpHeader);
    this.#send('open', containerId ?? this.#name, hostname, ...limits, null, null, null, null, properties);
  }

  #begin(fields: Fields): void {
    this.#transport.answered();
    if (fields.kind === 'open') {
      const [size = uintMax, idleMilliseconds] = [
        fields.number(2, 'max-frame-size'),
        fields.number(4, 'idle-time-out'),
      ];
      this.#sentFrameBytesMax = Math.max(frameBytesMin, Math.min(size, frameBytesMax));
      const property = (name: string) => textOf(entryOf(fields.map(9, 'properties'), name));
      this.isDetour = property('cluster_id') === this.#run.node.broker.clusterId && !this.#transport.isOwn;
      if (this.isDetour) return this.fail('is this cluster, not a remote broker', 'point the URI at another broker');
      this.#isRabbitMq = property('product') === 'RabbitMQ';
      if (idleMilliseconds) this.#transport.beatEvery(idleMilliseconds / 2);
      return this.#send('begin', null, uint(0), windowFrames, windowFrames);
    }
    if (fields.kind !== 'begin') return this.#unexpected(fields);
    this.#nextIncomingId = fields.required(1, 'next-outgoing-id');
    this.#remoteWindow = fields.required(2, 'incoming-window');
    this.#stage = 'open';
    this.#events.opened(this);
  }

  /** The settle modes are `unsettled` and `first`: the sender keeps each message until the receiver has settled it. */
  #attach(source: Value, target: Value, properties: Value, done: () => void): void {
    const isReceiver = this.#terminus.side === 'src';
    const head = [this.#name, handle, isReceiver, ubyte(0), ubyte(0), source, target];
    this.#attached = done;
    this.#send('attach', ...head, null, null, isReceiver ? null : uint(0), null, null, null, properties);
  }

  #takeOfLink(fields: Fields, payload: Buffer): void {
    const [attached, receiver, sender] = [this.#attached, this.#receiver, this.#sender];
    if (fields.kind === 'detach') this.#refused(fields.value(2));
    else if (fields.kind === 'flow') sender?.flow(fields);
    else if (fields.kind === 'disposition') sender?.disposition(fields);
    else if (fields.kind === 'transfer' && receiver !== null && attached === null) {
      this.#nextIncomingId = (this.#nextIncomingId + 1) >>> 0;
      receiver.transfer(fields, payload);
    } else if (fields.kind !== 'attach' || attached === null) this.#unexpected(fields);
    // Without its terminus, the attach only announces a detach with the reason.
    else if (fields.value(receiver === null ? 6 : 5) !== null) {
      this.hasFoundStream =
        this.#expectsQueue && this.#isRabbitMq && fields.symbols(11, 'offered-capabilities').includes(streamCapability);
      if (this.hasFoundStream)
        return this.fail(
          'reports that the source is a stream',
          'no action is needed: Warren reconnects and reads the stream',
        );
      this.#attached = null;
      this.#transport.answered();
      receiver?.attached(fields.number(9, 'initial-delivery-count') ?? 0);
      attached();
    }
  }

  #finishClose({ kind }: Fields): void {
    if (kind === 'end') this.#send('close');
    else if (kind === 'close') this.fail('was disconnected by Warren');
  }

  #refused(error: Value): void {
    const fields = error === null ? null : readComposite(error, 'an error');
    const condition = fields?.text(0, 'condition') ?? 'no error';
    this.refusal = `${condition} ${fields?.text(1, 'description') ?? ''}`.replace(/\s+/g, ' ').trim();
    this.#send('close');
    this.#transport.flush();
    const isOfUser = condition === 'amqp:unauthorized-access' || condition === 'amqp:not-allowed';
    const hint =
      condition === 'amqp:not-found'
        ? 'check the address, and declare the queue or exchange that it refers to'
        : reconnectHint;
    this.fail(`returned the error "${printable(this.refusal)}"`, isOfUser ? loginHint : hint);
  }

  #unexpected({ kind }: Fields): void {
    this.fail(`sent an unexpected ${kind}`);
  }

  /** Only a receiving link sends these, so the session has sent no transfer. */
  #sendFlow(...ofLink: Value[]): void {
    this.#send('flow', uint(this.#nextIncomingId), windowFrames, uint(0), windowFrames, ...ofLink);
  }

  #send(kind: Kind, ...fields: Value[]): void {
    this.#transport.pieces().push(encodeFrame(0, kind, fields));
  }
}
