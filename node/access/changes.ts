// Changes of users, virtual hosts, permissions, policies and nodes: by whom, from where and when. Each is a line in the log; the API shows the latest.
// Secrets are left out. What else a request by HTTP must tell the audit log passes here too.
//
// State owned: the latest changes made through this node.

import type { TenantCommand } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import type { Log } from '../base/logger.ts';
import { type AuditEntry, refusalOf } from './audit-entry.ts';
import type { Principal } from './principal.ts';

const keptMax = 1_000;

/** Changes of the cluster's nodes and replicas, which are no `TenantCommand`. */
export type NodeEvent = 'removeNode' | 'rebuildReplica' | 'drainNode' | 'endDrain' | 'setReplication';

/** The user who made a change, and the address. */
export interface Author {
  readonly principal: Principal;
  readonly remoteAddress: string;
}

export interface Change {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly user: string;
  readonly remoteAddress: string;
  /** The command's kind: `setUser`, `deleteVhost`, ... Logs and the API show these names, so they must not change. */
  readonly event: TenantCommand['kind'] | NodeEvent;
  readonly details: { readonly [name: string]: unknown };
}

/** Fields that are secret, too long, or do not describe the change. Values of parameters are hidden, too: a URL may have a password. */
const hidden: ReadonlySet<string> = new Set(['kind', 'password', 'accessKeys', 'keyChange', 'isFirst']);

const refusals: ReadonlySet<BrokerError['code']> = new Set(['access-refused', 'not-authorised', 'not-allowed']);

/** What a request names. */
interface Target {
  readonly vhost?: string | undefined;
  readonly object?: string | undefined;
}

export class Changes {
  readonly #log: Pick<Log, 'info'>;
  readonly #wall: () => number;
  readonly #note: ((entry: AuditEntry) => void) | undefined;
  #kept: Change[] = [];

  /** `wall`: milliseconds since 1970. `note`: keeps an entry of the audit log. */
  constructor(log: Pick<Log, 'info'>, wall: () => number, note?: (entry: AuditEntry) => void) {
    this.#note = note;
    this.#log = log;
    this.#wall = wall;
  }

  /** The latest changes first. */
  get latest(): readonly Change[] {
    return [...this.#kept].reverse();
  }

  /** `deleted`: the name of the deleted user or virtual host, which the command knows by its uid. */
  add(by: Author, command: TenantCommand, deleted?: string): void {
    this.record(by, command.kind, detailsOf(command, deleted));
  }

  /** Records in the audit log that a change was proposed and not confirmed in time. */
  addUnknown(by: Author, command: TenantCommand, deleted?: string): void {
    this.recordUnknown(by, command.kind, detailsOf(command, deleted));
  }

  recordUnknown(by: Author, event: Change['event'], details: Change['details']): void {
    this.note(by, { event, ...targetOf(details), result: 'outcome unknown', details });
  }

  /** Makes an entry in the audit log alone. */
  note({ principal, remoteAddress }: Author, entry: Omit<AuditEntry, 'user' | 'remoteAddress'>): void {
    this.#note?.({ user: principal.user, remoteAddress, ...entry });
  }

  /** A request has failed with this error: makes an entry if its user lacks a right. */
  refused(by: Author, request: string, error: unknown, { vhost, object }: Target = {}): void {
    if (!(error instanceof BrokerError) || !refusals.has(error.code)) return;
    this.note(by, { ...(vhost === undefined ? {} : { vhost }), ...refusalOf(request, object, error) });
  }

  record(by: Author, event: Change['event'], details: Change['details']): void {
    const change = { at: this.#wall(), user: by.principal.user, remoteAddress: by.remoteAddress, event, details };
    this.#kept.push(change);
    this.note(by, { event, ...targetOf(details), result: 'ok', details });
    if (this.#kept.length > keptMax) this.#kept = this.#kept.slice(-keptMax / 2);
    // Details in an object of their own: a permission has a user, too.
    this.#log.info({ event, user: change.user, remoteAddress: change.remoteAddress, details }, 'changed');
  }
}

function detailsOf(command: TenantCommand, deleted: string | undefined): Change['details'] {
  const isShown = ([name]: [string, unknown]) =>
    !hidden.has(name) && !(command.kind === 'setParameter' && ['value', 'expects', 'isChecked'].includes(name));
  const shown = Object.fromEntries(Object.entries(command).filter(isShown));
  return { ...(deleted === undefined ? {} : { name: deleted }), ...shown };
}

function targetOf(details: Change['details']): { readonly vhost?: string; readonly object?: string } {
  const { vhost, user: name = details.name } = details;
  return { ...(typeof vhost === 'string' && { vhost }), ...(typeof name === 'string' && { object: name }) };
}
