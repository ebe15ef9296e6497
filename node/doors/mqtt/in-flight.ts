// The deliveries of QoS 1 and 2 that a client has not completed: gives them their packet identifiers, and takes the client's answers.
//
//   QoS 1   PUBLISH ──► PUBACK
//   QoS 2   PUBLISH ──► PUBREC ──► of a lasting session: on a majority's disks ──► PUBREL ──► PUBCOMP
//
// The identifier of a message from the session's queue follows from the ordinal of its lease, so a successor on any node uses the same one. Other
// messages have the upper half of the identifiers.
//
// PURE. State owned: the identifiers in flight; PUBRECs that are not stored yet.

import { PacketType } from './packets.ts';
import { Reason } from './reasons.ts';
import type { Client } from './service.ts';
import { writeAck } from './writing.ts';

const leaseIdMax = 0x8000;
const idMax = 0xffff;

export const idOfLease = (ordinal: number): number => ((ordinal - 1) % leaseIdMax) + 1;

export class InFlight {
  readonly #client: Client;
  /** The consumer of the session's queue. */
  readonly #consumer: number;
  /** The ordinals of leases by packet identifier; 0 for other messages. */
  readonly #ordinals = new Map<number, number>();
  /** The consumers of messages from shared subscriptions. */
  #shared: Map<number, number> | null = null;
  #lastId = leaseIdMax;
  #received: Set<number> | null = null;
  #withQos2: Set<number> | null = null;
  #isStoring = false;

  constructor(client: Client, consumer: number) {
    this.#client = client;
    this.#consumer = consumer;
  }

  get size(): number {
    return this.#ordinals.size;
  }

  has(packetId: number): boolean {
    return this.#ordinals.has(packetId);
  }

  /** Leases that were sent with QoS 2. */
  get withQos2(): number[] {
    return [...(this.#withQos2 ?? [])];
  }

  addLease(ordinal: number, hasQos2 = false): void {
    if (hasQos2) (this.#withQos2 ??= new Set()).add(ordinal);
    this.#ordinals.set(idOfLease(ordinal), ordinal);
  }

  /** Returns an identifier of the upper half: `mqtt.prefetch` leaves one free. The parameters name a lease of a shared subscription. */
  add(consumer = 0, ordinal = 0): number {
    do this.#lastId = this.#lastId === idMax ? leaseIdMax + 1 : this.#lastId + 1;
    while (this.#ordinals.has(this.#lastId));
    this.#ordinals.set(this.#lastId, ordinal);
    if (consumer > 0) (this.#shared ??= new Map()).set(this.#lastId, consumer);
    return this.#lastId;
  }

  /** Takes a PUBACK, a PUBCOMP, or a PUBREC that refuses the message. An unknown identifier may be that of an earlier connection. */
  complete(packetId: number): void {
    const ordinal = this.#ordinals.get(packetId);
    if (ordinal === undefined) return;
    const consumer = this.#shared?.get(packetId) ?? this.#consumer;
    this.#ordinals.delete(packetId);
    if (this.#shared?.delete(packetId) !== true) this.#withQos2?.delete(ordinal);
    if (ordinal > 0) this.#client.channel.settle('accept', consumer, ordinal, 1);
  }

  /** Takes a PUBREC. Call `store` after the last one of a chunk. */
  received(packetId: number): void {
    const ordinal = this.#ordinals.get(packetId);
    const { output, terms } = this.#client;
    if (packetId <= leaseIdMax && this.#consumer > 0 && this.#client.isUpgraded) {
      // Some clients repeat their PUBREC at once. After a PUBREL they would take the repeated message for a new one.
      if (ordinal !== undefined) (this.#received ??= new Set()).add(ordinal);
    } else {
      const isMissed = ordinal === undefined && terms.level === 5;
      writeAck(output, PacketType.PUBREL, packetId, isMissed ? Reason.packetIdentifierNotFound : Reason.success);
    }
  }

  /** One request at a time, so that a client cannot fill the pipe with them. */
  store(): void {
    const client = this.#client;
    if (this.#received === null || this.#isStoring || !client.isAlive) return;
    const ordinals = [...this.#received];
    [this.#received, this.#isStoring] = [null, true];
    client.subscriber.answer(this.#consumer, ordinals, (outcome) => {
      this.#isStoring = false;
      if (!outcome.ok) return client.fail(outcome.error);
      if (client.isAlive)
        for (const ordinal of ordinals) writeAck(client.output, PacketType.PUBREL, idOfLease(ordinal));
      this.store();
    });
  }
}
