// Routes for the readers of streams that have a name: consumer groups of Kafka's clients, and readers of AMQP that continue where they were.

import { readOffsetText } from '../../broker/streams/offsets.ts';
import {
  type BrokerTopics,
  isLost,
  type ReadAnswer,
  type Topic,
  type TopicPartition,
} from '../../broker/topics/api.ts';
import { behind, type GroupLag, lagOf } from '../../broker/topics/group-lags.ts';
import { GroupQuestions, type ListedGroup } from '../../broker/topics/group-questions.ts';
import type { GroupOutcome } from '../../broker/topics/groups-api.ts';
import { BrokerError } from '../../errors.ts';
import type { Context } from './context.ts';
import { type Kind, list } from './lists.ts';
import type { ApiRequest } from './requests.ts';
import { only, visibleOf } from './roles.ts';
import { type Answer, done, ok, type Route, route } from './routes.ts';
import { badRequest, type Description } from './values.ts';

export function groupRoutes(context: Context): Route[] {
  const groups = new GroupQuestions(context.cluster, context.options.askMilliseconds);
  const listed = async (request: ApiRequest, isWanted: (vhost: string) => boolean): Promise<Answer> => {
    const { groups: all } = await groups.list(context.options.snapshotMilliseconds);
    const visible = [...visibleOf(all, context.cluster.metadata.access, request.principal)];
    const wanted = visible.filter(({ vhost }) => isWanted(vhost));
    return ok(await list(wanted, listKind, request.query, context.options, context.turns));
  };
  return [
    route(
      'GET',
      'consumer-groups',
      "consumer groups of [Kafka's clients](kafka.md#consumer-groups), and named readers of streams: members, topics, and how many records they are behind",
      (request) => listed(request, () => true),
    ),
    route('GET', 'consumer-groups/:vhost', 'those of one virtual host', (request, { vhost }) =>
      listed(request, only(context.vhost(vhost))),
    ),
    route(
      'GET',
      'consumer-groups/:vhost/:group',
      'one group: its members, and its place in each partition',
      async (_, { vhost, group }) => ok(describeGroup(await find(groups, context.vhost(vhost), group))),
    ),
    route(
      'POST',
      'consumer-groups/:vhost/:group/offsets',
      'moves a group without members: `to` is `earliest`, `latest`, an offset, a time or an age such as `2h`; `topic` and `partition` choose a part. Answers with the old and new offsets',
      async (request, { vhost, group }) => ok(await moveGroup(context, groups, request, vhost, group)),
    ),
    route(
      'DELETE',
      'consumer-groups/:vhost/:group',
      'deletes a group without members, and its offsets',
      (request, names) =>
        context.as(request, names.vhost, async ({ topics }) => {
          const refused = topics.groupRefusal(names.group);
          if (refused !== null) throw refused;
          checkOutcome(await groups.remove(names.vhost, names.group), names.group, names.vhost);
          topics.groupDeleted(names.group);
          return done;
        }),
    ),
  ];
}

const listKind: Kind<ListedGroup> = {
  nameOf: ({ name }) => name,
  describe: ({ vhost, name, protocol, state, members, topics, partitions, lag }) => ({
    ...{ vhost, name, protocol, state, members, topics, partitions, lag },
  }),
};

async function find(groups: GroupQuestions, vhost: string, name: string): Promise<GroupLag> {
  const found = await groups.find(vhost, name);
  if (found === null)
    throw new BrokerError('unavailable', `a node that may coordinate group '${name}' does not answer`);
  if (found === undefined) throw noGroup(name, vhost);
  return found;
}

const noGroup = (name: string, vhost: string) =>
  new BrokerError('not-found', `no consumer group '${name}' in vhost '${vhost}'`);

function describeGroup(group: GroupLag): Description {
  const { vhost, name, protocol, live, partitions } = group;
  const readers = new Map<string, string>();
  for (const { id, partitions: read } of live?.members ?? [])
    for (const [topic, partition] of read) readers.set(`${topic}\n${partition}`, id);
  const rows = new Map(
    partitions.map(({ topic, partition, offset, end }) => {
      const key = `${topic}\n${partition}`;
      const lag = end === null ? null : behind(offset, end);
      return [key, { topic, partition, offset, end, lag, member: readers.get(key) ?? null }];
    }),
  );
  const members = (live?.members ?? []).map(({ id, client, host, partitions: read }) => ({
    ...{ id, client, host },
    partitions: read.map(([topic, partition]) => ({ topic, partition })),
  }));
  return {
    vhost,
    name,
    protocol,
    state: live?.state ?? null,
    lag: lagOf(group),
    members,
    partitions: [...rows.values()],
  };
}

function checkOutcome(outcome: GroupOutcome, name: string, vhost: string): void {
  switch (outcome) {
    case 'stored':
      return;
    case 'in-use':
      throw new BrokerError(
        'precondition-failed',
        `consumer group '${name}' has members: stop them first. One that died counts until its session is over, 45 seconds for most clients`,
      );
    case 'gone':
      throw noGroup(name, vhost);
    case 'full':
      throw new BrokerError(
        'resource-error',
        `there is no room for offsets of consumer group '${name}': delete other groups`,
      );
    case 'too-large':
      throw new BrokerError(
        'content-too-large',
        `the offsets of consumer group '${name}' exceed kafka.group.bytes.max`,
      );
    default:
      throw new BrokerError('unavailable', `no node coordinates consumer group '${name}' at the moment: try again`);
  }
}

/** Where a group shall continue. `earliest` and `latest` are Kafka's words. */
type Target = number | 'first' | 'next' | { readonly time: number };

function readTarget(given: unknown): Target {
  if (typeof given === 'number' && Number.isSafeInteger(given) && given >= 0) return given;
  const words: Readonly<Record<string, Target>> = { earliest: 'first', latest: 'next' };
  if (typeof given === 'string' && Object.hasOwn(words, given)) return words[given]!;
  const target = typeof given === 'string' ? readOffsetText(given, Date.now()) : null;
  if (target === null || target === 'last')
    throw badRequest(
      `to is ${JSON.stringify(given)}, and not earliest, latest, an offset, a time such as 2030-01-31T12:00Z, or an age such as 2h`,
    );
  return target;
}

async function moveGroup(
  context: Context,
  groups: GroupQuestions,
  request: ApiRequest,
  vhost: string,
  name: string,
): Promise<readonly Description[]> {
  const { to, topic, partition, ...others } = await request.body();
  const unknown = Object.keys(others)[0];
  if (unknown !== undefined) throw badRequest(`there is no field ${unknown}: to, topic and partition are possible`);
  const target = readTarget(to);
  if (topic !== undefined && typeof topic !== 'string') throw badRequest('topic must be the name of a topic');
  if (partition !== undefined && (topic === undefined || !Number.isInteger(partition)))
    throw badRequest('partition must be a whole number, beside topic');
  return context.as(request, vhost, async ({ topics }) => {
    const refused = topics.groupRefusal(name);
    if (refused !== null) throw refused;
    const found = await groups.find(vhost, name);
    if (found === undefined && topic === undefined) throw noGroup(name, vhost);
    const before = new Map(
      found?.partitions.map(({ topic: of, partition: number, offset }) => [`${of}\n${number}`, offset]),
    );
    const names = topic === undefined ? [...new Set(found?.partitions.map((one) => one.topic))] : [topic];
    const places = names.flatMap((one) => {
      const known = topics.find(one, 'read');
      if (known instanceof BrokerError) throw known;
      return chosen(known, partition as number | undefined).map((place) => ({ topic: one, place }));
    });
    const moved = await Promise.all(
      places.map(async ({ topic: of, place }) => {
        const offset = await offsetOf(topics, place, target);
        const old = before.get(`${of}\n${place.number}`) ?? null;
        return { uid: place.uid, row: { topic: of, partition: place.number, before: old, offset } };
      }),
    );
    const offsets = moved.map(({ uid, row }) => [uid, row.offset, ''] as const);
    checkOutcome(await groups.setOffsets(vhost, name, offsets), name, vhost);
    return moved.map(({ row }) => row);
  });
}

function chosen({ name, partitions }: Topic, partition: number | undefined): readonly TopicPartition[] {
  if (partition === undefined) return partitions;
  const place = partitions[partition];
  if (place === undefined)
    throw badRequest(`topic '${name}' has no partition ${partition}: it has ${partitions.length}`);
  return [place];
}

/** Returns the offset of the target, within the records that are there. */
async function offsetOf(topics: BrokerTopics, place: TopicPartition, target: Target): Promise<number> {
  const isKnown = await new Promise<boolean>((resolve) => topics.whenUpToDate(place.group, resolve));
  const state = isKnown
    ? await new Promise<Parameters<Parameters<BrokerTopics['state']>[1]>[0]>((resolve) => topics.state(place, resolve))
    : null;
  if (state === null) throw new BrokerError('unavailable', `stream '${place.stream}' does not answer: try again`);
  const { first, next } = state;
  if (target === 'first') return first;
  if (target === 'next') return next;
  if (typeof target === 'number') return Math.min(next, Math.max(first, target));
  const found = await new Promise<ReadAnswer>((resolve) => void topics.read(place, target, 1, resolve));
  if (found === null) return next;
  return isLost(found) ? found.lostFrom : (found[0]?.offset ?? next);
}
