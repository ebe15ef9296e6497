// While `warren migrate` copies retained messages, a client's deletion leaves a marker. Without it, a copy could not tell a deleted message from one that
// is still missing, and would restore it. A marker is a retained message that expires, and that no client can read. Stateless.

import { hash } from 'node:crypto';
import { isInForce, markerPrefix } from '../../../cluster/index.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { PublishRequest } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { markerMilliseconds, migrationParameter } from '../mqtt-imports.ts';

const body = Buffer.from('deleted');

export const deletionKeyOf = (routingKey: string): string => markerPrefix + hash('sha256', routingKey, 'base64url');

/** The marker that stands for all deletions beyond the limit of markers. */
export const overflowKey = `${markerPrefix}overflow`;

export function needsMarker({ cluster: { metadata }, clock }: BrokerContext, request: PublishRequest): boolean {
  if (request.bodyBytes > 0 || !isInForce('conditionalLastValues', metadata.machineVersion)) return false;
  return Number(metadata.parameters.parameter(null, '', migrationParameter)?.value) > clock.wall();
}

export const markerOf = (key: string, { publication, properties }: PublishRequest): PublishRequest => ({
  publication: publicationOf(publication.exchange, key, false),
  properties,
  body: [body],
  bodyBytes: body.length,
  traits: { moreKeys: [], received: null, priority: -1, expiration: markerMilliseconds, wishes: null },
});
