// Publishes and consumes by AMQP 1.0, with rhea and RabbitMQ's addresses. A consumer drains its link twice a second, and before it leaves.
//
// State owned: for each connection its socket and pending publishes; for each receiver its credit, and the settlements that wait for `flush`.

import { type EventEmitter, once } from 'node:events';
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import rhea, { type Connection, type Delivery, type EventContext, type Receiver } from 'rhea';
import type { Settlement } from '../test/history.ts';
import { connectMillisecondsMax, leaveMillisecondsMax } from './client.ts';
import type { Consuming, Dialect, Publishing, Send, Subscription } from './dialect.ts';

interface Peer {
  readonly connection: Connection;
  readonly socket: Socket;
  /** Aborts when the connection has ended. */
  readonly signal: AbortSignal;
}

const flushesPerDrain = 25;
const answerMillisecondsMax = 20_000;

export const amqp10: Dialect<Peer> = { prefix: 'amqp10-', needsPrefetch: true, open, leave, drop, publish, consume };

async function open(url: string, heartbeatSeconds: number): Promise<Peer> {
  const { protocol, hostname, port, username, password, pathname } = new URL(url);
  const isSecure = protocol === 'amqps:';
  const connection = rhea.create_container().connect({
    ...(isSecure ? { transport: 'tls' } : { transport: 'tcp' }),
    host: hostname,
    port: Number(port || (isSecure ? 5671 : 5672)),
    hostname: `vhost:${decodeURIComponent(pathname.slice(1)) || '/'}`,
    username: decodeURIComponent(username) || 'guest',
    password: decodeURIComponent(password) || 'guest',
    idle_time_out: 1000 * heartbeatSeconds,
    reconnect: false,
  });
  const ended = new AbortController();
  const peer: Peer = { connection, socket: connection.socket.setNoDelay(), signal: ended.signal };
  for (const event of ['disconnected', 'connection_close', 'session_close', 'sender_close', 'protocol_error', 'error'])
    connection.on(event, () => {
      ended.abort();
      drop(peer);
    });
  await awaitEvent(peer, connection, 'connection_open', connectMillisecondsMax);
  return peer;
}

async function leave(peer: Peer): Promise<void> {
  peer.connection.close();
  await awaitEvent(peer, peer.socket, 'close', leaveMillisecondsMax).catch(() => {});
}

/** rhea notices the end of a socket, and stops its timers, only after an error. */
function drop({ socket }: Peer): void {
  socket.destroy(new Error('dropped'));
}

/** Rejects if the connection ends first. A timeout ends it. */
async function awaitEvent(peer: Peer, emitter: EventEmitter, event: string, milliseconds = answerMillisecondsMax) {
  const timer = setTimeout(drop, milliseconds, peer);
  await once(emitter, event, { signal: peer.signal }).finally(() => clearTimeout(timer));
}

function listen({ connection, signal }: Peer, { onEnd, onNonsense }: Publishing | Consuming): void {
  signal.addEventListener('abort', onEnd);
  for (const event of ['protocol_error', 'error'])
    connection.prependListener(event, ({ message }) => onNonsense(`got an invalid AMQP 1.0 frame: ${message}`));
}

const addressOf = (queue: string, exchange = ''): string =>
  `${exchange === '' ? '/queues' : `/exchanges/${encodeURIComponent(exchange)}`}/${encodeURIComponent(queue)}`;

async function publish(peer: Peer, publishing: Publishing): Promise<Send> {
  const { connection } = peer;
  const { queues, exchange, onReturn } = publishing;
  listen(peer, publishing);
  const pending = new WeakMap<Delivery, (outcome: string) => void>();
  for (const outcome of ['accepted', 'released', 'rejected'])
    connection.on(outcome, ({ delivery }: EventContext) => pending.get(delivery!)!(outcome));
  // Each link has a session: in rhea a link without credit holds up the other links of its session.
  const senders = queues.map((queue) => {
    const session = connection.create_session();
    session.begin();
    return session.open_sender({ target: addressOf(queue, exchange), snd_settle_mode: 0 });
  });
  await Promise.all(senders.map((sender) => awaitEvent(peer, sender, 'sender_open')));
  return ({ id, queue, body, attempt, ...ranked }, onAnswer) => {
    const fields = { durable: true, message_id: id, application_properties: { attempt }, ...ranked };
    const delivery = senders[queues.indexOf(queue)]!.send({ ...fields, body: rhea.message.data_section(body) });
    pending.set(delivery, (outcome) => {
      if (outcome === 'released') onReturn(id);
      onAnswer(outcome !== 'rejected');
    });
  };
}

async function consume(peer: Peer, consuming: Consuming): Promise<Subscription> {
  listen(peer, consuming);
  const options = {
    source: addressOf(consuming.queue),
    snd_settle_mode: 0,
    credit_window: 0,
    autoaccept: false,
  } as const;
  const receiver = peer.connection.open_receiver(options);
  const subscription = new DrainingLink(peer, receiver, consuming);
  await awaitEvent(peer, receiver, 'receiver_open');
  if (!receiver.source?.address)
    throw new Error(`the broker did not let an AMQP 1.0 consumer attach to the queue "${consuming.queue}"`);
  return subscription;
}

class DrainingLink implements Subscription {
  readonly #peer: Peer;
  readonly #receiver: Receiver;
  readonly #consuming: Consuming;
  readonly #settled: [Delivery, Settlement][] = [];
  #credit = 0;
  #flushes = 0;

  constructor(peer: Peer, receiver: Receiver, consuming: Consuming) {
    this.#peer = peer;
    this.#receiver = receiver;
    this.#consuming = consuming;
    receiver.on('message', (context) => this.#receive(context));
    receiver.on('receiver_close', () => receiver.error !== undefined && drop(peer));
    receiver.on('receiver_drained', () => {
      this.#credit = 0;
      receiver.drain = false;
    });
  }

  async flush(): Promise<void> {
    await this.#sendSettlements();
    if (!this.#receiver.drain) this.#grant(++this.#flushes % flushesPerDrain === 0);
  }

  /** A drain that got no answer during a fault is still pending here, and is reported. */
  async cancel(): Promise<void> {
    if (!this.#receiver.drain) this.#grant(true);
    const timer = setTimeout(this.#consuming.onNonsense, answerMillisecondsMax, 'got no response to its drain request');
    await awaitEvent(this.#peer, this.#receiver, 'receiver_drained').finally(() => clearTimeout(timer));
  }

  async close(): Promise<void> {
    await this.#sendSettlements();
    this.#receiver.close();
    await awaitEvent(this.#peer, this.#receiver, 'receiver_close');
  }

  #grant(isDrain: boolean): void {
    this.#receiver.add_credit(this.#consuming.prefetch - this.#credit);
    this.#credit = this.#consuming.prefetch;
    if (isDrain) this.#receiver.drain_credit();
  }

  #receive({ message, delivery }: EventContext): void {
    if (this.#credit > 0) this.#credit--;
    else this.#consuming.onNonsense('got a message without link credit, or after a drain had completed');
    this.#consuming.onMessage({
      id: String(message!.message_id),
      body: message!.body?.content ?? Buffer.alloc(0),
      redelivered: message!.first_acquirer !== true,
      count: message!.delivery_count ?? 0,
      settle: (settlement) => void this.#settled.push([delivery!, settlement]),
    });
  }

  /** rhea may join different outcomes of one turn into a range with the first of them. So a turn has one kind of outcome. */
  async #sendSettlements(): Promise<void> {
    const settled = this.#settled.splice(0);
    for (const [at, [delivery, settlement]] of settled.entries()) {
      if (settlement === 'ack') delivery.accept();
      else if (settlement === 'requeue') delivery.release();
      else if (settlement === 'reject') delivery.modified({ delivery_failed: true });
      else delivery.reject();
      if (settled[at + 1]?.[1] !== settlement) await nextTurn();
    }
  }
}
