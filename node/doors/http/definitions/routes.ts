// Routes that export and import definitions.

import type { Author } from '../../../access/changes.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { exportDefinitions } from './definitions.ts';
import { importDefinitions } from './import.ts';

export function definitionRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { product, version } = options;
  const versions = { rabbitmq_version: version, product_name: product, product_version: version };
  const exported = async (request: Author, vhost: string | null) => {
    context.admin.changes.note(request, {
      event: 'exportDefinitions',
      ...(vhost === null ? {} : { vhost }),
      result: 'ok',
    });
    return ok({ ...versions, ...(await exportDefinitions(admin, vhost, options, turns)) });
  };
  return [
    route(
      'GET',
      'definitions',
      'everything but messages, for a later import: virtual hosts, users with the hashes of their passwords, policies, queues and so on',
      (request) => exported(request, null),
    ),
    route(
      'GET',
      'definitions/:vhost',
      'policies, queues, exchanges and bindings of one virtual host',
      async (request, { vhost }) => exported(request, context.admin.vhost(vhost)),
    ),
    route(
      'POST',
      'definitions',
      'imports definitions, as JSON or as the file of a form; `?skip=unsupported` leaves out what cannot be taken',
      async (request) => ok(await importDefinitions(context, request, await request.document(), null)),
    ),
    route('POST', 'definitions/:vhost', 'imports definitions into one virtual host', async (request, { vhost }) =>
      ok(await importDefinitions(context, request, await request.document(), context.admin.vhost(vhost))),
    ),
  ];
}
