// Stores the copies of a message, all or none (`cluster/machine/shard/fan-outs.ts`). One shard, their *home*, takes them and relays those for others.
// Stateless.

import {
  type FanOutCommand,
  isStream,
  isVolatileGroup,
  type MetadataView,
  type NewMessage,
  ResultCode,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { composeMessage } from '../../message/outgoing.ts';
import type { Reply } from '../api.ts';
import type { CommitContext } from '../context.ts';
import { beingRestored, nothingChanged, notStored, shardUnavailable } from '../unavailable.ts';
import type { Copy, FanOutRequest } from './api.ts';
import { newMessage, steadyShard, type Targets } from './publishing.ts';
import { heldAmong } from './room.ts';

/** Copies of this size together need no heads, each of which costs an entry. */
const inlineBytesMax = 128 * 1024;
/** Bytes of a copy in the entry, beside its key, properties, body and route. */
const copyBytes = 96;

type Routed = Copy & { readonly targets: Targets };

/** As `BrokerChannel.fanOut`, once the user may publish and the metadata is fresh. */
export function fanOut(channel: CommitContext, request: FanOutRequest, reply: Reply<void>): void {
  const { broker, session } = channel;
  const { cluster, tickets } = broker;
  const fail = (error: BrokerError) => reply({ ok: false, error });
  const arrived = () => reply({ ok: true, value: undefined });
  const copies = request.copies
    .map((copy) => ({ ...copy, targets: targetsOf(cluster.metadata, copy.queues) }))
    .filter(({ targets }) => targets.length > 0);
  const all = targetsOf(
    cluster.metadata,
    copies.flatMap(({ queues }) => queues),
  );
  const home =
    (request.isOrdered ? undefined : busiestOf(cluster.metadata, all)) ??
    steadyShard(cluster.metadata, session.vhost, request.exchange);
  const entry = encode(channel, request.exchange, copies, home);
  if (entry instanceof BrokerError) return fail(entry);
  const refused = obstacleTo(channel, all, home) ?? session.spend(1, request.bytes);
  if (refused !== null) return fail(refused);
  count(channel, request, all);
  if (copies.length === 0) return arrived();
  const ticket = all.some(({ shard }) => shard !== home) ? broker.newConsumerNumber() : 0;
  if (ticket > 0) tickets.open(ticket, home, arrived);
  const pipe = cluster.pipe(home);
  pipe.fanOut(session, { ...entry.command, ticket }, entry.heads, entry.messages, (result) => {
    if (result?.code === ResultCode.ok) return ticket > 0 ? tickets.committed(ticket) : arrived();
    tickets.drop(ticket);
    fail(notStored());
  });
  session.published(pipe);
}

export const bytesOfCopies = (copies: readonly Copy[]): number =>
  copies.reduce((sum, { properties, head, tail }) => sum + properties.length + head.length + tail.length, 0);

function targetsOf(metadata: MetadataView, uids: readonly number[]): Targets {
  const byShard = new Map<number, number[]>();
  for (const uid of uids) {
    const shard = metadata.queueByUid(uid)?.shard;
    if (shard === undefined) continue;
    if (!byShard.has(shard)) byShard.set(shard, []);
    byShard.get(shard)!.push(uid);
  }
  return Array.from(byShard, ([shard, queues]) => ({ shard, queues }));
}

/** Returns the shard with the most queues, among those that keep messages for others on their disks. */
const busiestOf = (metadata: MetadataView, targets: Targets): number | undefined =>
  targets
    .filter(({ shard }) => !isVolatileGroup(shard) && !isStream(metadata, shard))
    .sort((a, b) => b.queues.length - a.queues.length)[0]?.shard;

function obstacleTo({ broker, session }: CommitContext, targets: Targets, home: number): BrokerError | null {
  if (targets.length > 0 && broker.cluster.pipe(home).isStalled) return shardUnavailable(home, nothingChanged);
  const held = heldAmong(broker.cluster.metadata, targets);
  if (held !== undefined) return beingRestored(held);
  const stop = session.stopByAlarm(targets, 0);
  return stop === 'held' ? notStored() : stop;
}

function count({ broker, session, traffic }: CommitContext, { exchange, bytes }: FanOutRequest, shards: Targets): void {
  traffic.published(1, bytes, false);
  const tally = broker.tallies.newRoute(traffic, session.vhost, exchange, { shards });
  tally.publishes++;
  broker.tallies.listRoute(tally);
}

interface Entry {
  readonly command: Omit<FanOutCommand, 'ticket'>;
  readonly heads: readonly Buffer[];
  readonly messages: readonly NewMessage[];
}

function encode(
  { broker: { cluster }, session }: CommitContext,
  exchange: string,
  copies: readonly Routed[],
  home: number,
): Entry | BrokerError {
  const { metadata } = cluster;
  const inlineBytes = bytesOfCopies(copies);
  const isInline = inlineBytes <= inlineBytesMax && cluster.pipe(home).takesWhole(2 * inlineBytes, copies.length);
  const heads = isInline ? [] : [...new Set(copies.map(({ head }) => head))].filter(({ length }) => length > 0);
  const routes = copies.map(
    ({ head, targets }) =>
      [heads.indexOf(head) + 1, targets.map(({ shard, queues }) => [shard, queues] as const)] as const,
  );
  const messages: NewMessage[] = [];
  let bytes = JSON.stringify(routes).length;
  for (const { properties, head, tail } of copies) {
    const outgoing = { exchange, routingKey: '', mandatory: false, properties, body: tail };
    const composed = composeMessage(outgoing, session.info.principal.user);
    if (composed instanceof BrokerError) return composed;
    const request = isInline ? { ...composed, body: [head, tail], bodyBytes: head.length + tail.length } : composed;
    const message = newMessage(request, metadata.machineVersion, 0);
    bytes += copyBytes + message.key.length + message.properties.length + message.bodyBytes;
    if (!cluster.pipe(home).takesWhole(bytes, messages.push(message)))
      return new BrokerError(
        'precondition-failed',
        'nothing was published: Warren writes one copy of the message per subscription, and the copies together do not fit into one Raft log entry. Send smaller message attributes, or raise publish.batch.bytes.max',
      );
  }
  return { command: { heads: heads.map(({ length }) => length), copies: routes }, heads, messages };
}
