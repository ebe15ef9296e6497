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
import { topicsOf, unread } from './lacking.ts';

/** A field of an answer that always has this value. */
const always = <T>(type: Type<T>, value: T): Type<undefined> => ({
  read: (reader) => void type.read(reader),
  write: (writer) => type.write(writer, value),
});
const from = (version: number, type: Type<undefined>) => since(version, type, undefined);

const pause = always(int32, noPause);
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
const error = int16;
const told = { error, message: nullableText };
const refusal = { pause, ...told };
const failedPartitions = topicsOf(struct({ partition: int32, error }));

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
    struct(fields) as unknown as Type<{ error: number; message?: string | null }>,
  );

const expiry = { error, expires: noNumber, pause };
const heartbeat = { ...refusal, member: nullText, epoch: zero, interval: zero, assignment: noStruct };
const shared = (lockSince: number) => ({ ...refusal, lock: from(lockSince, zero), topics: none, nodes: none });

export const refusedWhole = {
  CreateDelegationToken: whole(38, [0, 3], 2, {
    ...{ error, kind: noText, name: noText, requesterKind: from(3, noText), requester: from(3, noText) },
    ...{ issued: noNumber, expires: noNumber, lasts: noNumber, id: noText, key: always(bytes, Buffer.alloc(0)), pause },
  }),
  RenewDelegationToken: whole(39, [0, 2], 2, expiry),
  ExpireDelegationToken: whole(40, [0, 2], 2, expiry),
  DescribeDelegationToken: whole(41, [0, 3], 2, { error, tokens: none, pause }),
  DescribeClientQuotas: whole(48, [0, 1], 1, { ...refusal, entries: none }),
  DescribeUserScramCredentials: whole(50, [0, 0], 0, { ...refusal, entries: none }),
  DescribeQuorum: whole(55, [0, 2], 0, {
    error,
    message: since(2, nullableText, null),
    topics: none,
    nodes: from(2, none),
  }),
  UpdateFeatures: whole(57, [0, 2], 0, { ...refusal, results: until(1, none, undefined) }),
  UnregisterBroker: whole(64, [0, 0], 0, refusal),
  ListTransactions: whole(66, [0, 2], 0, { pause, error, unknownPhases: none, entries: none }),
  ConsumerGroupHeartbeat: whole(68, [0, 1], 0, heartbeat),
  GetTelemetrySubscriptions: whole(71, [0, 0], 0, {
    ...{ pause, error, client: noId, subscription: zero, codecs: none },
    ...{ interval: zero, bytesMax: zero, isDelta: no, metrics: none },
  }),
  PushTelemetry: whole(72, [0, 0], 0, { pause, error }),
  ListConfigResources: whole(74, [0, 1], 0, { pause, error, resources: none }),
  ShareGroupHeartbeat: whole(76, [1, 1], 0, heartbeat),
  ShareFetch: whole(78, [1, 2], 0, shared(1)),
  ShareAcknowledge: whole(79, [1, 2], 0, shared(2)),
  AddRaftVoter: whole(80, [0, 1], 0, refusal),
  RemoveRaftVoter: whole(81, [0, 0], 0, refusal),
  StreamsGroupHeartbeat: whole(88, [0, 1], 0, {
    ...{ ...refusal, member: noText, epoch: zero, interval: zero, earlierLag: until(0, zero, undefined) },
    ...{ offsetInterval: zero, lag: from(1, noNumber), status: none, active: none, standby: none, warming: none },
    ...{ needsTopology: from(1, no), endpointEpoch: zero, endpoints: none },
  }),
  AlterShareGroupOffsets: whole(91, [0, 0], 0, { ...refusal, topics: none }),
  DeleteShareGroupOffsets: whole(92, [0, 0], 0, { ...refusal, topics: none }),
  StreamsGroupTopologyDescriptionUpdate: whole(93, [0, 0], 0, refusal),
  UnregisterController: whole(94, [0, 0], 0, refusal),
};

// ---- an error for each name. The rest of these requests stays unread

const named = (
  key: number,
  last: number,
  asked: Type<readonly string[]>,
  row: Readonly<Record<string, unknown>>,
  more = {},
) => {
  const rows = array(struct(row) as unknown as Type<{ name: string; error: number; message?: string | null }>);
  return api(key, [0, last], 0, asked, struct({ pause, rows, ...more }));
};
/** Names that are each the first field of a struct. */
function namesOf<T extends { readonly name: string }>(type: Type<T>, rest: Omit<T, 'name'>): Type<readonly string[]> {
  return {
    read: (reader) =>
      array(type)
        .read(reader)
        .map(({ name }) => name),
    write: (writer, names) =>
      array(type).write(
        writer,
        names.map((name) => ({ ...rest, name }) as T),
      ),
  };
}

const names = array(text);
const operations = always(int32, operationsUnknown);
const group = { ...told, name: text, phase: noText, epoch: zero, assignmentEpoch: zero };
const describedGroup = { ...group, assignor: noText, members: none, operations };

export const refusedByName = {
  DescribeTransactions: named(65, 0, names, {
    ...{ error, name: text, phase: noText, timeout: zero, begun: noNumber },
    ...{ producer: noNumber, epoch: always(int16, -1), topics: none },
  }),
  ConsumerGroupDescribe: named(69, 1, names, describedGroup),
  DescribeTopicPartitions: named(
    75,
    0,
    namesOf(struct({ name: text }), {}),
    { error, name: text, id: noId, isInternal: no, partitions: none, operations },
    { cursor: noStruct },
  ),
  ShareGroupDescribe: named(77, 1, names, describedGroup),
  StreamsGroupDescribe: named(89, 1, names, {
    ...{ ...group, topology: noStruct, members: none, operations },
    ...{ description: from(1, noStruct), descriptionStatus: from(1, always(int8, 0)), assignor: from(1, nullText) },
  }),
  DescribeShareGroupOffsets: named(
    90,
    1,
    namesOf(struct({ name: text, topics: nullableArray(struct({ name: text, partitions: array(int32) })) }), {
      topics: null,
    }),
    { name: text, topics: none, ...told },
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
        producer: id64,
        epoch: int16,
        commits: boolean,
        topics: topicsOf(int32),
        term: int32,
        kind: since(2, int8, 0),
      }),
    ),
  }),
  struct({ markers: array(struct({ producer: id64, topics: failedPartitions })) }),
);

export const alterReplicaLogDirs = api(
  34,
  [0, 2],
  2,
  struct({ folders: array(struct({ path: text, topics: topicsOf(int32) })) }),
  struct({ pause, topics: failedPartitions }),
);

const entity = array(struct({ kind: text, name: nullableText }));
export const alterClientQuotas = api(
  49,
  [0, 1],
  1,
  struct({
    // The value is a double, and has as many bytes.
    entries: array(struct({ entity, changes: array(struct({ name: text, value: id64, removes: boolean })) })),
    isTrial: boolean,
  }),
  struct({ pause, entries: array(struct({ ...told, entity })) }),
);

const credential = { name: text, mechanism: int8 };
export const alterUserScramCredentials = api(
  51,
  [0, 0],
  0,
  struct({
    removed: array(struct(credential)),
    set: array(struct({ ...credential, iterations: int32, salt: bytes, password: bytes })),
  }),
  struct({ pause, users: array(struct({ name: text, ...told })) }),
);

export const describeProducers = api(
  61,
  [0, 0],
  0,
  struct({ topics: topicsOf(int32) }),
  struct({ pause, topics: topicsOf(struct({ partition: int32, ...told, producers: none })) }),
);
