// `warren users` and `warren permissions`.

import { nearest } from '../../base/nearest.ts';
import type { Permission, User } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { askSecret, readSecretFile } from '../secret.ts';

const roles = ['management', 'policymaker', 'monitoring', 'administrator', 'impersonator'];

/** Reads tags, also as a list with commas. Others than roles are allowed, as in RabbitMQ, but one that is nearly a role is a mistake. */
function readTags(words: readonly string[]): string[] {
  const tags = words.flatMap((word) => word.split(',')).map((word) => word.trim());
  for (const tag of tags) {
    const near = nearest(tag.toLowerCase(), roles);
    if (near !== null && !roles.includes(tag)) throw usageError(`unknown tag '${tag}': did you mean '${near}'?`);
  }
  return tags.filter((tag) => tag !== '');
}

/** Prints a note about tags that give no rights. */
function noteTags(tags: readonly string[], printer: Call['printer']): void {
  const others = tags.filter((tag) => !roles.includes(tag));
  if (others.length > 0)
    printer.note(
      `these tags grant no permissions: ${others.join(', ')}. The tags that grant permissions are ${roles.join(', ')}`,
    );
}

async function newPassword(user: string, given: Call['given']): Promise<string> {
  const file = given.text('new-password-file');
  if (file !== undefined) return readSecretFile('new-password-file', file);
  const otherwise = `user '${user}' needs a password: use --new-password-file FILE`;
  const password = await askSecret(`New password for ${user}`, otherwise);
  if (password !== (await askSecret('Repeat the password', otherwise)))
    throw new CommandError('the passwords do not match. Nothing was changed');
  return password;
}

/** Returns undefined if there is no such user. */
async function findUser(api: Api, name: string): Promise<User | undefined> {
  const { status, value } = await api.answer(pathOf('users', name));
  if (status === 404) return undefined;
  // `read` throws any other refusal, with the node's message.
  return status === 200 ? (value as User) : api.read<User>(pathOf('users', name));
}

async function knownUser(api: Api, name: string): Promise<User> {
  const user = await findUser(api, name);
  if (user === undefined) throw new CommandError(`user '${name}' does not exist. Run "warren users" to list the users`);
  return user;
}

export const users: Programs = {
  list: async ({ api, isJson, printer }) => {
    const rows = await (await api()).read<User[]>('/api/users');
    if (isJson) printer.json(rows.map(({ name, tags }) => ({ name, tags })));
    else
      printer.table(
        [
          { title: 'user', of: ({ name }) => name },
          { title: 'tags', of: ({ tags }) => [tags].flat().join(', ') },
        ],
        rows,
        'no users',
      );
    return 0;
  },

  add: async ({ api, words: [name = '', ...words], given, isJson, printer }) => {
    const tags = readTags(words);
    const node = await api();
    if ((await findUser(node, name)) !== undefined)
      throw new CommandError(
        `user '${name}' already exists. Use "warren users password" or "warren users tags" to change the user`,
      );
    const password = await newPassword(name, given);
    await node.ask(pathOf('users', name), { method: 'PUT', body: { password, tags, scram: given.has('scram') } });
    noteTags(tags, printer);
    if (isJson) printer.json({ user: name, tags, created: true });
    else printer.line(`user '${name}' created. Use "warren permissions set" to grant permissions`);
    return 0;
  },

  password: async ({ api, words: [name = ''], given, isJson, printer }) => {
    const node = await api();
    const { tags } = await knownUser(node, name);
    const password = await newPassword(name, given);
    await node.ask(pathOf('users', name), { method: 'PUT', body: { password, tags, scram: given.has('scram') } });
    if (isJson) printer.json({ user: name, changed: true });
    else printer.line(`password changed for user '${name}'`);
    return 0;
  },

  tags: async ({ api, words: [name = '', ...words], isJson, printer }) => {
    const tags = readTags(words);
    const node = await api();
    await knownUser(node, name);
    // An import is the only request that changes a user without the password.
    await node.ask('/api/definitions', { method: 'POST', body: { users: [{ name, tags }] } });
    noteTags(tags, printer);
    if (isJson) printer.json({ user: name, tags });
    else printer.line(`user '${name}' has ${tags.length === 0 ? 'no tags' : `the tags ${tags.join(', ')}`}`);
    return 0;
  },

  delete: async ({ api, words: [name = ''], isJson, printer }) => {
    await (await api()).ask(pathOf('users', name), { method: 'DELETE' });
    if (isJson) printer.json({ user: name, deleted: true });
    else printer.line(`user '${name}' deleted`);
    return 0;
  },
};

export const permissions: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/permissions' : `${pathOf('vhosts', vhost)}/permissions`;
    const rows = await (await api()).read<Permission[]>(path);
    if (isJson) printer.json(rows);
    else
      printer.table(
        [
          { title: 'vhost', of: (row) => row.vhost },
          { title: 'user', of: (row) => row.user },
          { title: 'configure', of: (row) => row.configure },
          { title: 'write', of: (row) => row.write },
          { title: 'read', of: (row) => row.read },
        ],
        rows,
        'no permissions',
      );
    return 0;
  },

  set: async ({ api, words: [name = '', configure, write, read], vhost, isJson, printer }) => {
    await (await api()).ask(pathOf('permissions', vhost, name), { method: 'PUT', body: { configure, write, read } });
    if (isJson) printer.json({ user: name, vhost, configure, write, read });
    else printer.line(`permissions set for user '${name}' in virtual host '${vhost}'`);
    return 0;
  },

  clear: async ({ api, words: [name = ''], vhost, isJson, printer }) => {
    await (await api()).ask(pathOf('permissions', vhost, name), { method: 'DELETE' });
    if (isJson) printer.json({ user: name, vhost, deleted: true });
    else printer.line(`permissions removed for user '${name}' in virtual host '${vhost}'`);
    return 0;
  },
};
