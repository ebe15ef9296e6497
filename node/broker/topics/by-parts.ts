// Changes topics part by part, with the commands of older releases: a cluster that is half upgraded, or whose upgrade is held, has no records of topics yet.
// A change that is interrupted stays half done, until the conversion makes a record of what is there.

import {
  type Arguments,
  type Cluster,
  type CommandReply,
  followedSettings,
  isSameRetention,
  type MetadataCommand,
  partitionBinding,
  partitionName,
  Refusal,
  ResultCode,
  retentionOf,
  settingsComponent,
  type TopicCommand,
  type TopicSettings,
  type TopicState,
  type TopicTerms,
  tenantLimits,
  topicExchange,
  withChanges,
  withRetention,
} from '../../../cluster/index.ts';

type NewPartitions = Extract<TopicCommand, { readonly kind: 'createTopic' | 'growTopic' }>;
/** The commands of a stage are sent together, once those of the stage before have succeeded. */
type Stages = readonly (readonly MetadataCommand[])[];

/** Arguments of the declarations that share a log entry, as JSON. Every node applies an entry in one turn. */
const stageBytes = 128 * 1024;

/** Does what the metadata would do with the command. `topic`: the one that the command changes, reconciled; null for `createTopic`. */
export function changeByParts(
  cluster: Cluster,
  command: TopicCommand,
  topic: TopicState | null,
  reply: CommandReply,
): void {
  const stages = stagesOf(cluster, command, topic).filter((stage) => stage.length > 0);
  const run = (at: number): void => {
    const stage = stages[at];
    if (stage === undefined) return reply({ code: ResultCode.ok, value: 0, extra: 0 });
    const results: Parameters<CommandReply>[0][] = [];
    for (const one of stage)
      sendPart(cluster, command, one, (result) => {
        if (results.push(result) < stage.length) return;
        const failure = results.find((each) => each?.code !== ResultCode.ok);
        if (failure === undefined) run(at + 1);
        else reply(failure);
      });
  };
  run(0);
}

/** Sends one part of `command`. The conversion can come between any two parts. */
function sendPart(cluster: Cluster, command: TopicCommand, part: MetadataCommand, reply: CommandReply): void {
  cluster.changeMetadata(part, (result) => {
    if (result === null) return reply(null);
    const refusal = result.code === ResultCode.refused ? result.value : 0;
    // The conversion drops all parameters. A repeated deletion could meet a new topic of this name.
    const isDropped = command.kind === 'deleteTopic' && refusal === Refusal.topicHasRecord;
    if (part.kind === 'clearParameter' && (isDropped || result.code === ResultCode.notFound))
      return reply({ ...result, code: ResultCode.ok });
    if (part.kind !== 'bind' || refusal !== Refusal.otherSettings) return reply(result);
    // The conversion has taken the new, compacted stream for a plain topic that had drifted, and has given it settings.
    const id = cluster.metadata.queue(part.vhost, part.destination.name)?.uid ?? 0;
    cluster.changeMetadata({ kind: 'configureTopic', id, changes: {}, replacesAll: true }, (cleared) =>
      cleared?.code === ResultCode.ok ? cluster.changeMetadata(part, reply) : reply(cleared),
    );
  });
}

/** True if the command needs a parameter, and its virtual host has none free. */
export function lacksParameter(cluster: Cluster, command: TopicCommand, topic: TopicState | null): boolean {
  // Callers try a change without settings only to check the topic and the rights.
  if (command.kind === 'configureTopic' && Object.keys(command.changes).length === 0) return false;
  const first = stagesOf(cluster, command, topic)[0]![0];
  if (first?.kind !== 'setParameter') return false;
  const { parameters } = cluster.metadata;
  const isNew = parameters.parameter(first.vhost, first.component, first.name) === undefined;
  return isNew && [...parameters.parameters(first.vhost)].length >= tenantLimits.parameters;
}

function stagesOf(cluster: Cluster, command: TopicCommand, topic: TopicState | null): Stages {
  if (command.kind === 'createTopic') {
    const { vhost, name } = command;
    const exchange: MetadataCommand = { kind: 'declareExchange', vhost, ...topicExchange(name, command) };
    return [stored(cluster, command, command.settings), [exchange], ...additions(cluster, command, command)];
  }
  const { vhost, name, isPartitioned, partitions } = topic!;
  switch (command.kind) {
    case 'growTopic':
      return additions(cluster, topic!, command);
    case 'configureTopic': {
      const settings = withChanges(command.replacesAll ? {} : topic!.settings, command.changes);
      const configure = ({ uid, stream }: (typeof partitions)[number]): MetadataCommand => ({
        kind: 'configureQueue',
        uid,
        arguments: limited({ ...topic!, settings }, stream.arguments),
      });
      // A stream gets limits only if the change is about them: the command would undo a change that another client makes meanwhile.
      const namesLimits = command.replacesAll || followedSettings.some((name) => name in command.changes);
      const endsDrift = namesLimits && cluster.metadata.topics.hasDrifted(topic!);
      const changed = partitions.filter(
        ({ stream: { arguments: table } }) =>
          endsDrift || !isSameRetention(retentionOf(topic!, table), retentionOf({ ...topic!, settings }, table)),
      );
      // Limits delete at once, so the step that the bound on parameters can refuse comes before them. The settings come last: after half a change a tool sees
      // the old ones, and repeats it.
      return [reserved(cluster, topic!, settings), changed.map(configure), stored(cluster, topic!, settings)];
    }
    case 'deleteTopic':
      return [
        partitions.map(({ uid }) => ({ kind: 'deleteQueue', uid })),
        isPartitioned ? [{ kind: 'deleteExchange', vhost, name, ifUnused: false }] : [],
        stored(cluster, topic!, {}),
      ];
    default:
      return command satisfies never;
  }
}

const limited = (terms: TopicTerms, declared: Arguments): Arguments =>
  withRetention(declared, retentionOf(terms, declared));

/** Makes an empty parameter if the settings need a new one. */
function reserved({ metadata }: Cluster, { vhost, name }: TopicState, settings: TopicSettings): MetadataCommand[] {
  const isThere = metadata.parameters.parameter(vhost, settingsComponent, name) !== undefined;
  if (isThere || Object.keys(settings).length === 0) return [];
  return [{ kind: 'setParameter', vhost, component: settingsComponent, name, value: {} }];
}

function stored(
  { metadata }: Cluster,
  { vhost, name }: Pick<TopicState, 'vhost' | 'name'>,
  settings: TopicSettings,
): MetadataCommand[] {
  const parameter = { vhost, component: settingsComponent, name };
  if (Object.keys(settings).length > 0) return [{ kind: 'setParameter', ...parameter, value: settings }];
  const isThere = metadata.parameters.parameter(vhost, settingsComponent, name) !== undefined;
  return isThere ? [{ kind: 'clearParameter', ...parameter }] : [];
}

function additions(
  { node, incarnation }: Cluster,
  topic: Pick<TopicState, 'vhost' | 'name'> & TopicTerms,
  { partitions, arguments: declared }: NewPartitions,
): Stages {
  const { vhost, name } = topic;
  const table = limited(topic, declared);
  const plain = { vhost, durable: true, autoDelete: false, exclusive: null, home: { node, incarnation } };
  const streams = partitions.map(
    ([, key]): MetadataCommand => ({
      kind: 'declareQueue',
      ...plain,
      name: partitionName(name, key),
      arguments: table,
    }),
  );
  const atOnce = Math.ceil(stageBytes / JSON.stringify(table).length);
  const declarations = Array.from({ length: Math.ceil(streams.length / atOnce) }, (_, at) =>
    streams.slice(at * atOnce, (at + 1) * atOnce),
  );
  const [first, ...later] = partitions.map(
    ([number, key]): MetadataCommand => ({ kind: 'bind', vhost, ...partitionBinding(name, number, key) }),
  );
  // A topic ends at its first missing partition. So all appear with the last stage, and no producer spreads keys over a part of them.
  return [...declarations, later, [first!]];
}
