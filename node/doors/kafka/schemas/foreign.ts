// Messages of operations that have no counterpart in Warren, as far as a refusal needs them: quotas, tokens, Kafka's own quorum, its newer kinds of groups. PURE.

import {
  array,
  boolean,
  bytes,
  id64,
  int8,
  int16,
  int32,
  int64,
  nullableArray,
  nullableText,
  since,
  struct,
  type Type,
  text,
  until,
  uuid,
} from '../wire/types.ts';
import { type Api, api, noPause, operationsUnknown } from './api.ts';
import { unread } from './lacking.ts';

/** A field of an answer that always has this value. */
const always = <T>(type: Type<T>, value: T): Type<undefined> => ({
  read: (reader) => void type.read(reader),
  write: (writer) => type.write(writer, value),
});
const from = (version: number, type: Type<undefined>) => since(version, type, undefined);

const throttleTimeMs = always(int32, noPause);
const [zero, noNumber, noText, nullText] = [
  always(int32, 0),
  always(int64, -1),
  always(text, ''),
  always(nullableText, null),
];
const [none, no, noId, noStruct] = [
  always(array(int8), []),
  always(boolean, false),
  always(uuid, undefined),
  always(int8, -1),
];
const errorCode = int16;
const told = { errorCode, errorMessage: nullableText };
const refusal = { throttleTimeMs, ...told };
const failedPartitions = array(struct({ partitionIndex: int32, errorCode }));
const askedTopics = array(struct({ name: text, partitionIndexes: array(int32) }));

// ---- one error for the whole request

const whole = (
  key: number,
  versions: Api['versions'],
  flexibleSince: number,
  fields: Readonly<Record<string, unknown>>,
) =>
  api(
    key,
    versions,
    flexibleSince,
    unread,
    struct(fields) as unknown as Type<{ errorCode: number; errorMessage?: string | null }>,
  );

const expiry = { errorCode, expiryTimestampMs: noNumber, throttleTimeMs };
const heartbeat = {
  ...refusal,
  memberId: nullText,
  memberEpoch: zero,
  heartbeatIntervalMs: zero,
  assignment: noStruct,
};
const shared = (lockSince: number) => ({
  ...refusal,
  acquisitionLockTimeoutMs: from(lockSince, zero),
  responses: none,
  nodeEndpoints: none,
});

export const refusedWhole = {
  CreateDelegationToken: whole(38, [0, 3], 2, {
    ...{ errorCode, principalType: noText, principalName: noText },
    ...{ tokenRequesterPrincipalType: from(3, noText), tokenRequesterPrincipalName: from(3, noText) },
    ...{ issueTimestampMs: noNumber, expiryTimestampMs: noNumber, maxTimestampMs: noNumber },
    ...{ tokenId: noText, hmac: always(bytes, Buffer.alloc(0)), throttleTimeMs },
  }),
  RenewDelegationToken: whole(39, [0, 2], 2, expiry),
  ExpireDelegationToken: whole(40, [0, 2], 2, expiry),
  DescribeDelegationToken: whole(41, [0, 3], 2, { errorCode, tokens: none, throttleTimeMs }),
  DescribeClientQuotas: whole(48, [0, 1], 1, { ...refusal, entries: none }),
  DescribeUserScramCredentials: whole(50, [0, 0], 0, { ...refusal, results: none }),
  DescribeQuorum: whole(55, [0, 2], 0, {
    errorCode,
    errorMessage: since(2, nullableText, null),
    topics: none,
    nodes: from(2, none),
  }),
  UpdateFeatures: whole(57, [0, 2], 0, { ...refusal, results: until(1, none, undefined) }),
  UnregisterBroker: whole(64, [0, 0], 0, refusal),
  GetTelemetrySubscriptions: whole(71, [0, 0], 0, {
    ...{ throttleTimeMs, errorCode, clientInstanceId: noId, subscriptionId: zero, acceptedCompressionTypes: none },
    ...{ pushIntervalMs: zero, telemetryMaxBytes: zero, deltaTemporality: no, requestedMetrics: none },
  }),
  PushTelemetry: whole(72, [0, 0], 0, { throttleTimeMs, errorCode }),
  ListConfigResources: whole(74, [0, 1], 0, { throttleTimeMs, errorCode, configResources: none }),
  ShareGroupHeartbeat: whole(76, [1, 1], 0, heartbeat),
  ShareFetch: whole(78, [1, 2], 0, shared(1)),
  ShareAcknowledge: whole(79, [1, 2], 0, shared(2)),
  AddRaftVoter: whole(80, [0, 1], 0, refusal),
  RemoveRaftVoter: whole(81, [0, 0], 0, refusal),
  StreamsGroupHeartbeat: whole(88, [0, 1], 0, {
    ...{ ...refusal, memberId: noText, memberEpoch: zero },
    ...{ heartbeatIntervalMs: zero, acceptableRecoveryLagLegacy: until(0, zero, undefined) },
    ...{ taskOffsetIntervalMs: zero, acceptableRecoveryLag: from(1, noNumber), status: none },
    ...{ activeTasks: none, standbyTasks: none, warmupTasks: none },
    ...{ topologyDescriptionRequired: from(1, no), endpointInformationEpoch: zero, partitionsByUserEndpoint: none },
  }),
  AlterShareGroupOffsets: whole(91, [0, 0], 0, { ...refusal, responses: none }),
  DeleteShareGroupOffsets: whole(92, [0, 0], 0, { ...refusal, responses: none }),
  StreamsGroupTopologyDescriptionUpdate: whole(93, [0, 0], 0, refusal),
  UnregisterController: whole(94, [0, 0], 0, refusal),
};

// ---- an error for each name. The rest of these requests stays unread

/** `list`: the answer's field that has a row for each name. `nameField`: the row's field that has the name. */
const named = <Row extends Readonly<Record<string, unknown>>>(
  key: number,
  last: number,
  asked: Type<readonly string[]>,
  [list, nameField]: readonly [list: string, nameField: keyof Row & string],
  row: Row,
  more = {},
) => {
  const answer = struct({ throttleTimeMs, [list]: array(struct(row)), ...more });
  return {
    ...api(key, [0, last], 0, asked, answer as unknown as Type<Record<string, readonly object[]>>),
    list,
    nameField,
  };
};
/** Names that are each the first field of a struct. */
function namesOf<Field extends string, T extends Readonly<Record<Field, string>>>(
  field: Field,
  type: Type<T>,
  rest: Omit<T, Field>,
): Type<readonly string[]> {
  return {
    read: (reader) =>
      array(type)
        .read(reader)
        .map((entry) => entry[field]),
    write: (writer, names) =>
      array(type).write(
        writer,
        names.map((name) => ({ ...rest, [field]: name }) as T),
      ),
  };
}

const names = array(text);
const operations = always(int32, operationsUnknown);
const group = { ...told, groupId: text, groupState: noText, groupEpoch: zero, assignmentEpoch: zero };
const byGroup = ['groups', 'groupId'] as const;
const describedGroup = { ...group, assignorName: noText, members: none, authorizedOperations: operations };

export const refusedByName = {
  DescribeTopicPartitions: named(
    75,
    0,
    namesOf('name', struct({ name: text }), {}),
    ['topics', 'name'],
    { errorCode, name: text, topicId: noId, isInternal: no, partitions: none, topicAuthorizedOperations: operations },
    { nextCursor: noStruct },
  ),
  ShareGroupDescribe: named(77, 1, names, byGroup, describedGroup),
  StreamsGroupDescribe: named(89, 1, names, byGroup, {
    ...{ ...group, topology: noStruct, members: none, authorizedOperations: operations },
    ...{ topologyDescription: from(1, noStruct), topologyDescriptionStatus: from(1, always(int8, 0)) },
    ...{ assignorName: from(1, nullText) },
  }),
  DescribeShareGroupOffsets: named(
    90,
    1,
    namesOf(
      'groupId',
      struct({ groupId: text, topics: nullableArray(struct({ topicName: text, partitions: array(int32) })) }),
      { topics: null },
    ),
    byGroup,
    { groupId: text, topics: none, ...told },
  ),
};

// ---- others

export const writeTxnMarkers = api(
  27,
  [0, 2],
  1,
  struct({
    markers: array(
      struct({
        producerId: id64,
        producerEpoch: int16,
        transactionResult: boolean,
        topics: askedTopics,
        coordinatorEpoch: int32,
        transactionVersion: since(2, int8, 0),
      }),
    ),
  }),
  struct({
    markers: array(struct({ producerId: id64, topics: array(struct({ name: text, partitions: failedPartitions })) })),
  }),
);

export const alterReplicaLogDirs = api(
  34,
  [0, 2],
  2,
  struct({ dirs: array(struct({ path: text, topics: array(struct({ name: text, partitions: array(int32) })) })) }),
  struct({ throttleTimeMs, results: array(struct({ topicName: text, partitions: failedPartitions })) }),
);

const entity = array(struct({ entityType: text, entityName: nullableText }));
export const alterClientQuotas = api(
  49,
  [0, 1],
  1,
  struct({
    // The value is a double, and has as many bytes.
    entries: array(struct({ entity, ops: array(struct({ key: text, value: id64, remove: boolean })) })),
    validateOnly: boolean,
  }),
  struct({ throttleTimeMs, entries: array(struct({ ...told, entity })) }),
);

const credential = { name: text, mechanism: int8 };
export const alterUserScramCredentials = api(
  51,
  [0, 0],
  0,
  struct({
    deletions: array(struct(credential)),
    upsertions: array(struct({ ...credential, iterations: int32, salt: bytes, saltedPassword: bytes })),
  }),
  struct({ throttleTimeMs, results: array(struct({ user: text, ...told })) }),
);
