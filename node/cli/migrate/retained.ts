// Copies RabbitMQ's retained MQTT messages. Each RabbitMQ node has its own, so every node is read.
//
// State owned: the topics seen so far.

import { hash } from 'node:crypto';
import { decodeText } from '../../base/text.ts';
import type { SourceAddress } from '../../migration/amqp-source.ts';
import { type RetainedMessage, readRetained } from '../../migration/mqtt-source.ts';
import { listCommand, parseTopicList, type RetainedTopic, retainedTopicsOf } from '../../migration/retained-topics.ts';
import { type Api, pathOf } from '../api.ts';
import type { Given } from '../command.ts';
import { usageError } from '../errors.ts';
import { countOf } from '../format.ts';
import { readFile } from '../secret.ts';
import { mqttAddressesOf } from './other-broker.ts';
import { nodesLeftOut } from './queue-survey.ts';
import type { MigrateTarget } from './target.ts';

type Binding = Parameters<typeof retainedTopicsOf>[1][number];

export interface RetainedOptions {
  readonly given: Given;
  readonly there: Api;
  /** The management APIs of `--from-nodes`. */
  readonly nodes: readonly Api[];
  readonly address: SourceAddress;
  readonly target: MigrateTarget;
  /** The client id of this command's MQTT connections. */
  readonly clientId: string;
  readonly note: (text: string) => void;
  readonly signal: AbortSignal;
}

export const unlistedTopics = `retained MQTT messages are copied only for topics to which a session subscribes, because RabbitMQ cannot list them remotely. To copy all of them, run this on a RabbitMQ node and add --retained-topics topics.txt: ${listCommand} > topics.txt`;

export class RetainedCopies {
  readonly #options: RetainedOptions;
  /** A clean session takes its bindings with it when its client moves, so they are remembered. */
  readonly #bindings = new Map<string, Binding>();

  constructor(options: RetainedOptions) {
    this.#options = options;
    this.#readList();
  }

  /** Returns a line for each reason why messages may be missing. The list of topics is read again, so the user can update it. */
  async copy(): Promise<string[]> {
    const { given, there, nodes, address, note } = this.#options;
    const sources = await mqttAddressesOf(nodes.length > 0 ? nodes : [there], given, address);
    if (sources.length === 0) return [];
    const listed = this.#readList();
    const left = listed === null ? [unlistedTopics] : [];
    const unread = await nodesLeftOut(there, nodes);
    if (unread.length > 0)
      left.push(
        `retained MQTT messages may be on ${unread.join(', ')}: list the management API of every node in --from-nodes`,
      );
    const wanted = given.text('vhost');
    for (const one of await there.read<readonly Binding[]>(
      wanted === undefined ? '/api/bindings' : pathOf('bindings', wanted),
    ))
      if (one.source !== '')
        this.#bindings.set(JSON.stringify([one.vhost, one.source, one.destination, one.routing_key]), one);
    let count = 0;
    for (const [vhost, topics] of retainedTopicsOf(listed ?? [], [...this.#bindings.values()])) {
      if ((wanted ?? vhost) !== vhost) continue;
      try {
        count += await this.#copyVhost(sources, vhost, topics, left);
      } catch (error) {
        this.#options.signal.throwIfAborted();
        left.push(
          `the retained MQTT messages of vhost '${vhost}' could not be read: ${(error as Error).message}. Check that user '${address.user}' has all permissions there; --from-mqtt names another address`,
        );
      }
    }
    if (count > 0) note(`${countOf(count, 'retained MQTT message')} copied`);
    return left;
  }

  #readList(): RetainedTopic[] | null {
    const file = this.#options.given.text('retained-topics');
    if (file === undefined) return null;
    const text = decodeText(readFile('retained-topics', file));
    const topics = text.ok ? parseTopicList(text.value) : null;
    if (topics === null) throw usageError(`--retained-topics ${file}: is not the complete output of ${listCommand}`);
    return topics;
  }

  /** The first node that has a message for a topic provides it. Returns the number of copies, and adds problems to `left`. */
  async #copyVhost(
    sources: readonly SourceAddress[],
    vhost: string,
    topics: readonly string[],
    left: string[],
  ): Promise<number> {
    const { clientId, signal, target } = this.#options;
    const record = await target.recordOf(vhost);
    /** A hash of the payload that was found first, by topic. */
    const found = new Map<string, string>();
    const disputed = new Set<string>();
    let count = 0;
    const copy = async (message: RetainedMessage, isLastNode: boolean) => {
      const { topic, payload } = message;
      if (payload === '' && (!isLastNode || found.has(topic))) return;
      const [first, own] = [found.get(topic), hash('sha256', payload)];
      if (first !== undefined) return void (first === own || disputed.add(topic));
      found.set(topic, own);
      const content = { ...message, expiry_seconds: undefined };
      if (record.has({ topic }, content)) return;
      try {
        if ((await target.storeRetained(vhost, message)) && payload !== '') count++;
        record.add({ topic }, content);
      } catch (error) {
        left.push(`the retained MQTT message of '${topic}' in vhost '${vhost}': ${(error as Error).message}`);
      }
    };
    for (const source of sources)
      for await (const messages of readRetained(source, vhost, clientId, topics, signal))
        await Promise.all(messages.map((message) => copy(message, source === sources.at(-1))));
    await record.save();
    for (const topic of disputed)
      left.push(
        `RabbitMQ's nodes have different retained MQTT messages for '${topic}' in vhost '${vhost}', and do not record which is newer. The message of the first node in --from-nodes was copied: publish the correct one to Warren`,
      );
    return count;
  }
}
