// A publisher by MQTT with a lasting session that survives every fault, and records what it does and sees.
//
// Publisher i belongs to node i and waits for it; publishers beyond the number of nodes switch to the next node after each failure. PUBACK and PUBREC
// count as confirms. A new connection first repeats the unanswered PUBLISH and PUBREL packets, in order and with their identifiers (section 4.4).
// With QoS 1 the broker may store each attempt; with QoS 2 only one. A PUBREC promises no place before the messages of other
// publishers, since a broker may forward the message later.
//
// State owned: its count, and the packet identifiers with their messages.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Packet } from 'mqtt-packet';
import type { History } from '../test/history.ts';
import { bodyOf, sequenceOf } from './bodies.ts';
import { MqttClient } from './mqtt-client.ts';
import type { Qos } from './mqtt-inbox.ts';
import type { PublisherOptions } from './publisher.ts';

export interface MqttPublisherOptions
  extends Pick<PublisherOptions, 'run' | 'rate' | 'heartbeatSeconds' | 'mayPublish'> {
  /** HOST:PORT of each node. */
  readonly brokers: readonly string[];
  readonly topics: readonly string[];
  readonly qos: Qos;
}

/** Also the number of packet identifiers. Each is soon used again, so a broker that remembers one for too long loses a message. */
const windowMax = 300;
const answerMillisecondsMax = 20_000;

interface Pending {
  readonly id: string;
  /** The place of the last attempt in the history. */
  place: number;
  awaits: 'puback' | 'pubrec' | 'pubcomp';
}

export class MqttPublisher {
  readonly client: MqttClient;
  readonly #index: number;
  readonly #options: MqttPublisherOptions;
  readonly #history: History;
  /** By packet identifier, in the order of the first attempts. */
  readonly #pending = new Map<number, Pending>();
  readonly #freeIds = Array.from({ length: windowMax }, (_, i) => i + 1);
  /** The current connection's name in the history. */
  #channel: string;
  #sequence = 0;
  /** Messages that the rate allows now, and when they were counted. */
  #due = 0;
  #dueAt = 0;
  #isStopping = false;

  constructor(index: number, options: MqttPublisherOptions, history: History) {
    this.#index = index;
    this.#options = options;
    this.#history = history;
    this.#channel = `mqtt-publisher-${index}`;
    const { brokers, run, heartbeatSeconds } = options;
    const place = { node: (index % brokers.length) + 1, roams: index >= brokers.length };
    this.client = new MqttClient(
      { brokers, clientId: `${run}-p${index}`, heartbeatSeconds, ...place },
      {
        opened: (node) => this.#resume(node),
        packet: (packet) => this.#takeAnswer(packet),
        tick: () => this.#publishDue(),
        ended: (graceful) => this.#end(graceful),
        nonsense: (what) => history.nonsense(this.#channel, what),
      },
    );
  }

  /** Waits for the pending answers. Returns the number of messages that got none although their connection stayed open. */
  async stop(): Promise<number> {
    this.#isStopping = true;
    const { client } = this;
    const { reconnects } = client;
    const deadline = performance.now() + answerMillisecondsMax;
    while (this.#pending.size > 0 && client.node !== 0 && performance.now() < deadline) await sleep(10);
    const unanswered = client.node !== 0 && client.reconnects === reconnects ? this.#pending.size : 0;
    await client.stop();
    return unanswered;
  }

  #resume(node: number): void {
    this.#channel = `mqtt-publisher-${this.#index}.${this.client.reconnects}`;
    this.#history.open(this.#channel, node);
    [this.#due, this.#dueAt] = [0, performance.now()];
    for (const [messageId, pending] of this.#pending) {
      if (pending.awaits === 'pubcomp') this.client.send({ cmd: 'pubrel', messageId });
      else pending.place = this.#publish(messageId, pending.id, true);
    }
  }

  #end(graceful: boolean): void {
    this.#history.end(this.#channel, graceful);
    for (const { place, awaits } of this.#pending.values())
      if (awaits !== 'pubcomp') this.#history.outcome(place, 'unknown');
  }

  #publishDue(): void {
    const { run, qos, rate, mayPublish } = this.#options;
    const now = performance.now();
    if (now === this.#dueAt) return;
    // Skip messages that could not be sent in time, or a flood would follow each stall.
    this.#due = Math.min(windowMax, this.#due + ((now - this.#dueAt) / 1000) * rate);
    this.#dueAt = now;
    for (; this.#due >= 1 && this.#freeIds.length > 0 && !this.#isStopping && mayPublish(); this.#due--) {
      const messageId = this.#freeIds.shift()!;
      const id = `${run}/p${this.#index}/${this.#sequence++}`;
      const place = this.#publish(messageId, id, false);
      this.#pending.set(messageId, { id, place, awaits: qos === 1 ? 'puback' : 'pubrec' });
    }
  }

  /** Returns the place of the attempt in the history. */
  #publish(messageId: number, id: string, dup: boolean): number {
    const { topics, qos } = this.#options;
    const topic = topics[(this.#index + sequenceOf(id)) % topics.length]!;
    const targets = [{ queue: topic, binding: null }];
    const promises = { mandatory: false, confirms: true, deduplicates: qos === 2, travels: qos === 2 };
    const place = this.#history.publish({ id, channel: this.#channel, targets, ...promises });
    this.client.send({ cmd: 'publish', topic, payload: bodyOf(id), qos, messageId, dup, retain: false });
    return place;
  }

  #takeAnswer({ cmd, messageId = 0 }: Packet): void {
    const pending = this.#pending.get(messageId);
    if (pending === undefined || pending.awaits !== cmd)
      return this.#history.nonsense(this.#channel, `got an unexpected ${cmd} with the packet identifier ${messageId}`);
    if (cmd !== 'pubcomp') this.#history.outcome(pending.place, 'confirmed');
    if (cmd === 'pubrec') {
      pending.awaits = 'pubcomp';
      return this.client.send({ cmd: 'pubrel', messageId });
    }
    this.#pending.delete(messageId);
    this.#freeIds.push(messageId);
  }
}
