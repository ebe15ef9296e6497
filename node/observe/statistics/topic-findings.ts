// Findings about topics: partitions that Kafka's clients cannot see, and settings of release 0.2 that differ from the limits of their streams.
//
// State owned: how far the search for those has got, until an upgrade has reconciled them.

import { isStream, type MetadataView, type TopicState } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';
import { count } from './findings.ts';

/** Topics with a finding. The others follow once these are dealt with. */
const listedMax = 20;

/** Partitions that one look compares with their settings, in a few milliseconds. */
const comparedMax = 1_000;

export class TopicFindings {
  #unseen: Iterator<TopicState> | null = null;
  #drifted: TopicState[] = [];

  look(metadata: MetadataView): Condition[] {
    const { topics } = metadata;
    if (!topics.hasRecords) return listed(this.#findDrifted(metadata), driftOf);
    this.#unseen = null;
    this.#drifted = [];
    return listed(topics.irregular(listedMax + 1), (topic) =>
      [gapOf(metadata, topic), adjustmentOf(topic)].filter((one) => one !== null),
    );
  }

  #findDrifted(metadata: MetadataView): TopicState[] {
    const { topics } = metadata;
    const candidates = [...this.#drifted];
    this.#unseen ??= allTopics(metadata);
    for (let compared = 0; compared < comparedMax;) {
      const { done, value } = this.#unseen.next();
      if (done) {
        this.#unseen = null;
        break;
      }
      compared += value.partitions.length;
      candidates.push(value);
    }
    const present = candidates.flatMap(({ vhost, name }) => topics.find(vhost, name) ?? []);
    const byStream = new Map(present.map((topic) => [topic.partitions[0]!.uid, topic]));
    this.#drifted = [...byStream.values()].filter((topic) => topics.hasDrifted(topic)).slice(0, listedMax + 1);
    return this.#drifted;
  }
}

const notListed: Condition = {
  severity: 'warning',
  kind: 'topics-not-listed',
  object: { kind: 'cluster', name: 'topics' },
  text: `More than ${listedMax} topics have problems, and only the first ${listedMax} are listed`,
  cause: 'more topics have missing partitions, or retention settings that need checking',
  hint: 'resolve the listed problems, and the other topics will appear. "warren topics" shows the retention settings of all topics',
};

const listed = (topics: readonly TopicState[], findingsOf: (topic: TopicState) => Condition | Condition[]) => [
  ...topics.slice(0, listedMax).flatMap((topic) => findingsOf(topic)),
  ...(topics.length > listedMax ? [notListed] : []),
];

function* allTopics(metadata: MetadataView): Generator<TopicState> {
  for (const vhost of [...metadata.vhosts()]) yield* metadata.topics.all(vhost);
}

const objectOf = ({ vhost, name, partitions }: TopicState) =>
  ({ kind: 'queue', name: partitions[0]!.stream.name, vhost, topic: name }) as const;

function gapOf(metadata: MetadataView, topic: TopicState): Condition | null {
  const { vhost, name, partitions } = topic;
  const missing = partitions.findIndex(({ number }, at) => number !== at);
  if (missing < 0) return null;
  const [hidden, last] = [partitions.length - missing, partitions.at(-1)!.number];
  const stream = metadata.queue(vhost, `${name}-${missing}`);
  const isUnbound = stream !== undefined && isStream(metadata, stream.shard);
  return {
    severity: 'warning',
    kind: 'topic-gap',
    object: objectOf(topic),
    text: `Topic ${name} is missing partition ${missing}, so Kafka clients cannot see ${count(hidden, 'higher-numbered partition')}`,
    cause: isUnbound
      ? `each partition is a stream that is bound to the topic's exchange. Stream "${stream.name}" exists, but is not bound as partition ${missing}`
      : `the stream for this partition was deleted or never created. The next existing stream is ${partitions[missing]!.stream.name}`,
    hint: isUnbound
      ? `if the stream belongs to the topic, bind it to exchange ${name} with the routing key ${missing} and the argument x-stream-partition-order=${missing}`
      : `set the partition count of the topic to ${last + 1} to create the missing partitions, which will be empty. Alternatively, delete the topic`,
  };
}

const driftOf = (topic: TopicState): Condition => ({
  severity: 'warning',
  kind: 'topic-settings-drifted',
  object: objectOf(topic),
  text: `Topic ${topic.name} may remove records earlier than its retention settings specify`,
  cause: 'the partitions of this topic still use their own retention limits from release 0.2',
  // Finishing the upgrade from 0.2 also resolves this: the topic and its partitions then get the longer retention.
  hint: 'set the retention of the topic again with "warren topics change"; repeating the current value is enough',
});

function adjustmentOf(topic: TopicState): Condition | null {
  const { name, settings, adjusted } = topic;
  if (adjusted === undefined) return null;
  const changed = adjusted.map((setting) => `${setting}=${settings[setting]}`).join(', ');
  return {
    severity: 'warning',
    kind: 'topic-settings-reconciled',
    object: objectOf(topic),
    text: `The upgrade from release 0.2 found different retention limits on topic ${name} and its partitions, and kept the longer retention`,
    cause:
      changed === ''
        ? 'the topic had a longer retention than its partitions, so the partitions now use the retention of the topic'
        : `a partition had a longer retention than the topic, so the upgrade set ${changed} on the topic`,
    hint: 'check that the topic has the retention that you want. To clear this warning, set any topic setting with "warren topics change"; repeating the current value is enough',
  };
}
