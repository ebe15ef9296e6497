// A subscriber by MQTT with a lasting session. It subscribes once, and resumes its session at the next node after each failure.
//
// State owned: answers that it keeps for a moment, so that some messages are always unacknowledged when a node dies.

import type { Packet } from 'mqtt-packet';
import type { History } from '../test/history.ts';
import { MqttClient } from './mqtt-client.ts';
import { MqttInbox, type Qos } from './mqtt-inbox.ts';

export interface MqttSubscriberOptions {
  /** HOST:PORT of each node. */
  readonly brokers: readonly string[];
  /** The node of the first connection, from 1 on. */
  readonly node: number;
  /** Also the client id. */
  readonly topic: string;
  readonly qos: Qos;
  readonly heartbeatSeconds: number;
}

export class MqttSubscriber {
  readonly client: MqttClient;
  /** The return code of the SUBACK; null: none has arrived. */
  granted: number | null = null;
  /** Number of PUBLISH and PUBREL packets, with repeats. */
  packets = 0;
  readonly #options: MqttSubscriberOptions;
  readonly #history: History;
  #inbox: MqttInbox | null = null;
  #answers: Packet[] = [];

  constructor(options: MqttSubscriberOptions, history: History) {
    this.#options = options;
    this.#history = history;
    const { brokers, node, topic, heartbeatSeconds } = options;
    this.client = new MqttClient(
      { brokers, clientId: topic, node, roams: true, heartbeatSeconds },
      {
        opened: () => this.#subscribe(),
        packet: (packet) => this.#take(packet),
        tick: () => {
          for (const answer of this.#answers.splice(0)) this.client.send(answer);
        },
        ended: (graceful) => {
          this.#answers = [];
          if (graceful && this.#inbox !== null) history.end(this.#inbox.name, true);
        },
        nonsense: (what) => history.nonsense(topic, what),
      },
    );
  }

  #subscribe(): void {
    const { topic, qos } = this.#options;
    if (this.granted === null) this.client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos }] });
  }

  #take(packet: Packet): void {
    const { topic, qos } = this.#options;
    const { messageId = 0 } = packet;
    if (packet.cmd === 'suback' && this.#inbox === null) {
      this.granted = Number(packet.granted[0]);
      this.#inbox = new MqttInbox(topic, qos, this.#history);
      return;
    }
    this.packets++;
    if (packet.cmd === 'publish' && this.#inbox !== null) {
      this.#inbox.receive(packet, this.client.reconnects);
      this.#answers.push({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId });
    } else if (packet.cmd === 'pubrel' && qos === 2) {
      this.#inbox?.release(messageId);
      this.#answers.push({ cmd: 'pubcomp', messageId });
    } else this.#history.nonsense(topic, `got an unexpected ${packet.cmd}`);
  }
}
