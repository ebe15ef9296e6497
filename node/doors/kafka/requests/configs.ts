// Shows and changes Kafka's settings of topics, and tells tools what there is to tell about nodes.

import { BrokerError } from '../../../base/errors.ts';
import type { ListEdit } from '../../../broker/topics/api.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../schemas/api.ts';
import type { alterConfigs, describeConfigs, describeLogDirs, incrementalAlterConfigs } from '../schemas/topics.ts';
import { attempt, changeTopic } from './creating.ts';
import { mapTopics, nameOf, repeatsIn } from './lists.ts';
import { nodeSettings } from './node-settings.ts';
import { byName, describeSettings } from './settings.ts';

const Resource = { topic: 2, broker: 4 } as const;
/** What an incremental change does with a value. */
const Operation = { set: 0, remove: 1, append: 2, subtract: 3 } as const;

export const answerDescribeConfigs: HandlerOf<typeof describeConfigs> = async (client, { resources }) => ({
  pause: noPause,
  resources: await client.turns.map(resources, ({ kind, name, keys }) => {
    const head = { kind, name, message: null, settings: [] };
    if (kind === Resource.broker) {
      // The empty name asks for what clients have set for all nodes.
      if (name === '') return { ...head, error: ErrorCode.none };
      const { node } = client.topics;
      if (name === `${node}`)
        return { ...head, error: ErrorCode.none, settings: describeSettings(nodeSettings(client), keys, true) };
      const message = `a node knows only its own settings, and this is node ${node}`;
      return { ...head, error: ErrorCode.invalidRequest, message };
    }
    if (kind !== Resource.topic)
      return { ...head, error: ErrorCode.invalidRequest, message: `there are no settings of kind ${kind}` };
    const topic = client.topics.find(name, 'see');
    if (topic instanceof BrokerError) return { ...head, error: codeOf(topic), message: topic.detail };
    const settings = describeSettings(client.topics.settings(topic), keys);
    return { ...head, error: ErrorCode.none, settings };
  }),
});

interface Change {
  readonly name: string;
  readonly operation: number;
  readonly value: string | null;
}

interface ChangedResource {
  readonly kind: number;
  readonly name: string;
  readonly settings: readonly Change[];
}

/** Changes the settings of one topic, or of none. Returns the error and its text. */
async function change(
  client: KafkaClient,
  { kind, name, settings: changes }: ChangedResource,
  repeated: ReadonlySet<string>,
  replacesAll: boolean,
  isTrial: boolean,
) {
  const refuse = (error: ErrorCode, message: string) => ({ kind, name, error, message });
  if (kind !== Resource.topic)
    return refuse(ErrorCode.invalidRequest, 'settings of nodes are in their files and variables: see the manual');
  if (repeated.has(name)) return refuse(ErrorCode.invalidRequest, `topic '${name}' is named twice`);
  const [twice] = repeatsIn(changes, nameOf);
  if (twice !== undefined) return refuse(ErrorCode.invalidRequest, `setting '${twice}' is named twice`);
  const topic = client.topics.find(name, 'configure');
  if (topic instanceof BrokerError) return refuse(codeOf(topic), topic.detail);
  const wanted = new Map<string, string | null>();
  const edits = new Map<string, ListEdit>();
  for (const { name: key, operation, value } of changes) {
    const text = (value ?? '').trim();
    if (operation === Operation.set) wanted.set(key, text);
    else if (operation === Operation.remove) wanted.set(key, null);
    else if (operation === Operation.append) edits.set(key, { operation: 'append', items: text });
    else if (operation === Operation.subtract) edits.set(key, { operation: 'subtract', items: text });
    else return refuse(ErrorCode.invalidRequest, `there is no operation ${operation} on settings`);
  }
  const settings = { changes: byName(wanted), edits: byName(edits) };
  const change = { kind: 'configure', name, ...settings, replacesAll, isTrial } as const;
  return { kind, name, ...(await attempt(() => changeTopic(client, change))) };
}

async function changeAll(
  client: KafkaClient,
  resources: readonly ChangedResource[],
  replacesAll: boolean,
  isTrial: boolean,
) {
  const repeated = repeatsIn(
    resources.filter(({ kind }) => kind === Resource.topic),
    nameOf,
  );
  const changed = client.turns.map(resources, (resource) => change(client, resource, repeated, replacesAll, isTrial));
  return { pause: noPause, resources: await changed };
}

export const answerAlterConfigs: HandlerOf<typeof alterConfigs> = (client, { resources, isTrial }) => {
  const changes = resources.map(({ kind, name, settings }) => ({
    kind,
    name,
    settings: settings.map((setting) => ({ ...setting, operation: Operation.set })),
  }));
  return changeAll(client, changes, true, isTrial);
};

export const answerIncrementalAlterConfigs: HandlerOf<typeof incrementalAlterConfigs> = (
  client,
  { resources, isTrial },
) => changeAll(client, resources, false, isTrial);

/** Sizes of partitions, which tools show by node: this one has a replica of them, or passes on what another node says. */
export const answerDescribeLogDirs: HandlerOf<typeof describeLogDirs> = async (client, { topics }) => {
  const { node } = client.topics;
  const wanted = topics === null ? client.topics.all() : await mapTopics(client, topics, 'see', (_, topic) => topic);
  const described = wanted.flatMap((topic) => {
    if (topic instanceof BrokerError) return [];
    const sizes = topic.partitions
      .filter(({ replicas }) => replicas.includes(node))
      .map(
        (partition) =>
          new Promise<{ partition: number; bytes: number; lag: number; isFuture: boolean }>((resolve) =>
            client.topics.state(partition, (state) =>
              resolve({ partition: partition.number, bytes: state?.bytes ?? 0, lag: 0, isFuture: false }),
            ),
          ),
      );
    return [Promise.all(sizes).then((partitions) => ({ name: topic.name, partitions }))];
  });
  const folder = { error: ErrorCode.none, folder: 'streams', topics: await Promise.all(described) };
  return { pause: noPause, error: ErrorCode.none, folders: [{ ...folder, total: -1, usable: -1 }] };
};
