// Users, their tags, and their permissions in each virtual host.

import type { Permission, User } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { html } from './html.ts';
import { type Looked, useLookup } from './lookup.ts';
import { apiPath, checkAbsent, put, remove, session } from './requests.ts';
import { Table } from './table.ts';
import { useVhosts } from './vhosts.ts';

const tagsHelp =
  'Comma-separated. "management" allows access to the web UI, "monitoring" allows viewing everything, "policymaker" allows changing policies, and "administrator" allows all actions.';

export function Users() {
  const users = useLookup<User>('api/users');
  const permissions = useLookup<Permission>('api/permissions');
  const vhosts = useVhosts();
  const own = session.value?.user;
  if (users.problem !== null) return html`<h1>Users</h1><p class="panel pad" role="alert">${users.problem}</p>`;
  const columns = [
    { title: 'User', kind: 'name', cell: ({ name }: User) => [name, name === own && html`<small>you</small>`] },
    {
      title: 'Tags',
      cell: ({ tags }: User) => tags.join(', ') || html`<span class="muted">none (messaging only)</span>`,
    },
    {
      title: 'Virtual hosts',
      kind: 'w2',
      cell: ({ name }: User) =>
        (permissions.rows ?? [])
          .filter(({ user }) => user === name)
          .map(({ vhost }) => vhost)
          .join(', ') || html`<span class="tag warn lone">no access</span>`,
    },
    {
      title: '',
      kind: 'n',
      cell: (
        user: User,
      ) => html`<span class="tools end"><button class="btn small" onClick=${() => change(user, users)}>Edit…</button>
        <button class="btn small" disabled=${user.name === own} onClick=${() => removeUser(user, users)}>Delete…</button></span>`,
    },
  ];
  const permissionColumns = [
    { title: 'User', kind: 'name', cell: ({ user }: Permission) => user },
    { title: 'Virtual host', cell: ({ vhost }: Permission) => vhost },
    { title: 'Configure', kind: 'mono w2', cell: ({ configure }: Permission) => configure || '(none)' },
    { title: 'Write', kind: 'mono w2', cell: ({ write }: Permission) => write || '(none)' },
    { title: 'Read', kind: 'mono w2', cell: ({ read }: Permission) => read || '(none)' },
    {
      title: '',
      kind: 'n',
      cell: (
        permission: Permission,
      ) => html`<span class="tools end"><button class="btn small" onClick=${() => permit(permission, users, vhosts, permissions)}>Edit…</button>
        <button class="btn small" onClick=${() => forbid(permission, permissions)}>Remove…</button></span>`,
    },
  ];
  return html`<div class="head"><h1>Users</h1><button class="btn" onClick=${() => add(users)}>Add user…</button></div>
    <div class="panel"><${Table} label="Users" columns=${columns} rows=${users.rows ?? []} keyOf=${({ name }: User) => name} /></div>
    <div class="panel"><div class="head"><h2>Permissions</h2><button class="btn small" onClick=${() => permit(null, users, vhosts, permissions)}>Add permissions…</button></div>
      <${Table} label="Permissions" columns=${permissionColumns} rows=${permissions.rows ?? []} keyOf=${({ user, vhost }: Permission) => `${user}\n${vhost}`} empty="No permissions have been granted." /></div>`;
}

function add(users: Looked<User>): void {
  ask({
    title: 'Add user',
    fields: [
      { name: 'name', label: 'Username' },
      { name: 'password', label: 'Password', type: 'password' },
      { name: 'tags', label: 'Tags', optional: true, help: tagsHelp },
    ],
    button: 'Add user',
    run: async ({ name = '', password, tags }) => {
      await checkAbsent(apiPath('users', name), `User ${name}`);
      await put(apiPath('users', name), { password, tags });
      await users.again();
      return `User ${name} added. Next, give the user permissions in a virtual host.`;
    },
  });
}

function change({ name, tags }: User, users: Looked<User>): void {
  ask({
    title: `Edit user ${name}`,
    fields: [
      {
        name: 'password',
        label: 'New password',
        type: 'password',
        help: 'Changing the password signs the user out of all web UI sessions.',
      },
      { name: 'tags', label: 'Tags', value: tags.join(', '), optional: true, help: tagsHelp },
    ],
    button: 'Save changes',
    run: async (values) => {
      await put(apiPath('users', name), { password: values.password, tags: values.tags });
      await users.again();
      return `User ${name} updated.`;
    },
  });
}

function removeUser({ name }: User, users: Looked<User>): void {
  ask({
    title: `Delete user ${name}?`,
    text: 'All connections of this user will be closed, and clients will no longer be able to log in with this username.',
    name,
    button: 'Delete user',
    isDanger: true,
    run: async () => {
      await remove(apiPath('users', name));
      await users.again();
      return `User ${name} deleted.`;
    },
  });
}

/** `known`: null for new permissions. */
function permit(
  known: Permission | null,
  users: Looked<User>,
  vhosts: readonly string[],
  permissions: Looked<Permission>,
): void {
  const whom = [
    { name: 'user', label: 'User', type: 'choice', choices: (users.rows ?? []).map(({ name }) => name) },
    { name: 'vhost', label: 'Virtual host', type: 'choice', choices: vhosts },
  ] as const;
  ask({
    title: known === null ? 'Add permissions in a virtual host' : `Permissions of ${known.user} in ${known.vhost}`,
    text: 'Each permission is a regular expression that is matched against queue and exchange names. The pattern .* allows all names. An empty field allows none.',
    fields: [
      ...(known === null ? whom : []),
      { name: 'configure', label: 'Configure (declare and delete)', value: known?.configure ?? '.*', optional: true },
      { name: 'write', label: 'Write (publish)', value: known?.write ?? '.*', optional: true },
      { name: 'read', label: 'Read (consume)', value: known?.read ?? '.*', optional: true },
    ],
    button: 'Set permissions',
    run: async ({ user = known?.user ?? '', vhost = known?.vhost ?? '', configure, write, read }) => {
      const path = apiPath('permissions', vhost, user);
      if (known === null) await checkAbsent(path, `A permission entry for user ${user} in virtual host ${vhost}`);
      await put(path, { configure, write, read });
      await permissions.again();
      return `Permissions set for user ${user} in virtual host ${vhost}.`;
    },
  });
}

function forbid({ user, vhost }: Permission, permissions: Looked<Permission>): void {
  ask({
    title: `Remove the permissions of ${user} in ${vhost}?`,
    text: 'This user will no longer be able to connect to this virtual host.',
    button: 'Remove permissions',
    isDanger: true,
    run: async () => {
      await remove(apiPath('permissions', vhost, user));
      await permissions.again();
      return `Permissions removed for user ${user} in virtual host ${vhost}.`;
    },
  });
}
