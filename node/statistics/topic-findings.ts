// Findings about topics: partitions that Kafka's clients cannot see, and settings that an upgrade has had to reconcile. Pure.

import type { TopicState, TopicsView } from '../../cluster/index.ts';
import type { Condition } from './conditions.ts';

/** Topics with a finding. The others follow once these are dealt with. */
const listedMax = 20;

export const findingsOfTopics = (topics: TopicsView): Condition[] =>
  topics.irregular(listedMax).flatMap((topic) => [gapOf(topic), adjustmentOf(topic)].filter((one) => one !== null));

const objectOf = ({ vhost, partitions }: TopicState) =>
  ({ kind: 'queue', name: partitions[0]!.stream.name, vhost }) as const;

function gapOf(topic: TopicState): Condition | null {
  const { name, partitions } = topic;
  const missing = partitions.findIndex(({ number }, at) => number !== at);
  if (missing < 0) return null;
  const [hidden, last] = [partitions.length - missing, partitions.at(-1)!.number];
  return {
    severity: 'warning',
    kind: 'topic-gap',
    object: objectOf(topic),
    text: `Topic ${name} lacks partition ${missing}, so Kafka's clients do not see ${hidden === 1 ? 'the one' : `the ${hidden}`} after it`,
    cause: `its stream was deleted or never made; the next one is ${partitions[missing]!.stream.name}`,
    hint: `give the topic ${last + 1} partitions, which makes the missing ones empty, or delete it`,
  };
}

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
    hint: `check its retention, and set a setting of the topic, also to the value that it has: that ends this finding`,
  };
}
