// Publishes the messages of one session to Redis's channels, and gathers their replies.
//
// State owned: the publishes without a confirm.

import { broadcastExchange } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { encodeProperties } from '../../message/fields.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { Publication, Reply } from '../api.ts';
import { ClientChannel } from '../channel.ts';
import type { SessionContext } from '../context.ts';
import { ChannelKind } from '../names.ts';
import { routeOf } from '../subscriptions/broadcasts.ts';
import { shardProperties } from '../subscriptions/channel-matcher.ts';
import { notStored } from '../unavailable.ts';
import type { Audiences } from './audiences.ts';

/** A publish that waits for its audience and its confirm. */
interface Pending {
  readonly reply: Reply<number>;
  left: number;
  count: number;
  error: BrokerError | null;
}

const plainProperties = encodeProperties({ deliveryMode: 2 });

export class Publisher {
  readonly #session: SessionContext;
  readonly #audiences: Audiences;
  readonly #end: (error: BrokerError) => void;
  /** No client knows of it, so it counts for no limit. */
  #channel: ClientChannel | null = null;
  #publication: Publication | null = null;
  readonly #unconfirmed = new Map<number, Pending>();
  #lastTag = 0;

  /** `end` ends the session. */
  constructor(session: SessionContext, audiences: Audiences, end: (error: BrokerError) => void) {
    this.#session = session;
    this.#audiences = audiences;
    this.#end = end;
  }

  /** As `BrokerPubSub.publish`, at once. The metadata must be fresh. */
  publish(kind: ChannelKind, channel: string, body: Buffer, reply: Reply<number>): void {
    const { vhostUid } = this.#session;
    const sender = (this.#channel ??= this.#openChannel());
    if (this.#publication?.routingKey !== channel) this.#publication = publicationOf(broadcastExchange, channel, false);
    const properties = kind === ChannelKind.shard ? shardProperties : plainProperties;
    const request = { publication: this.#publication, properties, body: [body], bodyBytes: body.length, traits: null };
    const routed = sender.publish(request, ++this.#lastTag);
    if (routed instanceof BrokerError) return reply({ ok: false, error: routed });
    const { shards, broadcasts } = routeOf(this.#session, channel);
    const count = shards.reduce((sum, { queues }) => sum + queues.length, 0);
    const pending: Pending = { reply, left: routed === 'routed' ? 2 : 1, count, error: null };
    if (routed === 'routed') this.#unconfirmed.set(this.#lastTag, pending);
    if (broadcasts === undefined) return advance(pending, 0);
    this.#audiences.count(vhostUid, broadcasts, kind + channel, (audience) => advance(pending, audience));
  }

  #openChannel(): ClientChannel {
    const fail = (tag: number, error: BrokerError) => {
      const pending = this.#unconfirmed.get(tag);
      if (pending !== undefined) pending.error ??= error;
    };
    const answer = (first: number, last: number, ok: boolean) => {
      for (let tag = first; tag <= last; tag++) {
        if (!ok) fail(tag, notStored());
        const pending = this.#unconfirmed.get(tag);
        if (this.#unconfirmed.delete(tag)) advance(pending!, 0);
      }
    };
    // A hub of this process passes the messages on at the end of this turn, and a later subscription must not get them.
    const confirmed: typeof answer = (...result) => this.#session.broker.clock.nextTurn(() => answer(...result));
    const never = () => {};
    return new ClientChannel(this.#session.broker, this.#session, {
      ...{ confirmed, acceptsEnd: true, full: (tag) => fail(tag, queueFull()) },
      ...{ publishFailed: this.#end, returned: never, deliver: never, cancelled: never, canDeliver: false, room: 0 },
    });
  }

  close(): void {
    this.#channel?.close();
  }
}

function advance(pending: Pending, count: number): void {
  pending.count += count;
  if (--pending.left > 0) return;
  const { reply, error } = pending;
  reply(error === null ? { ok: true, value: pending.count } : { ok: false, error });
}

const queueFull = () =>
  new BrokerError(
    'limit-reached',
    'a queue that is bound to the channel is full; the message was still delivered to subscribers and other queues',
  );
