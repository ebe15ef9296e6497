// An empty name in a path, as an unset variable of a script makes it: the next part must not take its place.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { pathOf } from '../../../../../node/doors/http-kit/requests.ts';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
beforeAll(async () => {
  world = await HttpWorld.start(1, 17);
});
afterAll(() => world.close());

it('refuses to purge a queue without a name, and leaves the queue called "contents"', async () => {
  expect((await world.ask('PUT', 'contents', { durable: true })).status).toBe(201);
  expect(await world.ask('DELETE', '/contents')).toMatchObject({
    status: 400,
    body: { reason: "the queue in path '/api/queues/%2F//contents' is empty" },
  });
  expect((await world.ask('PUT', 'contents', { durable: true })).status).toBe(204);
});

it('refuses to import into a virtual host without a name, instead of into all', async () => {
  const url = `${world.urls[0]}/api/definitions`;
  const [headers, body] = [{ authorization: `Basic ${btoa('guest:guest')}` }, '{"vhosts": [{"name": "new"}]}'];
  const answer = await fetch(`${url}/`, { method: 'POST', headers, body });
  expect([answer.status, await answer.json()]).toEqual([
    400,
    { error: 'bad_request', reason: "the last segment of path '/api/definitions/' is empty" },
  ]);
});

it('reads paths with slashes before and after them', () => {
  expect(pathOf('//queues/%2F/')).toEqual(['queues', '/']);
  expect(pathOf('/')).toEqual([]);
});

it('publishes to the default exchange by its empty name', async () => {
  const answer = await fetch(`${world.urls[0]}/api/exchanges/%2F//publish`, {
    method: 'POST',
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
    body: JSON.stringify({ routing_key: 'contents', payload: 'x', properties: {} }),
  });
  expect(await answer.json()).toEqual({ routed: true });
});
