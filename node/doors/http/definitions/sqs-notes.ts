// Takes the attributes and tags of SQS queues to another cluster. Stored ones name their queue by its uid, and virtual hosts by their accounts, and each
// cluster gives out these numbers by itself. So an export says which virtual host an account stands for, and an import puts in its own numbers. Stateless.

import type { JsonObject, MetadataView, QueueRecord, TenantCommand } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import {
  accountOf,
  changedNotes,
  fieldOf,
  isOwnAccount,
  notesArgument,
  notesComponent,
  parseJson,
  readArn,
  vhostOfAccount,
} from '../../../broker/topology/redrive-policy.ts';
import { badRequest, isObject } from '../../http-kit/values.ts';

/** Virtual hosts by account. Null: that of the queue, whatever its name is after the import. */
export type Accounts = Readonly<Record<string, string | null>>;

/** The attributes that name queues, each with the field of its JSON that has the ARNs. */
const arnFields = { RedrivePolicy: 'deadLetterTargetArn', RedriveAllowPolicy: 'sourceQueueArns' };

/** Returns the queue's parameter for an export; none if its arguments say all. */
export function exportedNotes(metadata: MetadataView, queue: QueueRecord) {
  const { vhost, name, uid } = queue;
  const changed = changedNotes(metadata, queue);
  const notes = changed === null ? parseJson(queue.arguments[notesArgument]) : changed.notes;
  const accounts: Record<string, string | null> = {};
  withAccounts(notes, (account) => {
    const named = isOwnAccount(account) ? vhostOfAccount(metadata, account) : null;
    if (named !== null) accounts[account] = named === vhost ? null : named;
    return account;
  });
  if (changed === null && Object.keys(accounts).length === 0) return [];
  return [{ vhost, component: notesComponent, name, value: { uid, notes: flat(notes) }, accounts }];
}

/** Throws unless each virtual host `exists`. */
export function readAccounts(given: unknown, what: string, exists: (vhost: string) => boolean): Accounts {
  if (!isObject(given)) throw badRequest(`${what}.accounts must be an object`);
  for (const [account, vhost] of Object.entries(given))
    if (vhost !== null && (typeof vhost !== 'string' || !exists(vhost)))
      throw badRequest(
        `${what}.accounts.${account}: a redrive policy names the vhost ${JSON.stringify(vhost)}; add it, or name another one there`,
      );
  return given as Accounts;
}

/** Returns the command with this cluster's numbers. Null: its queue is missing. */
export function importedNotes(
  metadata: MetadataView,
  command: Extract<TenantCommand, { kind: 'setParameter' }>,
  accounts: Accounts,
): TenantCommand | null {
  const queue = metadata.queue(command.vhost!, command.name);
  if (queue === undefined) return null;
  const notes = withAccounts(fieldOf(command.value, 'notes'), (account) => {
    if (!(account in accounts)) return account;
    const vhost = accounts[account] ?? queue.vhost;
    if (!metadata.vhostExists(vhost)) throw new BrokerError('not-found', `no vhost '${vhost}'`);
    return accountOf(metadata, vhost);
  });
  return { ...command, value: { uid: queue.uid, notes } };
}

/** Other doors can store JSON of any depth, of which SQS reads two levels. */
function flat(value: unknown, levels = 2): JsonObject {
  const entries = Object.entries(isObject(value) ? value : {});
  return Object.fromEntries(
    entries.flatMap(([name, one]) =>
      typeof one !== 'object' ? [[name, one]] : levels > 1 ? [[name, flat(one, 1)]] : [],
    ),
  ) as JsonObject;
}

function withAccounts(notes: unknown, replace: (account: string) => string): JsonObject {
  const attributes = { ...flat(fieldOf(notes, 'attributes'), 1) };
  const renumber = (arn: string) =>
    readArn(arn) === null ? arn : arn.replace(/^((?:[^:]*:){4})(\d+)/, (_, front, account) => front + replace(account));
  for (const [attribute, field] of Object.entries(arnFields)) {
    const policy = parseJson(attributes[attribute]);
    const named = fieldOf(policy, field);
    const before = [named].flat().filter((arn) => typeof arn === 'string');
    const after = before.map(renumber);
    if (after.some((arn, at) => arn !== before[at]))
      attributes[attribute] = JSON.stringify({ ...flat(policy, 1), [field]: Array.isArray(named) ? after : after[0] });
  }
  return { ...flat(notes), attributes };
}
