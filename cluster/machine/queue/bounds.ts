// The rules and limits for one entry's effect on the queues of a shard, by machine version. PURE.
//
// Invariant: the rules of a released version never change: all replicas must agree, also when the log is replayed.

export interface StoreBounds {
  /** Dropped messages released with each entry. */
  readonly debtPerEntryMax: number;
  /** Leases of removed consumers returned with each entry. */
  readonly returnsPerEntryMax: number;
  /** Messages assigned with each entry, besides those assigned as they arrive. */
  readonly assignmentsPerEntryMax: number;
  /** Expired messages dropped and queues checked with each entry. At least two, or checking a queue would leave nothing for its message. */
  readonly duePerEntryMax: number;
  /**
   * Limits the three kinds of work above, except assignments: this many per millisecond since the previous entry, counted as one at least. At least
   * two, for the same reason.
   */
  readonly workPerMillisecond: number;
  /** Queues respect their maximum lengths, and messages expire as their publishers asked. */
  readonly keepsLimits: boolean;
  /** Queues respect their rules for deliveries: the delivery limit, a single active consumer, priorities. */
  readonly heedsDeliveryTerms: boolean;
  /** A `get` is told that messages are being returned, instead of that the queue is empty. */
  readonly tellsReturning: boolean;
  /** Returned messages keep their priority and their place within it, quorum queues have priorities by default, and deliveries are counted. */
  readonly keepsRanks: boolean;
  /** Dead letters of the strategy at-least-once stay until all their targets have them. */
  readonly keepsLetters: boolean;
  /** Queues know delays, deduplication, ordered groups and leases for a time: the extras of publishes count, and snapshots have these parts. */
  readonly hasWorkFeatures: boolean;
  /** A receive takes what it can of one ordered group before it takes another one, so that the next receive finds work. Absent: in order of arrival. */
  readonly fillsFromOneGroup?: boolean;
  /** Exchanges keep delayed messages until they are due (`messages/postponed.ts`). Absent: queues do. */
  readonly postpones?: boolean;
  /** Transactions can move messages: those without a queue to go to stay in theirs. Absent: `CommitFlag.moves` has no effect. */
  readonly movesMessages?: boolean;
  /** Quick consumers are leased more than they may have (`Consumer.reserveMax`). Absent: that part of a credit has no effect. */
  readonly fillsReserves?: boolean;
  /** Reserves change nothing that clients see (`reserves.ts`). Absent: purges, gets, priorities and counts of failures take them for delivered. */
  readonly hidesReserves?: boolean;
  /** `PurgeFlag.received` also drops the deduplication ids. */
  readonly purgesRepeats?: boolean;
  /** A transaction fails if a queue has no room for its deduplication ids, and its repeats need no room. Absent: it succeeds without the former, and fails for the latter. */
  readonly commitsHeedRepeats?: boolean;
  /** A message can be leased from the middle of its queue: `CommandKind.pick`. */
  readonly picks?: boolean;
  /** `reject-publish-dlx` makes no dead letter of a message that its source keeps and sends again. Absent: it makes one at each try. */
  readonly sparesKept?: boolean;
  /** The copies of a relayed or postponed message for several queues are marked, so that each goes to its own queue only. */
  readonly marksCopies?: boolean;
  /** Absent: `CommitFlag.carriesRoutes` has no effect. */
  readonly carriesRoutes?: boolean;
  /** A held message that goes to other queues counts for its ticket again. Absent: the ticket ends too early. */
  readonly countsRerouted?: boolean;
  /** An empty queue takes a kept message that exceeds its limit of bytes. Absent: that waits for ever, with all behind it. */
  readonly takesOversized?: boolean;
  /** A transfer of a kept message can hold several rows. */
  readonly joinsRows?: boolean;
  /** A transfer that is not applied drops only its own parts. Absent: also those of a publish of its node, which is then refused. */
  readonly sparesParts?: boolean;
  /** A consumer can keep its leases for its successor. Absent: `ConsumeFlag.lasting` has no effect. */
  readonly hasLastingConsumers?: boolean;
  /** Queues keep last values (`last-values.ts`). Absent: a publish with `Extras.lastValuesMax` is refused. */
  readonly keepsLastValues?: boolean;
  /** The commands of `shard/sessions.ts` count, and last values expire. Absent: these commands are refused. */
  readonly hasSessions?: boolean;
  /** The session commands `author` and `revoke` apply. Absent: they are rejected. */
  readonly hasWillAuthors?: boolean;
  /** The limit of last values is checked when a retained will is stored. Absent: when it is published, and at the limit it is then not retained. */
  readonly checksWillsEarly?: boolean;
  /** An entry begins no long operation on lists after this much work (`lists/obstacles.ts`). Absent: the commands of lists are refused. */
  readonly listWorkPerEntry?: number;
  /** Locks are kept beside the lists (`../lists/locks.ts`). */
  readonly hasLocks?: boolean;
  /** The time of a move into a list counts only for the moved copy of a message. Absent: also for another copy there, which can then expire late. */
  readonly keepsArrivalsApart?: boolean;
  /** What consumers hold of a list returns in the list's order (`list-places.ts`). Absent: in the order of the log. */
  readonly keepsListPlaces?: boolean;
  /** A list whose limit drops an expired message at its front is served again. Absent: its consumers can wait until its next change. */
  readonly servesShortened?: boolean;
  /** Only a push or a pop decides which end of a list is its front. Absent: a read does so too. */
  readonly readsKeepFrontOpen?: boolean;
  /** No operation on a list returns an expired element (`lists/expired.ts`). Absent: elements expire only at the front. */
  readonly dropsExpiredElements?: boolean;
  /** Lists and locks can get timeouts (`lists/timeouts.ts`). Absent: these operations are refused. */
  readonly hasKeyTimeouts?: boolean;
  /** Locks can be listed, and released without their tokens, for FLUSHDB. */
  readonly flushesLocks?: boolean;
  /** Shovels can pass on messages (`shard/forwards.ts`). Absent: `CommandKind.forward` is refused, and its flags have no effect. */
  readonly hasForwards?: boolean;
  /** `CommandKind.fanOut` works, and a queue without room for deduplication ids takes forwarded messages. Absent: both are refused. */
  readonly hasFanOuts?: boolean;
  /** Consumers can have selectors (`selecting.ts`). Absent: `CommandKind.select` is refused, and `.handOver` ignored. */
  readonly hasSelectors?: boolean;
  /** Queues take the messages of backups (`shard/restored.ts`). Absent: `CommandKind.restored` is refused. */
  readonly takesRestored?: boolean;
  /** Rows for a target that a restore holds wait in their source (`../messages/deferred.ts`). */
  readonly defersRows?: boolean;
  /** Snapshots include the message balances (`ledger.ts`). Absent: the counters are no part of the replicated state. */
  readonly countsMessages?: boolean;
  /** No durable queue is deleted because of an outage (`disuse.ts`). Absent: an outage counts as if the clients had left. */
  readonly survivesOutages?: boolean;
  /** The queues of subscribers ignore deduplication ids, which belong to single topics. Absent: only the sender can remove them. */
  readonly broadcastsIgnoreIds?: boolean;
  /** Sessions can keep marks (`shard/sessions.ts`). Absent: these commands are refused. */
  readonly hasSessionMarks?: boolean;
  /** Messages that wait for a target prevent their queue's automatic deletion and one with `ifEmpty`, and a purge reports them. Absent: they are ignored. */
  readonly protectsWaiting?: boolean;
  /** Absent: `CommandKind.dropPostponed` is ignored. */
  readonly dropsPostponed?: boolean;
  /** The strategy at-least-once applies with every overflow behaviour. Absent: only with `reject-publish`. */
  readonly keepsLettersAlways?: boolean;
  /** A lease of a receiver with `ConsumeFlag.pushes` that runs out is not a failed delivery (`receivers.ts`). Absent: the flag has no effect. */
  readonly hasPushLeases?: boolean;
  /** `settleDeferred` and `settleDiverted` apply. Absent: these flags have no effect. */
  readonly keepsUndeliverable?: boolean;
  /** `CommandKind.twoPhase` and `CommitFlag.prepared` work. Absent: the command is refused, and the flag has no effect. */
  readonly hasTwoPhaseCommits?: boolean;
  /** Delayed messages that are due follow later changes of their queue's TTL. Absent: their expiry is fixed when they leave the schedule. */
  /** A raised TTL also saves delayed messages that are due, and the messages of an SQS queue that were stored before version 36. */
  readonly followsTtlChanges?: boolean;
  /** `QueueTerms.ranksUngrouped` applies to every queue with groups. */
  readonly ranksUngrouped?: boolean;
  /** Absent: `Queue.isPolled` stays false. */
  readonly recordsPolls?: boolean;
  /** Deduplication ids of one queue. Absent: the product's `repeatsMax`. Other values are for tests. */
  readonly repeatsMax?: number;
}

export const storeBounds: StoreBounds = {
  debtPerEntryMax: 16_384,
  returnsPerEntryMax: 8_192,
  assignmentsPerEntryMax: 16_384,
  duePerEntryMax: 16_384,
  workPerMillisecond: Number.POSITIVE_INFINITY,
  keepsLimits: false,
  heedsDeliveryTerms: false,
  tellsReturning: false,
  keepsRanks: false,
  keepsLetters: false,
  hasWorkFeatures: false,
};
export const secondStoreBounds: StoreBounds = { ...storeBounds, keepsLimits: true };
/** Entries in quick succession share a limit by time. With limits per entry alone, each further batch would add as much work again. */
export const thirdStoreBounds: StoreBounds = { ...secondStoreBounds, workPerMillisecond: 512 };
export const fourthStoreBounds: StoreBounds = { ...thirdStoreBounds, heedsDeliveryTerms: true, tellsReturning: true };
export const fifthStoreBounds: StoreBounds = { ...fourthStoreBounds, keepsRanks: true, keepsLetters: true };
export const seventhStoreBounds: StoreBounds = { ...fifthStoreBounds, hasWorkFeatures: true };
export const eighthStoreBounds: StoreBounds = {
  ...seventhStoreBounds,
  fillsFromOneGroup: true,
  postpones: true,
  movesMessages: true,
  fillsReserves: true,
};
export const twelfthStoreBounds: StoreBounds = { ...eighthStoreBounds, hidesReserves: true, purgesRepeats: true };
export const thirteenthStoreBounds: StoreBounds = { ...twelfthStoreBounds, commitsHeedRepeats: true };
export const fifteenthStoreBounds: StoreBounds = { ...thirteenthStoreBounds, picks: true, sparesKept: true };
export const sixteenthStoreBounds: StoreBounds = { ...fifteenthStoreBounds, marksCopies: true };
export const seventeenthStoreBounds: StoreBounds = {
  ...sixteenthStoreBounds,
  carriesRoutes: true,
  countsRerouted: true,
  takesOversized: true,
};
export const eighteenthStoreBounds: StoreBounds = { ...seventeenthStoreBounds, joinsRows: true, sparesParts: true };
export const twentyFirstStoreBounds: StoreBounds = {
  ...eighteenthStoreBounds,
  hasLastingConsumers: true,
  keepsLastValues: true,
};
export const twentySecondStoreBounds: StoreBounds = { ...twentyFirstStoreBounds, hasSessions: true };
export const twentyThirdStoreBounds: StoreBounds = { ...twentySecondStoreBounds, listWorkPerEntry: 2 * 1024 * 1024 };
export const twentyFourthStoreBounds: StoreBounds = {
  ...twentyThirdStoreBounds,
  hasLocks: true,
  keepsArrivalsApart: true,
  keepsListPlaces: true,
  servesShortened: true,
};
export const twentyEighthStoreBounds: StoreBounds = { ...twentyFourthStoreBounds, hasForwards: true };
export const twentyNinthStoreBounds: StoreBounds = { ...twentyEighthStoreBounds, hasFanOuts: true };
export const thirtyThirdStoreBounds: StoreBounds = { ...twentyNinthStoreBounds, hasSelectors: true };
export const thirtyFourthStoreBounds: StoreBounds = { ...thirtyThirdStoreBounds, takesRestored: true };
/** Version 36, which is not released yet. New rules go here. */
export const openStoreBounds: StoreBounds = {
  ...thirtyFourthStoreBounds,
  countsMessages: true,
  survivesOutages: true,
  broadcastsIgnoreIds: true,
  hasSessionMarks: true,
  protectsWaiting: true,
  dropsPostponed: true,
  keepsLettersAlways: true,
  hasWillAuthors: true,
  checksWillsEarly: true,
  readsKeepFrontOpen: true,
  dropsExpiredElements: true,
  hasKeyTimeouts: true,
  flushesLocks: true,
  hasPushLeases: true,
  keepsUndeliverable: true,
  hasTwoPhaseCommits: true,
  followsTtlChanges: true,
  defersRows: true,
  ranksUngrouped: true,
  recordsPolls: true,
};

export const hasLists = ({ listWorkPerEntry }: StoreBounds): boolean => listWorkPerEntry !== undefined;
