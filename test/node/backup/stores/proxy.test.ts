// Requests to S3 through an HTTP proxy. `test/long/s3-access.test.ts` covers tunnels with TLS.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { failureOf, noise, open } from './contract.ts';
import { answer, environment, serve, stored } from './mock-s3.ts';

const openWith = (variables: object, endpoint: string, more = {}) =>
  open('s3://b/p', { environment: { ...environment, ...variables }, endpoint, ...more });

it.each([
  ['HTTP_PROXY', 'http://'],
  ['http_proxy', ''],
])('requests go to the proxy in %s=%s…, with its login', async (variable, scheme) => {
  const [s3, proxy] = [await serve(stored), await serve(stored)];
  await openWith({ [variable]: proxy.url.replace('http://', `${scheme}me:p%40ss@`) }, s3.url).put('a', [noise(9)]);
  const seen = proxy.requests.map(({ url, headers }) => [url, headers['proxy-authorization']]);
  expect(seen).toEqual([[`${s3.url}/b/p/a`, `Basic ${btoa('me:p@ss')}`]]);
  expect(s3.requests).toEqual([]);
});

it.each([
  ['HTTP_PROXY', { NO_PROXY: 'other, 127.0.0.1' }],
  ['HTTP_PROXY', { no_proxy: '*' }],
  ['HTTPS_PROXY', {}],
])('an http:// endpoint bypasses %s with %j', async (variable, more) => {
  const [s3, proxy] = [await serve(stored), await serve(stored)];
  await openWith({ [variable]: proxy.url, ...more }, s3.url).put('a', []);
  expect([s3.requests.length, proxy.requests.length]).toEqual([1, 0]);
});

it.each([
  ['http', 407],
  ['https', 407],
  ['https', 403],
])('a proxy that rejects %s with %i causes no retry, and its password stays secret', async (scheme, status) => {
  const proxy = await serve(answer(status, 'log in'));
  proxy.server.on('connect', (_, socket) => socket.end(`HTTP/1.1 ${status} No\r\n\r\n`));
  const variable = `${scheme}_proxy`;
  const variables = { [variable]: proxy.url.replace('//', '//me:password@') };
  const store = openWith(variables, `${scheme}://127.0.0.1:1`, { retriesMax: 3, onRetry: expect.unreachable });
  const message = await failureOf(store.get('a'));
  expect(message).toContain(`Check the login and rules of the proxy in ${variable}`);
  expect(message).not.toContain('password');
});

it.each([
  ['http://me:password@127.0.0.1:1', 'Check the endpoint and the proxy in HTTP_PROXY'],
  ['ftp://me:password@127.0.0.1:1', 'HTTP_PROXY is invalid'],
  ['http://me:password@127.0.0.1:port', 'HTTP_PROXY is invalid'],
])('HTTP_PROXY=%s fails with: %s', async (HTTP_PROXY, expected) => {
  const message = await failureOf(openWith({ HTTP_PROXY }, 'http://127.0.0.1:2').get('a'));
  expect(message).toContain(expected);
  expect(message).not.toContain('password');
});

it.each([
  ['before', ''],
  ['after', 'HTTP/1.1 200 OK\r\n\r\n'],
])('the timeout closes a tunnel that stalls %s the response to CONNECT', async (_, response) => {
  const proxy = await serve(stored);
  const store = openWith({ HTTPS_PROXY: proxy.url }, 'https://127.0.0.1:1', { timeoutMilliseconds: 1000 });
  const failure = failureOf(store.get('a'));
  const [, socket] = (await once(proxy.server, 'connect')) as [unknown, Socket];
  const closed = new Promise((resolve) => socket.resume().on('error', resolve).on('end', resolve));
  socket.write(response);
  expect(await failure).toContain('no progress for 1 s');
  await closed;
  socket.destroy();
});
