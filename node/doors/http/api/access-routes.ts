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
import { LimitsOfUser, Permission, TopicPermission, User } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import * as f from '../../http-kit/fields.ts';
import { type ListQuery, list, listing } from '../../http-kit/lists.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { badRequest, type Description, type PatternLimits, patternText, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { limitBody, limitNamed, listed, readLimit } from './limits.ts';

/** Includes the hash of the password, so only administrators may see it. */
export function describeUser({ name, password, tags, limits }: UserRecord): User {
  return {
    name,
    password_hash: password === null ? '' : exportHash(password),
    hashing_algorithm: password === null ? defaultRabbitAlgorithm : password.algorithm,
    tags,
    limits,
  };
}

export const userBody = f.object({
  password: f.optional(
    f.about(f.text, 'The password. If neither a password nor a hash is given, the user is left without a password.'),
  ),
  password_hash: f.nullish(f.about(f.text, 'A password hash, as an alternative to `password`.')),
  hashing_algorithm: f.unchecked({ type: 'string', description: 'The algorithm that produced `password_hash`.' }),
  scram: f.optional(f.about(f.boolean, 'If true, Kafka clients can log in as this user with SCRAM.'), false),
  tags: f.textList,
});
export const permissionBody = f.object({ configure: f.pattern, write: f.pattern, read: f.pattern });
export const topicPermissionBody = f.object({ exchange: f.shortText, write: f.pattern, read: f.pattern });

/**
 * Reads the fields of a `setUser` command from a request's body, or from a user in definitions. An empty hash or password becomes null, so that no login
 * with a password succeeds.
 */
export async function readUser(
  given: f.Output<typeof userBody>,
  what: string,
  rules: PasswordRules,
): Promise<{ readonly password: Password | null; readonly tags: readonly string[] }> {
  const { password, password_hash: hash, hashing_algorithm: algorithm, scram, tags } = given;
  if (scram && password === undefined)
    throw badRequest(`${what}.scram requires a password, because the SCRAM keys are derived from it`);
  if (password !== undefined && typeof hash === 'string')
    throw badRequest(`${what} has both password and password_hash: specify only one of them`);
  // With an empty password, logins with a password fail, as in RabbitMQ. Such a user logs in by certificate.
  if (password === '') return { password: null, tags };
  if (password !== undefined) {
    const refused = passwordProblem(password, rules);
    if (refused !== null) throw badRequest(`${what}.password ${refused}`);
    return { password: await hashPassword(password, scram), tags };
  }
  if (hash === undefined || hash === null || hash === '') return { password: null, tags };
  const name = f.check(f.text, algorithm ?? algorithmOf(hash), `${what}.hashing_algorithm`);
  const stored = importHash(hash, name);
  const problem = hashProblem(stored, name);
  if (problem !== null) throw badRequest(`${what}: ${problem}`);
  return { password: { hash: stored, algorithm: name, scram: null }, tags };
}

/** Returns a permission if the patterns in it can be used. `within`: put before names in errors. */
export function withValidPatterns<Given extends { configure?: string; write: string; read: string }>(
  given: Given,
  within: string,
  limits: PatternLimits,
): Given {
  for (const name of ['configure', 'write', 'read'] as const)
    if (given[name] !== undefined) patternText(given[name], `${within}${name}`, limits);
  return given;
}

export function accessRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const access = () => admin.metadata.access;
  const users = (records: Iterable<UserRecord>, query: ListQuery) =>
    list<UserRecord, User>(records, { nameOf: ({ name }) => name, describe: describeUser }, query, options, turns).then(
      ok,
    );
  const permissions = <Row extends Description>(records: Iterable<Row>, query: ListQuery) =>
    list<Row, Row>(records, { nameOf: () => null, describe: (record) => record }, query, options, turns).then(ok);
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
      throw new BrokerError('not-found', `user '${names.user}' has no topic permissions on exchange '${exchange}'`);
    return found;
  };
  const limited = (records: Iterable<UserRecord>): LimitsOfUser[] =>
    [...records]
      .filter(({ limits }) => Object.keys(limits).length > 0)
      .map(({ name, limits }) => ({ user: name, value: limits }));
  return [
    route('GET', 'users', listing('Lists all users.', User), ({ query }) => users(access().users(), query)),
    route(
      'GET',
      'users/without-permissions',
      listing('Lists the users that have no permissions in any virtual host.', User),
      async ({ query }) => {
        const all = await collect(access().permissions(), () => true, turns);
        const permitted = new Set(all.map(({ user: name }) => name));
        return users(await collect(access().users(), ({ name }) => !permitted.has(name), turns), query);
      },
    ),
    route(
      'POST',
      'users/bulk-delete',
      { about: 'Deletes several users.', body: f.object({ users: f.textList }), answers: whenDone },
      async (request) => {
        const names = (await request.body()).users;
        for (const { uid, name } of names.map(user))
          await context.admin.change(request, { kind: 'deleteUser', uid }, name);
        return done;
      },
    ),
    route('GET', 'users/:user', { about: 'Returns a user.', answers: { 200: User } }, (_, names) =>
      ok(describeUser(user(names.user))),
    ),
    route(
      'PUT',
      'users/:user',
      { about: 'Creates or updates a user.', body: userBody, bodyName: 'user', answers: whenSet },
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
    route(
      'DELETE',
      'users/:user',
      { about: "Deletes a user and closes the user's connections.", answers: whenDone },
      async (request, names) => {
        const { uid, name } = user(names.user);
        await context.admin.change(request, { kind: 'deleteUser', uid }, name);
        return done;
      },
    ),
    route(
      'GET',
      'users/:user/permissions',
      { about: "Lists a user's permissions.", answers: { 200: arrayOf(Permission) } },
      (_, names) => ok([...access().permissions({ user: user(names.user).name })]),
    ),
    route(
      'GET',
      'users/:user/topic-permissions',
      { about: "Lists a user's topic permissions.", answers: { 200: arrayOf(TopicPermission) } },
      (_, names) => ok([...access().topicPermissions({ user: user(names.user).name })]),
    ),
    route('GET', 'permissions', listing('Lists the permissions of all users.', Permission), ({ query }) =>
      permissions<Permission>(access().permissions(), query),
    ),
    route(
      'GET',
      'permissions/:vhost/:user',
      { about: "Returns a user's permissions in a virtual host.", answers: { 200: Permission } },
      (_, names) => ok(permission(names.vhost, names.user)),
    ),
    route(
      'PUT',
      'permissions/:vhost/:user',
      {
        about: "Sets a user's permissions in a virtual host.",
        body: permissionBody,
        bodyName: 'permission',
        answers: whenSet,
      },
      async (request, names) => {
        const { name } = user(names.user);
        const vhost = context.admin.vhost(names.vhost);
        const isNew = access().permission(name, vhost) === undefined;
        const patterns = withValidPatterns(await request.body(), 'permission.', options);
        await context.admin.change(request, { kind: 'setPermission', user: name, vhost, ...patterns });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'permissions/:vhost/:user',
      { about: "Revokes a user's permissions in a virtual host.", answers: whenDone },
      async (request, names) => {
        const { user: name, vhost } = permission(names.vhost, names.user);
        await context.admin.change(request, { kind: 'clearPermission', user: name, vhost });
        return done;
      },
    ),
    route(
      'GET',
      'topic-permissions',
      listing('Lists the topic permissions of all users.', TopicPermission),
      ({ query }) => permissions<TopicPermission>(access().topicPermissions(), query),
    ),
    route(
      'GET',
      'topic-permissions/:vhost/:user',
      { about: "Lists a user's topic permissions in a virtual host.", answers: { 200: arrayOf(TopicPermission) } },
      (_, names) => {
        const found = access().topicPermissionsOf(user(names.user).name, context.admin.vhost(names.vhost));
        // Terraform's provider fails on an empty list, so answer with an error instead.
        if (found.length === 0)
          throw new BrokerError('not-found', `user '${names.user}' has no topic permissions in vhost '${names.vhost}'`);
        return ok(found);
      },
    ),
    route(
      'PUT',
      'topic-permissions/:vhost/:user',
      {
        about:
          "Sets a user's topic permissions, which restrict the routing keys that the user can use on a topic exchange.",
        body: topicPermissionBody,
        answers: whenSet,
      },
      async (request, names) => {
        const { name } = user(names.user);
        const vhost = context.admin.vhost(names.vhost);
        const given = withValidPatterns(await request.body(), '', options);
        const command: AccessCommand = { kind: 'setTopicPermission', user: name, vhost, ...given };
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
      {
        about: "Removes a user's topic permissions in a virtual host.",
        query: { exchange: f.optional(f.about(f.text, 'Removes only the topic permissions on this exchange.')) },
        answers: whenDone,
      },
      async (request, names) => {
        const [{ name }, vhost] = [user(names.user), context.admin.vhost(names.vhost)];
        const exchange = request.query.exchange ?? null;
        await context.admin.change(request, { kind: 'clearTopicPermission', user: name, vhost, exchange });
        return done;
      },
    ),
    route(
      'GET',
      'topic-permissions/:vhost/:user/:exchange',
      { about: "Returns a user's topic permissions on one exchange.", answers: { 200: TopicPermission } },
      (_, names) => ok(topicPermission(names)),
    ),
    route(
      'DELETE',
      'topic-permissions/:vhost/:user/:exchange',
      { about: "Removes a user's topic permissions on one exchange.", answers: whenDone },
      async (request, names) => {
        const { user: name, vhost, exchange } = topicPermission(names);
        await context.admin.change(request, { kind: 'clearTopicPermission', user: name, vhost, exchange });
        return done;
      },
    ),
    route(
      'GET',
      'user-limits',
      { about: 'Lists the limits of all users.', answers: { 200: arrayOf(LimitsOfUser) } },
      () => ok(limited(access().users())),
    ),
    route(
      'GET',
      'user-limits/:user',
      { about: "Returns a user's limits.", answers: { 200: arrayOf(LimitsOfUser) } },
      (_, names) => ok(limited([user(names.user)])),
    ),
    route(
      'PUT',
      'user-limits/:user/:limit',
      { about: 'Sets a limit for a user.', names: { limit: listed(userLimits) }, body: limitBody, answers: whenDone },
      async (request, names) => {
        const { value } = await request.body();
        const limit = readLimit(admin.metadata, userLimits, names.limit, value, 'value');
        if (access().user(names.user) === undefined)
          throw new BrokerError(
            'not-found',
            `no user '${names.user}'. To set a limit for a user who logs in with a token, first create a user with that name and no password`,
          );
        await context.admin.change(request, { kind: 'setUserLimit', user: names.user, ...limit });
        return done;
      },
    ),
    route(
      'DELETE',
      'user-limits/:user/:limit',
      { about: 'Removes a limit from a user.', answers: whenDone },
      async (request, names) => {
        const limit = limitNamed(userLimits, names.limit);
        await context.admin.change(request, {
          kind: 'setUserLimit',
          user: user(names.user).name,
          name: limit,
          value: null,
        });
        return done;
      },
    ),
  ];
}
