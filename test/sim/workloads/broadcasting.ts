// An MQTT publisher and subscribers with clean sessions, on a topic that no queue is bound to.
//
// A subscriber must get every acknowledged message that was published after its SUBACK, or lose its connection. So a message is missed if it was
// acknowledged before a later one was sent, and only that later one arrived on the connection.

import { Device } from '../device.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const topic = 'news';
const windowMax = 8;

export const broadcasting: Workload = {
  name: 'broadcasting',
  clocksAgree: true,
  start(context): RunningWorkload {
    const sender = new Sender(context);
    const subscribers = [1, 2, 3].map((number) => new Subscriber(context, number, sender));
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(10, 200)),
      () => void (isPaused || sender.publish()),
    );
    return {
      pause() {
        isPaused = true;
      },
      get isIdle() {
        return sender.isIdle;
      },
      stop() {
        for (const { device } of [sender, ...subscribers]) device.stop();
      },
      queues: () => [],
      verify: async () => subscribers.flatMap((subscriber) => subscriber.gaps())[0] ?? null,
    };
  },
};

class Sender {
  readonly device: Device;
  /** In the order of their acknowledgements. */
  readonly acknowledged: number[] = [];
  /** For each number from 1 on: the length of `acknowledged` when it was sent. */
  readonly acknowledgedBefore = [0];
  readonly #context: WorkloadContext;
  #open = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.device = new Device(context.world, `${context.name}-sender`, true, (packet) => {
      if (packet.cmd === 'connack') this.#open = 0;
      if (packet.cmd !== 'puback') return;
      this.#open--;
      this.acknowledged.push(packet.messageId!);
    });
  }

  get isIdle(): boolean {
    return !this.device.isOpen || this.#open === 0;
  }

  publish(): void {
    if (!this.device.isOpen || this.#open === windowMax) return;
    const messageId = this.acknowledgedBefore.push(this.acknowledged.length) - 1;
    this.#open++;
    this.#context.operations++;
    this.device.send({ cmd: 'publish', topic, payload: `${messageId}`, qos: 1, dup: false, retain: false, messageId });
  }
}

class Subscriber {
  readonly device: Device;
  readonly #name: string;
  readonly #sender: Sender;
  /** For each connection: the first number that was sent after its SUBACK, and the numbers that arrived. */
  readonly #subscriptions: { readonly first: number; readonly got: Set<number> }[] = [];

  constructor(context: WorkloadContext, number: number, sender: Sender) {
    this.#name = `${context.name}-subscriber${number}`;
    this.#sender = sender;
    let got = new Set<number>();
    this.device = new Device(context.world, this.#name, true, (packet) => {
      if (packet.cmd === 'connack') {
        got = new Set();
        this.device.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 1 }] });
      }
      if (packet.cmd === 'suback') this.#subscriptions.push({ first: sender.acknowledgedBefore.length, got });
      if (packet.cmd !== 'publish') return;
      got.add(Number(packet.payload));
      this.device.send({ cmd: 'puback', messageId: packet.messageId! });
    });
  }

  gaps(): string[] {
    const { acknowledged, acknowledgedBefore } = this.#sender;
    return this.#subscriptions.flatMap(({ first, got }) => {
      const due = Math.max(0, ...Array.from(got, (number) => acknowledgedBefore[number]!));
      const missed = acknowledged.slice(0, due).filter((number) => number >= first && !got.has(number));
      return missed.length === 0 ? [] : `${this.#name} stayed connected, and missed the numbers ${missed.slice(0, 10)}`;
    });
  }
}
