// Users and their permissions in each virtual host. Patterns, passwords and keys are stored as given: the nodes check them.
//
// State owned: users, permissions and topic permissions; the last uid given to a user.
//
// Invariants: each permission belongs to an existing user and virtual host; an access key's id belongs to one user.
//
// PURE.

import { foldHash } from '../bytes.ts';
import { ResultCode } from '../commands.ts';
import { cluster, RecordTable } from './records.ts';
import { Refusal } from './refusals.ts';
import { tenantLimits } from './tenant-limits.ts';
import type {
  AccessCommand,
  AccessKey,
  AccessView,
  KeyChange,
  PermissionRecord,
  TopicPermissionRecord,
  UserRecord,
} from './tenant-types.ts';
import type { VhostTable } from './vhosts.ts';

type CommandOf<K extends AccessCommand['kind']> = Extract<AccessCommand, { readonly kind: K }>;
type Filter = Parameters<AccessView['permissions']>[0];

/** Topic permissions of a user in one virtual host. */
export interface UserTopics {
  readonly user: string;
  readonly permissions: readonly TopicPermissionRecord[];
}

/** A user's access keys after a change. */
export function changedKeys(keys: readonly AccessKey[], change: KeyChange): readonly AccessKey[] {
  const others = keys.filter(({ id }) => id !== change.id);
  if (change.kind === 'remove') return others;
  const changed = { id: change.id, sealed: change.sealed };
  return change.kind === 'add' ? [...others, changed] : keys.map((key) => (key.id === change.id ? changed : key));
}

export class Access implements AccessView {
  readonly #vhosts: VhostTable;
  readonly userTable = new RecordTable<UserRecord>(({ name }) => name);
  readonly permissionTable = new RecordTable<PermissionRecord>(({ user }) => user);
  readonly topicTable = new RecordTable<UserTopics>(({ user }) => user);
  /** User names by the id of their access keys. Derived from the users. */
  readonly #keys = new Map<string, string>();
  #lastUid = 0;
  #version = 1;

  constructor(vhosts: VhostTable) {
    this.#vhosts = vhosts;
  }

  // ---- read by other parts ----

  get version(): number {
    return this.#version;
  }
  get hadUsers(): boolean {
    return this.#lastUid > 0;
  }

  user(name: string): UserRecord | undefined {
    return this.userTable.get(cluster, name);
  }
  users(): Iterable<UserRecord> {
    return this.userTable.of(cluster);
  }
  userByAccessKey(id: string): UserRecord | undefined {
    const name = this.#keys.get(id);
    return name === undefined ? undefined : this.user(name);
  }

  permission(user: string, vhost: string): PermissionRecord | undefined {
    return this.permissionTable.get(this.#uidOf(vhost), user);
  }
  *permissions({ user, vhost }: Filter = {}): Generator<PermissionRecord> {
    const all = vhost === undefined ? this.permissionTable.all() : this.permissionTable.of(this.#uidOf(vhost));
    for (const permission of all) if (user === undefined || permission.user === user) yield permission;
  }

  topicPermissionsOf(user: string, vhost: string): readonly TopicPermissionRecord[] {
    return this.topicTable.get(this.#uidOf(vhost), user)?.permissions ?? [];
  }
  *topicPermissions({ user, vhost }: Filter = {}): Generator<TopicPermissionRecord> {
    const all = vhost === undefined ? this.topicTable.all() : this.topicTable.of(this.#uidOf(vhost));
    for (const topics of all) if (user === undefined || topics.user === user) yield* topics.permissions;
  }

  // ---- commands ----

  setUser(command: CommandOf<'setUser'>): { readonly refusal: ResultCode | Refusal } | { readonly uid: number } {
    const { name, keyChange, permissions = [] } = command;
    const known = this.user(name);
    if (keyChange !== undefined && known === undefined) return { refusal: ResultCode.notFound };
    const accessKeys = keyChange === undefined ? command.accessKeys : changedKeys(known!.accessKeys, keyChange);
    if ((accessKeys?.length ?? 0) > tenantLimits.accessKeys) return { refusal: Refusal.tooManyAccessKeys };
    if (command.isFirst === true && this.hadUsers) return { refusal: Refusal.notFirst };
    if (known === undefined && this.userTable.count(cluster) >= tenantLimits.users)
      return { refusal: Refusal.tooManyUsers };
    if (permissions.some(({ vhost }) => this.#vhosts.get(vhost) === undefined)) return { refusal: ResultCode.notFound };
    const isTaken = (id: string) => (this.#keys.get(id) ?? name) !== name;
    if (accessKeys?.some(({ id }) => isTaken(id)) === true) return { refusal: Refusal.accessKeyTaken };
    const before = known ?? { uid: ++this.#lastUid, name, password: null, tags: [], limits: {}, accessKeys: [] };
    this.#putUser({
      uid: before.uid,
      name,
      password: command.password === undefined ? before.password : command.password,
      tags: command.tags ?? before.tags,
      limits: before.limits,
      accessKeys: accessKeys ?? before.accessKeys,
    });
    for (const { vhost, configure, write, read } of permissions)
      this.setPermission({ kind: 'setPermission', user: name, vhost, configure, write, read });
    return { uid: before.uid };
  }

  dropScramKeys(): void {
    for (const user of [...this.users()])
      if (user.password?.scram != null) this.#putUser({ ...user, password: { ...user.password, scram: null } });
  }

  setUserLimit({ user, name, value }: CommandOf<'setUserLimit'>): ResultCode {
    const known = this.user(user);
    if (known === undefined) return ResultCode.notFound;
    const { [name]: _, ...others } = known.limits;
    this.#putUser({ ...known, limits: value === null ? others : { ...others, [name]: value } });
    return ResultCode.ok;
  }

  deleteUser({ uid }: CommandOf<'deleteUser'>): ResultCode {
    for (const user of this.users()) {
      if (user.uid !== uid) continue;
      for (const { id } of user.accessKeys) this.#keys.delete(id);
      this.userTable.delete(cluster, user.name);
      this.permissionTable.deleteEverywhere(user.name);
      this.topicTable.deleteEverywhere(user.name);
      this.changed();
      break;
    }
    return ResultCode.ok;
  }

  setPermission({ user, vhost, configure, write, read }: CommandOf<'setPermission'>): ResultCode {
    const uid = this.#vhosts.get(vhost)?.record.uid;
    if (uid === undefined || this.user(user) === undefined) return ResultCode.notFound;
    this.permissionTable.put(uid, { user, vhost, configure, write, read });
    return this.changed();
  }

  clearPermission({ user, vhost }: CommandOf<'clearPermission'>): ResultCode {
    return this.permissionTable.delete(this.#uidOf(vhost), user) ? this.changed() : ResultCode.notFound;
  }

  setTopicPermission(command: CommandOf<'setTopicPermission'>): ResultCode | Refusal {
    const { user, vhost, exchange, write, read } = command;
    const uid = this.#vhosts.get(vhost)?.record.uid;
    if (uid === undefined || this.user(user) === undefined) return ResultCode.notFound;
    const others = this.topicPermissionsOf(user, vhost).filter((other) => other.exchange !== exchange);
    if (others.length >= tenantLimits.topicPermissions) return Refusal.tooManyTopicPermissions;
    this.topicTable.put(uid, { user, permissions: [...others, { user, vhost, exchange, write, read }] });
    return this.changed();
  }

  clearTopicPermission({ user, vhost, exchange }: CommandOf<'clearTopicPermission'>): ResultCode {
    const known = this.topicPermissionsOf(user, vhost);
    const left = exchange === null ? [] : known.filter((other) => other.exchange !== exchange);
    if (left.length === known.length) return ResultCode.notFound;
    if (left.length === 0) this.topicTable.delete(this.#uidOf(vhost), user);
    else this.topicTable.put(this.#uidOf(vhost), { user, permissions: left });
    return this.changed();
  }

  deleteVhost(uid: number): void {
    this.permissionTable.deleteOwner(uid);
    this.topicTable.deleteOwner(uid);
    this.changed();
  }

  /** Raises the version, so that sessions check their rights again. Also called for changes of virtual hosts. */
  changed(): ResultCode {
    this.#version++;
    return ResultCode.ok;
  }

  // ---- state ----

  get lastUid(): number {
    return this.#lastUid;
  }

  /** Rebuilds derived state after the tables were filled from a snapshot. */
  restored(lastUid: number): void {
    this.#lastUid = lastUid;
    for (const { name, accessKeys } of this.users()) for (const { id } of accessKeys) this.#keys.set(id, name);
  }

  /** Raises the version to at least `version`, so that a replaced object's version is never used again. */
  skipVersionsTo(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  hash(): number {
    const users = foldHash(this.userTable.sum, this.#lastUid);
    return foldHash(foldHash(users, this.permissionTable.sum), this.topicTable.sum);
  }

  #putUser(user: UserRecord): void {
    for (const { id } of this.user(user.name)?.accessKeys ?? []) this.#keys.delete(id);
    for (const { id } of user.accessKeys) this.#keys.set(id, user.name);
    this.userTable.put(cluster, user);
    this.changed();
  }

  /** Returns 0, which owns no permissions, for a virtual host that does not exist. */
  #uidOf(vhost: string): number {
    return this.#vhosts.get(vhost)?.record.uid ?? 0;
  }
}
