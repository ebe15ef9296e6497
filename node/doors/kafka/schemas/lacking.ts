// Messages of leader epochs, which Warren lacks, as far as a refusal needs them. PURE.

import { array, int16, int32, int64, since, struct, type Type, text } from '../wire/types.ts';
import { api, noPause } from './api.ts';

/** A request whose content does not matter. */
export const unread: Type<null> = { read: () => null, write: () => {} };

const epochsOf = <P>(partition: Type<P>) => array(struct({ topic: text, partitions: array(partition) }));

export const offsetForLeaderEpoch = api(
  23,
  [0, 4],
  4,
  struct({
    replicaId: since(3, int32, -1),
    topics: epochsOf(struct({ partition: int32, currentLeaderEpoch: since(2, int32, -1), leaderEpoch: int32 })),
  }),
  struct({
    throttleTimeMs: since(2, int32, noPause),
    topics: epochsOf(
      struct({ errorCode: int16, partition: int32, leaderEpoch: since(1, int32, -1), endOffset: int64 }),
    ),
  }),
);
