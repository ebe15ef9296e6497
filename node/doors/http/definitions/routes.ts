// Routes that export and import definitions.

import { Definitions, ImportCheck, Imported } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { secretsQuery } from '../api/policy-routes.ts';
import { exportDefinitions } from './definitions.ts';
import { importDefinitions } from './import.ts';
import { ImportPlan } from './import-plan.ts';

const exportQuery = {
  ...secretsQuery,
  whole: f.about(
    f.queryFlag,
    'If true, the export includes non-durable exchanges, and each MQTT session queue has its current session expiry in `x-expires` instead of the declared value.',
  ),
};

const importing = (about: string) => ({
  about,
  query: {
    skip: f.optional(
      f.about(
        f.oneOf('unsupported'),
        'With `unsupported`, items that Warren does not support are skipped and the rest are imported.',
      ),
    ),
  },
  content: { 'application/json': Definitions },
  answers: { 200: Imported },
});

/** A check has its own path, because a node that does not know a query parameter would ignore it, and import. */
const checking = (about: string) => ({
  about,
  content: { 'application/json': Definitions },
  answers: { 200: ImportCheck },
});

export function definitionRoutes(context: Context): Route[] {
  const { product, version } = context.options;
  const versions = { rabbitmq_version: version, product_name: product, product_version: version };
  const exported = async (request: ApiRequest<f.Values<typeof exportQuery>>, vhost: string | null) => {
    const { secrets } = request.query;
    context.admin.changes.note(request, {
      event: 'exportDefinitions',
      ...(vhost === null ? {} : { vhost }),
      result: 'ok',
      ...(secrets && { details: { secrets } }),
    });
    return ok({ ...versions, ...(await exportDefinitions(context, vhost, request.query)) });
  };
  const check = async (request: ApiRequest, vhost: string | null) => {
    const sources = [{ prefix: '', document: await request.document() }];
    return ok((await ImportPlan.read(context, sources, vhost, request.principal)).report);
  };
  return [
    route(
      'POST',
      'import-checks',
      checking('Reports what importing these definitions would do, without changing anything.'),
      (request) => check(request, null),
    ),
    route(
      'POST',
      'import-checks/:vhost',
      checking('Reports what importing these definitions into one virtual host would do, without changing anything.'),
      async (request, { vhost }) => check(request, context.admin.vhost(vhost)),
    ),
    route(
      'GET',
      'definitions',
      {
        about:
          "Exports the cluster's definitions: virtual hosts, users with their password hashes, policies, queues and so on. Messages and access keys are not included.",
        query: exportQuery,
        answers: { 200: Definitions },
      },
      (request) => exported(request, null),
    ),
    route(
      'GET',
      'definitions/:vhost',
      {
        about: 'Exports the policies, queues, exchanges and bindings of one virtual host.',
        query: exportQuery,
        answers: { 200: Definitions },
      },
      async (request, { vhost }) => exported(request, context.admin.vhost(vhost)),
    ),
    route(
      'POST',
      'definitions',
      importing('Imports definitions, sent as a JSON body or as a file upload.'),
      async (request) => ok(await importDefinitions(context, request, await request.document(), null)),
    ),
    route(
      'POST',
      'definitions/:vhost',
      importing('Imports definitions into one virtual host.'),
      async (request, { vhost }) =>
        ok(await importDefinitions(context, request, await request.document(), context.admin.vhost(vhost))),
    ),
  ];
}
