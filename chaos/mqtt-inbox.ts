// Records what one lasting session of MQTT receives, without the repeats that MQTT allows. Pure except for the checksum of a body.
//
// In the history the session is one queue with one consumer, over all its connections, and each recorded message is a first delivery. So the check of
// the history finds every other repeat, and wrong order also across a reconnect. Allowed repeats (sections 4.3 and 4.4):
//
//   QoS 1   on a later connection, with DUP and the same packet identifier: the broker may have missed the PUBACK
//   QoS 2   a packet identifier that the broker has not released yet: a client drops that packet unread
//
// State owned: the last message of each packet identifier.

import type { IPublishPacket } from 'mqtt-packet';
import type { History } from '../test/history.ts';
import { idOf, isBodyOf } from './bodies.ts';

export type Qos = 1 | 2;

export class MqttInbox {
  /** The session's channel and consumer in the history. */
  readonly name: string;
  readonly #topic: string;
  readonly #qos: Qos;
  readonly #history: History;
  /** By packet identifier. With QoS 2 only until the PUBREL. */
  readonly #received = new Map<number, { readonly id: string; readonly connection: number }>();

  /** Call this once the subscription is granted. The topic names the session's queue in the history. */
  constructor(topic: string, qos: Qos, history: History) {
    this.name = `subscriber of ${topic}`;
    this.#topic = topic;
    this.#qos = qos;
    this.#history = history;
    const { name } = this;
    history.open(name, 0);
    const traits = { lasting: true, drops: false, deadLetterTo: null };
    history.answer(history.invoke(name, { kind: 'declare', queue: topic, ...traits }), 'ok');
    const consuming = { kind: 'consume', queue: topic, consumer: name, noAck: false, releases: false } as const;
    history.answer(history.invoke(name, consuming), 'ok');
  }

  /** Takes a PUBLISH. `connection`: a number that is different for each connection of the session. */
  receive({ topic, payload, qos, dup, messageId = 0 }: IPublishPacket, connection: number): void {
    const body = payload as Buffer;
    const id = idOf(body);
    const last = this.#received.get(messageId);
    this.#received.set(messageId, { id, connection });
    if (last !== undefined && (this.#qos === 2 || (dup && last.id === id && last.connection !== connection))) return;
    const names = { queue: this.#topic, channel: this.name, consumer: this.name };
    const intact = topic === this.#topic && qos === this.#qos && isBodyOf(id, body);
    this.#history.settle(this.#history.deliver({ id, ...names, redelivered: false, count: 0, intact }), 'ack');
  }

  /** Takes a PUBREL. */
  release(messageId: number): void {
    this.#received.delete(messageId);
  }
}
