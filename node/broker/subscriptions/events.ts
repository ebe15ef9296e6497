// Publishes the broker's events, such as an MQTT client's connect, to `amq.topic`. Nothing confirms an event: it is dropped if a quorum or disk space is missing.
//
// Clean sessions are not in the metadata, so a process must ask the hubs whether anybody wants events. It asks after an event has happened, and so sees
// every subscription that was acknowledged before. Without subscribers, a storm of connects costs a few requests per second, and no messages.
//
// State owned: for each virtual host, the events that wait for an answer, and whether the last answer was positive.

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
const properties = encodeProperties({ deliveryMode: 2, contentType: 'application/json' });
const noHeaders = () => ({});

interface Audience {
  readonly waiting: BrokerEvent[];
  isWanted: boolean;
}

export class Events {
  readonly #broker: BrokerContext;
  readonly #broadcasts: Broadcasts;
  readonly #audiences = new Map<string, Audience>();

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

  publish(vhost: string, event: BrokerEvent): void {
    // An earlier release would pass events to every matching pattern, and check no tag.
    if (!isInForce('events', this.#broker.cluster.metadata.machineVersion)) return;
    const { shards, broadcasts } = this.#routeOf(vhost, event.routingKey);
    this.#send('publish', shards, event);
    if (broadcasts === undefined) return;
    const known = this.#audiences.get(vhost);
    if (known?.isWanted) this.#send('broadcast', broadcasts, event);
    else if (known !== undefined) known.waiting.push(event);
    else void this.#findAudience(vhost, { waiting: [event], isWanted: false });
  }

  /** The second routing key bypasses the route cache, which one key per client would fill. */
  #routeOf(vhost: string, key: string): Route {
    return this.#broker.cluster.metadata.route(vhost, broadcastExchange, key, noHeaders, [key]) ?? { shards: [] };
  }

  async #findAudience(vhost: string, audience: Audience): Promise<void> {
    const { cluster, clock, options } = this.#broker;
    const hubsOf = (event: BrokerEvent) => this.#routeOf(vhost, event.routingKey).broadcasts ?? [];
    const { waiting } = audience;
    this.#audiences.set(vhost, audience);
    while (waiting.length > 0) {
      const count = waiting.length;
      const nodes = processesOf(cluster.metadata, hubsOf(waiting[0]!));
      const { answers, missing } = await cluster.ask(question, vhost, {
        nodes,
        milliseconds: options.broadcastMilliseconds,
      });
      audience.isWanted = missing.length > 0 || answers.some(({ value }) => value === true);
      if (audience.isWanted) for (const event of waiting.splice(0)) this.#send('broadcast', hubsOf(event), event);
      else waiting.splice(0, count);
      await new Promise<void>((done) => clock.after(audience.isWanted ? wantedMilliseconds : pauseMilliseconds, done));
    }
    this.#audiences.delete(vhost);
  }

  #send(way: 'publish' | 'broadcast', targets: Route['shards'], event: BrokerEvent): void {
    const { cluster } = this.#broker;
    if (targets.length === 0 || cluster.alarm !== null || !cluster.isReady) return;
    const message = messageOf(event, cluster.metadata.machineVersion);
    for (const { shard, queues } of targets) {
      const pipe = cluster.pipe(shard);
      if (!pipe.isStalled && !pipe.isFull) pipe[way](this, queues, message, null, 0);
    }
  }
}

function messageOf({ routingKey, content }: BrokerEvent, machineVersion: number): NewMessage {
  const key = Buffer.concat([broadcastExchange, routingKey].map(encodeShortString));
  const publication = { exchange: broadcastExchange, routingKey, key, mandatory: false, route: null };
  const body = Buffer.from(JSON.stringify(content));
  return newMessage({ publication, properties, body: [body], bodyBytes: body.length, traits: null }, machineVersion, 0);
}
