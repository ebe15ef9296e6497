// Describes the routes by OpenAPI 3.1, from the same descriptions that check requests and make the manual's page. Pure.

import { type JsonSchema, toJsonSchemaDefs } from '@valibot/to-json-schema';
import * as v from 'valibot';
import * as components from '../../../http-answers/index.ts';
import type { Schema } from '../../http-kit/fields.ts';
import type { DescribedRoute, RouteDescription } from '../../http-kit/routes.ts';

type JsonOf = (schema: Schema) => JsonSchema;

const json = 'application/json';
const bytes = { type: 'string', format: 'binary' };
const statusWords: Readonly<Record<string, string>> = {
  201: 'The object was created.',
  202: 'The operation has started.',
  503: 'The health check failed.',
  default: 'The request failed.',
};
const usualNames: Readonly<Record<string, string>> = {
  vhost: 'The virtual host, percent-encoded. Write `/` as `%2F`.',
  exchange: 'The exchange name. Use `amq.default` for the default exchange.',
};

export function openApiOf(all: readonly DescribedRoute[], version: string) {
  const routes = all.map((route) => ({ ...route, description: plainFormOf(route.description) }));
  const { named, jsonOf } = convert(routes.flatMap(({ description }) => schemasIn(description)));
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    const path = route.path.replace(/:(\w+)/g, '{$1}');
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route, jsonOf) };
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Warren', version },
    security: [{ password: [] }, { token: [] }],
    paths,
    components: {
      securitySchemes: { password: { type: 'http', scheme: 'basic' }, token: { type: 'http', scheme: 'bearer' } },
      schemas: named,
    },
  };
}

function plainFormOf(description: RouteDescription): RouteDescription {
  const { otherForms, query = {}, answers } = description;
  if (otherForms === undefined) return description;
  const kept = Object.entries(query).filter(([name]) => !otherForms.parameters.includes(name));
  return { ...description, query: Object.fromEntries(kept), answers: { ...answers, 200: otherForms.plain } };
}

const schemasIn = ({ query = {}, body, content = {}, answers }: RouteDescription): Schema[] =>
  [body, ...[query, content, answers].flatMap(Object.values), components.Problem].filter((schema) => schema != null);

/** Converts all schemas in one run, because each run converts all components again. */
function convert(schemas: readonly Schema[]) {
  const all = [...new Set(schemas)];
  const { rest, ...named } = toJsonSchemaDefs(
    { ...components, rest: v.tuple(all) },
    {
      target: 'draft-2020-12',
      // Shows what a field is checked as, and not the other forms that it takes.
      typeMode: 'output',
      ignoreActions: ['check', 'raw_check', 'guard', 'transform'],
      overrideRef: ({ referenceId }) => `#/components/schemas/${referenceId}`,
    },
  );
  const converted = new Map(all.map((schema, at) => [schema, rest.prefixItems![at] as JsonSchema]));
  const jsonOf: JsonOf = (schema) => converted.get(schema)!;
  return { named, jsonOf };
}

function operationOf({ method, path, description, access: { who } }: DescribedRoute, jsonOf: JsonOf) {
  const words = path.replace(/^\/(api\/)?/, '').split('/');
  const needs = who === 'user' ? 'permissions in the virtual host' : `the tag \`${who}\``;
  const others = description.otherForms?.parameters.map((name) => `\`?${name}\``).join(', ');
  const also =
    others === undefined
      ? ''
      : ` For query parameters that change the response format (${others}), see the HTTP API reference in the Warren manual.`;
  return {
    summary: withoutLinks(description.about),
    ...(who === 'anybody' ? { security: [] } : { description: `Requires ${needs}.${also}` }),
    operationId: [method.toLowerCase(), ...(path.startsWith('/api/') ? [] : ['port']), ...words]
      .join('-')
      .replace(/[^\w-]/g, ''),
    parameters: parametersOf(words, description, jsonOf),
    ...bodyOf(description, jsonOf),
    responses: responsesOf(description, jsonOf),
  };
}

function parametersOf(words: readonly string[], { names, query = {}, headers = {} }: RouteDescription, jsonOf: JsonOf) {
  const text = { type: 'string' };
  const inPath = words.filter((word) => word.startsWith(':')).map((word) => word.slice(1));
  return [
    ...inPath.map((name) => ({
      name,
      in: 'path',
      required: true,
      description: names?.[name] ?? usualNames[name],
      schema: text,
    })),
    ...Object.entries(query).map(([name, field]) => {
      const { description, ...schema } = jsonOf(field);
      return { name, in: 'query', required: !v.is(field, undefined), description, schema };
    }),
    ...Object.entries(headers).map(([name, description]) => ({ name, in: 'header', description, schema: text })),
  ];
}

function bodyOf({ body, content }: RouteDescription, jsonOf: JsonOf) {
  const types = body === undefined ? content : { [json]: body };
  if (types === undefined) return {};
  const entries = Object.entries(types).map(([type, schema]) => [type, { schema: schema ? jsonOf(schema) : bytes }]);
  // No body counts as an empty object.
  return { requestBody: { required: body === undefined || !v.is(body, {}), content: Object.fromEntries(entries) } };
}

function responsesOf({ answers, otherType, answerHeaders = {} }: RouteDescription, jsonOf: JsonOf) {
  const headers = Object.entries(answerHeaders).map(([name, description]) => [
    name,
    { description, schema: { type: 'string' } },
  ]);
  const responseOf = (status: string, schema: Schema | null) => {
    const content = {
      ...(schema === null ? {} : { [json]: { schema: jsonOf(schema) } }),
      ...(status === '200' && otherType !== undefined ? { [otherType]: { schema: bytes } } : {}),
    };
    return {
      description: statusWords[status] ?? 'The request succeeded.',
      ...(status.startsWith('2') && headers.length > 0 ? { headers: Object.fromEntries(headers) } : {}),
      ...(Object.keys(content).length === 0 ? {} : { content }),
    };
  };
  const all = Object.entries({ default: components.Problem, ...answers });
  return Object.fromEntries(all.map(([status, schema]) => [status, responseOf(status, schema)]));
}

/** Links of the manual lead nowhere in other tools. */
const withoutLinks = (text: string): string => text.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1');
