// The queue that a redrive policy of Amazon SQS names, and the rights that it needs. Stateless.
//
// The policy is stored in a queue's arguments or in a parameter, which other doors can write too. Its dead letters later move without a user's rights.

import type { MetadataView, QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Principal } from '../api.ts';
import { Rights } from '../rights.ts';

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

const accountDigits = 12;
const accountPattern = /^\d{1,12}$/;
const vhostUidMax = 2 ** 32 - 1;

/**
 * Returns the virtual host that an account number stands for: zeros are '/', and other numbers are uids. Returns null if no virtual host has the
 * number, for example after a deletion.
 */
export function vhostOfAccount(metadata: MetadataView, account: string): string | null {
  if (!accountPattern.test(account)) return null;
  const uid = Number(account);
  // A number that is too large for a uid is a real AWS account, which programs often have in their configuration.
  if (uid === 0 || uid > vhostUidMax) return firstVhost;
  for (const name of metadata.vhosts()) if (metadata.vhost(name)?.uid === uid) return name;
  return null;
}

export function accountOf(metadata: MetadataView, vhost: string): string {
  const uid = vhost === firstVhost ? 0 : (metadata.vhost(vhost)?.uid ?? 0);
  return `${uid}`.padStart(accountDigits, '0');
}

/** Returns `account` if that stands for this virtual host for good, else the one that does. */
export const lastingAccount = (metadata: MetadataView, vhost: string, account: string): string =>
  vhost === firstVhost && Number(account) > vhostUidMax ? account : accountOf(metadata, vhost);

/** Replaces the accounts of the usual ARNs in a text. */
export const withAccounts = (text: string, replace: (account: string) => string): string =>
  text.replace(/(:(?:sqs|sns|iam):[\w*-]{0,64}:)(\d{12})(?=:)/g, (_, front, account) => front + replace(account));

export function deadLetterArnIn(notes: unknown): string | null {
  const arn = fieldOf(parseJson(fieldOf(fieldOf(notes, 'attributes'), 'RedrivePolicy')), 'deadLetterTargetArn');
  return typeof arn === 'string' ? arn : null;
}

/** Returns the value of the queue's parameter. Null: there is none, or an earlier queue of this name has left it. */
export function changedNotes(
  metadata: MetadataView,
  { vhost, name, uid }: QueueRecord,
): { readonly notes?: unknown } | null {
  const value = metadata.parameters.parameter(vhost, notesComponent, name)?.value;
  return fieldOf(value, 'uid') === uid ? (value as object) : null;
}

/** Null: the text is no ARN of a queue. */
export function readArn(arn: string): { readonly account: string; readonly name: string } | null {
  const [, , service, , account = '', ...name] = arn.split(':');
  return service === 'sqs' && name.length > 0 && accountPattern.test(account)
    ? { account, name: name.join(':') }
    : null;
}

/** Returns null if the text is not a queue ARN, or if no virtual host has its account. */
export function queueInArn(metadata: MetadataView, arn: string): QueueName | null {
  const read = readArn(arn);
  const vhost = read === null ? null : vhostOfAccount(metadata, read.account);
  return vhost === null ? null : { vhost, name: read!.name };
}

/**
 * Returns the error if a virtual host that is made later could get the ARN's account, else null: nobody has checked the user's rights there.
 * Administrators pass, because they can give themselves any right.
 */
export function unknownAccountRefusal(metadata: MetadataView, principal: Principal, arn: string): BrokerError | null {
  const account = readArn(arn)?.account ?? '0';
  if (vhostOfAccount(metadata, account) !== null || principal.tags.includes('administrator')) return null;
  return new BrokerError(
    'access-refused',
    `the account ${account} in the ARN of the dead-letter queue does not match any virtual host: use that queue's QueueArn attribute`,
  );
}

/** Returns the error if the notes have a redrive policy that the user may not set on `source`, else null. */
export function redriveRefusal(
  metadata: MetadataView,
  principal: Principal,
  source: QueueName,
  notes: unknown,
): BrokerError | null {
  const arn = deadLetterArnIn(notes);
  if (arn === null) return null;
  const target = queueInArn(metadata, arn);
  if (target === null) return unknownAccountRefusal(metadata, principal, arn);
  const may = (right: 'read' | 'write', { vhost, name }: QueueName) =>
    new Rights(() => metadata.access, principal, vhost).has(right, 'queue', name);
  if (may('read', source) && may('write', target)) return null;
  const needs = `read access to queue '${source.name}', and write access to its dead-letter queue '${target.name}'`;
  return new BrokerError(
    'access-refused',
    `to set the redrive policy of queue '${source.name}', user '${principal.user}' needs ${needs}`,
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
