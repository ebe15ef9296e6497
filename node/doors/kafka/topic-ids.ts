// Kafka's ids of topics, in hexadecimal: 10 bytes that follow from the cluster's id, then `Topic.id` in 6.
//
// The first digit is always 1. So no id is one that Kafka reserves, and none begins with a dash in base64, which tools would take for an option.
//
// State owned: the first part for the last cluster, so that no request takes a hash.

import { createHash } from 'node:crypto';
import type { BrokerTopics } from '../../broker/topics/api.ts';

const [prefixDigits, numberDigits] = [20, 12];

let last = { clusterId: '', prefix: '' };
function prefixOf(clusterId: string): string {
  if (last.prefix === '' || last.clusterId !== clusterId)
    last = { clusterId, prefix: `1${createHash('sha256').update(clusterId).digest('hex')}`.slice(0, prefixDigits) };
  return last.prefix;
}

/** Undefined: the topic has no id yet. */
export const encodeTopicId = (clusterId: string, id: number): string | undefined =>
  id === 0 ? undefined : prefixOf(clusterId) + id.toString(16).padStart(numberDigits, '0');

/** 0: no topic of this cluster can have the id. */
export const decodeTopicId = (clusterId: string, uuid: string | undefined): number =>
  uuid?.startsWith(prefixOf(clusterId)) === true ? Number.parseInt(uuid.slice(prefixDigits), 16) : 0;

/** The topic of the client's virtual host that has Kafka's id, or null. The user may lack the right to learn its name. */
export function resolveTopicId(
  topics: BrokerTopics,
  uuid: string | undefined,
): { readonly id: number; readonly name: string } | null {
  const id = decodeTopicId(topics.clusterId, uuid);
  const name = id === 0 ? null : topics.nameOf(id);
  return name === null ? null : { id, name };
}
