// Describes the management API by OpenAPI 3.1, from the same table of routes that answers requests and makes the manual's page. Pure.

import type { Route } from '../../http-kit/routes.ts';

const nameOf = (word: string): string | null => (word.startsWith(':') ? word.slice(1) : null);

const operationOf = ({ words, about, access: { who }, method }: Route) => ({
  summary: about,
  description: who === 'user' ? 'Needs permissions in the virtual host.' : `Needs the tag \`${who}\`.`,
  operationId: [method.toLowerCase(), ...words.map((word) => nameOf(word) ?? word)].join('-').replace(/[^\w-]/g, ''),
  parameters: words.flatMap((word) => {
    const name = nameOf(word);
    return name === null ? [] : [{ name, in: 'path', required: true, schema: { type: 'string' } }];
  }),
  ...(method === 'PUT' || method === 'POST'
    ? { requestBody: { content: { 'application/json': { schema: { type: 'object' } } } } }
    : {}),
  responses: {
    '2XX': { description: 'done', content: { 'application/json': {} } },
    default: { $ref: '#/components/responses/Problem' },
  },
});

export function openApiOf(routes: readonly Route[], version: string) {
  const paths: Record<string, Record<string, object>> = {};
  for (const one of routes) {
    const path = `/api/${one.words.map((word) => (nameOf(word) === null ? word : `{${nameOf(word)}}`)).join('/')}`;
    paths[path] ??= {};
    paths[path][one.method.toLowerCase()] = operationOf(one);
  }
  const text = { type: 'string' };
  return {
    openapi: '3.1.0',
    info: { title: 'Warren', version },
    security: [{ password: [] }],
    paths,
    components: {
      securitySchemes: { password: { type: 'http', scheme: 'basic' } },
      responses: {
        Problem: {
          description: 'what is wrong',
          content: { 'application/json': { schema: { type: 'object', properties: { error: text, reason: text } } } },
        },
      },
    },
  };
}
