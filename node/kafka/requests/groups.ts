// Requests of consumer groups. Each is for the node that coordinates the group; others answer with 16, and the client looks for that node.

import type { GroupOutcome } from '../../broker/topics/groups-api.ts';
import { BrokerError } from '../../errors.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { codeOf, ErrorCode, noTransactions } from '../errors.ts';
import type { Found } from '../groups/coordinator.ts';
import { noPause, operationsUnknown } from '../messages/api.ts';
import type { findCoordinator } from '../messages/connecting.ts';
import type {
  deleteGroups,
  describeGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  syncGroup,
} from '../messages/groups.ts';
import { brokersFor } from './brokers.ts';
import { mapTopics } from './lists.ts';

const noteLengthMax = 4096;
const ofTransactions = 1;
/** How long a client waits for the end of an election. */
const electionMilliseconds = 10_000;
const lookMilliseconds = 50;
const firstWithNullProtocol = 7;
const noRoom = 'consumer groups need 16 streams in the virtual host: delete some queues, or raise its limit max-queues';

/** Finds a group for its client, or the error. `isFresh`: what was stored before may not be missing. */
async function groupFor(client: KafkaClient, name: string, isFresh = false): Promise<Found | ErrorCode> {
  if (client.topics.groupRefusal(name) !== null) return ErrorCode.groupAuthorizationFailed;
  return client.coordinator.find(client.vhost, name, isFresh);
}

export const answerCoordinator: HandlerOf<typeof findCoordinator> = async (client, { key, kind, keys }, version) => {
  const find = async (name: string) => {
    const nowhere = { key: name, node: -1, host: '', port: -1, rack: null };
    if (kind === ofTransactions)
      return { ...nowhere, error: ErrorCode.transactionalIdAuthorizationFailed, message: noTransactions };
    const refused = client.topics.groupRefusal(name);
    if (refused !== null) return { ...nowhere, error: ErrorCode.groupAuthorizationFailed, message: refused.detail };
    const node = await client.coordinator.coordinatorOf(client.vhost, name);
    if (node === 'no-room') return { ...nowhere, error: ErrorCode.policyViolation, message: noRoom };
    const broker = brokersFor(client).find((one) => one.node === node);
    if (broker !== undefined) return { key: name, ...broker, error: ErrorCode.none, message: null };
    return {
      ...nowhere,
      error: ErrorCode.coordinatorNotAvailable,
      message: 'no node coordinates the group at the moment',
    };
  };
  const names = version < 4 ? [key] : keys;
  let coordinators = await client.turns.map(names, find);
  const isMissing = ({ error }: { readonly error: ErrorCode }) => error === ErrorCode.coordinatorNotAvailable;
  // One group stands for all that wait, so that a long list is not searched again and again.
  const missing = coordinators.find(isMissing);
  if (missing !== undefined) {
    for (
      let waited = 0;
      waited < electionMilliseconds && isMissing(await find(missing.key));
      waited += lookMilliseconds
    )
      await new Promise<void>((resolve) => void client.after(lookMilliseconds, resolve));
    coordinators = await client.turns.map(names, find);
  }
  const [first] = coordinators;
  const { error = 0, message = null, node = -1, host = '', port = -1 } = first ?? {};
  return { pause: noPause, error, message, node, host, port, coordinators };
};

export const answerJoinGroup: HandlerOf<typeof joinGroup> = async (client, request, version) => {
  const { group: name, member, instance, session, rebalance, protocolType, protocols } = request;
  const { groupProtocolsMax: max } = client.options;
  if (protocols.length > max)
    throw new EndConnection(
      `a member with more than ${max} protocols: offer fewer, or raise kafka.group.protocols.max`,
    );
  const answer = (joined: {
    readonly error: ErrorCode;
    readonly protocol?: string | null;
    readonly member?: string;
  }) => {
    const empty = { generation: -1, protocolType: null, leader: '', member, members: [] };
    const protocol = joined.protocol ?? (version < firstWithNullProtocol ? '' : null);
    return { pause: noPause, ...empty, ...joined, protocol };
  };
  const found = await groupFor(client, name);
  if (typeof found === 'number') return answer({ error: found });
  const join = {
    member,
    instance,
    clientId: client.clientId,
    host: client.remoteHost,
    sessionMilliseconds: session,
    rebalanceMilliseconds: rebalance < 0 ? session : rebalance,
    protocolType,
    protocols,
    learnsId: version >= 4,
  };
  return new Promise((resolve) => found.group.join(join, (joined) => resolve(answer(joined))));
};

export const answerSyncGroup: HandlerOf<typeof syncGroup> = async (client, request) => {
  const found = await groupFor(client, request.group);
  if (typeof found === 'number')
    return { pause: noPause, error: found, protocolType: null, protocol: null, assignment: nothing };
  return new Promise((resolve) => found.group.sync(request, (synced) => resolve({ pause: noPause, ...synced })));
};
const nothing = Buffer.alloc(0);

export const answerHeartbeat: HandlerOf<typeof heartbeat> = async (client, request) => {
  const found = await groupFor(client, request.group);
  const error = typeof found === 'number' ? found : found.group.heartbeat(request, request.generation);
  return { pause: noPause, error };
};

export const answerLeaveGroup: HandlerOf<typeof leaveGroup> = async (client, request, version) => {
  const { group: name, member, members } = request;
  const found = await groupFor(client, name);
  if (typeof found === 'number') return { pause: noPause, error: found, members: [] };
  const leaving = version < 3 ? [{ member, instance: null }] : members;
  const left = leaving.map((one) => ({ ...one, error: found.group.leave(one) }));
  return { pause: noPause, error: version < 3 ? left[0]!.error : ErrorCode.none, members: left };
};

export const answerOffsetCommit: HandlerOf<typeof offsetCommit> = async (client, request) => {
  const { group: name, generation, topics } = request;
  // Other requests must not change the group between the check of the member and its commit.
  const named = await mapTopics(client, topics, 'read', (_, topic) =>
    topic instanceof BrokerError ? codeOf(topic) : topic,
  );
  const found = await groupFor(client, name);
  const problem = typeof found === 'number' ? found : found.group.commitProblem(request, generation);
  const offsets: [number, number, string][] = [];
  const answers = topics.map((asked, at) => {
    const topic = named[at]!;
    const partitions = asked.partitions.map(({ partition, offset, note }) => {
      const place = typeof topic === 'number' ? undefined : topic.partitions[partition];
      let error: ErrorCode = problem;
      if (typeof topic === 'number') error = topic;
      else if (place === undefined || offset < 0) error = ErrorCode.unknownTopicOrPartition;
      else if (!Number.isSafeInteger(offset)) error = ErrorCode.offsetOutOfRange;
      else if ((note ?? '').length > noteLengthMax) error = ErrorCode.offsetMetadataTooLarge;
      else if (problem === ErrorCode.none) offsets.push([place.uid, offset, note ?? '']);
      return { partition, error };
    });
    return { name: asked.name, partitions };
  });
  if (typeof found === 'number' || offsets.length === 0) return { pause: noPause, topics: answers };
  const error = errorOf[await client.coordinator.commit(found, name, offsets)];
  const whole = (one: { readonly partition: number; readonly error: ErrorCode }) =>
    one.error === ErrorCode.none ? { ...one, error } : one;
  return {
    pause: noPause,
    topics: answers.map((topic) => ({ ...topic, partitions: topic.partitions.map(whole) })),
  };
};

const errorOf: Readonly<Record<GroupOutcome, ErrorCode>> = {
  stored: ErrorCode.none,
  outdated: ErrorCode.notCoordinator,
  'in-use': ErrorCode.nonEmptyGroup,
  full: ErrorCode.groupMaxSizeReached,
  'too-large': ErrorCode.invalidCommitOffsetSize,
  gone: ErrorCode.groupIdNotFound,
  unknown: ErrorCode.coordinatorNotAvailable,
};

type AskedTopics = readonly { readonly name: string; readonly partitions: readonly number[] }[] | null;

export const answerOffsetFetch: HandlerOf<typeof offsetFetch> = async (client, request, version) => {
  const fetchOf = async (name: string, topics: AskedTopics) => {
    const found = await groupFor(client, name, true);
    const error = typeof found === 'number' ? found : ErrorCode.none;
    const stored = typeof found === 'number' ? undefined : found.stored;
    const committed = (uid: number | undefined, partition: number) => {
      const { offset = -1, note = '' } = (uid === undefined ? undefined : stored?.offsets.get(uid)) ?? {};
      return { partition, offset, epoch: -1, note, error };
    };
    if (topics !== null)
      return {
        group: name,
        error,
        topics: await mapTopics(client, topics, 'see', (asked, topic) => {
          const places = topic instanceof BrokerError ? [] : topic.partitions;
          return {
            name: asked.name,
            partitions: asked.partitions.map((number) => committed(places[number]?.uid, number)),
          };
        }),
      };
    const all = new Map<string, ReturnType<typeof committed>[]>();
    for (const uid of stored?.offsets.keys() ?? []) {
      const place = client.topics.placeOf(uid);
      if (place === null) continue;
      const partitions = all.get(place.topic) ?? [];
      all.set(place.topic, [...partitions, committed(uid, place.partition)]);
    }
    return { group: name, error, topics: Array.from(all, ([topic, partitions]) => ({ name: topic, partitions })) };
  };
  const groups = version < 8 ? [{ group: request.group, topics: request.topics }] : request.groups;
  const answers = await client.turns.map(groups, ({ group, topics }) => fetchOf(group, topics));
  return {
    pause: noPause,
    topics: answers[0]?.topics ?? [],
    error: answers[0]?.error ?? ErrorCode.none,
    groups: answers,
  };
};

export const answerDescribeGroups: HandlerOf<typeof describeGroups> = async (client, { groups }) => {
  const described = client.turns.map(groups, async (name) => {
    const found = await groupFor(client, name);
    const head = { group: name, operations: operationsUnknown };
    if (typeof found === 'number')
      return { ...head, error: found, phase: '', protocolType: '', protocol: '', members: [] };
    const { phase, protocolType, protocol } = found.group;
    const isMissing = found.stored === undefined && found.group.isIdle;
    const members = found.group.members();
    return { ...head, error: ErrorCode.none, phase: isMissing ? 'Dead' : phase, protocolType, protocol, members };
  });
  return { pause: noPause, groups: await described };
};

export const answerListGroups: HandlerOf<typeof listGroups> = async (client, { phases }) => {
  const groups: { group: string; protocolType: string; phase: string }[] = [];
  const wanted = new Set(phases);
  for (const name of client.coordinator.names(client.vhost)) {
    if (!client.topics.seesGroup(name)) continue;
    const found = await groupFor(client, name);
    if (typeof found === 'number') continue;
    const { phase, protocolType } = found.group;
    if (phases.length === 0 || wanted.has(phase)) groups.push({ group: name, protocolType, phase });
  }
  return { pause: noPause, error: ErrorCode.none, groups };
};

export const answerDeleteGroups: HandlerOf<typeof deleteGroups> = async (client, { groups }) => {
  const removed = client.turns.map(groups, async (name) => {
    const found = await groupFor(client, name, true);
    if (typeof found === 'number') return { group: name, error: found };
    if (found.group.phase !== 'Empty') return { group: name, error: ErrorCode.nonEmptyGroup };
    if (found.stored === undefined) return { group: name, error: ErrorCode.groupIdNotFound };
    const error = errorOf[await client.coordinator.drop(found, name, null)];
    if (error === ErrorCode.none) client.topics.groupDeleted(name);
    return { group: name, error };
  });
  return { pause: noPause, groups: await removed };
};

export const answerOffsetDelete: HandlerOf<typeof offsetDelete> = async (client, { group: name, topics }) => {
  const places = await mapTopics(client, topics, 'read', (asked, topic) => {
    return asked.partitions.map((partition) => {
      const place = topic instanceof BrokerError ? undefined : topic.partitions[partition];
      return { partition, uid: place?.uid };
    });
  });
  const found = await groupFor(client, name, true);
  const streams = [...new Set(places.flat().flatMap(({ uid }) => (uid === undefined ? [] : [uid])))];
  let error: ErrorCode = typeof found === 'number' ? found : ErrorCode.none;
  if (typeof found !== 'number')
    error =
      found.group.phase === 'Empty'
        ? errorOf[await client.coordinator.drop(found, name, streams)]
        : ErrorCode.groupSubscribedToTopic;
  const answers = topics.map((asked, at) => ({
    name: asked.name,
    partitions: places[at]!.map(({ partition, uid }) => ({
      partition,
      error: uid === undefined ? ErrorCode.unknownTopicOrPartition : error,
    })),
  }));
  return { error, pause: noPause, topics: answers };
};
