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
import { ListedTopic, Topic } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { type ListQuery, list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { badRequest, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { partitionsField, readChanges, readPartitions, readSettings, topicsIn } from './topic-definitions.ts';
import { showTopic, topicKind, topicQuery } from './topic-rows.ts';

const topicBody = f.exactObject({
  partitions: partitionsField,
  settings: f.unchecked({
    type: 'object',
    description: 'The topic settings to change. A value of null removes the setting.',
  }),
  if: f.optional(
    f.about(
      f.oneOf('absent', 'present'),
      'A precondition. `absent` requires that the topic does not exist yet, and `present` requires that the topic already exists.',
    ),
  ),
});

export function topicRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  const { groups } = admin;
  const listed = async ({ query }: ApiRequest<ListQuery>, vhosts: readonly string[]) => {
    const pages = context.queuePages.of(`topics ${JSON.stringify(vhosts)}`);
    return ok(await list(topicsIn(metadata, vhosts), topicKind(context), query, options, turns, pages));
  };
  return [
    route(
      'GET',
      'topics',
      listing('Lists all [topics](../guides/topics.md) with their retention and size.', ListedTopic),
      (request) => listed(request, [...metadata.vhosts()].filter(visibleVhosts(metadata.access, request.principal))),
    ),
    route('GET', 'topics/:vhost', listing('Lists the topics in a virtual host.', ListedTopic), (request, { vhost }) =>
      listed(request, [context.admin.vhost(vhost)]),
    ),
    route(
      'GET',
      'topics/:vhost/:topic',
      {
        about: 'Returns a topic with its effective settings and its partitions, each of which is stored as a stream.',
        query: topicQuery,
        answers: { 200: Topic },
      },
      async ({ query }, { vhost, topic }) =>
        ok(await showTopic(context, groups, topicNamed(context, vhost, topic), query)),
    ),
    route(
      'PUT',
      'topics/:vhost/:topic',
      { about: 'Creates or updates a topic. Partitions can be added but not removed.', body: topicBody, ...declaring },
      (request, { vhost, topic }) => putTopic(context, request, vhost, shortText(topic, 'topic')),
    ),
    route(
      'DELETE',
      'topics/:vhost/:topic',
      { about: 'Deletes a topic and all its records.', answers: whenDone },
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

/** The answers of a declaration. */
export const declaring = {
  answers: whenSet,
  answerHeaders: { 'x-added-partitions': 'The number of partitions that were added.' },
};
export const declared = ({ isNew, added }: TopicChanged) => ({
  ...(isNew ? created : done),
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

async function putTopic(
  context: Context,
  request: ApiRequest<unknown, f.Output<typeof topicBody>>,
  vhost: string,
  name: string,
) {
  const { partitions, settings, if: condition } = await request.body();
  if (/[\r\n]/.test(name)) throw badRequest('a topic name cannot contain a line break');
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
