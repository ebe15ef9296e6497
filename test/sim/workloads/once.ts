// Clients of MQTT with QoS 2, for `subscribing.ts`: a publisher and a subscriber with lasting sessions, and a device whose connections have wills.
//
// The subscriber must get every number that has its PUBREC, once and in order. It must get the will of each connection that had its CONNACK, once.
// A will that was given during a disk alarm may be lost, as the manual says.

import type { Packet } from 'mqtt-packet';
import { Device } from '../device.ts';
import type { WorkloadContext } from '../workload.ts';

/** Few, so that each is soon used again. */
const packetIds = [1, 2, 3, 4, 5, 6];
const subscribe: Packet = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'once/#', qos: 2 }] };

export class ExactlyOnce {
  readonly devices: Device[];
  readonly #context: WorkloadContext;
  readonly #problems: string[];
  readonly #sender: Device;
  readonly #receiver: Device;
  #mortal: Device | null = null;
  /** The sender's messages without their PUBCOMP, by packet identifier, in their order. */
  readonly #open = new Map<number, { readonly number: number; isReceived: boolean }>();
  #lastNumber = 0;
  #highest = 0;
  /** Identifiers that the receiver has without their PUBREL. */
  readonly #unreleased = new Set<number>();
  readonly #owed = new Set<string>();
  readonly #got = new Set<string>();

  constructor(context: WorkloadContext, problems: string[]) {
    const { world, name } = context;
    this.#context = context;
    this.#problems = problems;
    this.#sender = new Device(world, `${name}-once-sender`, false, (packet) => this.#answered(packet));
    this.#receiver = new Device(world, `${name}-once-receiver`, false, (packet) => this.#received(packet));
    this.devices = [this.#sender, this.#receiver];
  }

  publish(): void {
    const messageId = packetIds.find((id) => !this.#open.has(id));
    if (this.#mortal === null || !this.#sender.isOpen || messageId === undefined) return;
    this.#open.set(messageId, { number: ++this.#lastNumber, isReceived: false });
    this.#context.operations++;
    this.#send(messageId, false);
  }

  #send(messageId: number, dup: boolean): void {
    const { number, isReceived } = this.#open.get(messageId)!;
    const message = { topic: 'once/number', payload: `${number}`, qos: 2, retain: false, dup } as const;
    this.#sender.send(isReceived ? { cmd: 'pubrel', messageId } : { cmd: 'publish', messageId, ...message });
  }

  #answered({ cmd, messageId = 0 }: Packet): void {
    if (cmd === 'connack') for (const id of this.#open.keys()) this.#send(id, true);
    if (cmd === 'pubcomp') this.#open.delete(messageId);
    if (cmd !== 'pubrec') return;
    const message = this.#open.get(messageId)!;
    message.isReceived = true;
    this.#owed.add(`once/number ${message.number}`);
    this.#later(this.#sender, { cmd: 'pubrel', messageId });
  }

  /** A slow client is often disconnected in the middle of an exchange. */
  #later(device: Device, packet: Packet): void {
    const { connection } = device;
    const send = () => device.connection === connection && device.isOpen && device.send(packet);
    this.#context.world.clock.after(this.#context.between(0, 300), send);
  }

  #received(packet: Packet): void {
    const { messageId = 0 } = packet;
    if (packet.cmd === 'connack' && this.#mortal === null) this.#receiver.send(subscribe);
    if (packet.cmd === 'suback') this.#mortal ??= this.#newMortal();
    if (packet.cmd === 'pubrel') {
      this.#unreleased.delete(messageId);
      this.#later(this.#receiver, { cmd: 'pubcomp', messageId });
    }
    if (packet.cmd !== 'publish') return;
    this.#later(this.#receiver, { cmd: 'pubrec', messageId });
    if (this.#unreleased.size === this.#unreleased.add(messageId).size) return;
    const message = `${packet.topic} ${packet.payload}`;
    if (this.#got.size === this.#got.add(message).size) this.#problems.push(`${message} came twice with QoS 2`);
    if (packet.topic !== 'once/number') return;
    if (Number(packet.payload) < this.#highest) this.#problems.push(`${message} came after ${this.#highest}`);
    this.#highest = Number(packet.payload);
  }

  #newMortal(): Device {
    const { world, name } = this.#context;
    const hasAlarm = () => {
      let has = false;
      world.inProcess(device.node, ({ alarm }) => (has = alarm !== null));
      return has;
    };
    let hadAlarm = false;
    const device: Device = new Device(world, `${name}-mortal`, true, ({ cmd }) => {
      if (cmd === 'connack' && !hadAlarm && !hasAlarm()) this.#owed.add(`once/will ${device.connection}`);
    });
    device.will = () => {
      hadAlarm = hasAlarm();
      return { topic: 'once/will', payload: Buffer.from(`${device.connection}`), qos: 2 };
    };
    this.devices.push(device);
    return device;
  }

  /** The last will is owed too. */
  finish(): void {
    this.#mortal?.stop();
  }

  missing(): string[] {
    const missing = [...this.#owed].filter((message) => !this.#got.has(message));
    if (missing.length > 0) return [`the subscriber with QoS 2 never got ${missing.slice(0, 10)}`];
    return this.#open.size > 0 ? [`the publishes ${[...this.#open.keys()]} have no PUBCOMP`] : [];
  }
}
