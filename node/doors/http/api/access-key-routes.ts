// Routes for the access keys of users, for clients of Amazon SQS. The answer that creates a key is the only one with its secret.

import { type KeySealer, keyCommand } from '../../../access/access-keys.ts';
import { BrokerError } from '../../../base/errors.ts';
import { AccessKey, CreatedAccessKey } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { created, done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';

export function accessKeyRoutes(context: Context, sealer: KeySealer): Route[] {
  const { metadata } = context.admin;
  const userOf = (name: string) => {
    const user = metadata.access.user(name);
    if (user === undefined) throw new BrokerError('not-found', `no user '${name}'`);
    return user;
  };
  return [
    route(
      'GET',
      'users/:user/access-keys',
      { about: "Lists the IDs of a user's access keys.", answers: { 200: arrayOf(AccessKey) } },
      (_, { user }) => ok(userOf(user).accessKeys.map(({ id }) => ({ id }))),
    ),
    route(
      'POST',
      'users/:user/access-keys',
      {
        about:
          'Creates an access key for Amazon SQS clients. The response contains the `secret`, which is never shown again.',
        answers: { 201: CreatedAccessKey },
      },
      async (request, { user }) => {
        const record = userOf(user);
        const { key, secret } = sealer.create();
        await context.admin.change(request, keyCommand(record, { kind: 'add', ...key }, metadata.machineVersion));
        return { ...created, body: { id: key.id, secret } };
      },
    ),
    route(
      'DELETE',
      'users/:user/access-keys/:id',
      { about: 'Deletes an access key. Requests signed with the key are then rejected.', answers: whenDone },
      async (request, { user, id }) => {
        const record = userOf(user);
        if (!record.accessKeys.some((key) => key.id === id))
          throw new BrokerError('not-found', `user '${user}' has no access key '${id}'`);
        await context.admin.change(request, keyCommand(record, { kind: 'remove', id }, metadata.machineVersion));
        return done;
      },
    ),
  ];
}
