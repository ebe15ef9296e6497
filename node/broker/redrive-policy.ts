// The queue that a redrive policy of Amazon SQS names, and the rights that it needs. Stateless.
//
// The policy is stored in a queue's arguments or in a parameter, which other doors can write too. Its dead letters later move without a user's rights.

import type { MetadataView } from '../../cluster/index.ts';
import { BrokerError } from '../errors.ts';
import type { Principal } from './api.ts';
import { Rights } from './rights.ts';

/** The argument with the attributes and tags that only SQS uses, as JSON. */
export const notesArgument = 'x-sqs';
/** The component of the parameters that have later changes of them, as `notes`. */
export const notesComponent = 'sqs';
export const firstVhost = '/';

/** Names a queue, which may not exist. */
export interface QueueName {
  readonly vhost: string;
  readonly name: string;
}

/** The account is the virtual host: zeros for '/', else its uid. Null: the text is no account. */
export function vhostOfAccount(metadata: MetadataView, account: string): string | null {
  if (!/^\d{1,12}$/.test(account)) return null;
  const uid = Number(account);
  if (uid === 0) return firstVhost;
  for (const name of metadata.vhosts()) if (metadata.vhost(name)?.uid === uid) return name;
  // Tools with an account of their own mean the only one that there is.
  return firstVhost;
}

/** Null: the text is no ARN of a queue. */
export function queueInArn(metadata: MetadataView, arn: string): QueueName | null {
  const [, , service, , account = '', ...name] = arn.split(':');
  const vhost = service === 'sqs' && name.length > 0 ? vhostOfAccount(metadata, account) : null;
  return vhost === null ? null : { vhost, name: name.join(':') };
}

/** Returns the error if the notes have a redrive policy that the user may not set on `source`, else null. */
export function redriveRefusal(
  metadata: MetadataView,
  principal: Principal,
  source: QueueName,
  notes: unknown,
): BrokerError | null {
  const arn = fieldOf(parseJson(fieldOf(fieldOf(notes, 'attributes'), 'RedrivePolicy')), 'deadLetterTargetArn');
  const target = typeof arn === 'string' ? queueInArn(metadata, arn) : null;
  if (target === null) return null;
  const may = (right: 'read' | 'write', { vhost, name }: QueueName) =>
    new Rights(() => metadata.access, principal, vhost).has(right, 'queue', name);
  if (may('read', source) && may('write', target)) return null;
  const needs = `read access to that queue, and write access to its dead-letter queue '${target.name}'`;
  return new BrokerError(
    'access-refused',
    `for the redrive policy of queue '${source.name}' user '${principal.user}' needs ${needs}`,
  );
}

/** Null: the value is no text with JSON. */
export function parseJson(text: unknown): unknown {
  try {
    return typeof text === 'string' ? JSON.parse(text) : null;
  } catch {
    return null;
  }
}

export const fieldOf = (value: unknown, name: string): unknown => (value as Record<string, unknown> | null)?.[name];
