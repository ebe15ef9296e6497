// Clients of MQTT at changing nodes: a publisher that retains its numbers, lasting sessions, and a clean session that reads the retained number.
//
// A lasting session must get every acknowledged number, those of one connection in their order, and again only with DUP and the same packet identifier.
// A retained number must not be one that was replaced before the subscription. The history does not know these messages. `once.ts` adds
// QoS 2 and wills.

import type { IPublishPacket, Packet } from 'mqtt-packet';
import { Device } from '../device.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';
import { ExactlyOnce } from './once.ts';

const topic = 'numbers';
const windowMax = 8;
const subscribe: Packet = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 1 }] };

export const subscribing: Workload = {
  name: 'subscribing',
  clocksAgree: true,
  start(context): RunningWorkload {
    const problems: string[] = [];
    const sender = new Sender(context);
    const sessions = [1, 2].map((number) => new LastingSession(context, number, sender, problems));
    const reader = new Reader(context, sender, problems);
    const once = new ExactlyOnce(context, problems);
    const devices = () => [...[sender, ...sessions, reader].map(({ device }) => device), ...once.devices];
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(10, 300)),
      () => {
        if (isPaused) return;
        if (sessions.every(({ isSubscribed }) => isSubscribed)) sender.publish(context.between(1, 4));
        once.publish();
        if (context.oneIn(5)) context.pick(devices()).drop();
      },
    );
    return {
      pause() {
        isPaused = true;
      },
      get isIdle() {
        return sender.isIdle;
      },
      stop: () => sender.device.stop(),
      queues: () => [],
      async verify(until) {
        const missing = () => [...sessions, once].flatMap((session) => session.missing());
        once.finish();
        reader.readAgain();
        await until(() => missing().length === 0 && (reader.hasRead || sender.latest === 0), 30_000);
        for (const device of devices()) device.stop();
        if (!reader.hasRead && sender.latest > 0) problems.push('a new subscription gets no retained message');
        return [...problems, ...missing()][0] ?? null;
      },
    };
  },
};

class Sender {
  readonly device: Device;
  readonly acknowledged = new Set<number>();
  /** The highest acknowledged number. */
  latest = 0;
  /** The connection that has sent each number, from 1 on. No number is sent twice. */
  readonly connectionOf = [0];
  readonly #context: WorkloadContext;
  #connections = 0;
  #open = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.device = new Device(context.world, `${context.name}-sender`, true, (packet) => {
      if (packet.cmd === 'connack') [this.#connections, this.#open] = [this.#connections + 1, 0];
      if (packet.cmd !== 'puback') return;
      this.#open--;
      this.latest = packet.messageId!;
      this.acknowledged.add(this.latest);
    });
  }

  get isIdle(): boolean {
    return !this.device.isOpen || this.#open === 0;
  }

  publish(count: number): void {
    for (let left = count; left > 0 && this.device.isOpen && this.#open < windowMax; left--, this.#open++) {
      const messageId = this.connectionOf.push(this.#connections) - 1;
      this.#context.operations++;
      this.device.send({ cmd: 'publish', topic, payload: `${messageId}`, qos: 1, dup: false, retain: true, messageId });
    }
  }
}

class LastingSession {
  readonly device: Device;
  isSubscribed = false;
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #sender: Sender;
  readonly #problems: string[];
  /** The packet identifier of each number. */
  readonly #got = new Map<number, number | undefined>();
  /** The highest number from each connection of the sender. */
  readonly #highest = new Map<number, number>();
  /** Packet identifiers of this connection that are not acknowledged yet. */
  #open: number[] = [];

  constructor(context: WorkloadContext, number: number, sender: Sender, problems: string[]) {
    this.#context = context;
    this.#name = `${context.name}-session${number}`;
    this.#sender = sender;
    this.#problems = problems;
    this.device = new Device(context.world, this.#name, false, (packet) => {
      if (packet.cmd === 'suback') this.isSubscribed = true;
      if (packet.cmd === 'publish') this.#take(packet);
      if (packet.cmd !== 'connack') return;
      this.#open = [];
      if (!this.isSubscribed) this.device.send(subscribe);
      else if (!packet.sessionPresent) problems.push(`${this.#name} has lost its session`);
    });
  }

  #take({ payload, messageId, dup }: IPublishPacket): void {
    const number = Number(payload);
    const connection = this.#sender.connectionOf[number]!;
    const highest = this.#highest.get(connection) ?? 0;
    if (!this.#got.has(number) && number < highest) this.#problems.push(`${this.#name} got ${number} after ${highest}`);
    if (this.#got.has(number) && (!dup || this.#got.get(number) !== messageId))
      this.#problems.push(`${this.#name} got ${number} again, without DUP or with another packet identifier`);
    this.#got.set(number, messageId);
    this.#highest.set(connection, Math.max(highest, number));
    const open = this.#open;
    open.push(messageId!);
    this.#context.world.clock.after(this.#context.between(0, 400), () => {
      if (open === this.#open && this.device.isOpen) this.device.send({ cmd: 'puback', messageId: open.shift()! });
    });
  }

  missing(): string[] {
    const numbers = [...this.#sender.acknowledged].filter((number) => !this.#got.has(number));
    return numbers.length === 0 ? [] : [`${this.#name} never got the acknowledged numbers ${numbers.slice(0, 10)}`];
  }
}

class Reader {
  readonly device: Device;
  hasRead = false;

  constructor(context: WorkloadContext, sender: Sender, problems: string[]) {
    let least = 0;
    this.device = new Device(context.world, `${context.name}-reader`, true, (packet) => {
      if (packet.cmd === 'connack') {
        least = sender.latest;
        this.device.send(subscribe);
      }
      if (packet.cmd !== 'publish') return;
      this.device.send({ cmd: 'puback', messageId: packet.messageId! });
      if (!packet.retain) return;
      this.hasRead = true;
      const number = Number(packet.payload);
      // A number without an acknowledgement may be stored at any later time.
      if (number < least && sender.acknowledged.has(number))
        problems.push(`${number} was read as the retained number after ${least} had replaced it`);
    });
  }

  readAgain(): void {
    this.hasRead = false;
    this.device.drop();
  }
}
