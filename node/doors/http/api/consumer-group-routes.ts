// Routes for the readers of streams that have a name: consumer groups of Kafka's clients, and readers of AMQP that continue where they were.

import type { TimeAnswer } from '../../../../cluster/index.ts';
import { only, visibleOf } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { GroupOutcome } from '../../../broker/consumer-groups/api.ts';
import { behind, type GroupLag, lagMaxOf, lagOf } from '../../../broker/consumer-groups/lags.ts';
import type { GroupQuestions, ListedGroup as GroupRecord } from '../../../broker/consumer-groups/questions.ts';
import type { BrokerTopics, Topic, TopicPartition } from '../../../broker/topics/api.ts';
import { Group, ListedGroup, MovedOffset } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, type ListQuery, list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { checkOffset, readPlace } from './places.ts';

const protocol = f.optional(
  f.about(
    f.oneOf('kafka', 'amqp'),
    'If a Kafka consumer group and an AMQP stream consumer with a stored offset have the same name, `kafka` selects the group and `amqp` selects the stream consumer.',
  ),
);
const moveBody = f.exactObject({
  to: f.about(
    f.unchecked({ anyOf: [{ type: 'string' }, { type: 'integer', format: 'int64' }] }).wrapped,
    'The new position: `earliest`, `latest`, an offset, an ISO 8601 time, or an age such as `2h`.',
  ),
  topic: f.optional(f.about(f.text, 'Changes only the offsets in this topic.')),
  partition: f.optional(f.about(f.wholeNumber(), 'Changes only the offset in this partition. Requires `topic`.')),
  protocol,
  dry_run: f.optional(f.about(f.boolean, 'If true, returns the new offsets without applying them.'), false),
});
type MoveRequest = ApiRequest<unknown, f.Output<typeof moveBody>>;

export function groupRoutes(context: Context): Route[] {
  const { groups } = context.admin;
  const listed = async (request: ApiRequest<ListQuery>, isWanted: (vhost: string) => boolean) => {
    const { groups: all } = await groups.list(context.options.snapshotMilliseconds);
    const visible = [...visibleOf(all, context.admin.metadata.access, request.principal)];
    const wanted = visible.filter(({ vhost }) => isWanted(vhost));
    return ok(await list(wanted, listKind, request.query, context.options, context.turns));
  };
  return [
    route(
      'GET',
      'consumer-groups',
      listing(
        'Lists [Kafka consumer groups](../protocols/kafka.md#consumer-groups) and named readers (AMQP stream consumers with stored offsets) with their members, topics and lag. A very long list can be incomplete: each broker process reports at most 10,000 groups and at most `question.answer.bytes.max` bytes. The groups with the lowest lag are omitted first.',
        ListedGroup,
      ),
      (request) => listed(request, () => true),
    ),
    route(
      'GET',
      'consumer-groups/:vhost',
      listing(
        'Lists the consumer groups and named readers (AMQP stream consumers with stored offsets) in a virtual host.',
        ListedGroup,
      ),
      (request, { vhost }) => listed(request, only(context.admin.vhost(vhost))),
    ),
    route(
      'GET',
      'consumer-groups/:vhost/:group',
      { about: 'Returns a consumer group with its members and its offset in each partition.', answers: { 200: Group } },
      async (_, { vhost, group }) => ok(describeGroup(await find(context, context.admin.vhost(vhost), group))),
    ),
    route(
      'POST',
      'consumer-groups/:vhost/:group/offsets',
      {
        about:
          'Resets the offsets of a consumer group that has no members, or of a named reader (an AMQP stream consumer with a stored offset). Returns the old and new offsets.',
        body: moveBody,
        answers: { 200: arrayOf(MovedOffset) },
      },
      async (request, { vhost, group }) => ok(await moveGroup(context, groups, request, vhost, group)),
    ),
    route(
      'DELETE',
      'consumer-groups/:vhost/:group',
      {
        about:
          'Deletes a consumer group that has no members, or a named reader (an AMQP stream consumer with a stored offset). Its offsets are also deleted.',
        query: { protocol },
        answers: whenDone,
      },
      (request, names) =>
        context.admin.as(request, names.vhost, async ({ topics }) => {
          const refused = topics.groupRefusal(names.group);
          if (refused !== null) throw refused;
          if (await deleteReader(context, topics, names.vhost, names.group, request.query.protocol)) {
            topics.noteGroup('deleteGroup', names.group);
            return done;
          }
          const outcome = await groups.remove(names.vhost, names.group);
          const other = outcome === 'gone' ? await ofRedis(context, names.vhost, names.group) : null;
          if (other !== null) throw other;
          if (outcome === 'in-use' && (await groups.find(names.vhost, names.group))?.live?.state === 'Empty')
            throw hasPending(names.group);
          checkOutcome(outcome, names.group, names.vhost);
          topics.noteGroup('deleteGroup', names.group);
          return done;
        }),
    ),
  ];
}

const listKind: Kind<GroupRecord, ListedGroup> = {
  nameOf: ({ name }) => name,
  describe: ({ vhost, name, protocol, state, members, topics, partitions, lag, lagMax = lag }) => ({
    ...{ vhost, name, protocol, state, members, topics, partitions, lag, lag_max: lagMax },
  }),
};

async function find(context: Context, vhost: string, name: string): Promise<GroupLag> {
  const found = await context.admin.groups.find(vhost, name);
  if (found === null) throw noAnswer(name);
  if (found === undefined) throw (await ofRedis(context, vhost, name)) ?? noGroup(name, vhost);
  return found;
}

/** The error for a name that is no group of Kafka, if it is one of Redis; else null. */
async function ofRedis({ admin, options }: Context, vhost: string, name: string): Promise<BrokerError | null> {
  const { groups } = await admin.groups.list(options.snapshotMilliseconds);
  if (!groups.some((one) => one.protocol === 'redis' && one.vhost === vhost && one.name === name)) return null;
  const text = `'${name}' is a Redis consumer group: use "warren streams show" to view it, and XGROUP to reset or delete it`;
  return new BrokerError('not-found', text);
}

const noAnswer = (name: string) =>
  new BrokerError(
    'unavailable',
    `cannot look up consumer group '${name}': a node that may be its coordinator is not responding`,
  );
const hasPending = (name: string) =>
  new BrokerError(
    'precondition-failed',
    `consumer group '${name}' has offsets in an open transaction: wait for the transaction to finish, or abort it ("warren transactions")`,
  );
const noGroup = (name: string, vhost: string) =>
  new BrokerError('not-found', `no consumer group '${name}' in vhost '${vhost}'`);

function describeGroup(group: GroupLag): Group {
  const { vhost, name, protocol, live, partitions } = group;
  const readers = new Map<string, string>();
  for (const { id, partitions: read } of live?.members ?? [])
    for (const [topic, partition] of read) readers.set(`${topic}\n${partition}`, id);
  const rows = new Map(
    partitions.map((place) => {
      const { topic, partition, offset, end } = place;
      const key = `${topic}\n${partition}`;
      return [key, { topic, partition, offset, end, lag: behind(place), member: readers.get(key) ?? null }];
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
    lag_max: lagMaxOf(group),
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
        `consumer group '${name}' has members: stop them first. A member that crashed stays in the group until its session times out, after 45 seconds for most clients`,
      );
    case 'gone':
      throw noGroup(name, vhost);
    case 'full':
      throw new BrokerError(
        'resource-error',
        `there is no space left to store the offsets of consumer group '${name}': delete unused consumer groups`,
      );
    case 'too-large':
      throw new BrokerError(
        'content-too-large',
        `the offsets of consumer group '${name}' exceed kafka.group.bytes.max, the size limit for an offset commit`,
      );
    default:
      throw new BrokerError('unavailable', `consumer group '${name}' currently has no coordinator: try again`);
  }
}

/** Where a group shall continue. `earliest` and `latest` are Kafka's words. */
type Target = number | 'first' | 'next' | { readonly time: number };

function readTarget(given: unknown): Target {
  if (typeof given === 'number' && Number.isSafeInteger(given) && given >= 0) return given;
  const words: Readonly<Record<string, Target>> = { earliest: 'first', first: 'first', latest: 'next', next: 'next' };
  const text = typeof given === 'string' || typeof given === 'number' ? `${given}` : '';
  if (Object.hasOwn(words, text)) return words[text]!;
  const what = `the field 'to' is ${JSON.stringify(given)}`;
  if (/^-\d+$/.test(text))
    throw badRequest(`${what}, but a negative offset is ambiguous: use latest, earliest or an absolute offset`);
  return readPlace(text, what, 'earliest, latest');
}

/** A partition in which a group or a reader is moved. `before`: null if it has no offset there. */
interface Part {
  readonly topic: string;
  readonly place: TopicPartition;
  readonly before: number | null;
}

async function moveGroup(
  context: Context,
  groups: GroupQuestions,
  request: MoveRequest,
  vhost: string,
  name: string,
): Promise<readonly MovedOffset[]> {
  const { to, topic, partition, protocol, dry_run: isTrial } = await request.body();
  const target = readTarget(to);
  if (partition !== undefined && topic === undefined)
    throw badRequest('partition can only be used together with topic');
  return context.admin.as(request, vhost, async ({ topics }) => {
    const refused = topics.groupRefusal(name);
    if (refused !== null) throw refused;
    const placesIn = (read: readonly string[]) =>
      (topic === undefined ? [...new Set(read)] : [topic]).flatMap((one) => {
        const known = topics.find(one, 'read');
        if (known instanceof BrokerError) throw known;
        return chosen(known, partition).map((place) => ({ topic: one, place }));
      });
    const found = protocol === 'amqp' ? undefined : await groups.find(vhost, name);
    const read =
      protocol === 'kafka'
        ? []
        : placesIn(topic === undefined ? await topicsOfReader(context, groups, vhost, name) : []);
    const ofReader = await partsOfReader(context, name, read);
    const isReader = ofReader.length > 0;
    if (isReader && found)
      throw badRequest(
        `'${name}' is both a consumer group and a named AMQP reader (stream consumer): set protocol to kafka or amqp`,
      );
    if (!isReader && protocol === 'amqp')
      throw new BrokerError(
        'not-found',
        `no named reader '${name}' (AMQP stream consumer) has a stored offset in the selected streams`,
      );
    const other = isReader || found || protocol === 'kafka' ? null : await ofRedis(context, vhost, name);
    if (other !== null) throw other;
    if (!isReader && !found && topic === undefined) throw found === null ? noAnswer(name) : noGroup(name, vhost);
    const before = new Map(found?.partitions.map(({ stream, offset }) => [stream, offset]));
    const parts = isReader
      ? ofReader
      : placesIn(found?.partitions.map((one) => one.topic) ?? []).map((part) => ({
          ...part,
          before: before.get(part.place.stream) ?? null,
        }));
    const moves = await Promise.all(
      parts.map(async (part) => ({ ...part, offset: await offsetOf(topics, part.place, target) })),
    );
    if (typeof target === 'number')
      checkOffset(
        target,
        moves.reduce((end, { offset }) => Math.max(end, offset), 0),
        `the field 'to' is ${target}`,
      );
    const rows = moves.map(({ topic: of, place, before: old, offset }) => ({
      topic: of,
      partition: place.number,
      before: old,
      offset,
    }));
    if (isTrial) return rows;
    const offsets = moves.map(({ place, offset }) => [place.uid, offset, ''] as const);
    if (isReader) await context.admin.moveReader(name, moves);
    else checkOutcome(await groups.setOffsets(vhost, name, offsets), name, vhost);
    topics.noteGroup('resetGroup', name);
    return rows;
  });
}

/** Deletes a named reader in all its streams. Returns false if the name means a Kafka group, which it does by default if both exist. */
async function deleteReader(
  context: Context,
  topics: BrokerTopics,
  vhost: string,
  name: string,
  wanted: string | undefined,
): Promise<boolean> {
  const { groups } = context.admin;
  if (wanted === 'kafka' || (wanted === undefined && (await groups.find(vhost, name)) !== undefined)) return false;
  const partitions = (await topicsOfReader(context, groups, vhost, name)).flatMap((topic) => {
    const known = topics.find(topic, 'read');
    if (known instanceof BrokerError) throw known;
    return known.partitions.map((place) => ({ topic, place }));
  });
  const moves = (await partsOfReader(context, name, partitions)).map(({ place }) => ({ place, offset: null }));
  if (moves.length > 0) await context.admin.moveReader(name, moves);
  else if (wanted === 'amqp')
    throw new BrokerError(
      'not-found',
      `no named reader '${name}' (AMQP stream consumer with a stored offset) in vhost '${vhost}'`,
    );
  return moves.length > 0;
}

async function topicsOfReader({ options }: Context, groups: GroupQuestions, vhost: string, name: string) {
  const { groups: all } = await groups.list(options.snapshotMilliseconds);
  return all.find((one) => one.protocol === 'amqp' && one.vhost === vhost && one.name === name)?.topics ?? [];
}

/** Returns those of the partitions in which a named reader has a place. */
async function partsOfReader({ admin }: Context, name: string, all: readonly Omit<Part, 'before'>[]): Promise<Part[]> {
  const parts = await Promise.all(
    all.map(async (part) => ({ ...part, before: await admin.placeOfReader(name, part.place) })),
  );
  return parts.filter(({ before }) => before !== null);
}

function chosen({ name, partitions }: Topic, partition: number | undefined): readonly TopicPartition[] {
  if (partition === undefined) return partitions;
  const place = partitions[partition];
  if (place === undefined)
    throw badRequest(`topic '${name}' has no partition ${partition}: its partition count is ${partitions.length}`);
  return [place];
}

/** Returns the offset of the target, within the records that are there. */
async function offsetOf(topics: BrokerTopics, place: TopicPartition, target: Target): Promise<number> {
  const isKnown = await new Promise<boolean>((resolve) => topics.whenUpToDate(place.group, resolve));
  const state = isKnown
    ? await new Promise<Parameters<Parameters<BrokerTopics['state']>[1]>[0]>((resolve) => topics.state(place, resolve))
    : null;
  if (state === null) throw new BrokerError('unavailable', `stream '${place.stream}' is not responding: try again`);
  const { first, next, stable = next } = state;
  if (target === 'first') return first;
  // A reader that began within an open transaction would get only a part of it.
  if (target === 'next') return stable;
  if (typeof target === 'number') return Math.min(next, Math.max(first, target));
  const found = await new Promise<TimeAnswer>(
    (resolve) => void topics.findTime(place, { ...state, next: stable }, target.time, resolve),
  );
  if (found === null)
    throw new BrokerError('unavailable', `the timestamp search in stream '${place.stream}' took too long: try again`);
  if (found === 'none') return stable;
  return found.lostFrom === undefined ? found.offset : found.lostFrom;
}
