// Requests of groups with the consumer protocol (KIP-848): the heartbeat, which is all that their members send, and their description.

import { BrokerError } from '../../../base/errors.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { ErrorCode } from '../errors.ts';
import { ofConsumers } from '../groups/assignment.ts';
import type { ClassicGroup } from '../groups/classic-group.ts';
import { assignors } from '../groups/consumer/assignors.ts';
import {
  type Beat,
  type ConsumerGroup,
  Epoch,
  type Refused,
  type Told,
  toldToWait,
  unknownMember,
  wishOf,
} from '../groups/consumer/group.ts';
import { byTopic, partitionOf } from '../groups/consumer/partitions.ts';
import { digestOf, type Lookup } from '../groups/consumer/subscription.ts';
import { endStandby, tellStandby } from '../groups/standby.ts';
import * as refuse from '../refusals.ts';
import { noPause, operationsUnknown } from '../schemas/api.ts';
import type { consumerGroupDescribe, consumerGroupHeartbeat } from '../schemas/consumer-groups.ts';
import { decodeTopicId, encodeTopicId } from '../topic-ids.ts';
import type { ValueOf } from '../wire/types.ts';
import { groupFor, groupOperations, isMissing } from './groups.ts';
import { lookUp } from './subscriptions.ts';

type Heartbeat = ValueOf<(typeof consumerGroupHeartbeat)['request']>;

/** Kafka's number for a member with this protocol. */
const memberType = 1;

export const answerConsumerHeartbeat: HandlerOf<typeof consumerGroupHeartbeat> = async (client, request, version) => {
  const told =
    refusalOf(client, request, version) ??
    endStandby(await tell(client, request.groupId, beatOf(client, request)), request.memberEpoch);
  if (told.warning !== undefined) client.warnOnce({ group: request.groupId }, told.warning);
  if ('error' in told)
    return refuse.consumerGroupHeartbeat(request, { errorCode: told.error, errorMessage: told.message });
  const { member: memberId, epoch: memberEpoch, intervalMilliseconds: heartbeatIntervalMs, assignment } = told;
  return {
    ...{ throttleTimeMs: noPause, errorCode: ErrorCode.none, errorMessage: null },
    ...{ memberId, memberEpoch, heartbeatIntervalMs },
    assignment: assignment && { topicPartitions: topicsOf(client, assignment) },
  };
};

function refusalOf({ coordinator }: KafkaClient, request: Heartbeat, version: number): Refused | null {
  const early = coordinator.consumerProtocolProblem;
  if (early !== null) return toldToWait(early);
  const mistake = mistakeIn(request, version);
  if (mistake !== null) return { error: ErrorCode.invalidRequest, message: mistake };
  const { serverAssignor: assignor } = request;
  if (assignor === null || assignors.has(assignor)) return null;
  const message = `unknown assignor '${assignor}': set group.remote.assignor to ${[...assignors.keys()].join(' or ')}`;
  return { error: ErrorCode.unsupportedAssignor, message };
}

function mistakeIn(request: Heartbeat, version: number): string | null {
  const { groupId, memberId, memberEpoch: epoch, instanceId, rackId } = request;
  // In version 0 the node makes the id of a new member.
  const needsId = version > 0 || epoch !== Epoch.join;
  const ids = {
    'group.id': groupId,
    'group.instance.id': instanceId,
    'client.rack': rackId,
    'the member id': needsId ? memberId : null,
  };
  for (const [name, id] of Object.entries(ids)) if (id?.trim() === '') return `${name} must not be empty`;
  if (epoch < Epoch.away) return `invalid member epoch ${epoch}`;
  if (epoch === Epoch.away && instanceId === null)
    return 'only a member with a group.instance.id can leave temporarily';
  if (epoch !== Epoch.join) return null;
  if (request.rebalanceTimeoutMs < 0) return 'a joining member must specify a rebalance timeout';
  if (request.topicPartitions?.length !== 0) return 'a joining member must send an empty partition list';
  return (request.subscribedTopicNames ?? request.subscribedTopicRegex) === null
    ? 'a joining member must subscribe to topics or a pattern'
    : null;
}

function beatOf({ topics, coordinator, clientId, remoteHost: host }: KafkaClient, request: Heartbeat): Beat {
  const owned = request.topicPartitions?.flatMap(({ topicId, partitions }) => {
    const topic = decodeTopicId(topics.clusterId, topicId);
    return partitions.map((number) => partitionOf(topic, number));
  });
  return {
    member: request.memberId || coordinator.newId(clientId),
    ...{ instance: request.instanceId, rack: request.rackId, clientId, host },
    ...{
      epoch: request.memberEpoch,
      assignor: request.serverAssignor,
      rebalanceMilliseconds: request.rebalanceTimeoutMs,
    },
    ...{ user: digestOf(topics.identity), names: request.subscribedTopicNames, pattern: request.subscribedTopicRegex },
    owned: owned === undefined ? null : new Set(owned),
  };
}

async function tell(client: KafkaClient, name: string, beat: Beat): Promise<Told | Refused> {
  const found = await groupFor(client, name);
  if (typeof found === 'number') return { error: found, message: messageOf(found) };
  const { group, slot } = found;
  if (group.type === 'classic' && (beat.epoch !== Epoch.join || !group.isIdle))
    return tellOfClassic(client, group, beat);
  const wish = group.type === 'classic' ? wishOf(beat) : group.dueLookup(beat, client.topics.version);
  if (group.type === 'consumer' && wish === null && group.isQuick(beat)) return group.heartbeat(beat, null);
  if (group.type === 'consumer') group.noteWaiting(beat);
  const answer = (lookup: Lookup | Refused | null) => {
    if (lookup !== null && 'error' in lookup) return lookup;
    // The group may have left the memory, or this node, meanwhile.
    const again = client.coordinator.findIn(slot, name, beat.epoch === Epoch.join ? 'consumer' : undefined);
    if (typeof again === 'number') return { error: again, message: messageOf(again) };
    return again.group.type === 'classic'
      ? tellOfClassic(client, again.group, beat)
      : again.group.heartbeat(beat, lookup);
  };
  // The promise is in an object, so that the next heartbeat does not wait for the save.
  function* steps() {
    return { told: answer(wish && (yield* lookUp(client, wish))) };
  }
  let isWanted = true;
  const stopListening = client.onGone(() => (isWanted = false));
  const done = await client.coordinator.inTurn(client.vhost, name, steps(), () => isWanted).finally(stopListening);
  // When the node stops, the client still gets this answer.
  return done?.told ?? { error: ErrorCode.notCoordinator, message: 'the connection is closing' };
}

function tellOfClassic({ options }: KafkaClient, group: ClassicGroup, beat: Beat): Told | Refused {
  if (group.isIdle) return unknownMember;
  return group.protocolType === ofConsumers
    ? tellStandby(beat, options.groups.heartbeatMilliseconds)
    : { error: ErrorCode.groupIdNotFound, message: 'the group is not a consumer group: choose another group.id' };
}

const messageOf = (error: ErrorCode): string =>
  error === ErrorCode.groupAuthorizationFailed
    ? 'the user needs the read permission on the group name'
    : 'this node is not currently the coordinator for this group';

const topicsOf = ({ topics }: KafkaClient, some: Iterable<number>) =>
  Array.from(byTopic(some), ([id, partitions]) => ({ id, topicId: encodeTopicId(topics.clusterId, id), partitions }));

export const answerConsumerDescribe: HandlerOf<typeof consumerGroupDescribe> = async (client, request) => {
  const all = await client.turns.map(request.groupIds, async (name) => [name, await groupFor(client, name)] as const);
  const groups = await client.turns.map(all, ([groupId, found]) => {
    const refused = (errorCode: ErrorCode, errorMessage: string) =>
      refuse.undescribedGroup(groupId, { errorCode, errorMessage });
    if (typeof found === 'number') return refused(found, messageOf(found));
    const { group } = found;
    // Tools then ask by DescribeGroups.
    if (group.type !== 'consumer' || isMissing(found))
      return refused(ErrorCode.groupIdNotFound, 'the group does not exist or does not use group.protocol=consumer');
    const members = membersOf(client, group);
    if (members === null)
      return refused(
        ErrorCode.topicAuthorizationFailed,
        'the group consumes topics that the user does not have permission to see',
      );
    return {
      ...{ errorCode: ErrorCode.none, errorMessage: null, groupId, groupState: group.phase, members },
      ...{ groupEpoch: group.generation, assignmentEpoch: group.generation, assignorName: group.assignor },
      authorizedOperations: request.includeAuthorizedOperations ? groupOperations : operationsUnknown,
    };
  });
  return { throttleTimeMs: noPause, groups };
};

/** Null: the user may not see a topic of theirs. */
function membersOf(client: KafkaClient, group: ConsumerGroup) {
  const names = new Set<string>();
  const named = (partitions: Iterable<number>) => ({
    topicPartitions: topicsOf(client, partitions).flatMap((topic) => {
      const topicName = client.topics.nameOf(topic.id);
      if (topicName === null) return [];
      names.add(topicName);
      return { ...topic, topicName };
    }),
  });
  const members = group.describe().map(({ wish, ...one }) => ({
    ...{ memberId: one.member, instanceId: one.instance, rackId: one.rack, memberEpoch: one.epoch, memberType },
    ...{
      clientId: one.clientId,
      clientHost: one.host,
      subscribedTopicNames: wish.names,
      subscribedTopicRegex: wish.pattern,
    },
    ...{ assignment: named(one.held), targetAssignment: named(one.target) },
  }));
  return [...names].some((name) => client.topics.find(name, 'see') instanceof BrokerError) ? null : members;
}
