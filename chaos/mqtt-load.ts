// The load of a run with `--protocol mqtt`: publishers and subscribers with lasting sessions, which survive every fault.
//
//   publishers ──► topics ──► one subscriber each, whose session goes into the history as a queue does (`mqtt-inbox.ts`)
//
// State owned: the clients.

import { setTimeout as sleep } from 'node:timers/promises';
import type { History } from '../test/history.ts';
import type { DrainReport, Load } from './load.ts';
import type { MqttClient } from './mqtt-client.ts';
import { MqttPublisher, type MqttPublisherOptions } from './mqtt-publisher.ts';
import { MqttSubscriber } from './mqtt-subscriber.ts';

export interface MqttLoadOptions extends MqttPublisherOptions {
  readonly publishers: number;
}

const tickMilliseconds = 20;
const subscribeMillisecondsMax = 30_000;
const drainMillisecondsMax = 60_000;
/** The sessions count as empty at a node after this time without a packet; the longer time applies at the first node while a confirmed message is missing. */
const quietMilliseconds = 300;
const quietMillisecondsMissing = 10_000;

export class MqttLoad implements Load {
  readonly #options: MqttLoadOptions;
  readonly #history: History;
  readonly #subscribers: readonly MqttSubscriber[];
  readonly #publishers: MqttPublisher[] = [];

  /** Subscribes, and starts the publishers. Rejects if the broker does not grant the QoS. */
  static async start(options: MqttLoadOptions, history: History): Promise<MqttLoad> {
    const load = new MqttLoad(options, history);
    const deadline = performance.now() + subscribeMillisecondsMax;
    while (load.#subscribers.some(({ granted }) => granted === null) && performance.now() < deadline)
      await sleep(tickMilliseconds);
    const refused = load.#subscribers.find(({ granted }) => granted !== options.qos);
    if (refused !== undefined) {
      await load.stop();
      const answer = refused.granted === null ? 'no SUBACK' : `the return code ${refused.granted}`;
      throw new Error(`a client requested a subscription with QoS ${options.qos}, but the broker sent ${answer}`);
    }
    for (let i = 0; i < options.publishers; i++) load.#publishers.push(new MqttPublisher(i, options, history));
    return load;
  }

  private constructor(options: MqttLoadOptions, history: History) {
    this.#options = options;
    this.#history = history;
    const { brokers, topics, qos, heartbeatSeconds } = options;
    this.#subscribers = topics.map(
      (topic, i) =>
        new MqttSubscriber({ brokers, node: (i % brokers.length) + 1, topic, qos, heartbeatSeconds }, history),
    );
  }

  get #clients(): MqttClient[] {
    return [...this.#publishers, ...this.#subscribers].map(({ client }) => client);
  }

  get reconnects(): number {
    return this.#clients.reduce((sum, client) => sum + client.reconnects, 0);
  }

  dropAll(): void {
    for (const client of this.#clients) client.drop();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.stop()));
  }

  /** Stops the publishers, and empties the sessions through one node after the other. */
  async finish(signal?: AbortSignal): Promise<DrainReport> {
    const { brokers, topics } = this.#options;
    const unanswered = await Promise.all(this.#publishers.map((publisher) => publisher.stop()));
    let incomplete: string | null = null;
    for (let node = 1; node <= brokers.length; node++) incomplete ??= await this.#drainAt(node, signal);
    await this.stop();
    // MQTT cannot ask for a count. These events tell a later check of the ledger that the drain is over.
    if (incomplete === null) for (const topic of topics) this.#history.left(topic, brokers.length, null);
    return { unanswered: unanswered.reduce((sum, count) => sum + count, 0), leftovers: [], incomplete, violations: [] };
  }

  /** Returns null, or the reason why the sessions may not be empty. */
  async #drainAt(node: number, signal: AbortSignal | undefined): Promise<string | null> {
    const subscribers = this.#subscribers;
    const deadline = performance.now() + drainMillisecondsMax;
    let seen = -1;
    for (let quietSince = performance.now(); ; await sleep(tickMilliseconds)) {
      const away = subscribers.filter(({ client }) => client.node !== node);
      for (const { client } of away) if (seen < 0 || client.node !== 0) client.moveTo(node);
      const packets = subscribers.reduce((sum, subscriber) => sum + subscriber.packets, 0);
      if (packets !== seen || away.length > 0) quietSince = performance.now();
      seen = packets;
      const isMissing = node === 1 && this.#history.awaited > 0;
      if (performance.now() - quietSince > (isMissing ? quietMillisecondsMissing : quietMilliseconds)) return null;
      if (signal?.aborted === true) return 'the run was interrupted before all remaining messages were consumed';
      if (performance.now() > deadline)
        return away.length === 0
          ? 'timed out waiting for the MQTT subscribers to finish: they were still receiving messages'
          : `a persistent MQTT session could not be resumed on node ${node}`;
    }
  }

  /** The sessions end with their cluster: only the local target has this load. */
  async remove(): Promise<void> {}
}
