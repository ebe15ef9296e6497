// Turns the frame SEND into publishes, after it has declared the queues that they need. PURE.
//
// State owned: the last destinations with their routes, the last properties, and the queues whose terms were compared.

import { BrokerError } from '../../base/errors.ts';
import type { Publication, PublishRequest } from '../../broker/api.ts';
import { encodeProperties } from '../../message/fields.ts';
import { publicationOf } from '../../message/outgoing.ts';
import { PropertyJudge } from '../../message/traits.ts';
import { type Destination, destinationsOf, isTemporary, routingTypeIn } from './destinations.ts';
import type { Frame, Headers } from './frames.ts';
import { invalid, required, shortIn } from './headers.ts';
import { bodyTypeOf, frameHeaders, hasTimes, propertiesOf } from './properties.ts';
import { declareNamed, hasGroup, hasTerms } from './queues.ts';
import type { Client } from './service.ts';
import type { Subscriptions } from './subscriptions.ts';

interface Target {
  readonly destination: Destination;
  readonly publication: Publication;
  /** The queue is as the client has asked for. As in RabbitMQ, only the first SEND is compared, and none after a SUBSCRIBE. */
  isCompared: boolean;
}

/** Destinations whose routes a connection keeps. */
const targetsMax = 256;

export const noQueue = (name: string): BrokerError =>
  new BrokerError('not-found', `no queue '${name}': the message was not stored`);

export class Sending {
  readonly #client: Client;
  readonly #subscriptions: Subscriptions;
  readonly #judge: PropertyJudge;
  readonly #targets = new Map<string, readonly Target[]>();
  /** The body type, names and values that `#judge` has the properties of. Null: it must judge again. */
  #judged: string[] | null = null;

  constructor(client: Client, subscriptions: Subscriptions) {
    this.#client = client;
    this.#subscriptions = subscriptions;
    this.#judge = new PropertyJudge(() => client.channel.mayImpersonate);
  }

  /** Calls `take` for each destination, at once or after the declarations. A frame that is refused here has no publish. */
  send(frame: Frame, take: (request: PublishRequest) => void): void {
    const { headers, body } = frame;
    const replyHeader = headers.has('JMSReplyTo') && !headers.has('reply-to') ? 'JMSReplyTo' : 'reply-to';
    const replyTo = headers.get(replyHeader);
    if (replyTo !== undefined && isTemporary(replyTo))
      return this.#subscriptions.withTemporary(shortIn(headers, replyHeader)!, (queue) => {
        headers.set(replyHeader, queue);
        this.send(frame, take);
      });
    const targets = this.#targetsOf(required(frame, 'destination'), headers);
    const { properties, traits } = this.#judgeOf(frame);
    this.#declare(targets, 0, headers, (left) => {
      for (const { publication } of left)
        take({ publication, properties, body: [body], bodyBytes: body.length, traits });
    });
  }

  #targetsOf(text: string, headers: Headers): readonly Target[] {
    const stated = routingTypeIn(headers, 'destination-type');
    const cacheKey = stated === null ? text : `${text}\0${stated}`;
    const known = this.#targets.get(cacheKey);
    if (known !== undefined) return known;
    const { service, channel, subscriber } = this.#client;
    const targets = destinationsOf(text, stated, service.options.destinationsMax, subscriber).map((destination) => {
      const { kind, exchange, key } = destination;
      const routingKey = kind === 'temporary' ? this.#subscriptions.temporaryQueue(key) : key;
      if (routingKey === undefined) throw invalid('destination', key, 'this connection has no such temporary queue');
      // A requester that has gone must not end the connection of the one who answers.
      const publication = publicationOf(exchange, routingKey, kind === 'queue' || kind === 'existing');
      const refused = channel.checkPublication(publication);
      if (refused !== null) throw refused;
      return { destination, publication, isCompared: false };
    });
    if (this.#targets.size === targetsMax) this.#targets.clear();
    // A MULTICAST name is checked for each message, because a client may create a queue with that name.
    if (stated !== 'topic' && targets.length === 1 && targets[0]!.destination.kind !== 'temporary')
      this.#targets.set(cacheKey, targets);
    return targets;
  }

  #judgeOf(frame: Frame): PropertyJudge {
    const { headers } = frame;
    const bodyType = bodyTypeOf(frame);
    const texts: string[] = [bodyType];
    for (const [name, value] of headers) if (!frameHeaders.has(name)) texts.push(name, value);
    const judge = this.#judge;
    if (this.#judged?.length === texts.length && this.#judged.every((text, at) => text === texts[at])) return judge;
    const { service, user } = this.#client;
    const problem = judge.judge(encodeProperties(propertiesOf(headers, bodyType, service.wall())), user, null);
    if (problem !== null) throw problem;
    this.#judged = judge.isOfOtherUser || hasTimes(headers) ? null : texts;
    return judge;
  }

  /** A queue that exists is used as it is, unless the frame says how it must be, or it must be made to stay. */
  #declare(targets: readonly Target[], from: number, headers: Headers, then: (left: readonly Target[]) => void): void {
    const client = this.#client;
    for (let at = from; at < targets.length; at++) {
      const target = targets[at]!;
      const { kind } = target.destination;
      if (kind !== 'queue' && kind !== 'existing') continue;
      const { routingKey: name } = target.publication;
      const mustCompare =
        kind === 'queue' &&
        !target.isCompared &&
        (hasTerms(headers) ? !this.#subscriptions.consumes(name) : client.subscriber.isPassing(name));
      target.isCompared = true;
      const mustDeclare = mustCompare || (kind === 'queue' && !client.subscriber.hasQueue(name));
      if (!mustDeclare && !hasGroup(headers)) continue;
      const next = () => this.#declare(targets, at + 1, headers, then);
      if (mustDeclare)
        return declareNamed(client, target.destination, headers, () => {
          if (!this.#beginGroups(name, headers, next)) next();
        });
      if (this.#beginGroups(name, headers, next)) return;
    }
    // A queue that was deleted meanwhile would have taken the message with it.
    const isThere = ({ destination: { kind, key } }: Target) => kind !== 'queue' || client.subscriber.hasQueue(key);
    then(from === 0 ? targets : targets.filter(isThere));
  }

  /** Starts to turn groups on for a grouped message. Returns false, and does not call `done`, if the queue needs no change. */
  #beginGroups(queue: string, headers: Headers, done: () => void): boolean {
    const prepare = hasGroup(headers) ? this.#client.channel.groupsPreparation(queue) : null;
    prepare?.(this.#client.ask(done));
    return prepare !== null;
  }
}
