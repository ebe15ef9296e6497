// Findings about topics: partitions that Kafka's clients cannot see, and settings of release 0.2 that differ from the limits of their streams.
//
// State owned: how far the search for those has got, until an upgrade has reconciled them.

import { isStream, type MetadataView, type TopicState } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';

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
  text: `More than ${listedMax} topics have findings`,
  cause: `only the first ${listedMax} are listed, and the others follow when those are dealt with`,
  hint: 'see the retention of all topics with "warren topics"',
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
    text: `Topic ${name} lacks partition ${missing}, so Kafka's clients do not see ${hidden === 1 ? 'the one' : `the ${hidden}`} after it`,
    cause: isUnbound
      ? `stream ${stream.name} is not bound as a partition`
      : `its stream was deleted or never made; the next one is ${partitions[missing]!.stream.name}`,
    hint: isUnbound
      ? `if the stream belongs to the topic, bind it to exchange ${name} with the routing key ${missing} and the argument x-stream-partition-order=${missing}`
      : `give the topic ${last + 1} partitions, which makes the missing ones empty, or delete it`,
  };
}

const driftOf = (topic: TopicState): Condition => ({
  severity: 'warning',
  kind: 'topic-settings-drifted',
  object: objectOf(topic),
  text: `Topic ${topic.name} may remove records that its settings keep`,
  cause: 'release 0.2 let the limits of its streams differ from its settings, and the upgrade is not finished',
  hint: 'set the retention of the topic (warren topics change), also to the value that its settings have, or finish the upgrade: the longer limits then apply',
});

function adjustmentOf(topic: TopicState): Condition | null {
  const { name, settings, adjusted } = topic;
  if (adjusted === undefined) return null;
  const changed = adjusted.map((setting) => `${setting}=${settings[setting]}`).join(', ');
  return {
    severity: 'warning',
    kind: 'topic-settings-reconciled',
    object: objectOf(topic),
    text: `Topic ${name} showed other limits than its streams had, and now keeps its records by the longer ones`,
    cause: changed === '' ? 'its streams have taken its settings in the upgrade' : `the upgrade has set ${changed}`,
    hint: `check its retention, and set a setting of the topic (warren topics change), also to the value that it has: that ends this finding`,
  };
}
