// A door for lines of text, which shows that `broker/api.ts` and `listener/` serve any protocol. A client sends, a line each:
//
//   login USER PASSWORD    declare QUEUE    publish QUEUE TEXT    consume QUEUE    ack NUMBER
//
// Each is answered by a line: `ok`, `confirmed`, `refused` or `error WHY`. A refused login ends the connection. Messages come as `message NUMBER TEXT`.
//
// `addLineDoor` puts it into the list of doors of this process, as a released protocol would stand there.

import type { BrokerError } from '../../node/base/errors.ts';
import type { BrokerApi, BrokerChannel, BrokerSession, ChannelEvents, Outcome } from '../../node/broker/api.ts';
import type { ConnectionDoor, Door } from '../../node/doors/door.ts';
import { doors } from '../../node/doors/index.ts';
import { Listener } from '../../node/doors/listener/listener.ts';
import type {
  ClientLife,
  ConnectionFacts,
  Output,
  ProtocolConnection,
  SocketHost,
} from '../../node/doors/listener/protocol.ts';
import { composeMessage } from '../../node/message/outgoing.ts';
import { readStored } from '../../node/message/stored.ts';
import { Counters } from '../../node/observe/statistics/connections.ts';
import { type Key, keys, type Settings } from '../../node/settings/index.ts';
import { hostAllowed, hostPattern, integer, list, type Table, type Values } from '../../node/settings/spec.ts';

const lineSettings = {
  'lines.host': list(['127.0.0.1'], 16, hostPattern, hostAllowed, 'addresses to listen on for lines of text'),
  'lines.port': integer(0, 0, 65535, 'port for lines of text; 0: none'),
} as const satisfies Table;

/** The types of settings know released protocols only. */
const settingsOf = (settings: Settings) => settings as Settings & Values<typeof lineSettings>;

export const lineDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'Lines',
  rights: {
    'declare and delete queues': ['declare'],
    'publish messages': ['publish'],
    'receive messages': ['consume'],
    'settle received messages': ['ack'],
    'connect, and use channels': ['login'],
  },
  ports(settings) {
    const { 'lines.host': hosts, 'lines.port': port } = settingsOf(settings);
    const names = { key: 'lines.port' as Key, hostKey: 'lines.host' as Key };
    return [{ ...names, hosts, port, protocol: 'lines', hasTls: false, isOptional: true }];
  },
  async open(_settings, node) {
    const counters = new Counters();
    return new Listener('lines', limits, node, counters, (host) => new LineConnection(host, counters));
  },
};

const limits = {
  connectionsMax: 10,
  handshakeMilliseconds: 5_000,
  closeMilliseconds: 1_000,
  sendTimeoutMilliseconds: 5_000,
  socketBufferBytesMax: 65_536,
};

/** Adds the door and its settings to those of this process. `port`: its default. Returns a function that removes them. */
export function addLineDoor(port = 0): () => void {
  const all = doors as unknown as Door[];
  all.push(lineDoor);
  Object.assign(keys, lineSettings, { 'lines.port': { ...lineSettings['lines.port'], default: port } });
  return () => {
    all.splice(all.indexOf(lineDoor), 1);
    for (const key of Object.keys(lineSettings)) Reflect.deleteProperty(keys, key);
  };
}

class Lines implements Output {
  room = Number.POSITIVE_INFINITY;
  readonly deliveryBytes = 0;
  #text = '';
  readonly #wake: () => void;

  constructor(wake: () => void) {
    this.#wake = wake;
  }
  get bytes(): number {
    return Buffer.byteLength(this.#text);
  }
  get hasRoom(): boolean {
    return this.bytes < this.room;
  }
  line(text: string): void {
    this.#text += `${text}\n`;
    this.#wake();
  }
  take(): Buffer[] {
    const taken = [Buffer.from(this.#text)];
    this.#text = '';
    return taken;
  }
  release(): void {}
}

export class LineConnection implements ProtocolConnection {
  readonly output: Lines;
  life: ClientLife = 'opening';
  user = '';
  readonly wasAnswered = false;
  readonly #broker: BrokerApi;
  readonly #host: SocketHost;
  readonly #counters: Counters;
  /** Gives up the login. Null: the client has sent none. */
  #cancelLogin: (() => void) | null = null;
  #session: BrokerSession | null = null;
  #channel: BrokerChannel | null = null;
  #unfinished = '';
  #published = 0;
  readonly #leases = new Map<number, { consumer: number; leaseOrdinal: number }>();
  #delivered = 0;

  constructor(host: SocketHost, counters: Counters) {
    this.#counters = counters;
    this.#broker = host.broker;
    this.#host = host;
    this.output = new Lines(() => host.wake());
  }

  get stage(): string {
    return this.life;
  }
  facts(): ConnectionFacts | null {
    const { life, user } = this;
    return life === 'running'
      ? { protocol: 'lines', user, vhost: '/', clientProperties: {}, channels: () => [] }
      : null;
  }
  get channelCount(): number {
    return this.#channel === null ? 0 : 1;
  }

  push(chunk: Buffer): void {
    this.#session?.received();
    const lines = (this.#unfinished + chunk.toString('utf8')).split('\n');
    this.#unfinished = lines.pop()!;
    for (const line of lines) this.#take(line.split(' '));
  }

  #take([command = '', name = '', ...rest]: string[]): void {
    const channel = this.#channel;
    const answer = (outcome: Outcome<unknown>) =>
      this.output.line(outcome.ok ? 'ok' : `error ${outcome.error.message}`);
    if (command === 'login') this.#login(name, rest.join(' '));
    else if (channel === null) this.output.line('error log in first');
    else if (command === 'declare') {
      const plain = { durable: true, exclusive: false, autoDelete: false, arguments: {} };
      channel.declareQueue({ name, ...plain }, answer);
    } else if (command === 'publish') this.#publish(channel, name, rest.join(' '));
    else if (command === 'consume') {
      const request = { queue: name, tag: 'line', noAck: false, exclusive: false, prefetch: 10, arguments: {} };
      channel.consume(request, answer);
    } else if (command === 'ack') this.#ack(channel, Number(name));
    else this.output.line(`error unknown command ${command}`);
  }

  #login(user: string, password: string): void {
    const { remoteAddress } = this.#host;
    if (this.#cancelLogin !== null) return this.output.line('error one login for each connection');
    this.user = user;
    this.#cancelLogin = this.#broker.login(user, password, remoteAddress, (login) => {
      if (!login.ok) {
        // The reason is for the log, not for the client.
        this.output.line('error login refused');
        return this.lost(login.error);
      }
      const info = { principal: login.value, vhost: '/', protocol: 'lines', remoteAddress, clientProperties: {} };
      const opened = this.#broker.openSession(info, {
        pause: () => this.#host.setPaused('broker', true),
        resume: () => this.#host.setPaused('broker', false),
        blocked: () => {},
        unblocked: () => {},
        shutdown: (error) => this.shutdown(error),
      });
      if (!opened.ok) return this.shutdown(opened.error);
      this.user = login.value.user;
      this.#session = opened.value;
      this.#channel = opened.value.openChannel(this.#events());
      this.#counters.channelsOpened++;
      this.#setLife('running');
      this.output.line('ok');
    });
  }

  #events(): ChannelEvents {
    const { output } = this;
    return {
      confirmed: (first, last, ok) => {
        for (let tag = first; tag <= last; tag++) output.line(ok ? 'confirmed' : 'refused');
      },
      returned: () => {},
      publishFailed: (error) => output.line(`error ${error.message}`),
      deliver: (consumer, leaseOrdinal, message) => {
        this.#leases.set(++this.#delivered, { consumer, leaseOrdinal });
        output.line(`message ${this.#delivered} ${readStored(message).body.toString('utf8')}`);
      },
      get canDeliver() {
        return output.hasRoom;
      },
      room: Number.POSITIVE_INFINITY,
      cancelled: () => output.line('error the queue was deleted'),
    };
  }

  #publish(channel: BrokerChannel, routingKey: string, text: string): void {
    const properties = { contentType: 'text/plain', deliveryMode: 2 };
    const message = { exchange: '', routingKey, mandatory: false, properties, body: Buffer.from(text) };
    const composed = composeMessage(message, this.user);
    if (composed instanceof Error) return this.output.line(`error ${composed.message}`);
    const result = channel.publish(composed, ++this.#published);
    if (result === 'unroutable') this.output.line('error no such queue');
    else if (result !== 'routed') this.output.line(`error ${result.message}`);
  }

  #ack(channel: BrokerChannel, number: number): void {
    const lease = this.#leases.get(number);
    if (lease === undefined) return this.output.line(`error there is no message ${number}`);
    this.#leases.delete(number);
    channel.settle('accept', lease.consumer, lease.leaseOrdinal, 1);
    this.output.line('ok');
  }

  flush(): void {}
  heartbeat(): void {}
  drained(): void {
    this.#channel?.deliveriesResumed();
  }
  answerClose(): void {}
  lastWords(error: BrokerError): Buffer {
    return Buffer.from(`error ${error.message}\n`);
  }
  shutdown(error: BrokerError): void {
    this.output.line(`error ${error.message}`);
    this.lost(error);
  }
  lost(error: BrokerError | null): void {
    this.#cancelLogin?.();
    this.#session?.close();
    this.#session = this.#channel = null;
    this.#setLife('closed', error);
  }

  #setLife(life: ClientLife, error: BrokerError | null = null): void {
    if (this.life === 'closed') return;
    this.life = life;
    this.#host.lifeChanged(life, error);
  }
}
