// The header that tells from which upstreams a message has come, as RabbitMQ writes it. PURE.

import type { Connection } from '../remote/connection.ts';
import { encodeHeaders, withHistory } from '../shovels/headers.ts';
import type { Link } from './links.ts';

export const originHeader = 'x-received-from';

/** A message can move between federated queues any number of times. */
const historyBytesMax = 2_048;

export type AddOrigin = (properties: Buffer, isRedelivered: boolean) => Buffer;

export function originOf({ address, clusterName }: Connection, { type, remote }: Link): AddOrigin {
  const where = {
    uri: address.shown,
    [type]: remote,
    'cluster-name': clusterName,
    vhost: address.vhost,
    ...(type === 'queue' && { 'visit-count': 1 }),
  };
  const [first, again] = [false, true].map((redelivered) =>
    encodeHeaders({ [originHeader]: [{ table: { ...where, redelivered } }] }),
  );
  return (properties, isRedelivered) =>
    withHistory(properties, originHeader, isRedelivered ? again! : first!, historyBytesMax);
}
