// Takes the attributes and tags of SQS queues to another cluster. Stored ones name their queue by its uid, and virtual hosts by their accounts, and each
// cluster gives out these numbers by itself. So an export says which virtual host an account stands for, and an import puts in its own numbers. Stateless.
//
// That happens after the import's checks, when the virtual hosts exist. So nothing that a tenant has stored may grow by it.

import {
  type Arguments,
  type MetadataView,
  type TenantCommand,
  tenantCommandProblem,
} from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { QueueDeclaration } from '../../../broker/api.ts';
import { attributesIn } from '../../../broker/notifications/subscription-terms.ts';
import {
  accountOf,
  deadLetterArnIn,
  fieldOf,
  firstVhost,
  lastingAccount,
  notesArgument,
  parseJson,
  type QueueName,
  readArn,
  vhostOfAccount,
  withAccounts,
} from '../../../broker/topology/redrive-policy.ts';
import { snsArgument } from '../../../broker/topology/sns-topics.ts';
import { badRequest, isObject } from '../../http-kit/values.ts';

/** A part of an item of definitions. */
export interface WithAccounts {
  /** Virtual hosts by account. Null: that of the queue, whatever its name is after the import. */
  readonly accounts?: Readonly<Record<string, string | null>>;
}

const deadLetterAccount = (notes: unknown): string | undefined => readArn(deadLetterArnIn(notes) ?? '')?.account;

/** Only texts count as notes, and need rights. JSON would turn bytes into a text. */
export function withoutBinaryNotes<T extends { readonly arguments: Arguments }>(record: T): T {
  const isVoid = (name: string) =>
    (name === notesArgument || name === snsArgument) && typeof record.arguments[name] === 'object';
  if (!isVoid(notesArgument) && !isVoid(snsArgument)) return record;
  return {
    ...record,
    arguments: Object.fromEntries(Object.entries(record.arguments).filter(([name]) => !isVoid(name))),
  };
}

/** The accounts of a queue and of its dead-letter queue. */
export function exportedAccounts(metadata: MetadataView, vhost: string, notes: unknown): WithAccounts {
  const own = accountOf(metadata, vhost);
  const other = deadLetterAccount(notes) ?? own;
  const named = vhostOfAccount(metadata, other);
  if (other === own || named === null) return { accounts: { [own]: null } };
  return { accounts: { [own]: null, [other]: named === vhost ? null : named } };
}

/** Throws unless each virtual host `exists`; '/' has its account anyway. */
export function readAccounts(accounts: unknown, what: string, exists: (vhost: string) => boolean): WithAccounts {
  if (accounts == null) return {};
  if (!isObject(accounts)) throw badRequest(`${what}.accounts must be an object`);
  for (const [account, vhost] of Object.entries(accounts))
    if (vhost !== null && vhost !== firstVhost && (typeof vhost !== 'string' || !exists(vhost)))
      throw badRequest(
        `${what}.accounts.${account}: a redrive policy refers to the vhost ${JSON.stringify(vhost)}, which does not exist; create the vhost, or map this SQS account ID to another vhost in the file`,
      );
  return { accounts } as WithAccounts;
}

export class NotesImport {
  readonly #admin: { readonly metadata: MetadataView };
  readonly #warnings: string[];

  constructor(admin: { readonly metadata: MetadataView }, warnings: string[]) {
    this.#admin = admin;
    this.#warnings = warnings;
  }

  declaration(vhost: string, { accounts, ...wanted }: QueueDeclaration & WithAccounts): QueueDeclaration {
    if (accounts === undefined) return wanted;
    return { ...wanted, arguments: this.arguments({ vhost, name: wanted.name }, wanted.arguments, accounts) };
  }

  arguments(queue: QueueName, table: Arguments, accounts: Required<WithAccounts>['accounts']): Arguments {
    const text = table[notesArgument];
    return typeof text === 'string' ? { ...table, [notesArgument]: this.#renumber(queue, text, accounts) } : table;
  }

  /** For any command. Null: it is left out. */
  command({ command, accounts }: { readonly command: TenantCommand } & WithAccounts): TenantCommand | null {
    if (accounts === undefined || command.kind !== 'setParameter') return command;
    const queue = this.#admin.metadata.queue(command.vhost!, command.name);
    if (queue === undefined) return null;
    const notes = this.#renumber(queue, JSON.stringify(fieldOf(command.value, 'notes') ?? {}), accounts);
    const own = { ...command, value: { uid: queue.uid, notes: JSON.parse(notes) } };
    // The uid can have more digits.
    if (tenantCommandProblem(own) === null) return own;
    this.#warn(
      queue,
      'the SQS attributes and tags that were set after the queue was created, because they exceed the size limit. Compare its attributes and tags with those in the file, and set the ones that you need again',
    );
    return null;
  }

  #renumber(queue: QueueName, text: string, accounts: Required<WithAccounts>['accounts']): string {
    const { metadata } = this.#admin;
    const here = (account: string) => {
      if (!(account in accounts)) return account;
      const vhost = accounts[account] ?? queue.vhost;
      if (vhost !== firstVhost && !metadata.vhostExists(vhost))
        throw new BrokerError('not-found', `no vhost '${vhost}'`);
      return lastingAccount(metadata, vhost, account);
    };
    const renumbered = withAccounts(text, here);
    const [before, notes] = [deadLetterAccount(parseJson(text)), parseJson(renumbered)];
    if (before === undefined || (before in accounts && Number(here(before)) === Number(deadLetterAccount(notes))))
      return renumbered;
    const { RedrivePolicy: _, ...attributes } = textsIn(fieldOf(notes, 'attributes'));
    const rest = JSON.stringify({ attributes, tags: textsIn(fieldOf(notes, 'tags')) });
    const fits = Buffer.byteLength(rest) <= Buffer.byteLength(text);
    this.#warn(
      queue,
      `${fits ? 'its RedrivePolicy' : 'its SQS attributes and tags'}, because the dead-letter queue's ARN in the RedrivePolicy has an unrecognized format or contains the account ID of a deleted vhost. Set ${fits ? 'the RedrivePolicy' : 'the attributes and tags'} again`,
    );
    return fits ? rest : '{}';
  }

  #warn({ vhost, name }: QueueName, what: string): void {
    this.#warnings.push(`queue '${name}' in vhost '${vhost}' was imported without ${what}`);
  }
}

const textsIn = (table: unknown) => (isObject(table) ? attributesIn(table) : {});
