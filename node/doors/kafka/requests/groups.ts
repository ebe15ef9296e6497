// Requests of consumer groups. Each is for the node that coordinates the group; others answer with 16, and the client looks for that node.

import type { GroupOutcome } from '../../../broker/consumer-groups/api.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { ErrorCode } from '../errors.ts';
import type { Joined, MemberName, Synced } from '../groups/api.ts';
import type { ClassicGroup } from '../groups/classic-group.ts';
import type { FindTerms, Found } from '../groups/coordinator.ts';
import { joinStandby, standbyGeneration, standbyGroup, standbyWarning } from '../groups/standby.ts';
import type { Refusal } from '../refusals.ts';
import { noPause, operationsUnknown } from '../schemas/api.ts';
import type { findCoordinator } from '../schemas/connecting.ts';
import type {
  deleteGroups,
  describeGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  syncGroup,
} from '../schemas/groups.ts';
import { describeErrorsSince } from '../schemas/groups.ts';
import { idRefusal } from '../transactions/problems.ts';
import { brokersFor } from './brokers.ts';

const ofTransactions = 1;
const lookMilliseconds = 50;
/** READ, DELETE and DESCRIBE, as bits by their numbers in ACLs: the right to read a group's name allows all three. */
export const groupOperations = (1 << 3) | (1 << 6) | (1 << 8);
const firstWithNullProtocol = 7;
const noRoom =
  "Warren cannot create the 16 streams in which it stores consumer groups and transactions: delete some queues, or raise the virtual host's max-queues limit";

/** Finds a group for its client, or the error. */
export async function groupFor(client: KafkaClient, name: string, terms?: FindTerms): Promise<Found | ErrorCode> {
  if (client.topics.groupRefusal(name) !== null) return ErrorCode.groupAuthorizationFailed;
  return client.coordinator.find(client.vhost, name, terms);
}

/** For the requests of a classic member. */
function classicOf(found: Found | ErrorCode, generation: number): Pick<ClassicGroup, 'sync' | 'heartbeat'> | ErrorCode {
  if (typeof found === 'number') return found;
  if (found.group.type === 'classic') return found.group;
  return generation === standbyGeneration && !found.group.isIdle ? standbyGroup : ErrorCode.unknownMemberId;
}

export const isMissing = ({ stored, group }: Found): boolean => stored === undefined && group.isIdle;

/** Resolves when it is time to look for a coordinator again. */
export const awaitNextLook = (client: KafkaClient): Promise<void> =>
  new Promise((resolve) => void client.after(lookMilliseconds, resolve));

function nameRefusal(client: KafkaClient, group: string): Refusal | null {
  const refused = client.topics.groupRefusal(group);
  return refused && { errorCode: ErrorCode.groupAuthorizationFailed, errorMessage: refused.detail };
}

export const answerCoordinator: HandlerOf<typeof findCoordinator> = async (
  client,
  { key, keyType, coordinatorKeys },
  version,
) => {
  const find = async (name: string) => {
    const nowhere = { key: name, nodeId: -1, host: '', port: -1, rack: null };
    const refused = keyType === ofTransactions ? idRefusal(client, name) : nameRefusal(client, name);
    if (refused !== null) return { ...nowhere, ...refused };
    const node = await client.coordinator.coordinatorOf(client.vhost, name);
    if (node === 'no-room') return { ...nowhere, errorCode: ErrorCode.policyViolation, errorMessage: noRoom };
    const broker = brokersFor(client).find((one) => one.nodeId === node);
    if (broker !== undefined) return { key: name, ...broker, errorCode: ErrorCode.none, errorMessage: null };
    return {
      ...nowhere,
      errorCode: ErrorCode.coordinatorNotAvailable,
      errorMessage: 'no coordinator is currently available for the group or transactional id',
    };
  };
  const names = version < 4 ? [key] : coordinatorKeys;
  let coordinators = await client.turns.map(names, find);
  const isAway = ({ errorCode }: { readonly errorCode: ErrorCode }) => errorCode === ErrorCode.coordinatorNotAvailable;
  // One group stands for all that wait, so that a long list is not searched again and again.
  const missing = coordinators.find(isAway);
  if (missing !== undefined) {
    for (
      let waited = 0;
      waited < client.options.coordinatorMilliseconds && isAway(await find(missing.key));
      waited += lookMilliseconds
    )
      await awaitNextLook(client);
    coordinators = await client.turns.map(names, find);
  }
  const [first] = coordinators;
  const { errorCode = 0, errorMessage = null, nodeId = -1, host = '', port = -1 } = first ?? {};
  return { throttleTimeMs: noPause, errorCode, errorMessage, nodeId, host, port, coordinators };
};

export const memberNameOf = (asked: {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
}): MemberName => ({
  member: asked.memberId,
  instance: asked.groupInstanceId,
});

export const answerJoinGroup: HandlerOf<typeof joinGroup> = async (client, request, version) => {
  const { groupId: name, memberId, sessionTimeoutMs, rebalanceTimeoutMs, protocolType, protocols } = request;
  const { groupProtocolsMax: max } = client.options;
  if (protocols.length > max)
    throw new EndConnection(
      `a group member offered more than ${max} protocols: offer fewer, or raise kafka.group.protocols.max`,
    );
  const answer = (joined: Pick<Joined, 'error'> & Partial<Joined>) => ({
    throttleTimeMs: noPause,
    errorCode: joined.error,
    generationId: joined.generation ?? -1,
    protocolType: joined.protocolType ?? null,
    protocolName: joined.protocol ?? (version < firstWithNullProtocol ? '' : null),
    leader: joined.leader ?? '',
    skipAssignment: false,
    memberId: joined.member ?? memberId,
    members: (joined.members ?? []).map(({ member, instance, metadata }) => ({
      memberId: member,
      groupInstanceId: instance,
      metadata,
    })),
  });
  const found = await groupFor(client, name, memberId === '' ? { joins: 'classic' } : {});
  if (typeof found === 'number') return answer({ error: found });
  const { group } = found;
  const join = {
    ...memberNameOf(request),
    clientId: client.clientId,
    host: client.remoteHost,
    sessionMilliseconds: sessionTimeoutMs,
    rebalanceMilliseconds: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
    protocolType,
    protocols,
    learnsId: version >= 4,
  };
  if (group.type === 'classic') return new Promise((resolve) => group.join(join, (joined) => resolve(answer(joined))));
  if (memberId !== '') return answer({ error: ErrorCode.unknownMemberId });
  if (protocolType !== group.protocolType || protocols.length === 0)
    return answer({ error: ErrorCode.inconsistentGroupProtocol });
  client.warnOnce({ group: name }, standbyWarning(group.type));
  return answer(joinStandby(join));
};

export const answerSyncGroup: HandlerOf<typeof syncGroup> = async (client, request) => {
  const answer = ({ error, protocolType, protocol, assignment }: Synced) => ({
    throttleTimeMs: noPause,
    errorCode: error,
    protocolType,
    protocolName: protocol,
    assignment,
  });
  const group = classicOf(await groupFor(client, request.groupId), request.generationId);
  if (typeof group === 'number')
    return answer({ error: group, protocolType: null, protocol: null, assignment: nothing });
  const sync = {
    ...memberNameOf(request),
    generation: request.generationId,
    protocolType: request.protocolType,
    protocol: request.protocolName,
    assignments: request.assignments.map(({ memberId, assignment }) => ({ member: memberId, assignment })),
  };
  return new Promise((resolve) => group.sync(sync, (synced) => resolve(answer(synced))));
};
const nothing = Buffer.alloc(0);

export const answerHeartbeat: HandlerOf<typeof heartbeat> = async (client, request) => {
  const group = classicOf(await groupFor(client, request.groupId), request.generationId);
  const errorCode = typeof group === 'number' ? group : group.heartbeat(memberNameOf(request), request.generationId);
  return { throttleTimeMs: noPause, errorCode };
};

export const answerLeaveGroup: HandlerOf<typeof leaveGroup> = async (client, request, version) => {
  const { groupId: name, memberId, members } = request;
  const found = await groupFor(client, name);
  if (typeof found === 'number') return { throttleTimeMs: noPause, errorCode: found, members: [] };
  const leaving = version < 3 ? [{ memberId, groupInstanceId: null }] : members;
  const left = await Promise.all(
    leaving.map(async (one) => ({ ...one, errorCode: await found.group.leave(memberNameOf(one)) })),
  );
  return { throttleTimeMs: noPause, errorCode: version < 3 ? left[0]!.errorCode : ErrorCode.none, members: left };
};

export const errorOf: Readonly<Record<GroupOutcome, ErrorCode>> = {
  stored: ErrorCode.none,
  outdated: ErrorCode.notCoordinator,
  'in-use': ErrorCode.nonEmptyGroup,
  full: ErrorCode.groupMaxSizeReached,
  'too-large': ErrorCode.invalidCommitOffsetSize,
  gone: ErrorCode.groupIdNotFound,
  unknown: ErrorCode.coordinatorNotAvailable,
  'not-open': ErrorCode.invalidTxnState,
};

export const answerDescribeGroups: HandlerOf<typeof describeGroups> = async (
  client,
  { groups, includeAuthorizedOperations },
  version,
) => {
  const described = client.turns.map(groups, async (name) => {
    const found = await groupFor(client, name);
    const operations = includeAuthorizedOperations && typeof found !== 'number' ? groupOperations : operationsUnknown;
    const head = { groupId: name, errorMessage: null, authorizedOperations: operations };
    const empty = { ...head, protocolType: '', protocolData: '', members: [] };
    if (typeof found === 'number') return { ...empty, errorCode: found, groupState: '' };
    // Tools then ask by ConsumerGroupDescribe.
    if (found.group.type !== 'classic' && version >= describeErrorsSince)
      return {
        ...empty,
        errorCode: ErrorCode.groupIdNotFound,
        errorMessage: 'the group uses group.protocol=consumer, not the classic protocol',
        groupState: 'Dead',
      };
    if (found.group.type !== 'classic' || isMissing(found))
      return { ...empty, errorCode: ErrorCode.none, groupState: 'Dead' };
    const { phase: groupState, protocolType, protocol } = found.group;
    const members = found.group.members().map((one) => ({
      memberId: one.member,
      groupInstanceId: one.instance,
      clientId: one.clientId,
      clientHost: one.host,
      memberMetadata: one.metadata,
      memberAssignment: one.assignment,
    }));
    return { ...head, errorCode: ErrorCode.none, groupState, protocolType, protocolData: protocol, members };
  });
  return { throttleTimeMs: noPause, groups: await described };
};

/** An empty filter lets all pass. */
function filterOf(names: readonly string[]): (name: string) => boolean {
  const wanted = new Set(names.map((name) => name.trim().toLowerCase()));
  return (name) => wanted.size === 0 || wanted.has(name.toLowerCase());
}

export const answerListGroups: HandlerOf<typeof listGroups> = async (client, { statesFilter, typesFilter }) => {
  const groups: { groupId: string; protocolType: string; groupState: string; groupType: string }[] = [];
  const [hasState, hasType] = [filterOf(statesFilter), filterOf(typesFilter)];
  for (const name of client.coordinator.names(client.vhost)) {
    if (!client.topics.seesGroup(name)) continue;
    const found = await groupFor(client, name);
    if (typeof found === 'number' || isMissing(found)) continue;
    const { phase, protocolType, type } = found.group;
    if (hasState(phase) && hasType(type))
      groups.push({ groupId: name, protocolType, groupState: phase, groupType: type });
  }
  return { throttleTimeMs: noPause, errorCode: ErrorCode.none, groups };
};

export const answerDeleteGroups: HandlerOf<typeof deleteGroups> = async (client, { groupsNames }) => {
  const removed = client.turns.map(groupsNames, async (name) => {
    const found = await groupFor(client, name, { isFresh: true });
    if (typeof found === 'number') return { groupId: name, errorCode: found };
    if (found.group.phase !== 'Empty') return { groupId: name, errorCode: ErrorCode.nonEmptyGroup };
    if (found.stored === undefined) return { groupId: name, errorCode: ErrorCode.groupIdNotFound };
    const error = errorOf[await client.coordinator.drop(found, name, null)];
    if (error === ErrorCode.none) client.topics.noteGroup('deleteGroup', name);
    return { groupId: name, errorCode: error };
  });
  return { throttleTimeMs: noPause, results: await removed };
};
