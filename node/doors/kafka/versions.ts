// What ApiVersions announces. During an upgrade that is only what every node serves: some clients send all nodes what one of them has announced.
// Clients that do not ask get the later versions all the same. PURE.

import type { BrokerApi } from '../../broker/api.ts';
import { operationsByKey } from './apis.ts';
import type { Api } from './schemas/api.ts';
import { apiVersions, metadata, saslAuthenticate, saslHandshake } from './schemas/connecting.ts';
import { consumerGroupDescribe, consumerGroupHeartbeat } from './schemas/consumer-groups.ts';
import {
  describeErrorsSince,
  describeGroups,
  joinGroup,
  leaveGroup,
  listGroups,
  memberEpochsSince,
  offsetCommit,
  offsetFetch,
} from './schemas/groups.ts';
import { fetchRecords, initProducerId, produce } from './schemas/records.ts';
import * as transactions from './schemas/transactions.ts';

/** Operations that need no login. */
export const connecting: readonly Api<never, never>[] = [apiVersions, saslHandshake, saslAuthenticate] as never;

/** The last versions of release 0.2, which has no ids of topics, by key. */
const beforeTopicIds: ReadonlyMap<number, number> = new Map([
  [produce.key, 9],
  [fetchRecords.key, 12],
  [metadata.key, 9],
  [joinGroup.key, 7],
  [leaveGroup.key, 4],
  [listGroups.key, 4],
  [initProducerId.key, 4],
]);

const { ownEpochSince, ...ofTransactions } = transactions;
/** −1: the operation is not announced. */
const beforeTransactions: ReadonlyMap<number, number> = new Map([
  [produce.key, ownEpochSince.produce - 1],
  ...Object.values(ofTransactions).map(({ key }) => [key, -1] as const),
]);

const beforeConsumerProtocol: ReadonlyMap<number, number> = new Map([
  [offsetCommit.key, memberEpochsSince - 1],
  [offsetFetch.key, memberEpochsSince - 1],
  [describeGroups.key, describeErrorsSince - 1],
  [consumerGroupHeartbeat.key, -1],
  [consumerGroupDescribe.key, -1],
]);

export function announced(
  {
    hasTopicIds,
    hasTransactions,
    consumerGroups,
  }: Pick<BrokerApi, 'hasTopicIds' | 'hasTransactions' | 'consumerGroups'>,
  version: number,
) {
  const hasConsumerProtocol = consumerGroups.rowsProblem === null;
  const earlier = new Map([
    ...(hasConsumerProtocol ? [] : beforeConsumerProtocol),
    ...(hasTransactions ? [] : beforeTransactions),
    ...(hasTopicIds ? [] : beforeTopicIds),
  ]);
  const apiKeys = [...connecting, ...Array.from(operationsByKey.values(), ({ api }) => api)]
    .map(({ key, versions: [first, last] }) => ({
      apiKey: key,
      minVersion: first,
      maxVersion: earlier.get(key) ?? last,
    }))
    .filter(({ maxVersion }) => maxVersion >= 0)
    .sort((a, b) => a.apiKey - b.apiKey);
  if (!hasTransactions) return { apiKeys };
  const levels = Object.entries({ ...(hasConsumerProtocol && { 'group.version': 1 }), 'transaction.version': 2 });
  return {
    apiKeys,
    // Clients that ask in an earlier version fail on a minimum of 0.
    supportedFeatures: levels.map(([name, level]) => ({ name, minVersion: version >= 4 ? 0 : 1, maxVersion: level })),
    finalizedFeaturesEpoch: levels.length,
    finalizedFeatures: levels.map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level })),
  };
}
