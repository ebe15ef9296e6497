// Copies RabbitMQ's retained MQTT messages. Each RabbitMQ node has its own, so every node is read.
//
// State owned: the bindings seen so far, and the records of the last copy.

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
import type { CopyRecord } from './copy-record.ts';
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

/** A long copy reports its progress, and saves its record, this often. */
const progressMilliseconds = 5_000;

export class RetainedCopies {
  readonly #options: RetainedOptions;
  /** A clean session takes its bindings with it when its client moves, so they are remembered. */
  readonly #bindings = new Map<string, Binding>();
  /** Those of the last copy. Empty if RabbitMQ does not listen for MQTT. */
  #records: readonly CopyRecord[] = [];

  constructor(options: RetainedOptions) {
    this.#options = options;
    const file = options.given.text('retained-topics');
    if (file !== undefined && readList(file) === null)
      throw usageError(`--retained-topics ${file}: is not the complete output of ${listCommand}`);
  }

  /** Returns a line for each reason why messages may be missing. The list of topics is read again, so the user can update it. */
  async copy(): Promise<string[]> {
    const { given, there, nodes, address, target, note } = this.#options;
    const sources = await mqttAddressesOf(nodes.length > 0 ? nodes : [there], given, address);
    if (sources.length === 0) return [];
    const file = given.text('retained-topics');
    const listed = file === undefined ? null : readList(file);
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
    const rows =
      wanted === undefined ? await there.read<readonly { name: string }[]>('/api/vhosts') : [{ name: wanted }];
    const records = new Map<string, CopyRecord>();
    for (const { name } of rows) records.set(name, await target.recordOf(name));
    this.#records = [...records.values()];
    const found = retainedTopicsOf(listed ?? [], [...this.#bindings.values()]);
    let count = 0;
    for (const [vhost, record] of records) {
      // A topic whose message was deleted there is in no later list.
      const topics = [...new Set([...(found.get(vhost) ?? []), ...record.names('retained')])];
      try {
        if (topics.length > 0) count += await this.#copyVhost(sources, vhost, topics, left);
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

  /** Call this while an MQTT client is connected to RabbitMQ: it may retain a message for a topic that the present list lacks. */
  async markListOutdated(): Promise<void> {
    const file = this.#options.given.text('retained-topics');
    const [record] = this.#records;
    if (file === undefined || record === undefined) return;
    record.add('list', '', versionOf(file));
    await record.save();
  }

  /** Returns what the user must do before the last copy, or null. */
  get missingList(): string | null {
    const { given } = this.#options;
    const file = given.text('retained-topics');
    if (file === undefined || this.#records.length === 0 || given.has('leave-retained')) return null;
    const version = versionOf(file);
    if (version !== null && !this.#records.some((record) => record.has('list', '', version)) && readList(file) !== null)
      return null;
    return `waiting for a new ${file}, because MQTT clients may have retained messages for further topics since it was written. Run this on a RabbitMQ node: ${listCommand} > ${file}`;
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
      const content = { ...message, expiry_seconds: undefined };
      if (record.has('retained', topic, content)) return;
      try {
        if ((await target.storeRetained(vhost, message)) && payload !== '') count++;
        record.add('retained', topic, content);
      } catch (error) {
        left.push(`the retained MQTT message of '${topic}' in vhost '${vhost}': ${(error as Error).message}`);
      }
    };
    let [read, reportedAt] = [0, performance.now()];
    try {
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
        `RabbitMQ's nodes have different retained MQTT messages for '${topic}' in vhost '${vhost}', and do not record which is newer. The message of the first node in --from-nodes was copied: publish the correct one to Warren`,
      );
    return count;
  }
}

/** Returns null if the file is incomplete, or is no list of topics. */
function readList(file: string): RetainedTopic[] | null {
  const text = decodeText(readFile('retained-topics', file));
  return text.ok ? parseTopicList(text.value) : null;
}

const versionOf = (file: string): number | null => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? null;
