// Publishes the broker's events, such as an MQTT client's connect, to `amq.topic`. Events wait in memory while a quorum or disk space is missing.
//
// Clean sessions are not in the metadata, so a process must ask the hubs whether anybody wants events. It asks after an event has happened, and so sees
// every subscription that was acknowledged before. Without subscribers, a storm of connects costs a few requests per second, and no messages.
//
// State owned: for each virtual host, the events that wait for an answer, and whether the last answer was positive; the events that wait for their shard.

import { broadcastExchange, isInForce, type NewMessage, type Route } from '../../../cluster/index.ts';
import { encodeProperties } from '../../message/fields.ts';
import { encodeShortString } from '../../message/table.ts';
import type { BrokerContext } from '../context.ts';
import { newMessage } from '../publish/publishing.ts';
import type { BrokerEvent } from './api.ts';
import { type Broadcasts, processesOf } from './broadcasts.ts';

const question = 'hubs that want events';
const pauseMilliseconds = 100;
const wantedMilliseconds = 10_000;
/** Further events are dropped. Each has less than 1 KiB. */
const blockedMax = 50_000;
const eventsPerTurn = 2_000;
const eventWords = ['$SYS', 'brokers'];
const anyEventKey = [...eventWords, 'any'].join('.');
const properties = encodeProperties({ deliveryMode: 2, contentType: 'application/json' });
const noHeaders = () => ({});

interface Audience {
  readonly waiting: (() => BrokerEvent)[];
  isWanted: boolean;
}

interface Blocked {
  readonly way: 'publish' | 'broadcast';
  readonly queues: Route['shards'][number]['queues'];
  readonly event: BrokerEvent;
}

export class Events {
  readonly #broker: BrokerContext;
  readonly #broadcasts: Broadcasts;
  readonly #audiences = new Map<string, Audience>();
  /** By shard, in their order. */
  readonly #blocked = new Map<number, Blocked[]>();
  #blockedCount = 0;

  constructor(broker: BrokerContext, broadcasts: Broadcasts) {
    this.#broker = broker;
    this.#broadcasts = broadcasts;
  }

  answerOthers(): void {
    const { cluster } = this.#broker;
    cluster.answer(question, (vhost) => {
      const uid = cluster.metadata.vhost(vhost as string)?.uid;
      return uid !== undefined && this.#broadcasts.find(uid)?.wantsEvents === true;
    });
  }

  /** `describe` is called only if the event may have a subscriber, possibly later. */
  publish(vhost: string, describe: () => BrokerEvent): void {
    const { metadata } = this.#broker.cluster;
    // An earlier release would pass events to every matching pattern, and check no tag.
    if (!isInForce('events', metadata.machineVersion)) return;
    if (metadata.hasPrefix(vhost, broadcastExchange, eventWords)) {
      const event = describe();
      // The second routing key bypasses the route cache, which one key per client would fill.
      const route = metadata.route(vhost, broadcastExchange, event.routingKey, noHeaders, [event.routingKey]);
      this.#send('publish', route?.shards ?? [], event);
    }
    const hubs = this.#hubsOf(vhost);
    if (hubs.length === 0) return;
    const known = this.#audiences.get(vhost);
    if (known?.isWanted) this.#send('broadcast', hubs, describe());
    else if (known !== undefined) known.waiting.push(describe);
    else void this.#findAudience(vhost, { waiting: [describe], isWanted: false });
  }

  #hubsOf(vhost: string): Route['shards'] {
    return this.#broker.cluster.metadata.route(vhost, broadcastExchange, anyEventKey, noHeaders)?.broadcasts ?? [];
  }

  async #findAudience(vhost: string, audience: Audience): Promise<void> {
    const { cluster, clock, options } = this.#broker;
    const { waiting } = audience;
    this.#audiences.set(vhost, audience);
    while (waiting.length > 0) {
      const count = waiting.length;
      const nodes = processesOf(cluster.metadata, this.#hubsOf(vhost));
      const { answers, missing } = await cluster.ask(question, vhost, {
        nodes,
        milliseconds: options.broadcastMilliseconds,
      });
      audience.isWanted = missing.length > 0 || answers.some(({ value }) => value === true);
      if (audience.isWanted)
        for (const describe of waiting.splice(0)) this.#send('broadcast', this.#hubsOf(vhost), describe());
      else waiting.splice(0, count);
      await new Promise<void>((done) => clock.after(audience.isWanted ? wantedMilliseconds : pauseMilliseconds, done));
    }
    this.#audiences.delete(vhost);
  }

  #send(way: Blocked['way'], targets: Route['shards'], event: BrokerEvent): void {
    for (const { shard, queues } of targets) {
      const waiting = this.#blocked.get(shard);
      if (waiting !== undefined && this.#blockedCount >= blockedMax) continue;
      this.#blockedCount++;
      if (waiting === undefined) this.#flush(shard, [{ way, queues, event }]);
      else waiting.push({ way, queues, event });
    }
  }

  #flush(shard: number, waiting: Blocked[]): void {
    const { cluster, clock } = this.#broker;
    const pipe = cluster.isReady && cluster.alarm === null ? cluster.pipe(shard) : null;
    let sent = 0;
    for (; pipe?.isStalled === false && !pipe.isFull && sent < Math.min(waiting.length, eventsPerTurn); sent++) {
      const { way, queues, event } = waiting[sent]!;
      pipe[way](this, queues, messageOf(event, cluster.metadata.machineVersion), null, 0);
    }
    waiting.splice(0, sent);
    this.#blockedCount -= sent;
    if (waiting.length === 0) return void this.#blocked.delete(shard);
    this.#blocked.set(shard, waiting);
    clock.after(pauseMilliseconds, () => this.#flush(shard, waiting));
  }
}

function messageOf({ routingKey, content }: BrokerEvent, machineVersion: number): NewMessage {
  const key = Buffer.concat([broadcastExchange, routingKey].map(encodeShortString));
  const publication = { exchange: broadcastExchange, routingKey, key, mandatory: false, route: null };
  const body = Buffer.from(JSON.stringify(content));
  return newMessage({ publication, properties, body: [body], bodyBytes: body.length, traits: null }, machineVersion, 0);
}
