// Another broker, as far as bridges use one. `channel.ts` speaks its protocol, and `wire.ts` leads to it.
//
// State owned: its queues, streams and exchanges, which it never loses, and the first mistake of a client.

import type { Clock, Random } from '../../../cluster/ports.ts';

export interface Message {
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: Buffer;
  readonly body: Buffer;
  readonly redelivered?: boolean;
}

export interface Queue {
  readonly isStream: boolean;
  /** The ready messages of a queue, or all records of a stream. */
  readonly messages: Message[];
}

/** An empty key matches every message. No queue has the name of an exchange. */
interface Binding {
  readonly source: string;
  readonly destination: string;
  readonly routingKey: string;
}

export class RemoteBroker {
  readonly queues = new Map<string, Queue>();
  readonly exchanges = new Set<string>();
  /** The connections of exclusive queues. */
  readonly owners = new Map<string, { deliver(): void }>();
  readonly channels = new Set<{ deliver(): void }>();
  readonly clock: Clock;
  readonly random: Random;
  /** Multiplies the odds against each fault. 0: no faults. */
  calmness = 0;
  problem: string | null = null;
  onAcknowledged: (message: Message, isMultiple: boolean) => void = () => {};
  trace: (text: string) => void = () => {};
  #bindings: Binding[] = [];

  constructor(clock: Clock, random: Random) {
    this.clock = clock;
    this.random = random;
  }

  /** Decides whether a fault happens now. */
  suffers(fault: string, oneIn: number): boolean {
    const happens = this.calmness > 0 && this.random.integer(oneIn * this.calmness) === 0;
    if (happens) this.trace(fault);
    return happens;
  }

  declare(name: string, isStream = false): void {
    if (!this.queues.has(name)) this.queues.set(name, { isStream, messages: [] });
  }

  /** Returns false if the queue is exclusive to another open connection. */
  claim(name: string, channel: { deliver(): void }): boolean {
    const owner = this.owners.get(name) ?? channel;
    if (owner !== channel && this.channels.has(owner)) return false;
    this.owners.set(name, channel);
    return true;
  }

  delete(name: string): void {
    this.queues.delete(name);
    this.owners.delete(name);
    this.exchanges.delete(name);
    this.#bindings = this.#bindings.filter(({ source, destination }) => source !== name && destination !== name);
  }

  /** Returns false if an end of the binding is missing. */
  setBinding(binding: Binding, isBound: boolean): boolean {
    const { source, destination, routingKey } = binding;
    if (!this.exchanges.has(source) || !(this.exchanges.has(destination) || this.queues.has(destination))) return false;
    this.#bindings = this.#bindings.filter(
      (other) => other.source !== source || other.destination !== destination || other.routingKey !== routingKey,
    );
    if (isBound) this.#bindings.push(binding);
    return true;
  }

  /** Returns false if no queue has taken the message. */
  publish(message: Message): boolean {
    const { exchange, routingKey } = message;
    const reached = new Set([exchange || routingKey]);
    for (const name of reached)
      for (const binding of this.#bindings)
        if (binding.source === name && ['', routingKey].includes(binding.routingKey)) reached.add(binding.destination);
    const queues = [...reached].flatMap((name) => this.queues.get(name) ?? []);
    for (const { messages } of queues) messages.push(message);
    this.deliver();
    return queues.length > 0;
  }

  deliver(): void {
    for (const channel of this.channels) channel.deliver();
  }
}
