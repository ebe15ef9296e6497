// Puts the rows of a backup into the metadata, without the checks of an import: a cluster has accepted each of them before. Every request can be repeated.
// No state beyond one request.

import {
  type Hold,
  type MetadataCommand,
  type MetadataView,
  ResultCode,
  refusalText,
  type TenantCommand,
} from '../../../../cluster/index.ts';
import type { KeySealer } from '../../../access/access-keys.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { BridgeRow, MetadataBatch, QueueRow, RowOf } from '../../../base/saved-metadata.ts';
import type { Restoring } from '../../../broker/admin/restoring.ts';
import { firstVhost } from '../../../broker/topology/redrive-policy.ts';
import { badRequest } from '../../http-kit/values.ts';
import { NotesImport } from '../definitions/sqs-notes.ts';
import { runIn } from './run-routes.ts';

export interface MetadataTarget {
  readonly metadata: MetadataView;
  readonly restoring: Pick<Restoring, 'begin' | 'change'>;
  readonly sealer: Pick<KeySealer, 'renew' | 'stateOf'>;
  audit(command: TenantCommand): void;
  /** Returns why the bridge is left out, or null. */
  restoreBridge(row: BridgeRow): Promise<string | null>;
}

type Row = MetadataBatch['rows'][number];

const describe = (kind: string, name: string, vhost: string | null): string =>
  `${kind} '${name}'${vhost === null || vhost === firstVhost ? '' : ` in vhost '${vhost}'`}`;

/** Returns notes for the user about what was left out. */
export async function restoreMetadata(target: MetadataTarget, { run, rows }: MetadataBatch): Promise<string[]> {
  await target.restoring.begin();
  if (run !== undefined && runIn(target.metadata)?.began !== run)
    throw new BrokerError(
      'precondition-failed',
      'another command has ended this restore: the restore was either completed or abandoned',
    );
  const restorer = new Restorer(target, run !== undefined);
  let running: Promise<void>[] = [];
  let hasStream = false;
  for (const [at, row] of rows.entries()) {
    running.push(restorer.restore(row));
    // Rows of one kind are sent together, in order. But the first stream waits for its group, and later queues must not take its uid meanwhile.
    const isFirstStream: boolean = !hasStream && row.kind === 'queue' && row.topic !== undefined;
    hasStream ||= isFirstStream;
    if (rows[at + 1]?.kind === row.kind && !isFirstStream) continue;
    await Promise.all(running);
    running = [];
  }
  return restorer.notes;
}

class Restorer {
  readonly notes: string[] = [];
  readonly #target: MetadataTarget;
  readonly #metadata: MetadataView;
  readonly #isFull: boolean;
  readonly #sqsNotes: NotesImport;

  constructor(target: MetadataTarget, isFull: boolean) {
    this.#target = target;
    this.#metadata = target.metadata;
    this.#isFull = isFull;
    this.#sqsNotes = new NotesImport(target, this.notes);
  }

  async restore(row: Row): Promise<void> {
    const metadata = this.#metadata;
    const { access, policies, parameters } = metadata;
    switch (row.kind) {
      case 'vhost':
        return this.#vhost(row);
      case 'user':
        return this.#user(row);
      case 'permission':
      case 'topicPermission': {
        const { user, vhost } = row;
        if (!this.#isSameUser(user, row.userUid))
          return void this.notes.push(
            `user '${user}' was deleted after the backup was taken, so the user's permissions in vhost '${vhost}' were not restored`,
          );
        if (row.kind === 'permission')
          return this.#set({ ...row, kind: 'setPermission' }, access.permission(user, vhost));
        const present = access.topicPermissionsOf(user, vhost).find(({ exchange }) => exchange === row.exchange);
        return this.#set({ ...row, kind: 'setTopicPermission' }, present);
      }
      case 'policy':
        return this.#set({ ...row, kind: 'setPolicy' }, policies.policy(row.vhost, row.name, row.isOperator));
      case 'exchange':
        return this.#change({ ...row, kind: 'declareExchange' }, describe('exchange', row.name, row.vhost));
      case 'queue':
        return this.#queue(row);
      case 'uids':
        return this.#isFull ? this.#change({ ...row, kind: 'reserveUids' }, 'the internal IDs') : undefined;
      case 'topic': {
        const id = this.#isFull ? row.id : undefined;
        return this.#change({ ...row, kind: 'restoreTopic', id }, describe('stream', row.stream, row.vhost));
      }
      case 'binding':
        return this.#binding(row);
      case 'parameter':
        return this.#parameter(row);
      case 'bridge': {
        if (!this.#isFull && parameters.parameter(row.vhost, row.component, row.name) !== undefined) return;
        const user = `${row.definition?.user}`;
        const isDoubtful =
          access.user(user) !== undefined && !this.#isSameUser(user, row.userUid) && row.definition?.paused !== true;
        const problem = await this.#target.restoreBridge(
          isDoubtful ? { ...row, definition: { ...row.definition, paused: true } } : row,
        );
        if (isDoubtful)
          this.notes.push(
            `${describe(row.component, row.name, row.vhost)} was restored as paused, because it runs as user '${user}', and the user with that name in this cluster may be a different account than the one in the backup. Resume the ${row.component} if it should run as this user`,
          );
        if (problem !== null)
          this.notes.push(`${describe(row.component, row.name, row.vhost)} was skipped: ${problem}`);
        return;
      }
      case 'limits':
        for (const [name, value] of entriesOf(row.limits))
          await this.#set(
            { kind: 'setVhostLimit', vhost: row.vhost, name, value },
            metadata.vhost(row.vhost)?.limits[name],
          );
        return;
      case 'release': {
        const { series, backup }: Hold = row;
        const uid = metadata.queue(row.vhost, row.name)?.uid;
        if (uid !== undefined)
          await this.#target.restoring.change({ kind: 'holdQueue', uid, series, backup, isEnd: true });
        return;
      }
      default:
        throw badRequest('the backup contains a kind of metadata that this release does not support');
    }
  }

  /** A full restore has brought the users itself. */
  #isSameUser(name: string, uid: number | undefined): boolean {
    const user = this.#metadata.access.user(name);
    return user !== undefined && (this.#isFull || user.uid === uid);
  }

  async #vhost({ uid, ...row }: RowOf<'vhost'>): Promise<void> {
    const present = this.#metadata.vhost(row.name);
    if (this.#isFull) {
      const { code } = await this.#target.restoring.change({ kind: 'restoreVhost', name: row.name, uid });
      // The command has checked that no other virtual host has the uid. A deleted one keeps it until it is empty.
      if (code === ResultCode.inUse)
        throw new BrokerError(
          'unavailable',
          `vhost '${row.name}' cannot be restored yet: a deleted vhost still uses the same internal ID, until Warren has finished removing that vhost's queues. Try again later`,
        );
    }
    await this.#set({ ...row, kind: 'setVhost' }, present);
  }

  async #user({ limits = {}, accessKeys: keys, ...row }: RowOf<'user'>): Promise<void> {
    const [{ sealer }, { name }] = [this.#target, row];
    const present = this.#metadata.access.user(name);
    const others = present?.accessKeys.filter(({ id }) => !keys.some((key) => key.id === id)) ?? [];
    await this.#set(
      { ...row, kind: 'setUser', accessKeys: [...others, ...keys.map((key) => sealer.renew(key))] },
      present,
    );
    for (const [limit, value] of entriesOf(limits))
      await this.#set({ kind: 'setUserLimit', user: name, name: limit, value }, present);
    if (keys.some((key) => sealer.stateOf(key) === 'lost'))
      this.notes.push(
        'the restored access keys will not work yet: on all nodes, set cluster.secret.previous to the cluster.secret of the cluster that was backed up',
      );
  }

  #queue(row: QueueRow): Promise<void> {
    const { vhost, name, autoDelete, shardOffset, hold } = row;
    const accounts = this.#isFull ? undefined : this.#knownAccounts(row);
    const renumbered = (table: QueueRow['arguments']) =>
      accounts === undefined ? table : this.#sqsNotes.arguments({ vhost, name }, table, accounts);
    const tables = { arguments: renumbered(row.arguments), configured: row.configured && renumbered(row.configured) };
    const uid = this.#isFull ? row.uid : undefined;
    const command = { kind: 'restoreQueue', vhost, name, autoDelete, ...tables, uid, shardOffset, hold } as const;
    return this.#change(command, describe(row.topic === undefined ? 'queue' : 'stream', name, vhost));
  }

  async #binding(row: RowOf<'binding'>): Promise<void> {
    const { code } = await this.#target.restoring.change({ ...row, kind: 'restoreBinding' });
    if (code === ResultCode.ok) return;
    const reason =
      code === ResultCode.notFound
        ? 'its source or destination does not exist in this cluster'
        : 'its source exchange has a different type in this cluster than in the backup';
    this.notes.push(`the binding from '${row.source}' to '${row.destination.name}' was skipped, because ${reason}`);
  }

  async #parameter(row: RowOf<'parameter'>): Promise<void> {
    const { kind: _, accounts, ...record } = row;
    const command = { kind: 'setParameter', ...record } as const;
    const present = this.#metadata.parameters.parameter(row.vhost, row.component, row.name);
    if (accounts === undefined) return this.#set(command, present);
    // The later attributes of an SQS queue name that queue by its uid. Those of an earlier queue of this name mean nothing.
    const uid = this.#metadata.queue(row.vhost!, row.name)?.uid;
    const own = this.#isFull
      ? { ...command, value: { ...Object(record.value), uid } }
      : this.#sqsNotes.command({ command, accounts: this.#knownAccounts(row)! });
    if (own !== null && uid !== undefined)
      await this.#set(own, Object(present?.value).uid === uid ? present : undefined);
  }

  /** An ARN of a virtual host that this cluster lacks must not lead to another one. */
  #knownAccounts({ accounts }: Pick<QueueRow, 'accounts'>): QueueRow['accounts'] {
    const exists = ([, vhost]: [string, string | null]) => vhost === null || this.#metadata.vhostExists(vhost);
    return accounts && Object.fromEntries(Object.entries(accounts).filter(exists));
  }

  /** `present`: what the command would replace. */
  async #set(command: TenantCommand, present: unknown): Promise<void> {
    if (present !== undefined && !this.#isFull) return;
    const { name, user } = Object(command);
    await this.#change(command, `'${name ?? user}'`);
    this.#target.audit(command);
  }

  async #change(command: MetadataCommand, what: string): Promise<void> {
    const { code, value } = await this.#target.restoring.change(command);
    if (code === ResultCode.ok) return;
    if (code === ResultCode.notFound)
      throw new BrokerError(
        'not-found',
        `${what} cannot be restored: it was deleted during the restore, or its vhost does not exist`,
      );
    const reason = code === ResultCode.refused ? refusalText(value) : 'it already exists with different settings';
    throw new BrokerError('precondition-failed', `${what} cannot be restored: ${reason}`);
  }
}

const entriesOf = <Name extends string>(limits: { readonly [name in Name]?: number }) =>
  Object.entries(limits) as [Name, number][];
