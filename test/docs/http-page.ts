// Makes the manual's page about HTTP from the descriptions of the routes.

import { type Access, accessOf } from '../../node/access/operations.ts';
import { plainRoutes } from '../../node/doors/http/plain-routes.ts';
import { listQuery } from '../../node/doors/http-kit/lists.ts';
import type { DescribedRoute } from '../../node/doors/http-kit/routes.ts';
import { fieldsOf, routesOfApi } from '../support/http-routes.ts';

/** Which users may do something, in a word or two. */
export const whoText = ({ who }: Pick<Access, 'who'>): string =>
  who === 'anybody' ? who : who === 'user' ? 'any user' : `\`${who}\``;

function takes(route: DescribedRoute): string {
  const { names = {}, query = {}, headers = {} } = route.description;
  const { inQuery, inBody } = route.path === '/' ? { inQuery: [], inBody: [] } : fieldsOf(route);
  const isList = 'page' in query;
  const explained = (name: string, about?: string, usual?: unknown) =>
    `\`${name}\`${usual ? ` = ${usual}` : ''}${about === undefined ? '' : ` (${about})`}`;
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
    '| method | path | what it does | takes | who |',
    '|---|---|---|---|---|',
    ...routes.map(
      (route) =>
        `| ${route.method} | \`${route.path}\` | ${route.description.about} | ${takes(route)} | ${whoText(route.access)} |`,
    ),
  ].join('\n');

export function httpPage(): string {
  const managed = routesOfApi.toSorted(({ path: a }, { path: b }) => (a < b ? -1 : a > b ? 1 : 0));
  const description = { about: 'the web UI, for browsers', answers: {} };
  const ui = { method: 'GET', path: '/', description, access: accessOf('GET /', 'http') } as const;
  return `# HTTP API

Each node has an HTTP port, 15672 by default, and answers for the whole cluster. Programs that exchange messages begin at [Messages by HTTP](../protocols/http.md).

## Health checks, metrics and nodes

${table([ui, ...plainRoutes])}

## Management API

Paths, fields and statuses are those of RabbitMQ's management API. Requests need a user and password (basic authentication), or a [token](../operations/oauth.md)
(\`Authorization: Bearer TOKEN\`). Names in a path are percent-encoded: the virtual host \`/\` is \`%2F\`.

\`\`\`sh
curl -u guest:guest http://127.0.0.1:15672/api/queues/%2F/orders
curl -u guest:guest -X PUT -H 'content-type: application/json' -d '{"durable": true}' http://127.0.0.1:15672/api/queues/%2F/orders
\`\`\`

An error is \`{"error": …, "reason": …}\`. If something does not exist, both have RabbitMQ's words, and \`detail\` names the thing.

### OpenAPI and generated clients

\`/api/openapi\` has every route with the types, defaults and bounds of its fields, and with the fields of its answers. The node checks requests by the same descriptions.

\`\`\`sh
curl -u guest:guest http://127.0.0.1:15672/api/openapi > warren.json
openapi-python-client generate --path warren.json     # or a generator for your language
\`\`\`

The document shows the plain form of each value. A node also takes what tools of RabbitMQ send: \`"true"\` for true, tags as one text with commas, \`[]\` for an empty object.

### Lists, pages and columns

A list takes \`sort\` and \`sort_reverse=true\`. With \`page\` the answer is an object with the \`items\` of that page, and the list also takes \`page_size\` (100, at most 500), \`name\` and
\`use_regex=true\`. \`columns=name,message_stats.publish\` leaves out all other fields, also of a single object. These change the form of an answer, so generated clients have only whole lists.

### Routes

Under "takes", \`?name\` is a parameter of the query, and a plain \`name\` is a field of the JSON body. Defaults follow an equals sign.

${table(managed)}

## Limits of a request

Limits count work as well as bytes, so that one request does not hold up other clients. A refusal has status 400 or 413, and names its [setting](settings.md).

| what | default | setting |
|---|---|---|
| a body | 16 MiB | \`http.body.bytes.max\` |
| an object, a list or a text in it, except the text of a \`payload\`; an item of definitions; the names of its fields together | 128 KiB | \`http.value.bytes.max\` |
| values in it, where an object or a list counts as four | a quarter of \`http.body.bytes.max\` | \`http.body.values.max\` |
| levels of objects and lists | 1,000 | \`http.body.depth.max\` |
| values in the headers of a message | 10,000 | \`http.headers.values.max\` |
| characters of a regular expression, with repetitions such as \`{100}\` written out; for \`/metrics/detailed\` of all together | 10,000 | \`http.pattern.size.max\` |
| the arguments of all partitions of a stream together | 16 MiB | \`http.body.bytes.max\` |
| routing keys and properties of the messages in one \`restore\` | 1 MiB | \`http.restore.properties.bytes.max\` |

An import checks all definitions before it changes anything, and meanwhile takes about 1 kB of memory for each item.

A lone surrogate in a name or a routing key is stored as U+FFFD, like bytes that are no UTF-8.
`;
}
