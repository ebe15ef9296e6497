// A pair of links to `/management`: requests come on one, and answers go on the other of the same name. PURE.
//
// State owned: the requests, which run one after the other, and the answer that waits. A request holds its credit until it is answered, and
// runs only when its answer could be sent.

import { accepted, invalidField } from '../../../amqp-wire/amqp10-composites.ts';
import { encodeValues } from '../../../message/amqp10/encoder.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { Section } from '../../../message/amqp10/stored.ts';
import { described, map, symbolMap, type Value } from '../../../message/amqp10/values.ts';
import type { LinkHost } from './hosts.ts';
import { type Arrival, Incoming, type Sink } from './incoming.ts';
import { Attach, type Link, type Role } from './link.ts';
import { Outgoing } from './outgoing.ts';
import { type Request, serve } from './resources.ts';
import { Payload } from './transfers.ts';

const requestsMax = 16;
const nullBody = encodeValues([described(Section.value, null)]);
const paired = symbolMap({ paired: true });
const response = described(Section.applicationProperties, map([['http:response', '1.1']]));

export class Management implements Sink, Role {
  readonly keepsBytes = true;
  readonly bytesMax: number;
  readonly #host: LinkHost;
  /** Called when both links have ended. */
  readonly #ended: () => void;
  #incoming: Role | null = null;
  #outgoing: Outgoing | null = null;
  /** The first one is running, or its answer waits. */
  #requests: (Request & { readonly id: Value; readonly bytes: number })[] = [];
  #answer: Buffer | null = null;
  /** `serving`: from the wish for a turn to the answer's first frame. `sending`: the turn lasts until the session can send more. */
  #stage: 'idle' | 'serving' | 'sending' = 'idle';

  constructor(host: LinkHost, ended: () => void) {
    const { sectionsBytesMax, tokenBytesMax } = host.connection.options;
    this.bytesMax = sectionsBytesMax + tokenBytesMax;
    this.#host = host;
    this.#ended = ended;
  }

  attach(link: Link, attach: Fields): void {
    if ((link.isOutgoing ? this.#outgoing : this.#incoming) !== null)
      throw invalidField(
        `a link named '${link.name}' is already attached in this direction: a pair has one sender and one receiver`,
      );
    if (link.isOutgoing) this.#outgoing = new Outgoing(link);
    link.role = link.isOutgoing ? this : (this.#incoming = new Incoming(link, attach, this));
    link.accept(attach.value(link.isOutgoing ? Attach.source : Attach.target), paired);
  }

  get credit(): number {
    return requestsMax - this.#requests.length;
  }

  /** RabbitMQ's client for Python puts an empty body before the properties. */
  firstSection(bytes: Buffer, start: number): number {
    return nullBody.equals(bytes.subarray(start, start + nullBody.length)) ? start + nullBody.length : start;
  }

  take(message: ReceivedMessage, { id, isSettled }: Arrival, bytes: number): void {
    if (this.#outgoing === null)
      throw invalidField('a request to /management needs a receiving link with the same name as the sending link');
    const [method = '', path = ''] = [message.text('subject'), message.text('to')];
    this.#requests.push({ method, path, body: message.value(), id: message.properties.value(0), bytes });
    this.#host.connection.backlogChanged(bytes);
    if (!isSettled) this.#host.settle(id, id, accepted);
    this.#proceed();
  }

  flow(fields: Fields): void {
    this.#outgoing!.flow(fields);
    this.resume();
  }

  resume(): void {
    const state = this.#outgoing;
    if (state === null) return;
    if (this.#answer !== null && state.credit > 0) {
      if (!this.#host.transfers.canBegin) return;
      state.send(new Payload().add(this.#answer), true);
      this.#stage = 'sending';
      this.#dropFirst();
      this.#incoming?.resume();
    }
    this.#proceed();
    if (state.isDraining) state.endDrain();
    state.answerEcho();
  }

  /** The link of requests has ended. */
  close(): void {
    this.#incoming = null;
    if (this.#outgoing === null) this.#ended();
  }

  /** The link of answers has ended. */
  leave(_isForced: boolean, done: () => void): void {
    this.#outgoing = null;
    this.#endTurn();
    while (this.#requests.length > 0) this.#dropFirst();
    if (this.#incoming === null) this.#ended();
    else this.#incoming.resume();
    done();
  }

  #dropFirst(): void {
    this.#answer = null;
    this.#host.connection.backlogChanged(-this.#requests.shift()!.bytes);
  }

  #proceed(): void {
    if (!this.#host.transfers.canBegin) return;
    if (this.#stage === 'sending') this.#endTurn();
    if (this.#stage !== 'idle' || this.#requests.length === 0 || this.#outgoing!.credit === 0) return;
    this.#stage = 'serving';
    this.#host.connection.requests.enter(this);
  }

  #endTurn(): void {
    this.#stage = 'idle';
    this.#host.connection.requests.leave(this);
  }

  serve(): void {
    const request = this.#requests[0]!;
    serve(this.#host, request, (status, body) => {
      if (this.#requests[0] !== request) return;
      const properties = described(Section.properties, [null, null, null, `${status}`, null, request.id]);
      this.#answer = encodeValues([properties, response, described(Section.value, body)]);
      this.resume();
    });
  }
}
