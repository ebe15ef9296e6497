// Routes for topics: streams, alone or in partitions, with Kafka's settings.

import {
  type MetadataView,
  type ParameterRecord,
  settingsComponent,
  type TopicState,
} from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { visibleVhosts } from '../../../access/roles.ts';
import { topicNameProblem } from '../../../base/topic-names.ts';
import type { TopicChange, TopicChanged } from '../../../broker/topics/api.ts';
import { noTopic } from '../../../broker/topics/changes.ts';
import { partitionsBeforeGap } from '../../../broker/topics/table.ts';
import { list } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { type Answer, done, ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { readChanges, readPartitions, readSettings, topicsIn } from './topic-definitions.ts';
import { showTopic, topicKind } from './topic-rows.ts';

export function topicRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  const { groups } = admin;
  const listed = async ({ query }: ApiRequest, vhosts: readonly string[]) => {
    const pages = context.queuePages.of(`topics ${JSON.stringify(vhosts)}`);
    return ok(await list(topicsIn(metadata, vhosts), topicKind(context), query, options, turns, pages));
  };
  return [
    route('GET', 'topics', 'all [topics](topics.md), with their retention and size', (request) =>
      listed(request, [...metadata.vhosts()].filter(visibleVhosts(metadata.access, request.principal))),
    ),
    route('GET', 'topics/:vhost', 'topics of a virtual host', (request, { vhost }) =>
      listed(request, [context.admin.vhost(vhost)]),
    ),
    route(
      'GET',
      'topics/:vhost/:topic',
      'one topic, with its streams and all settings that apply. `streams_from` (a partition) and `streams_count` choose streams; `readers=true` adds its readers by any protocol, with their lag; `history=true` adds recent rates, and the lag of `reader` (`kafka:NAME` or `amqp:NAME`) or of the slowest one',
      async ({ query }, { vhost, topic }) =>
        ok(await showTopic(context, groups, topicNamed(context, vhost, topic), query)),
    ),
    route(
      'PUT',
      'topics/:vhost/:topic',
      'makes a topic, or changes it: adds `partitions` up to this number, and sets the `settings` that are named; null removes one. With `if` `absent` it only makes, with `present` it only changes',
      (request, { vhost, topic }) => putTopic(context, request, vhost, shortText(topic, 'topic')),
    ),
    route(
      'DELETE',
      'topics/:vhost/:topic',
      'deletes a topic with all its records',
      async (request, { vhost, topic }) => {
        await changeTopic(context, request, vhost, { kind: 'delete', name: topic });
        return done;
      },
    ),
  ];
}

export const changeTopic = (
  context: Context,
  request: Author,
  vhost: string,
  change: TopicChange,
): Promise<TopicChanged> =>
  context.admin.as(request, vhost, (client) => client.ask((channel, reply) => channel.changeTopic(change, reply)));

/** The answer to a declaration. */
export const declared = ({ isNew, added }: TopicChanged): Answer => ({
  status: isNew ? 201 : 204,
  headers: { 'x-added-partitions': `${added}` },
});

/** The settings of topics, as the parameters in which older releases kept them. Until the conversion they are stored so. */
export function* settingsAsParameters(metadata: MetadataView, vhosts: Iterable<string>): Generator<ParameterRecord> {
  if (!metadata.topics.hasRecords) return;
  for (const topic of topicsIn(metadata, vhosts)) {
    const parameter = settingsAsParameter(topic);
    if (parameter === undefined) continue;
    // The parameter of a name belongs to the topic that is not hidden.
    if (metadata.topics.find(topic.vhost, topic.name)?.id === topic.id) yield parameter;
  }
}

export const settingsAsParameter = (topic: TopicState | undefined): ParameterRecord | undefined =>
  topic === undefined || Object.keys(topic.settings).length === 0
    ? undefined
    : { vhost: topic.vhost, component: settingsComponent, name: topic.name, value: topic.settings };

function topicNamed(context: Context, vhost: string, name: string): TopicState {
  const topic = context.admin.metadata.topics.find(context.admin.vhost(vhost), name);
  if (topic === undefined) throw noTopic(vhost, name);
  return topic;
}

async function putTopic(context: Context, request: ApiRequest, vhost: string, name: string): Promise<Answer> {
  const { partitions, settings, if: condition, ...others } = await request.body();
  const unknown = Object.keys(others)[0];
  if (unknown !== undefined) throw badRequest(`there is no field ${unknown}: partitions, settings and if are possible`);
  if (condition !== undefined && condition !== 'absent' && condition !== 'present')
    throw badRequest('if must be absent or present');
  if (/[\r\n]/.test(name)) throw badRequest('the name of a topic cannot have a line break');
  const count = readPartitions({ partitions: partitions ?? 1 }) as number;
  const changes = readChanges(settings, 'settings');
  const change = (one: TopicChange) => changeTopic(context, request, vhost, one);
  const wanted = {
    kind: condition === 'absent' ? 'create' : 'declare',
    name,
    partitions: count,
    settings: readSettings(settings, 'settings'),
    isOfKafka: false,
  } as const;
  const topic = context.admin.metadata.topics.find(context.admin.vhost(vhost), name);
  const problem = topic === undefined ? topicNameProblem(name) : null;
  if (problem !== null) throw badRequest(problem);
  const present = partitionsBeforeGap(topic).length;
  const configure = { kind: 'configure', name, changes } as const;
  let changed: TopicChanged = { isNew: false, added: 0 };
  if (condition === 'absent' || (topic === undefined && condition !== 'present')) changed = await change(wanted);
  else if (partitions !== undefined && count !== present) {
    // Wrong settings must not leave new partitions behind.
    await change({ ...configure, isTrial: true });
    changed = await change({ kind: 'grow', name, count });
  }
  if (!changed.isNew) await change({ ...configure, isTrial: Object.keys(changes).length === 0 });
  return declared(changed);
}
