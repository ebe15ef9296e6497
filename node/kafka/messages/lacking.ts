// Messages of operations that Warren lacks, as far as a refusal needs them. PURE.

import { array, id64, int16, int32, int64, nullableText, since, struct, type Type, text } from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** A request whose content does not matter. */
const unread: Type<null> = { read: () => null, write: () => {} };
const none = array(unread);

const outcome = { pause: int32, error: int16 };
const producer = { producer: id64, epoch: int16 };
const topicsOf = <P>(partition: Type<P>) => array(struct({ name: text, partitions: array(partition) }));
const outcomes = struct({ pause: int32, topics: topicsOf(struct({ partition: int32, error: int16 })) });

export const offsetForLeaderEpoch = api(
  23,
  [0, 4],
  4,
  struct({
    replica: since(3, int32, -1),
    topics: topicsOf(struct({ partition: int32, current: since(2, int32, -1), epoch: int32 })),
  }),
  struct({
    pause: since(2, int32, noPause),
    topics: topicsOf(struct({ error: int16, partition: int32, epoch: since(1, int32, -1), offset: int64 })),
  }),
);

export const addPartitionsToTxn = api(
  24,
  [0, 3],
  3,
  struct({ transactionalId: text, ...producer, topics: topicsOf(int32) }),
  outcomes,
);
export const addOffsetsToTxn = api(25, [0, 4], 3, unread, struct(outcome));
export const endTxn = api(26, [0, 4], 3, unread, struct(outcome));
export const txnOffsetCommit = api(
  28,
  [0, 4],
  3,
  struct({
    transactionalId: text,
    group: text,
    ...producer,
    generation: since(3, int32, -1),
    member: since(3, text, ''),
    instance: since(3, nullableText, null),
    topics: topicsOf(struct({ partition: int32, offset: int64, epoch: since(2, int32, -1), note: nullableText })),
  }),
  outcomes,
);
export const listTransactions = api(66, [0, 1], 0, unread, struct({ ...outcome, unknownPhases: none, entries: none }));

const refusedList = struct({ ...outcome, message: nullableText, entries: none });
export const describeClientQuotas = api(48, [0, 1], 1, unread, refusedList);
export const describeUserScramCredentials = api(50, [0, 0], 0, unread, refusedList);
