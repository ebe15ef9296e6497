// Compact rows for queues and bindings in snapshots. A row leaves out default values at its end, because there are many rows. PURE.

import { noArguments } from './arguments.ts';
import type { Binding, BindingRow, ExchangeNode } from './graph.ts';
import type { Arguments, QueueRecord } from './topology-types.ts';

export type QueueRow = readonly [
  uid: number,
  vhost: number,
  name: string,
  shard: number,
  flags: number,
  arguments?: Arguments | null,
  node?: number,
  incarnation?: number,
  connection?: number,
];
const QueueFlag = { durable: 1, autoDelete: 2, exclusive: 4 } as const;

export function queueRow(queue: QueueRecord, vhost: number): QueueRow {
  const { uid, name, shard, home, exclusive } = queue;
  const flags =
    (queue.durable ? QueueFlag.durable : 0) |
    (queue.autoDelete ? QueueFlag.autoDelete : 0) |
    (exclusive === null ? 0 : QueueFlag.exclusive);
  const table = queue.arguments === noArguments ? null : queue.arguments;
  if (home !== null) {
    const { node, incarnation } = home;
    return [uid, vhost, name, shard, flags, table, node, incarnation, exclusive?.connection ?? 0];
  }
  return table === null ? [uid, vhost, name, shard, flags] : [uid, vhost, name, shard, flags, table];
}

export function queueOf(row: QueueRow, vhosts: readonly string[]): QueueRecord {
  const [uid, vhost, name, shard, flags, table, node, incarnation, connection] = row;
  const home = node === undefined ? null : { node, incarnation: incarnation! };
  return {
    uid,
    vhost: vhosts[vhost]!,
    name,
    shard,
    home,
    durable: (flags & QueueFlag.durable) !== 0,
    autoDelete: (flags & QueueFlag.autoDelete) !== 0,
    exclusive: home === null || (flags & QueueFlag.exclusive) === 0 ? null : { ...home, connection: connection! },
    arguments: table ?? noArguments,
  };
}

export function bindingRow(binding: Binding, places: ReadonlyMap<ExchangeNode, number>): BindingRow {
  const { queue, exchange, routingKey } = binding;
  const source = places.get(binding.source)!;
  const destination = queue === undefined ? -places.get(exchange!)! : queue.record.uid;
  const table = binding.arguments;
  return table === noArguments ? [source, destination, routingKey] : [source, destination, routingKey, table];
}
