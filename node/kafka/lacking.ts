// Operations that Warren lacks, and does not announce. A client that sends one all the same gets an error, and keeps its connection. PURE.

import type { Served } from './apis.ts';
import { ErrorCode } from './errors.ts';
import { type Api, noPause } from './messages/api.ts';
import * as messages from './messages/lacking.ts';
import { forPartitions } from './refusals.ts';

const refused = <Q, A>(api: Api<Q, A>, answer: (request: Q) => NoInfer<A>): [number, Served] => [
  api.key,
  { api, handle: (_: unknown, request: Q) => answer(request), refuse: answer } as unknown as Served,
];

const pause = noPause;
const transactional = { error: ErrorCode.transactionalIdAuthorizationFailed };
const unsupported = { error: ErrorCode.unsupportedVersion };
const noList = () => ({
  pause,
  ...unsupported,
  message: 'users and their limits are those of all protocols here: see "warren users --help"',
  entries: [],
});

export const lackingByKey: ReadonlyMap<number, Served> = new Map([
  refused(messages.offsetForLeaderEpoch, ({ topics }) => ({
    pause,
    topics: forPartitions(topics, { ...unsupported, epoch: -1, offset: -1 }),
  })),
  refused(messages.addPartitionsToTxn, ({ topics }) => ({ pause, topics: forPartitions(topics, transactional) })),
  refused(messages.addOffsetsToTxn, () => ({ pause, ...transactional })),
  refused(messages.endTxn, () => ({ pause, ...transactional })),
  refused(messages.txnOffsetCommit, ({ topics }) => ({ pause, topics: forPartitions(topics, transactional) })),
  refused(messages.listTransactions, () => ({ pause, ...unsupported, unknownPhases: [], entries: [] })),
  refused(messages.describeClientQuotas, noList),
  refused(messages.describeUserScramCredentials, noList),
]);
