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
  throttleTimeMs: noPause,
  results: await client.turns.map(resources, ({ resourceType, resourceName, configurationKeys }) => {
    const head = { resourceType, resourceName, errorMessage: null, configs: [] };
    if (resourceType === Resource.broker) {
      // The empty name asks for what clients have set for all nodes.
      if (resourceName === '') return { ...head, errorCode: ErrorCode.none };
      const { node } = client.topics;
      if (resourceName === `${node}`)
        return {
          ...head,
          errorCode: ErrorCode.none,
          configs: describeSettings(nodeSettings(client), configurationKeys, true),
        };
      const errorMessage = `this is node ${node}, and a node can describe only its own settings: send the request to the node that you want to describe`;
      return { ...head, errorCode: ErrorCode.invalidRequest, errorMessage };
    }
    if (resourceType !== Resource.topic)
      return {
        ...head,
        errorCode: ErrorCode.invalidRequest,
        errorMessage: `resource type ${resourceType} is not supported`,
      };
    const topic = client.topics.find(resourceName, 'see');
    if (topic instanceof BrokerError) return { ...head, errorCode: codeOf(topic), errorMessage: topic.detail };
    const configs = describeSettings(client.topics.settings(topic), configurationKeys);
    return { ...head, errorCode: ErrorCode.none, configs };
  }),
});

interface Change {
  readonly name: string;
  readonly configOperation: number;
  readonly value: string | null;
}

interface ChangedResource {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly Change[];
}

/** Changes the settings of one topic, or of none. Returns the error and its text. */
async function change(
  client: KafkaClient,
  { resourceType, resourceName: name, configs: changes }: ChangedResource,
  repeated: ReadonlySet<string>,
  replacesAll: boolean,
  isTrial: boolean,
) {
  const refuse = (errorCode: ErrorCode, errorMessage: string) => ({
    resourceType,
    resourceName: name,
    errorCode,
    errorMessage,
  });
  if (resourceType !== Resource.topic)
    return refuse(
      ErrorCode.invalidRequest,
      "only topic settings can be altered: change node and group settings in each node's configuration file or environment variables",
    );
  if (repeated.has(name))
    return refuse(ErrorCode.invalidRequest, `topic '${name}' appears more than once in the request`);
  const [twice] = repeatsIn(changes, nameOf);
  if (twice !== undefined)
    return refuse(ErrorCode.invalidRequest, `setting '${twice}' appears more than once in the request`);
  const topic = client.topics.find(name, 'configure');
  if (topic instanceof BrokerError) return refuse(codeOf(topic), topic.detail);
  const wanted = new Map<string, string | null>();
  const edits = new Map<string, ListEdit>();
  for (const { name: key, configOperation: operation, value } of changes) {
    const text = (value ?? '').trim();
    if (operation === Operation.set) wanted.set(key, text);
    else if (operation === Operation.remove) wanted.set(key, null);
    else if (operation === Operation.append) edits.set(key, { operation: 'append', items: text });
    else if (operation === Operation.subtract) edits.set(key, { operation: 'subtract', items: text });
    else return refuse(ErrorCode.invalidRequest, `unknown config operation ${operation}`);
  }
  const settings = { changes: byName(wanted), edits: byName(edits) };
  const change = { kind: 'configure', name, ...settings, replacesAll, isTrial } as const;
  return { resourceType, resourceName: name, ...(await attempt(() => changeTopic(client, change))) };
}

async function changeAll(
  client: KafkaClient,
  resources: readonly ChangedResource[],
  replacesAll: boolean,
  isTrial: boolean,
) {
  const topics = resources.filter(({ resourceType }) => resourceType === Resource.topic);
  const repeated = repeatsIn(topics, ({ resourceName }) => resourceName);
  const changed = client.turns.map(resources, (resource) => change(client, resource, repeated, replacesAll, isTrial));
  return { throttleTimeMs: noPause, responses: await changed };
}

export const answerAlterConfigs: HandlerOf<typeof alterConfigs> = (client, { resources, validateOnly }) => {
  const changes = resources.map(({ resourceType, resourceName, configs }) => ({
    resourceType,
    resourceName,
    configs: configs.map((setting) => ({ ...setting, configOperation: Operation.set })),
  }));
  return changeAll(client, changes, true, validateOnly);
};

export const answerIncrementalAlterConfigs: HandlerOf<typeof incrementalAlterConfigs> = (
  client,
  { resources, validateOnly },
) => changeAll(client, resources, false, validateOnly);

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
          new Promise<{ partitionIndex: number; partitionSize: number; offsetLag: number; isFutureKey: boolean }>(
            (resolve) =>
              client.topics.state(partition, (state) =>
                resolve({
                  partitionIndex: partition.number,
                  partitionSize: state?.bytes ?? 0,
                  offsetLag: 0,
                  isFutureKey: false,
                }),
              ),
          ),
      );
    return [Promise.all(sizes).then((partitions) => ({ name: topic.name, partitions }))];
  });
  const folder = { errorCode: ErrorCode.none, logDir: 'streams', topics: await Promise.all(described) };
  return {
    throttleTimeMs: noPause,
    errorCode: ErrorCode.none,
    results: [{ ...folder, totalBytes: -1, usableBytes: -1 }],
  };
};
