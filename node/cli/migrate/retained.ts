// Copies RabbitMQ's retained MQTT messages. Each RabbitMQ node has its own, so every node is read.
//
// State owned: the bindings seen so far.

import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { decodeText } from '../../base/text.ts';
import type { SourceAddress } from '../../migration/amqp-source.ts';
import { type RetainedMessage, readRetained } from '../../migration/mqtt-source.ts';
import { listCommand, parseTopicList, type RetainedTopic, retainedTopicsOf } from '../../migration/retained-topics.ts';
import { type Api, pathOf } from '../api.ts';
import type { Given } from '../command.ts';
import { usageError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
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

export const unlistedTopics = `retained MQTT messages are copied only for topics to which an MQTT session subscribes. To copy all of them, create topics.txt with the query that follows, then rerun "warren migrate" with --retained-topics topics.txt. Run this read-only query on a RabbitMQ node: ${listCommand} > topics.txt`;

/** A long copy reports its progress, and saves its record, this often. */
const progressMilliseconds = 5_000;

export class RetainedCopies {
  readonly #options: RetainedOptions;
  /** A clean session takes its bindings with it when its client moves, so they are remembered. */
  readonly #bindings = new Map<string, Binding>();
  #hasMqtt = false;

  constructor(options: RetainedOptions) {
    this.#options = options;
    const file = options.given.text('retained-topics');
    if (file !== undefined && readList(file) === null)
      throw usageError(
        `--retained-topics ${file}: the file is incomplete or is not a list of topics. To create the file again, ` +
          `run this read-only query on a RabbitMQ node: ${listCommand} > ${file}`,
      );
  }

  /** Returns a line for each reason why messages may be missing. The list of topics is read again, so the user can update it. */
  async copy(): Promise<string[]> {
    const { given, there, nodes, address, target, note } = this.#options;
    const sources = await mqttAddressesOf(nodes.length > 0 ? nodes : [there], given, address);
    this.#hasMqtt = sources.length > 0;
    if (!this.#hasMqtt) return [];
    await target.trackRetainedDeletions(true);
    const file = given.text('retained-topics');
    const listed = file === undefined ? null : readList(file);
    const left = listed === null ? [unlistedTopics] : [];
    const unread = await nodesLeftOut(there, nodes);
    if (unread.length > 0)
      left.push(
        `retained MQTT messages may be on ${unread.join(', ')}, which this command did not read: set --from-nodes ` +
          'to the management API addresses of all source nodes',
      );
    const wanted = given.text('vhost');
    for (const one of await there.read<readonly Binding[]>(
      wanted === undefined ? '/api/bindings' : pathOf('bindings', wanted),
    ))
      if (one.source !== '')
        this.#bindings.set(JSON.stringify([one.vhost, one.source, one.destination, one.routing_key]), one);
    const rows =
      wanted === undefined ? await there.read<readonly { name: string }[]>('/api/vhosts') : [{ name: wanted }];
    // A topic whose message was deleted there is in no later list.
    const copied: RetainedTopic[] = [];
    for (const { name: vhost } of rows)
      for (const topic of (await target.recordOf(vhost)).names('retained')) copied.push({ vhost, topic });
    let count = 0;
    for (const [vhost, topics] of retainedTopicsOf([...copied, ...(listed ?? [])], [...this.#bindings.values()])) {
      if ((wanted ?? vhost) !== vhost) continue;
      try {
        count += await this.#copyVhost(sources, vhost, topics, left);
      } catch (error) {
        this.#options.signal.throwIfAborted();
        left.push(
          `the retained MQTT messages of vhost '${vhost}' could not be read: ${(error as Error).message}. Check ` +
            `that user '${address.user}' has full permissions on the source broker, or specify another address ` +
            'with --from-mqtt',
        );
      }
    }
    if (count > 0) note(`${countOf(count, 'retained MQTT message')} copied`);
    return left;
  }

  /** Call this when no client is left in RabbitMQ, and the last copy is complete. */
  async end(): Promise<void> {
    if (this.#hasMqtt) await this.#options.target.trackRetainedDeletions(false);
  }

  /** Returns what the user must do before the last copy, or null. `since`: when a client was last active, in milliseconds since 1970. */
  missingList(since: number): string | null {
    const { given } = this.#options;
    const file = given.text('retained-topics');
    if (file === undefined || !this.#hasMqtt || given.has('leave-retained')) return null;
    const writtenAt = statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (writtenAt > since && readList(file) !== null) return null;
    return (
      `waiting for an updated ${file}, because MQTT clients may have published retained messages to more topics ` +
      `since the file was written. To list the topics again, run this read-only query on a RabbitMQ node: ${listCommand} > ${file}`
    );
  }

  /** The first node that has a message for a topic provides it. Returns the number of copies, and adds problems to `left`. */
  async #copyVhost(
    sources: readonly SourceAddress[],
    vhost: string,
    topics: readonly string[],
    left: string[],
  ): Promise<number> {
    const { clientId, signal, target, note } = this.#options;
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
      const { expiry_seconds: seconds, ...content } = message;
      const expiresAt = seconds ? Math.round(Date.now() / 1000) + seconds : 0;
      if (record.has('retained', topic, content, expiresAt)) return;
      try {
        if ((await target.storeRetained(vhost, message)) && payload !== '') count++;
        record.add('retained', topic, content, expiresAt);
      } catch (error) {
        left.push(`the retained MQTT message of '${topic}' in vhost '${vhost}': ${(error as Error).message}`);
      }
    };
    let [read, reportedAt] = [0, performance.now()];
    try {
      // A new list can show that a topic has dots where a subscription suggested slashes.
      for (const topic of new Set(record.names('retained')).difference(new Set(topics))) {
        await target.storeRetained(vhost, { topic, payload: '' });
        record.delete('retained', topic);
      }
      for (const source of sources)
        for await (const messages of readRetained(source, vhost, clientId, topics, signal)) {
          await Promise.all(messages.map((message) => copy(message, source === sources.at(-1))));
          read += messages.length;
          if (performance.now() - reportedAt < progressMilliseconds) continue;
          const done = counted(Math.floor(read / sources.length));
          note(`copying retained MQTT messages of vhost '${vhost}': ${done} of ${countOf(topics.length, 'topic')}`);
          await record.save();
          reportedAt = performance.now();
        }
    } finally {
      await record.save();
    }
    for (const topic of disputed)
      left.push(
        `RabbitMQ's nodes have different retained MQTT messages for '${topic}' in vhost '${vhost}', and RabbitMQ ` +
          'does not record which is newer. The message of the first node in --from-nodes was copied. If that ' +
          'message is outdated, publish the current message to Warren',
      );
    return count;
  }
}

/** Returns null if the file is incomplete, or is no list of topics. */
function readList(file: string): RetainedTopic[] | null {
  const text = decodeText(readFile('retained-topics', file));
  return text.ok ? parseTopicList(text.value) : null;
}
