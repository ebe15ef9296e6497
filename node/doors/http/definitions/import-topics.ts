// Imports the topics of definitions (`topic-definitions.ts`), and the parameters in which older releases exported their settings.
//
// A topic that the import makes gets exactly the settings of the file. An existing one gets those that the file names and keeps its others: an old file must
// not shorten a retention of which it knows nothing.

import {
  type Arguments,
  type MetadataView,
  partitionName,
  retentionOf,
  settingsIn,
  type TopicSettings,
  type TopicState,
  topicBounds,
} from '../../../../cluster/index.ts';
import type { Turns } from '../../../base/turns.ts';
import type { NewTopic, TopicChange } from '../../../broker/topics/api.ts';
import {
  declaredOf,
  differentTopic,
  exchangeInTheWay,
  invalidSettings,
  invalidTopic,
  keysOf,
  queueInTheWay,
} from '../../../broker/topics/changes.ts';
import { mayLimit, unmetPromise, validSettings } from '../../../broker/topics/settings.ts';
import {
  badRequest,
  isObject,
  readArguments,
  restoredArguments,
  shortText,
  throwIfAny,
  Unsupported,
} from '../../http-kit/values.ts';
import type { ManagementOptions } from '../api/context.ts';
import type { Given } from '../api/declarations.ts';
import { readPartitions, readSettings } from '../api/topic-definitions.ts';
import { type Item, keyOf } from './definitions.ts';

type Limits = Pick<ManagementOptions, 'argumentsBytesMax' | 'importPartitionsMax'>;

/** Whom settings are for. `none`: something that is not taken, or a partition. */
export type Owner = 'partitions' | 'plain' | 'none';
/** A setting of the topic `name` that is left out, and might have kept records. `exempts`: from policies too. */
export type LeftOutSetting = Item<{ readonly name: string; readonly setting: string; readonly exempts: boolean }>;
type Configuration = Item<Extract<TopicChange, { readonly kind: 'configure' }>>;

/** What the other sections say about a name. */
interface TopicsOfFile {
  makesPartitions(vhost: string, name: string): boolean;
  hidesStream(vhost: string, name: string): boolean;
  makesStream(vhost: string, name: string): boolean;
  /** Undefined: the file does not say. */
  ownerOf(vhost: string, name: string): Owner | undefined;
}

export class TopicPlan {
  /** Topics in one piece, which come before exchanges and queues. */
  readonly declarations: Item<TopicChange>[] = [];
  /** The streams of those, by virtual host and name. */
  readonly streams = new Map<string, Item<{ readonly name: string }>>();
  readonly incomplete: LeftOutSetting[] = [];
  readonly #metadata: MetadataView;
  readonly #options: Limits;
  readonly #configurations: Configuration[] = [];
  /** What streams of other topics are declared with, by virtual host and name. */
  readonly #declared = new Map<string, Arguments>();
  readonly #inOnePiece = new Set<string>();
  /** The topics with a list of streams, which several entries can share. */
  readonly #listed = new Set<string>();
  /** Topics whose reading has thrown. */
  readonly #refused = new Set<string>();
  #partitions = 0;
  #newTopics = 0;

  constructor(metadata: MetadataView, options: Limits) {
    this.#metadata = metadata;
    this.#options = options;
  }

  read(vhost: string, item: Given, what: string, leaveOut: (problem: string) => void): void {
    const name = shortText(item.name, `${what}.name`);
    if (name === '') throw badRequest(`${what}.name is empty`);
    const settings = this.#withoutUnmet(readSettings(item.settings, `${what}.settings`), (problem) =>
      leaveOut(`${what}: ${problem}`),
    );
    if (Object.values(item.settings ?? {}).includes(null))
      throw badRequest(
        `${what}.settings cannot contain null, because an import never removes settings: use -1 for no limit`,
      );
    try {
      if (item.streams === undefined) this.#readInOnePiece(vhost, item, what, name, settings);
      else this.#readAssembled(vhost, item.streams, what, name, settings);
    } catch (error) {
      this.#refused.add(keyOf(vhost, name));
      throw error;
    }
  }

  /** An export of an earlier release must import also if its topics have settings that this cluster would reject. Those settings have no effect, so they are left out. */
  #withoutUnmet(settings: TopicSettings, leaveOut?: (problem: string) => void): TopicSettings {
    const isMet = ([name, value]: [string, string]) => {
      const problem = unmetPromise(this.#metadata, name, value);
      if (problem !== null) leaveOut?.(problem);
      return problem === null;
    };
    return Object.fromEntries(Object.entries(settings).filter(isMet));
  }

  /** True if the section `topics` lists the streams of the partitioned topic with this key. */
  readonly isListed = (key: string): boolean => this.#listed.has(`false ${key}`);

  get count(): number {
    return this.#inOnePiece.size + this.#listed.size;
  }

  /** Throws if an existing stream would join a topic that does not get the settings of the file. */
  checkJoining(vhost: string, topic: string, stream: string): void {
    const uid = this.#metadata.queue(vhost, stream)?.uid;
    if (
      this.#refused.has(keyOf(vhost, topic)) &&
      uid !== undefined &&
      this.#metadata.topics.partitionOf(uid) === undefined
    )
      throw new Unsupported(
        `this binding makes '${stream}' a partition of topic '${topic}', but that topic cannot be imported`,
      );
  }

  /** Returns the names of the settings that no topic takes. */
  readParameter(vhost: string, item: Given, what: string): string[] {
    if (!isObject(item.value)) throw badRequest(`${what}.value must be an object`);
    const settings = this.#withoutUnmet(validSettings(settingsIn(item.value as never)));
    const topic = shortText(item.name, `${what}.name`);
    this.#configure(vhost, what, topic, settings);
    const dropped = Object.keys(item.value).filter((name) => !Object.hasOwn(settings, name));
    const setting = dropped.find(mayLimit);
    if (setting !== undefined) this.incomplete.push({ vhost, what, wanted: { name: topic, setting, exempts: true } });
    return dropped;
  }

  /** True for the exchange, or a stream, of a topic in one piece: the other sections add nothing to it. */
  makes(vhost: string, kind: 'exchange' | 'queue', name: string): boolean {
    return (kind === 'exchange' ? this.#inOnePiece : this.streams).has(keyOf(vhost, name));
  }

  /** The arguments that take the place of those in the section `queues`; undefined: none do. `mayBeHidden`: a super stream has the stream's name. */
  declared(vhost: string, stream: string, mayBeHidden: boolean): Arguments | undefined {
    const given = this.#declared.get(keyOf(vhost, stream));
    // Without records a hidden stream gets no settings, so it needs them as its arguments.
    const getsSettings = this.#metadata.topics.hasRecords || !mayBeHidden;
    return given && (this.#metadata.queue(vhost, stream)?.arguments ?? (getsSettings ? given : undefined));
  }

  /** One change of settings for each topic, which can have both a parameter and an entry in `topics`. `leaveOut` is called for those without a topic. */
  async configurations(
    file: TopicsOfFile,
    leaveOut: (problem: string) => void,
    turns: Turns,
  ): Promise<Item<TopicChange>[]> {
    const merged = new Map<string, Configuration>();
    for (const { vhost, what, wanted } of this.#configurations) {
      if (turns.isOver) await turns.next();
      const { name } = wanted;
      const owner = this.#ownerOf(file, vhost, wanted);
      const problem = this.#absence(file, vhost, name, owner);
      if (problem !== null) {
        if (Object.keys(wanted.changes).length > 0) leaveOut(`${what}: ${problem}`);
        const exempts = wanted.changes['cleanup.policy']?.includes('delete') === false;
        const setting = exempts ? 'cleanup.policy' : Object.keys(wanted.changes).find(mayLimit);
        if (setting !== undefined) this.incomplete.push({ vhost, what, wanted: { name, setting, exempts } });
        continue;
      }
      const [key, isPlain] = [`${owner} ${keyOf(vhost, name)}`, owner === 'plain'];
      const earlier = merged.get(key);
      const changes = { ...earlier?.wanted.changes, ...wanted.changes };
      const isNew = wanted.replacesAll === true && earlier?.wanted.replacesAll !== false;
      // A new topic in one piece is made with the settings of its entry.
      const replacesAll = isNew && (isPlain || !this.makes(vhost, 'exchange', name));
      const isContinued = earlier !== undefined && Object.keys(wanted.changes).length === 0;
      merged.set(key, {
        vhost,
        what: isContinued ? earlier.what : what,
        wanted: { ...wanted, changes, isPlain, replacesAll },
      });
    }
    return [...merged.values()].filter(({ wanted }) => wanted.replacesAll || Object.keys(wanted.changes).length > 0);
  }

  #ownerOf(file: TopicsOfFile, vhost: string, { name, isPlain }: Configuration['wanted']): Owner {
    if (isPlain !== undefined) return isPlain ? 'plain' : 'partitions';
    return (
      file.ownerOf(vhost, name) ?? (this.#metadata.topics.find(vhost, name)?.isPartitioned ? 'partitions' : 'plain')
    );
  }

  /** Why no topic can get the settings of this name; null: one can. */
  #absence(file: TopicsOfFile, vhost: string, name: string, owner: Owner): string | null {
    const { topics } = this.#metadata;
    const found = topics.find(vhost, name);
    // Without records a name has one set of settings, and the topic in partitions owns it.
    if (owner === 'plain' && !topics.hasRecords && (found?.isPartitioned || file.hidesStream(vhost, name)))
      return `the settings of stream '${name}' cannot be imported during an upgrade, because a partitioned topic has the same name. Import them again after "warren upgrade finish"`;
    const uid = this.#metadata.queue(vhost, name)?.uid ?? 0;
    const isThere = {
      partitions: topics.inPartitions(vhost, name) !== undefined || file.makesPartitions(vhost, name),
      plain:
        topics.retention(uid) === undefined ? file.makesStream(vhost, name) : topics.partitionOf(uid) === undefined,
      none: false,
    };
    return isThere[owner] ? null : `this item contains topic settings, but there is no topic '${name}'`;
  }

  #readInOnePiece(vhost: string, item: Given, what: string, name: string, settings: TopicSettings): void {
    const metadata = this.#metadata;
    const existing = metadata.topics.inPartitions(vhost, name) ?? metadata.topics.find(vhost, name);
    const isThere = existing?.isPartitioned === true;
    const wanted: NewTopic = {
      name,
      partitions: readPartitions(item),
      settings,
      isOfKafka: item.defaults !== undefined,
      ...(item.defaults === undefined ? {} : { defaults: readSettings(item.defaults, `${what}.defaults`) }),
      // The partitions of an existing topic may be declared differently, and stay so.
      ...(item.arguments === undefined || isThere ? {} : { arguments: readDeclared(item.arguments, what) }),
    };
    throwIfAny(invalidTopic(metadata, this.#options, vhost, wanted));
    if (this.#inOnePiece.has(keyOf(vhost, name))) throw badRequest(`topic '${name}' is defined twice`);
    const streams = keysOf(wanted).map((key) => partitionName(name, key));
    const { importPartitionsMax } = this.#options;
    this.#partitions += streams.length;
    if (this.#partitions > importPartitionsMax)
      throw badRequest(
        `the topics have more than ${importPartitionsMax} partitions (http.import.partitions.max): import them in parts`,
      );
    const isTaken = (stream: string) => {
      const uid = metadata.queue(vhost, stream)?.uid;
      return uid === undefined ? this.makes(vhost, 'queue', stream) : metadata.topics.partitionOf(uid)?.topic !== name;
    };
    const taken = streams.find(isTaken);
    const obstacle =
      (isThere ? differentTopic(existing, wanted) : exchangeInTheWay(metadata, vhost, wanted)) ??
      (taken === undefined ? null : queueInTheWay(vhost, name, taken));
    if (obstacle !== null) throw new Unsupported(obstacle.detail);
    if (existing?.isPartitioned === false && wanted.isOfKafka)
      throw new Unsupported(`a stream named '${name}' already exists`);
    if (!isThere && metadata.topics.count + ++this.#newTopics > topicBounds.topics)
      throw badRequest(`a cluster is limited to ${topicBounds.topics} topics: delete some, or import fewer`);
    this.#inOnePiece.add(keyOf(vhost, name));
    for (const stream of streams) this.streams.set(keyOf(vhost, stream), { vhost, what, wanted: { name: stream } });
    // The section `bindings` says which existing partitions are bound.
    const declaration = { kind: 'declare', ...wanted, settings: isThere ? {} : settings, keepsUnbound: true } as const;
    this.declarations.push({ vhost, what, wanted: declaration });
    if (!isThere) return;
    const declared = item.arguments === undefined ? {} : readDeclared(item.arguments, what);
    this.#configure(vhost, what, name, { ...longerLimits(existing, wanted, declared), ...settings }, false);
  }

  #readAssembled(vhost: string, streams: unknown, what: string, name: string, settings: TopicSettings): void {
    if (!Array.isArray(streams) || streams.length === 0 || !streams.every(isObject))
      throw badRequest(`${what}.streams must be a list of objects with name and arguments`);
    throwIfAny(invalidSettings(this.#metadata, settings));
    const isPlain = streams[0]!.name === name;
    const owner = isPlain ? this.#metadata.topics.partitionOf(this.#metadata.queue(vhost, name)?.uid ?? 0) : undefined;
    if (owner !== undefined)
      throw new Unsupported(`stream '${name}' is a partition of topic '${owner.topic}' and cannot be a separate topic`);
    const hasStreams = streams.some((stream) => this.#metadata.queue(vhost, `${stream.name}`) !== undefined);
    for (const [at, stream] of streams.entries()) {
      const place = `${what}.streams[${at}]`;
      const unknown = Object.keys(stream).find((field) => field !== 'name' && field !== 'arguments');
      if (unknown !== undefined)
        throw badRequest(`${place}: '${unknown}' is unknown: the valid fields are name and arguments`);
      const declared = {
        name,
        partitions: 1,
        settings,
        isOfKafka: false,
        arguments: readDeclared(stream.arguments, place),
      };
      this.#declared.set(keyOf(vhost, shortText(stream.name, `${place}.name`)), declaredOf(declared));
    }
    this.#listed.add(`${isPlain} ${keyOf(vhost, name)}`);
    this.#configure(vhost, what, name, settings, isPlain, hasStreams);
  }

  #configure(
    vhost: string,
    what: string,
    name: string,
    changes: TopicSettings,
    isPlain?: boolean,
    hasStreams = false,
  ): void {
    const existing = isPlain ? this.#metadata.queue(vhost, name) : this.#metadata.topics.find(vhost, name);
    const replacesAll = existing === undefined && !hasStreams;
    this.#configurations.push({
      vhost,
      what,
      wanted: { kind: 'configure', name, changes, replacesAll, ...(isPlain === undefined ? {} : { isPlain }) },
    });
  }
}

/** A topic that a producer has created has Kafka's defaults. Returns the settings that keep records for as long as the topic of the file does. */
function longerLimits(existing: TopicState, { settings = {}, defaults }: NewTopic, declared: Arguments): TopicSettings {
  const wanted = retentionOf({ settings, defaults: defaults ?? null }, declared);
  const present = retentionOf(existing, existing.partitions[0]!.stream.arguments);
  const isDefault = existing.defaults !== null && !Object.hasOwn(existing.settings, 'retention.ms');
  return isDefault && present.age < wanted.age
    ? { 'retention.ms': Number.isFinite(wanted.age) ? `${wanted.age}` : '-1' }
    : {};
}

const readDeclared = (given: unknown, what: string): Arguments =>
  restoredArguments(readArguments(given, `${what}.arguments`));
