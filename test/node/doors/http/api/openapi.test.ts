// The document of `/api/openapi`. `test/interop/openapi.test.ts` compares it with the answers of a cluster.

import { expect, it } from 'vitest';
import { givenProperties } from '../../../../../node/doors/http/api/properties.ts';
import { check } from '../../../../../node/doors/http-kit/fields.ts';
import { Properties } from '../../../../../node/http-answers/index.ts';
import { allRoutes, openApi, operationOf } from '../../../../support/http-routes.ts';

it('has one id for each route, from which generators name their functions', () => {
  expect(new Set(allRoutes.map((route) => operationOf(route).operationId)).size).toBe(allRoutes.length);
  expect(operationOf({ method: 'POST', path: '/api/queues/:vhost/:queue/ack' }).operationId).toBe(
    'post-queues-vhost-queue-ack',
  );
});

it('has every component that it refers to', () => {
  const named = [...JSON.stringify(openApi).matchAll(/"\$ref":"#\/components\/schemas\/([^"]*)"/g)].map(
    ([, name]) => name,
  );
  expect([...new Set(named)].sort()).toEqual(Object.keys(openApi.components.schemas).sort());
});

it('shows the plain form of a field, with its bounds and its default', () => {
  const fieldsOf = (method: 'PUT' | 'POST', path: string) =>
    operationOf({ method, path }).requestBody.content['application/json'].schema.properties;
  expect(fieldsOf('POST', '/api/queues/:vhost/:queue/receive')).toMatchObject({
    count: { type: 'integer', minimum: 1, maximum: 1000, default: 1 },
    wait_seconds: { type: 'number', minimum: 0, maximum: 30, default: 0 },
    encoding: { enum: ['auto', 'base64', 'raw'] },
  });
  expect(fieldsOf('PUT', '/api/users/:user').tags).toEqual({ type: 'array', items: { type: 'string' } });
});

it('names the same properties in answers as in requests', () => {
  const all = Object.fromEntries(Object.keys(Properties.entries).map((name) => [name, null]));
  expect(() => check(givenProperties, { ...all, other: null }, 'it')).toThrow(
    `it has an unknown field other: the valid fields are ${Object.keys(all).join(', ')}`,
  );
});

it('has no component with the name that the generator for Go gives to the constructor of another one', () => {
  expect(Object.keys(openApi.components.schemas).filter((name) => name.startsWith('New'))).toEqual([]);
});

it('gives a list one type, because generated clients for Java cannot read an empty one otherwise', () => {
  const { parameters, responses, description } = operationOf({ method: 'GET', path: '/api/queues' });
  expect(responses[200].content['application/json'].schema).toEqual({
    type: 'array',
    items: { $ref: '#/components/schemas/Queue' },
  });
  expect(parameters.map(({ name }: { name: string }) => name)).toEqual(['sort', 'sort_reverse', 'only']);
  expect(description).toContain('`?page`');
});
