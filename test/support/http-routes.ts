// The routes of the HTTP port without a node behind them, for tests and pages that read their descriptions.

import type { Context } from '../../node/doors/http/api/context.ts';
import { openApiOf } from '../../node/doors/http/api/openapi.ts';
import { plainRoutes } from '../../node/doors/http/plain-routes.ts';
import { apiRoutes, type RouteParts } from '../../node/doors/http/routes.ts';
import type { DescribedRoute, Route } from '../../node/doors/http-kit/routes.ts';

// Routes use the cluster only when they are called.
const none = { admin: { metadata: {} }, options: {}, turns: {} } as unknown as Context;

/** The routes below /api/. */
export const routesOfApi: readonly Route[] = apiRoutes(none, { publishLimits: {} } as RouteParts);
export const allRoutes: readonly DescribedRoute[] = [...plainRoutes, ...routesOfApi];

/** What `/api/openapi` answers. */
// biome-ignore lint/suspicious/noExplicitAny: tests look anywhere in it.
export const openApi: any = JSON.parse(JSON.stringify(openApiOf(allRoutes, '0')));

export const operationOf = ({ method, path }: Pick<DescribedRoute, 'method' | 'path'>) =>
  openApi.paths[path.replace(/:(\w+)/g, '{$1}')][method.toLowerCase()];

interface Field {
  readonly name: string;
  readonly about: string | undefined;
  /** The default. */
  readonly usual: unknown;
}

/** The parameters of a route's query, and the fields of its body that are not deprecated. */
export function fieldsOf(route: DescribedRoute): { readonly inQuery: Field[]; readonly inBody: Field[] } {
  const { parameters, requestBody } = operationOf(route);
  const { properties = {} } = requestBody?.content['application/json']?.schema ?? {};
  const bodyFields = Object.keys(properties).map((name) => ({ name, ...properties[name] }));
  type Shown = { name: string; description?: string; default?: unknown; anyOf?: Shown[]; schema?: Shown };
  const fieldOf = (shown: Shown): Field => ({
    name: shown.name,
    about: shown.description ?? shown.anyOf?.[0]?.description,
    usual: (shown.schema ?? shown).default,
  });
  return {
    inQuery: parameters.filter((one: { in: string }) => one.in === 'query').map(fieldOf),
    inBody: bodyFields.filter(({ deprecated }) => !deprecated).map(fieldOf),
  };
}
