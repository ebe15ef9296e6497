// The store in S3, without a real server: signatures, and answers that SeaweedFS does not give. `test/interop/s3-store.test.ts` has the rest.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer as createTlsServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { encodePath, sha256Of, signatureHeaders } from '../../../../node/base/amazon-signature.ts';
import { createAuthority } from '../../../support/certificates.ts';
import { failureOf, namesIn, noise, open } from './contract.ts';
import { answer, environment, error, openScripted } from './mock-s3.ts';

// The examples of the S3 API reference, "Signature Calculations for the Authorization Header".
it.each([
  ['GET', '/test.txt', { range: 'bytes=0-9' }, '', 'f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41'],
  [
    'PUT',
    encodePath('/test$file.text'),
    { date: 'Fri, 24 May 2013 00:00:00 GMT', 'x-amz-storage-class': 'REDUCED_REDUNDANCY' },
    'Welcome to Amazon S3.',
    '98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd',
  ],
  ['GET', '/?max-keys=2&prefix=J', {}, '', '34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7'],
])("%s %s has the signature of Amazon's example", (method, url, more, body, signature) => {
  const secret = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY';
  const signer = { id: 'AKIAIOSFODNN7EXAMPLE', secret, region: 'us-east-1', service: 's3' };
  const bodySha256 = sha256Of([body]);
  const headers = { ...more, host: 'examplebucket.s3.amazonaws.com', 'x-amz-content-sha256': bodySha256 };
  const { authorization } = signatureHeaders({ method, url, bodySha256 }, headers, signer, Date.UTC(2013, 4, 24));
  expect(authorization!.split('Signature=')[1]).toBe(signature);
});

const raw =
  (text: string): RequestListener =>
  ({ socket }) =>
    socket.end(text);
const entry = (key: string) =>
  `<Contents><Key>${key}</Key><LastModified>2030-01-01T00:00:00Z</LastModified><Size>1</Size></Contents>`;
const page = (inner: string) => answer(200, `<ListBucketResult>${inner}</ListBucketResult>`);
const continued = (token: string) =>
  `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;

it.each([
  ['set AWS_REGION=eu-west-1', error(301, 'PermanentRedirect', '', { 'x-amz-bucket-region': 'eu-west-1' })],
  ['set AWS_REGION=eu-west-2', error(400, 'AuthorizationHeaderMalformed', '<Region>eu-west-2</Region>')],
  ['s3:GetObject', error(403, 'AccessDenied', '', { 'x-amz-bucket-region': 'us-east-1' })],
  ['Create the bucket b', error(404, 'NoSuchBucket')],
  ["Set this machine's clock", error(403, 'RequestTimeTooSkewed')],
  ['(… and …). Renew the credentials', error(400, 'ExpiredToken', '<Message>the-token and the-secret.</Message>')],
  ['returned 404. Check the endpoint', answer(404, '<html>no S3</html>')],
])('a refusal is not retried, and says: %s', async (message, refusal) => {
  const { store, requests } = await openScripted([refusal], { retriesMax: 3 });
  expect(await failureOf(store.get('a'))).toContain(message);
  expect(requests).toHaveLength(1);
});

it('a request has the session token, signed', async () => {
  const { store, requests } = await openScripted([answer(204, '')]);
  await store.delete('a');
  expect(requests[0]!.headers['x-amz-security-token']).toBe('the-token');
  expect(requests[0]!.headers.authorization).toContain(';x-amz-security-token,');
});

it('a server that ignores the range yields the right bytes', async () => {
  const { store } = await openScripted([answer(200, '0123456789')]);
  expect(`${await store.get('a', { start: 3, length: 4 })}`).toBe('3456');
  expect(`${await store.get('a', { start: 12, length: 4 })}`).toBe('');
});

it.each([
  ['another range', answer(206, '0123', { 'content-range': 'bytes 0-3/10' })],
  ['a part of the range', answer(206, '34', { 'content-range': 'bytes 3-4/10' })],
  ['a body without a length', raw('HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n01234')],
  ['a short body', raw('HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 10\r\n\r\n01234')],
  [
    'chunks without an end',
    raw('HTTP/1.1 200 OK\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n5\r\n01234\r\n'),
  ],
])('a get retries after %s', async (_, wrong) => {
  const right = answer(206, '3456', { 'content-range': 'bytes 3-6/10' });
  const { store } = await openScripted([wrong, right], { retriesMax: 1 });
  expect(`${await store.get('a', { start: 3, length: 4 })}`).toBe('3456');
});

it('a web server that answers 200 to everything passes for no store', async () => {
  const { store } = await openScripted([answer(200, '<html></html>')]);
  expect(await failureOf(store.put('a', []))).toContain('not from S3');
  expect(await failureOf(store.list('a'))).toContain('not a complete list');
});

it('an answer is bounded in size', async () => {
  const { store } = await openScripted([
    answer(200, 'x', { 'content-length': 2 ** 31 }),
    answer(500, 'x'.repeat(2 ** 21)),
  ]);
  expect(await failureOf(store.get('a'))).toContain('larger than 67108864 bytes');
  expect(await failureOf(store.get('a'))).toContain('larger than 1048576 bytes');
});

it('a list reads escapes of XML, skips the marks of folders, and continues after a page without keys', async () => {
  const { store, requests } = await openScripted([
    page(entry('p/o/') + entry('p/o/&lt;&quot;&apos;&#x41;&#66;&amp;lt;') + continued('unused')),
    page(continued('a+b/&amp;=')),
    page(entry('p/o/z')),
  ]);
  expect(await namesIn(store, 'o')).toEqual(['o/<"\'AB&lt;', 'o/z']);
  const parameters = requests.map(({ url }) => url!.split('&')[3]);
  expect(parameters).toEqual([
    undefined,
    'start-after=p%2Fo%2F%3C%22%27AB%26lt%3B',
    'continuation-token=a%2Bb%2F%26%3D',
  ]);
});

it.each([
  ['repeats its token', continued('same'), 'never ends'],
  ['repeats its page', entry('p/o/a') + continued('same'), 'never ends'],
  ['continues without a token', continued(''), 'never ends'],
  ['has a key of another folder', entry('p/other/a'), 'invalid entry'],
])('a list fails if it %s', async (_, inner, message) => {
  const { store } = await openScripted([page(inner)]);
  expect(await failureOf(store.list('o'))).toContain(message);
});

it('slow transfers outlast the timeout while they make progress', async () => {
  const options = { timeoutMilliseconds: 1000 };
  const download = await openScripted(
    [
      async (_, response) => {
        for (let count = 0; count < 15; count++) await sleep(100, response.write('x'));
        response.end();
      },
    ],
    options,
  );
  const upload = await openScripted(
    [
      async (request, response) => {
        // The end is read at once, because the client cannot see how the system's buffers drain.
        let bytes = 0;
        for await (const chunk of request) {
          const before = bytes >> 21;
          bytes += chunk.length;
          if (bytes >> 21 > before && before < 15) await sleep(100);
        }
        response.writeHead(200, { etag: '"1"' }).end();
      },
    ],
    options,
  );
  const large = noise(60 * 2 ** 20);
  const [body] = await Promise.all([download.store.get('a'), upload.store.put('a', [large])]);
  expect(`${body}`).toBe('x'.repeat(15));
});

it('a retry waits as long as the server asks, and an abort ends the wait', async () => {
  const stopping = new AbortController();
  const onRetry = () => void setTimeout(() => stopping.abort('stopped'), 400);
  const slowDown = error(503, 'SlowDown', '', { 'retry-after': '20' });
  const { store, requests } = await openScripted([slowDown], { signal: stopping.signal, retriesMax: 5, onRetry });
  const began = performance.now();
  await expect(store.get('a')).rejects.toBe('stopped');
  expect(performance.now() - began).toBeLessThan(10_000);
  expect(requests).toHaveLength(1);
});

it.each(['abort', 'close', 'timeout'])('%s ends a stalled handshake and its socket', async (cause) => {
  const server = createTcpServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const stopping = new AbortController();
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const timeoutMilliseconds = cause === 'timeout' ? 300 : 600_000;
  const store = open('s3://b', { environment, endpoint, signal: stopping.signal, timeoutMilliseconds });
  const failure = store.get('a').catch((thrown: Error) => thrown.message);
  const [socket] = (await once(server, 'connection')) as [Socket];
  const closed = new Promise((resolve) => socket.resume().on('error', resolve).on('close', resolve));
  if (cause === 'abort') stopping.abort(new Error('stopped'));
  if (cause === 'close') await store.close();
  expect(await failure).toContain({ abort: 'stopped', close: 'is closed', timeout: 'no progress for 0.3 s' }[cause]);
  await closed;
});

it('HTTP/2 is not offered, and a certificate of an unknown authority is refused without a retry', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-store-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  createAuthority(folder, 'own');
  const [key, cert] = ['own.key', 'own.pem'].map((name) => readFileSync(join(folder, name)));
  const offered: string[] = [];
  const ALPNCallback = ({ protocols }: { protocols: string[] }) => {
    offered.push(...protocols);
    return protocols[0];
  };
  const server = createTlsServer({ key, cert, ALPNCallback }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const store = open('s3://b', { environment, endpoint, retriesMax: 3, onRetry: expect.unreachable });
  expect(await failureOf(store.get('a'))).toContain('NODE_EXTRA_CA_CERTS');
  expect(offered).toEqual(['http/1.1']);
});
