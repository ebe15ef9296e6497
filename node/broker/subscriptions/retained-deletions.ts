// While `warren migrate` copies retained messages, a client's deletion leaves a marker. Without it, a copy could not tell a deleted message from one that
// is still missing, and would restore it. A marker is a retained message that expires. Stateless.

import { hash } from 'node:crypto';
import type { MetadataView } from '../../../cluster/index.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { PublishRequest } from '../api.ts';
import { migrationParameter } from '../mqtt-imports.ts';

const lifetimeMilliseconds = 7 * 24 * 3_600_000;
const body = Buffer.from('deleted');

export const deletionKeyOf = (routingKey: string): string =>
  `$SYS.migrate.deleted.${hash('sha256', routingKey, 'base64url')}`;

/** Returns the marker to store before this retained message, or null if it needs none. */
export function deletionMarkerOf(metadata: MetadataView, request: PublishRequest): PublishRequest | null {
  if (request.bodyBytes > 0 || metadata.parameters.parameter(null, '', migrationParameter) === undefined) return null;
  const { exchange, routingKey } = request.publication;
  return {
    publication: publicationOf(exchange, deletionKeyOf(routingKey), false),
    properties: request.properties,
    body: [body],
    bodyBytes: body.length,
    traits: { moreKeys: [], received: null, priority: -1, expiration: lifetimeMilliseconds, wishes: null },
  };
}
