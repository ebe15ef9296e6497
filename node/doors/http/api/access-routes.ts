// Routes for users, their permissions and limits.

import {
  type AccessCommand,
  type Password,
  type PermissionRecord,
  type UserRecord,
  userLimits,
} from '../../../../cluster/index.ts';
import { type PasswordRules, passwordProblem } from '../../../access/password-rules.ts';
import {
  algorithmOf,
  defaultRabbitAlgorithm,
  exportHash,
  hashPassword,
  hashProblem,
  importHash,
} from '../../../access/passwords.ts';
import { BrokerError } from '../../../base/errors.ts';
import { collect } from '../../../base/turns.ts';
import { list } from '../../http-kit/lists.ts';
import { created, done, ok, type Route, route } from '../../http-kit/routes.ts';
import {
  badRequest,
  type Description,
  type PatternLimits,
  patternText,
  shortText,
  textList,
} from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { limitNamed, listed, readLimit } from './limits.ts';

/** Includes the hash of the password, so only administrators may see it. */
export function describeUser({ name, password, tags, limits }: UserRecord): Description {
  return {
    name,
    password_hash: password === null ? '' : exportHash(password),
    hashing_algorithm: password === null ? defaultRabbitAlgorithm : password.algorithm,
    tags,
    limits,
  };
}

const plain = (record: object): Description => ({ ...record }) as Description;

/**
 * Reads the fields of a `setUser` command from a request's body, or from a user in definitions. An empty hash or password becomes null, so that no login
 * with a password succeeds.
 */
export async function readUser(
  given: { readonly [name: string]: unknown },
  what: string,
  rules: PasswordRules,
): Promise<{ readonly password: Password | null; readonly tags: readonly string[] }> {
  const { password, password_hash: hash, hashing_algorithm: algorithm, scram = false, tags } = given;
  if (typeof scram !== 'boolean') throw badRequest(`${what}.scram must be true or false`);
  if (scram && password === undefined) throw badRequest(`${what}.scram needs the password: its keys are made from it`);
  if (tags === undefined) throw badRequest(`${what}: tags are missing; "" for none`);
  const read = textList(tags, `${what}.tags`);
  if (password !== undefined && hash !== undefined)
    throw badRequest(`${what} has both password and password_hash: one of them is needed`);
  // With an empty password, logins with a password fail, as in RabbitMQ. Such a user logs in by certificate.
  if (password === '') return { password: null, tags: read };
  if (password !== undefined) {
    if (typeof password !== 'string') throw badRequest(`${what}.password must be text`);
    const refused = passwordProblem(password, rules);
    if (refused !== null) throw badRequest(`${what}.password ${refused}`);
    return { password: await hashPassword(password, scram), tags: read };
  }
  if (hash === undefined || hash === null || hash === '') return { password: null, tags: read };
  const name = algorithm ?? (typeof hash === 'string' ? algorithmOf(hash) : defaultRabbitAlgorithm);
  if (typeof hash !== 'string' || typeof name !== 'string') throw badRequest(`${what}.password_hash must be text`);
  const stored = importHash(hash, name);
  const problem = hashProblem(stored, name);
  if (problem !== null) throw badRequest(`${what}: ${problem}`);
  return { password: { hash: stored, algorithm: name, scram: null }, tags: read };
}

export function readPermission(given: { readonly [name: string]: unknown }, what: string, limits: PatternLimits) {
  return {
    configure: patternText(given.configure, `${what}.configure`, limits),
    write: patternText(given.write, `${what}.write`, limits),
    read: patternText(given.read, `${what}.read`, limits),
  };
}

export function accessRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const access = () => admin.metadata.access;
  const rows = <T extends object>(
    records: Iterable<T>,
    query: URLSearchParams,
    describe: (record: T) => Description = plain,
  ) => {
    const nameOf = (record: T) => ('name' in record ? `${record.name}` : null);
    return list(records, { nameOf, describe }, query, options, turns).then(ok);
  };
  const user = (name: string): UserRecord => {
    const found = access().user(name);
    if (found === undefined) throw new BrokerError('not-found', `no user '${name}'`);
    return found;
  };
  const permission = (vhost: string, name: string): PermissionRecord => {
    const found = access().permission(name, context.admin.vhost(vhost));
    if (found === undefined)
      throw new BrokerError('not-found', `user '${name}' has no permissions in vhost '${vhost}'`);
    return found;
  };
  const topicPermission = (names: { readonly vhost: string; readonly user: string; readonly exchange: string }) => {
    const exchange = context.exchangeName(names.exchange);
    const known = access().topicPermissionsOf(user(names.user).name, context.admin.vhost(names.vhost));
    const found = known.find((one) => one.exchange === exchange);
    if (found === undefined)
      throw new BrokerError('not-found', `user '${names.user}' has no topic permissions at exchange '${exchange}'`);
    return found;
  };
  const limited = (records: Iterable<UserRecord>): Description[] =>
    [...records]
      .filter(({ limits }) => Object.keys(limits).length > 0)
      .map(({ name, limits }) => ({ user: name, value: limits }));
  return [
    route('GET', 'users', 'all users', ({ query }) => rows(access().users(), query, describeUser)),
    route('GET', 'users/without-permissions', 'users without permissions in any virtual host', async ({ query }) => {
      const permissions = await collect(access().permissions(), () => true, turns);
      const permitted = new Set(permissions.map(({ user: name }) => name));
      return rows(await collect(access().users(), ({ name }) => !permitted.has(name), turns), query, describeUser);
    }),
    route('POST', 'users/bulk-delete', 'deletes several users: `users`, a list of names', async (request) => {
      const names = textList((await request.body()).users, 'users');
      for (const { uid, name } of names.map(user))
        await context.admin.change(request, { kind: 'deleteUser', uid }, name);
      return done;
    }),
    route('GET', 'users/:user', 'one user', (_, names) => ok(describeUser(user(names.user)))),
    route(
      'PUT',
      'users/:user',
      'makes or changes a user: `password` or `password_hash` and `hashing_algorithm`, `tags`; `scram`: Kafka clients may log in by SCRAM',
      async (request, names) => {
        const name = shortText(names.user, 'user');
        const isNew = access().user(name) === undefined;
        await context.admin.change(request, {
          kind: 'setUser',
          name,
          ...(await readUser(await request.body(), 'user', context.options.passwords)),
        });
        return isNew ? created : done;
      },
    ),
    route('DELETE', 'users/:user', 'deletes a user; connections of this user end', async (request, names) => {
      const { uid, name } = user(names.user);
      await context.admin.change(request, { kind: 'deleteUser', uid }, name);
      return done;
    }),
    route('GET', 'users/:user/permissions', 'permissions of a user', (_, names) =>
      ok([...access().permissions({ user: user(names.user).name })]),
    ),
    route('GET', 'users/:user/topic-permissions', 'topic permissions of a user', (_, names) =>
      ok([...access().topicPermissions({ user: user(names.user).name })]),
    ),
    route('GET', 'permissions', 'all permissions', ({ query }) => rows(access().permissions(), query)),
    route('GET', 'permissions/:vhost/:user', 'permissions of a user in a virtual host', (_, names) =>
      ok(permission(names.vhost, names.user)),
    ),
    route(
      'PUT',
      'permissions/:vhost/:user',
      'sets the permissions of a user in a virtual host: `configure`, `write`, `read`',
      async (request, names) => {
        const { name } = user(names.user);
        const vhost = context.admin.vhost(names.vhost);
        const isNew = access().permission(name, vhost) === undefined;
        const patterns = readPermission(await request.body(), 'permission', options);
        await context.admin.change(request, { kind: 'setPermission', user: name, vhost, ...patterns });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'permissions/:vhost/:user',
      'takes the permissions of a user in a virtual host away',
      async (request, names) => {
        const { user: name, vhost } = permission(names.vhost, names.user);
        await context.admin.change(request, { kind: 'clearPermission', user: name, vhost });
        return done;
      },
    ),
    route('GET', 'topic-permissions', 'all topic permissions', ({ query }) => rows(access().topicPermissions(), query)),
    route('GET', 'topic-permissions/:vhost/:user', 'topic permissions of a user in a virtual host', (_, names) => {
      const found = access().topicPermissionsOf(user(names.user).name, context.admin.vhost(names.vhost));
      // Terraform's provider fails on an empty list, so answer with an error instead.
      if (found.length === 0)
        throw new BrokerError('not-found', `user '${names.user}' has no topic permissions in vhost '${names.vhost}'`);
      return ok(found);
    }),
    route(
      'PUT',
      'topic-permissions/:vhost/:user',
      'limits the routing keys of a user at a topic exchange: `exchange`, `write`, `read`',
      async (request, names) => {
        const { name } = user(names.user);
        const vhost = context.admin.vhost(names.vhost);
        const { exchange, write, read } = await request.body();
        const command: AccessCommand = {
          kind: 'setTopicPermission',
          user: name,
          vhost,
          exchange: shortText(exchange, 'exchange'),
          write: patternText(write, 'write', options),
          read: patternText(read, 'read', options),
        };
        const isNew = !access()
          .topicPermissionsOf(name, vhost)
          .some((known) => known.exchange === command.exchange);
        await context.admin.change(request, command);
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'topic-permissions/:vhost/:user',
      'takes the topic permissions of a user in a virtual host away; `?exchange=NAME`: those at one exchange',
      async (request, names) => {
        const [{ name }, vhost] = [user(names.user), context.admin.vhost(names.vhost)];
        const exchange = request.query.get('exchange');
        await context.admin.change(request, { kind: 'clearTopicPermission', user: name, vhost, exchange });
        return done;
      },
    ),
    route(
      'GET',
      'topic-permissions/:vhost/:user/:exchange',
      'topic permissions of a user at one exchange',
      (_, names) => ok(topicPermission(names)),
    ),
    route(
      'DELETE',
      'topic-permissions/:vhost/:user/:exchange',
      'takes the topic permissions of a user at one exchange away',
      async (request, names) => {
        const { user: name, vhost, exchange } = topicPermission(names);
        await context.admin.change(request, { kind: 'clearTopicPermission', user: name, vhost, exchange });
        return done;
      },
    ),
    route('GET', 'user-limits', 'limits of all users', () => ok(limited(access().users()))),
    route('GET', 'user-limits/:user', 'limits of a user', (_, names) => ok(limited([user(names.user)]))),
    route(
      'PUT',
      'user-limits/:user/:limit',
      `sets a limit of a user, ${listed(userLimits)}: \`value\`, negative for none`,
      async (request, names) => {
        const { value } = await request.body();
        const limit = readLimit(admin.metadata, userLimits, names.limit, value, 'value');
        if (access().user(names.user) === undefined)
          throw new BrokerError(
            'not-found',
            `no user '${names.user}'. To limit the holder of a token, add a user of that name without a password`,
          );
        await context.admin.change(request, { kind: 'setUserLimit', user: names.user, ...limit });
        return done;
      },
    ),
    route('DELETE', 'user-limits/:user/:limit', 'takes a limit of a user away', async (request, names) => {
      const limit = limitNamed(userLimits, names.limit);
      await context.admin.change(request, {
        kind: 'setUserLimit',
        user: user(names.user).name,
        name: limit,
        value: null,
      });
      return done;
    }),
  ];
}
