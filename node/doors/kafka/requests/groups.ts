// Requests of consumer groups. Each is for the node that coordinates the group; others answer with 16, and the client looks for that node.

import type { GroupOutcome } from '../../../broker/consumer-groups/api.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { ErrorCode, noTransactions } from '../errors.ts';
import type { Found } from '../groups/coordinator.ts';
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
import { brokersFor } from './brokers.ts';

const ofTransactions = 1;
const lookMilliseconds = 50;
/** READ, DELETE and DESCRIBE, as bits by their numbers in ACLs: the right to read a group's name allows all three. */
const groupOperations = (1 << 3) | (1 << 6) | (1 << 8);
const firstWithNullProtocol = 7;
const noRoom = 'consumer groups need 16 streams in the virtual host: delete some queues, or raise its limit max-queues';

/** Finds a group for its client, or the error. `isFresh`: what was stored before may not be missing. */
export async function groupFor(client: KafkaClient, name: string, isFresh = false): Promise<Found | ErrorCode> {
  if (client.topics.groupRefusal(name) !== null) return ErrorCode.groupAuthorizationFailed;
  return client.coordinator.find(client.vhost, name, isFresh);
}

/** Resolves when it is time to look for a coordinator again. */
export const awaitNextLook = (client: KafkaClient): Promise<void> =>
  new Promise((resolve) => void client.after(lookMilliseconds, resolve));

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
      waited < client.options.coordinatorMilliseconds && isMissing(await find(missing.key));
      waited += lookMilliseconds
    )
      await awaitNextLook(client);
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
    const empty = { generation: -1, protocolType: null, leader: '', skipsAssignment: false, member, members: [] };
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

export const errorOf: Readonly<Record<GroupOutcome, ErrorCode>> = {
  stored: ErrorCode.none,
  outdated: ErrorCode.notCoordinator,
  'in-use': ErrorCode.nonEmptyGroup,
  full: ErrorCode.groupMaxSizeReached,
  'too-large': ErrorCode.invalidCommitOffsetSize,
  gone: ErrorCode.groupIdNotFound,
  unknown: ErrorCode.coordinatorNotAvailable,
};

export const answerDescribeGroups: HandlerOf<typeof describeGroups> = async (client, { groups, asksOperations }) => {
  const described = client.turns.map(groups, async (name) => {
    const found = await groupFor(client, name);
    const operations = asksOperations && typeof found !== 'number' ? groupOperations : operationsUnknown;
    const head = { group: name, operations };
    if (typeof found === 'number')
      return { ...head, error: found, phase: '', protocolType: '', protocol: '', members: [] };
    const { phase, protocolType, protocol } = found.group;
    const isMissing = found.stored === undefined && found.group.isIdle;
    const members = found.group.members();
    return { ...head, error: ErrorCode.none, phase: isMissing ? 'Dead' : phase, protocolType, protocol, members };
  });
  return { pause: noPause, groups: await described };
};

/** The protocol of all groups. */
const kind = 'classic';

export const answerListGroups: HandlerOf<typeof listGroups> = async (client, { phases, kinds }) => {
  const groups: { group: string; protocolType: string; phase: string; kind: string }[] = [];
  const isAsked = kinds.length === 0 || kinds.some((asked) => asked.toLowerCase() === kind);
  const wanted = new Set(phases.map((phase) => phase.trim().toLowerCase()));
  for (const name of isAsked ? client.coordinator.names(client.vhost) : []) {
    if (!client.topics.seesGroup(name)) continue;
    const found = await groupFor(client, name);
    if (typeof found === 'number') continue;
    const { phase, protocolType } = found.group;
    if (phases.length === 0 || wanted.has(phase.toLowerCase())) groups.push({ group: name, protocolType, phase, kind });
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
    if (error === ErrorCode.none) client.topics.noteGroup('deleteGroup', name);
    return { group: name, error };
  });
  return { pause: noPause, groups: await removed };
};
