// Builds the marker that a client's deletion of a retained message leaves during a migration (`cluster/machine/queue/deletion-markers.ts`). Stateless.

import { isInForce, markerKeyOf } from '../../../cluster/index.ts';
import { publicationOf } from '../../message/outgoing.ts';
import type { PublishRequest } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { markerMilliseconds, migrationParameter } from '../mqtt-imports.ts';
import { repeatKeyOf } from '../publish/extras.ts';

const body = Buffer.from('deleted');

/** Returns the marker to store before this retained message, or null if it needs none. */
export function deletionMarkerOf({ cluster, clock }: BrokerContext, request: PublishRequest): PublishRequest | null {
  const { parameters, machineVersion } = cluster.metadata;
  if (request.bodyBytes > 0 || !isInForce('conditionalLastValues', machineVersion)) return null;
  const isMigrating = Number(parameters.parameter(null, '', migrationParameter)?.value) > clock.wall();
  if (!isMigrating) return null;
  const { exchange, routingKey } = request.publication;
  return {
    publication: publicationOf(exchange, markerKeyOf(repeatKeyOf(routingKey)), false),
    properties: request.properties,
    body: [body],
    bodyBytes: body.length,
    traits: { moreKeys: [], received: null, priority: -1, expiration: markerMilliseconds, wishes: null },
  };
}
