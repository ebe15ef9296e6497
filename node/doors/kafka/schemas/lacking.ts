// Messages of transactions and of leader epochs, which Warren lacks, as far as a refusal needs them. PURE.

import {
  array,
  id64,
  int16,
  int32,
  int64,
  nullableText,
  since,
  struct,
  type Type,
  text,
  until,
  uuid,
} from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** A request whose content does not matter. */
export const unread: Type<null> = { read: () => null, write: () => {} };

const outcome = { pause: int32, error: int16 };
const producer = { producer: id64, epoch: int16 };
export const topicsOf = <P>(partition: Type<P>) => array(struct({ name: text, partitions: array(partition) }));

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
  struct({ pause: int32, topics: topicsOf(struct({ partition: int32, error: int16 })) }),
);
export const addOffsetsToTxn = api(25, [0, 4], 3, unread, struct(outcome));
export const endTxn = api(
  26,
  [0, 5],
  3,
  unread,
  struct({ ...outcome, producer: since(5, id64, -1n), epoch: since(5, int16, -1) }),
);
const committedOf = <P>(partition: Type<P>) =>
  array(struct({ name: until(5, text, ''), id: since(6, uuid, undefined), partitions: array(partition) }));
export const txnOffsetCommit = api(
  28,
  [0, 6],
  3,
  struct({
    transactionalId: text,
    group: text,
    ...producer,
    generation: since(3, int32, -1),
    member: since(3, text, ''),
    instance: since(3, nullableText, null),
    topics: committedOf(struct({ partition: int32, offset: int64, epoch: since(2, int32, -1), note: nullableText })),
  }),
  struct({ pause: int32, topics: committedOf(struct({ partition: int32, error: int16 })) }),
);
