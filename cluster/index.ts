// The interface of the cluster: the only file that node/ may import.

export {
  BackupError,
  type Backups,
  type Cut,
  type GroupCut,
  type RecordsRead,
  type Restores,
  type RestoreTarget,
  type Scope,
} from './backup/api.ts';
export { type CutNote, frameBytes, framesIn, messageOf, noteOf, type StreamOutline } from './backup/frames.ts';
export { crc32, crc32c } from './checksums/sums.ts';
export type { Cluster, JoinRequest } from './cluster.ts';
export { openCluster, unknownFate } from './cluster.ts';
export { EncryptionError } from './encryption/errors.ts';
export { type EncryptionKeys, findNodeKey, nodeKeyPaths } from './encryption/node-key.ts';
export { deadLetterTargetsOf } from './leading/dead-letter-lists.ts';
export { type Death, furtherKeys, hiddenHeaders, lastDeathOf, type Note } from './leading/deaths.ts';
export { KeyHistory } from './leading/earlier-keys.ts';
export { sparePath } from './log/spare-room.ts';
export type { Durations } from './log/time-histogram.ts';
export {
  type Balance,
  type Balances,
  lossReasons,
  type RemovalReason,
  removalReasons,
  sumOfBalances,
} from './machine/balance.ts';
export type { NewMessage } from './machine/batch-builder.ts';
export { countWhile } from './machine/bisection.ts';
export { encodeRoute } from './machine/carried-route.ts';
export {
  CancelFlag,
  CommitFlag,
  ConsumeFlag,
  PlaceFlag,
  PublishFlag,
  PurgeFlag,
  partBytesMax,
  ReceivedFlag,
  RemoveFlag,
  ResultCode,
  restOrdinals,
  SettleOperation,
  settleDeferred,
  settleDiverted,
  settleFailed,
  settleRest,
} from './machine/commands.ts';
export { type Extras, noExtras, repeatKeyBytes } from './machine/extras.ts';
export { isVolatileGroup, metadataGroup, nodeOfVolatileGroup } from './machine/groups.ts';
export { isHeadersBinding } from './machine/headers-matcher.ts';
export {
  answersToldMax,
  ExpireFlag,
  emptyListCommand,
  isLockKind,
  isTimeoutKind,
  type LearnedHash,
  type ListCommand,
  ListEnd,
  ListNote,
  type ListOperation,
  lockLength,
  lockTokenBytesMax,
  ProlongFlag,
} from './machine/lists/command.ts';
export { hasListArguments } from './machine/lists/ends.ts';
export type { NewLease, QueueStatus } from './machine/machine.ts';
export { Memo } from './machine/memo.ts';
export type { MessageView } from './machine/message-view.ts';
export { routingKeyOf, viewMessage } from './machine/message-view.ts';
export { cursorsMax } from './machine/messages/cursors.ts';
export { changedKeys } from './machine/metadata/access.ts';
export type { Difference } from './machine/metadata/arguments.ts';
export {
  canonicalArguments,
  comparedQueueArguments,
  exchangeDifference,
  numberOf,
  queueDifference,
} from './machine/metadata/arguments.ts';
export { replicationProgress } from './machine/metadata/copies.ts';
export { effectiveArguments, mergeDefinitions, retryKeys } from './machine/metadata/effective.ts';
export { letterVhostOf } from './machine/metadata/graph.ts';
export { replications } from './machine/metadata/members.ts';
export { kafkaBytesOf, keyHeader } from './machine/metadata/partitioner.ts';
export { nodeOfProcess, nodesOf, processName } from './machine/metadata/processes.ts';
export { Refusal, refusalText } from './machine/metadata/refusals.ts';
export { isRestoreRunning, runningRestoreParameter, withoutHold } from './machine/metadata/restore-hold.ts';
export { routingTypeOf } from './machine/metadata/routing-types.ts';
export { hasSelectors, isSelective, SelectiveArgument } from './machine/metadata/selective.ts';
export { rateLimits, tenantLimits, userLimits, vhostLimits } from './machine/metadata/tenant-limits.ts';
export { tenantCommandProblem } from './machine/metadata/tenant-parse.ts';
export type * from './machine/metadata/tenant-types.ts';
export {
  followedSettings,
  isSameRetention,
  kafkaDefaults,
  noTerms,
  retentionOf,
  settingsBytes,
  settingsOf,
  topicBounds,
  withChanges,
  withRetention,
} from './machine/metadata/topic-limits.ts';
export {
  ofKafkaArgument,
  orderArgument,
  reconcile,
  settingsComponent,
  settingsIn,
  superStreamArgument,
} from './machine/metadata/topic-parts.ts';
export type * from './machine/metadata/topic-types.ts';
export { partitionBinding, partitionName, topicExchange } from './machine/metadata/topics.ts';
export { predeclaredExchanges } from './machine/metadata/topology.ts';
export { holdParameter, holdParameters, type UpgradeHold, upgradeHoldOf } from './machine/metadata/upgrade-hold.ts';
export type {
  Arguments,
  ArgumentValue,
  BindingRecord,
  ConnectionId,
  ExchangeRecord,
  ExchangeType,
  Hold,
  MetadataCommand,
  MetadataView,
  QueueRecord,
  Route,
  RoutingType,
  StreamTopic,
} from './machine/metadata-types.ts';
export { broadcastExchange, broadcastPrefix, isEventKey, isOwnQueue, retainedQueue } from './machine/own-queues.ts';
export { markerKeyOf } from './machine/queue/deletion-markers.ts';
export type { ExpiringQueue } from './machine/queue/disuse.ts';
export type { Fingerprint } from './machine/queue/elements.ts';
export type { LastValue, LastValuePage, LastValueSearch } from './machine/queue/last-values.ts';
export type { QueueLoss } from './machine/queue/ledger.ts';
export type { TransactionId } from './machine/queue/prepared.ts';
export { perSecondMax as redrivePerSecondMax, type RedriveStatus } from './machine/queue/redrive.ts';
export { answeredBit, pinnedBit } from './machine/queue/standing.ts';
export { idleArgument, redisOwnedArgument, redisStreamArgument } from './machine/queue/terms.ts';
export { defaultDeadLetterSuffix } from './machine/queue/undeliverable.ts';
export type { WaitingPage } from './machine/queue/waiting-pages.ts';
export { createMatcher, type Matcher, type RoutingEntry, splitDotsArgument } from './machine/routing.ts';
export type { FanOutCommand } from './machine/shard/fan-outs.ts';
export { type ForwardCommand, forwardedMax } from './machine/shard/forwards.ts';
export type { SessionCommand } from './machine/shard/sessions.ts';
export type { PrepareCommand, SettleRow } from './machine/shard/two-phase.ts';
export { streamBounds } from './machine/streams/bounds.ts';
export {
  type ConsumerGroups,
  type GroupCommand,
  nextVersion,
  type StoredGroup,
  type StoredOffset,
} from './machine/streams/consumer-groups.ts';
export type {
  EntryAnswer,
  EntryAnswers,
  EntryId,
  EntryKind,
  EntryOperation,
  GroupLimits,
  KnownTimes,
  Obstacle,
} from './machine/streams/entries/command.ts';
export { idsInAllGroupsMax } from './machine/streams/entries/command.ts';
export { deletedRunsMax, transactionRunsMax } from './machine/streams/entries/deleting.ts';
export type { PlannedScan, StreamLockCommand, TimedGroup } from './machine/streams/entries/locks.ts';
export { parseMaxAge } from './machine/streams/limits.ts';
export type { KnownProducer } from './machine/streams/producers.ts';
export {
  attributesOf,
  batchAttribute,
  batchHeadBytes,
  batchKey,
  batchLayout,
  isMarker,
  isRecordBatch,
  offsetsOf,
  producerAt,
  readClaim,
  recordsPerByteMax,
} from './machine/streams/record-batch.ts';
export type { PublisherState, ReaderState, RestoreAnswer, RestoreStep } from './machine/streams/restoration.ts';
export type { AbortedRow } from './machine/streams/transactions/aborted.ts';
export { committedFilter } from './machine/streams/transactions/aborted.ts';
export {
  epochMax,
  type ProducerEpoch,
  type ProducerState,
  type TransactionCommand,
  type TransactionProblem,
} from './machine/streams/transactions/command.ts';
export type { Transaction, TransactionalId } from './machine/streams/transactions/slot.ts';
export { isInForce, type Novelty, notYetInForce } from './machine/versions.ts';
export { type Format, type Formation, FormationError, formCluster, parseFormat } from './membership/formation.ts';
export { type Joining, joinCluster, type Membership, parseMembership } from './membership/joining.ts';
export type { ClusterLimits, ClusterOptions, HostEvents, Selectors } from './options.ts';
export { defaultLimits, LeftClusterError, SecondClusterError } from './options.ts';
export { Broadcast } from './origin/broadcast.ts';
export { justMade } from './origin/origin.ts';
export { type Pipe, relayedTo } from './origin/pipe.ts';
export type { CommandReply, CommandResult, ConfirmTarget, RoutedMessage } from './origin/pipe-types.ts';
export {
  appendedEntry,
  bytesOfStep,
  chunksOf,
  encodeChunks,
  operationStep,
  type StreamStep,
} from './origin/stream-steps.ts';
export {
  certifiedName,
  createDisk,
  createNet,
  createPeerNet,
  createPorts,
  formatAddress,
  netDefaults,
  type OsNet,
  type PeerNet,
  type PeerTls,
  paceWrites,
  progressOf,
  type ServerFront,
  type StartListening,
  startListening,
  type TlsIdentity,
} from './os/index.ts';
export {
  queueOnlyKey,
  streamOnlyKey,
  subjectsInRabbitMq,
  subjectsOf,
  targetAsInRabbitMq,
  unsupportedKey,
} from './policies/applicability.ts';
export { compilePattern, createPattern, matches, type Pattern } from './policies/patterns.ts';
export { PolicyFinder, queueSubject } from './policies/policies.ts';
export type {
  Address,
  CertifiedName,
  Clock,
  Connection,
  Disk,
  DiskFile,
  ListenAddress,
  Net,
  Ports,
  Random,
  Timer,
} from './ports.ts';
export { isWithoutRoom } from './ports.ts';
export type { AnswerQuestion } from './questions/answerer.ts';
export type { MissingReason } from './questions/asker.ts';
export type { Answers, AskOptions } from './questions/questions.ts';
export type { Feed } from './remote-reads/feed.ts';
export type { MessageViews } from './remote-reads/messages.ts';
export type { ClusterMeasures, ClusterStatus, GroupStatus, OwnQueues } from './status.ts';
export type {
  Isolation,
  LostRecords,
  StreamAnswer,
  StreamPiece,
  StreamRecord,
  StreamStart,
  StreamStatus,
  Streams,
  TimeAnswer,
  TimeTarget,
} from './streams/api.ts';
export type { StreamGap } from './streams/missing-ranges.ts';
export type { KeyedRecord, RecordFormat } from './streams/record-format.ts';
export { BlockWriter, readBlock } from './streams/segment-format.ts';
export { isStream } from './streams/stream-service.ts';
export { Turns } from './streams/turns.ts';
