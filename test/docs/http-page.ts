// Makes the manual's page about HTTP from the descriptions of the routes.

import { type Access, accessOf } from '../../node/access/operations.ts';
import { plainRoutes } from '../../node/doors/http/plain-routes.ts';
import { listQuery } from '../../node/doors/http-kit/lists.ts';
import type { DescribedRoute } from '../../node/doors/http-kit/routes.ts';
import { fieldsOf, routesOfApi } from '../support/http-routes.ts';

/** Which users may do something, in a word or two. */
export const whoText = ({ who }: Pick<Access, 'who'>): string =>
  who === 'anybody' ? 'no login needed' : who === 'user' ? 'any user' : `\`${who}\``;

function takes(route: DescribedRoute): string {
  const { names = {}, query = {}, headers = {} } = route.description;
  const { inQuery, inBody } = route.path === '/' ? { inQuery: [], inBody: [] } : fieldsOf(route);
  const isList = 'page' in query;
  const explained = (name: string, about?: string, usual?: unknown) =>
    `\`${name}\`${usual ? ` = ${usual}` : ''}${about === undefined ? '' : ` (${about.replace(/\.$/, '')})`}`;
  return [
    ...(isList ? ['[list](#lists-pages-and-columns)'] : []),
    ...Object.entries(names).map(([name, about]) => explained(`:${name}`, about)),
    ...inQuery
      .filter(({ name }) => !(name in listQuery))
      .map(({ name, about, usual }) => explained(`?${name}`, about, usual)),
    ...Object.keys(headers).map((name) => `header \`${name}\``),
    ...inBody.map(({ name, about, usual }) => explained(name, about, usual)),
  ].join(', ');
}

const table = (routes: readonly DescribedRoute[]): string =>
  [
    '| Method | Path | Purpose | Parameters | User tag |',
    '|---|---|---|---|---|',
    ...routes.map(
      (route) =>
        `| ${route.method} | \`${route.path}\` | ${route.description.about} | ${takes(route)} | ${whoText(route.access)} |`,
    ),
  ].join('\n');

export function httpPage(): string {
  const managed = routesOfApi.toSorted(({ path: a }, { path: b }) => (a < b ? -1 : a > b ? 1 : 0));
  const description = { about: 'Serves the web UI.', answers: {} };
  const ui = { method: 'GET', path: '/', description, access: accessOf('GET /', 'http') } as const;
  return `# HTTP API

Every node serves the HTTP API, by default on port 15672, and responds for the whole cluster. To publish and receive messages, start with [HTTP](../protocols/http.md).

## Health checks, metrics and nodes

${table([ui, ...plainRoutes])}

## Management API

Paths, fields and status codes match RabbitMQ's management API.
Every request needs a user name and password (basic authentication) or an [OAuth 2 token](../operations/oauth.md) (\`Authorization: Bearer TOKEN\`).
Percent-encode the names in a path: the virtual host \`/\` becomes \`%2F\`.

\`\`\`sh
curl -u guest:guest http://127.0.0.1:15672/api/queues/%2F/orders
curl -u guest:guest -X PUT -H 'content-type: application/json' -d '{"durable": true}' http://127.0.0.1:15672/api/queues/%2F/orders
\`\`\`

An error response has the form \`{"error": …, "reason": …}\`. If an object does not exist, these two fields contain RabbitMQ's standard text, and an extra field \`detail\` names the object.

### OpenAPI and generated clients

\`/api/openapi\` describes every route: the types, defaults and ranges of the request fields, and the response fields. The node validates requests against the same descriptions.

\`\`\`sh
curl -u guest:guest http://127.0.0.1:15672/api/openapi > warren.json
openapi-python-client generate --path warren.json     # or a generator for your language
\`\`\`

The OpenAPI document shows the standard form of each value.
A node also accepts the forms that RabbitMQ tools send: \`"true"\` for true, tags as one comma-separated string, and \`[]\` for an empty object.

### Lists, pages and columns

| Query parameter | Effect |
|---|---|
| \`sort\`, \`sort_reverse=true\` | Sorts a list by a field. |
| \`page\` | Returns an object with one page of the list in \`items\`. |
| \`page_size\` | With \`page\`: the number of items per page. The default is 100 and the maximum is 500. |
| \`name\`, \`use_regex=true\` | With \`page\`: filters the list by name. |
| \`columns=name,message_stats.publish\` | Returns only these fields. This also works for a single object. |

\`page\` and \`columns\` change the shape of the response, so generated clients can only fetch complete lists.

### Routes

In the Parameters column, \`:name\` is part of the path, \`?name\` is a query parameter, and a plain \`name\` is a field of the JSON body. A default follows an equals sign.

${table(managed)}

## Request limits

These limits keep one request from delaying other clients. A request that exceeds a limit gets status 400 or 413, and the error names the [setting](settings.md).

| Limit | Default | Setting |
|---|---|---|
| Size of the body | 16 MiB | \`http.body.bytes.max\` |
| Size of one object, array or string in the body (except a \`payload\` string), of one item in a definitions file, and of all field names together | 128 KiB | \`http.value.bytes.max\` |
| Number of JSON values in the body; an object or array counts as four | a quarter of \`http.body.bytes.max\` | \`http.body.values.max\` |
| Nesting depth of objects and arrays | 1,000 | \`http.body.depth.max\` |
| Number of values in a message's headers | 10,000 | \`http.headers.values.max\` |
| Length of a regular expression after expanding repetitions such as \`{100}\`; for \`/metrics/detailed\`, the total of all expressions | 10,000 | \`http.pattern.size.max\` |
| Total size of the arguments of all partitions of a stream | 16 MiB | \`http.body.bytes.max\` |
| Total size of the routing keys and properties in one \`restore\` request | 1 MiB | \`http.restore.properties.bytes.max\` |

An import validates all definitions before it changes anything, and needs about 1 kB of memory per item while it runs.

In names and routing keys, invalid UTF-8 and unpaired surrogates are stored as U+FFFD.
`;
}
