// All mutants of the museum, and the pitfalls without one.

import type { Mutant, NoMutant } from '../museum/mutant.ts';
import { backupMutants } from './backups.ts';
import { balanceMutants } from './balances.ts';
import { clusterMutants, clusterNoMutants } from './cluster.ts';
import { creditMutants } from './credits.ts';
import { entryMutants } from './entries.ts';
import { fanOutMutants } from './fan-outs.ts';
import { listMutants } from './lists.ts';
import { logMutants } from './log.ts';
import { membershipMutants, membershipNoMutants } from './membership.ts';
import { outageMutants } from './outages.ts';
import { pushMutants } from './pushes.ts';
import { raftMutants, raftNoMutants } from './raft.ts';
import { rebalancingMutants } from './rebalancing.ts';
import { remoteBridgeMutants } from './remote-bridges.ts';
import { removalMutants } from './removals.ts';
import { seeds } from './seeds.ts';
import { selectorMutants } from './selectors.ts';
import { shovelMutants } from './shovels.ts';
import { streamMutants, streamNoMutants } from './streams.ts';
import { subscriptionMutants } from './subscriptions.ts';
import { topicMutants } from './topics.ts';
import { transactionMutants } from './transactions.ts';

export const mutants: readonly Mutant[] = [
  ...raftMutants,
  ...logMutants,
  ...clusterMutants,
  ...membershipMutants,
  ...streamMutants,
  ...topicMutants,
  ...subscriptionMutants,
  ...listMutants,
  ...entryMutants,
  ...removalMutants,
  ...transactionMutants,
  ...rebalancingMutants,
  ...pushMutants,
  ...shovelMutants,
  ...fanOutMutants,
  ...remoteBridgeMutants,
  ...creditMutants,
  ...selectorMutants,
  ...backupMutants,
  ...balanceMutants,
  ...outageMutants,
].map((mutant) => {
  const seed = seeds[mutant.name];
  return seed === undefined ? mutant : { ...mutant, seed };
});
export const noMutants: readonly NoMutant[] = [
  ...raftNoMutants,
  ...clusterNoMutants,
  ...membershipNoMutants,
  ...streamNoMutants,
];
