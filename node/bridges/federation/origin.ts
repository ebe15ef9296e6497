// The lists by which federation limits hops and finds loops, in RabbitMQ's format. PURE.
//
// A message lists the upstreams that it has left, and a binding lists the downstreams that have asked for it. The latest stop is first.

import type { Arguments, ArgumentValue } from '../../../cluster/index.ts';
import { isList } from '../../message/table.ts';
import type { Connection } from '../remote/connection.ts';
import { encodeHeaders, withHistory } from '../shovels/headers.ts';
import type { BareRun } from '../work.ts';
import type { Link } from './links.ts';

export const originHeader = 'x-received-from';

/** A message can move between federated queues any number of times. For exchanges, `max-hops` bounds the list. */
const queueHistoryBytesMax = 2_048;

/** A virtual host of some cluster. RabbitMQ knows a cluster only by its name. */
export type Stop = { readonly 'cluster-name': string; readonly 'cluster-id'?: string; readonly vhost: string };

export const upstreamStop = ({ address, clusterName, clusterId }: Connection): Stop => ({
  'cluster-name': clusterName,
  ...(clusterId !== '' && { 'cluster-id': clusterId }),
  vhost: address.vhost,
});

export const ownStop = ({ node }: BareRun, { vhost }: Link): Stop => ({
  'cluster-name': node.options.announcedName,
  'cluster-id': node.broker.clusterId,
  vhost,
});

/** Returns the tables of such a list. Clients can set any value, so an item that is no table counts as an empty one. */
export const stopsIn = (list: ArgumentValue | undefined): Arguments[] =>
  isList(list)
    ? list.map((item) => (typeof item === 'object' && item !== null && 'table' in item ? item.table : {}))
    : [];

/** Two Warren clusters can have the same name, so their ids decide if both are known. */
export const hasPassed = (stops: readonly Arguments[], stop: Stop): boolean =>
  stops.some((one) => {
    const field = 'cluster-id' in one && 'cluster-id' in stop ? 'cluster-id' : 'cluster-name';
    return one.vhost === stop.vhost && one[field] === stop[field];
  });

/** Ends the connection, and returns true, if the link would read the queue or exchange that it fills. */
export function refuseSelf(run: BareRun, connection: Connection, link: Link): boolean {
  const { type, local, remote, vhost } = link;
  if (connection.clusterId !== run.node.broker.clusterId || connection.address.vhost !== vhost || remote !== local)
    return false;
  connection.fail(
    `points back to the federated ${type} '${local}' itself`,
    `specify a different virtual host or ${type} in the upstream`,
  );
  return true;
}

export type AddOrigin = (properties: Buffer, isRedelivered: boolean) => Buffer;

export function originOf(connection: Connection, { type, remote }: Link): AddOrigin {
  const where = {
    uri: connection.address.shown,
    [type]: remote,
    ...upstreamStop(connection),
    ...(type === 'queue' && { 'visit-count': 1 }),
  };
  const [first, again] = [false, true].map((redelivered) =>
    encodeHeaders({ [originHeader]: [{ table: { ...where, redelivered } }] }),
  );
  const bytesMax = type === 'queue' ? queueHistoryBytesMax : undefined;
  return (properties, isRedelivered) =>
    withHistory(properties, originHeader, isRedelivered ? again! : first!, bytesMax);
}
