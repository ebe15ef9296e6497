// The credit of a link on which this node sends (section 2.6.7 of the specification). PURE.
//
// State owned: the delivery count, the credit, and whether the client drains. Invariant: no flow frame of the link overtakes one of its transfers.

import type { Fields } from '../../../message/amqp10/fields.ts';
import { uint } from '../../../message/amqp10/values.ts';
import type { Link } from './link.ts';
import { left, type Payload } from './transfers.ts';

export class Outgoing {
  credit = 0;
  /** The client waits for the end of a drain. */
  isDraining = false;
  readonly #link: Link;
  #deliveryCount = 0;
  #drains = false;
  #owesEcho = false;

  constructor(link: Link) {
    this.#link = link;
  }

  flow(fields: Fields): void {
    const given = fields.number(6, 'link-credit');
    if (given !== undefined) this.credit = left(given, fields.number(5, 'delivery-count') ?? 0, this.#deliveryCount);
    this.isDraining = this.#drains = fields.flag(8, 'drain');
    this.#owesEcho ||= fields.flag(9, 'echo');
  }

  /** The end of a drain answers an echo too. */
  answerEcho(): void {
    if (this.#owesEcho && !this.isDraining) this.#sendFlow();
  }

  /** Returns the delivery's tag. */
  send(payload: Payload, isSettled: boolean): number {
    this.#spend(1);
    return this.#link.host.transfers.begin(this.#link.handle, isSettled, payload);
  }

  endDrain(): void {
    this.isDraining = false;
    this.#spend(this.credit);
    this.#sendFlow();
  }

  #spend(count: number): void {
    this.credit -= count;
    this.#deliveryCount = (this.#deliveryCount + count) >>> 0;
  }

  #sendFlow(): void {
    const { host, handle } = this.#link;
    this.#owesEcho = false;
    const fields = [uint(handle), uint(this.#deliveryCount), uint(this.credit), null, this.#drains];
    host.transfers.whenSent(handle, () => host.sendFlow(...fields));
  }
}
