// Uploads and deletions in buckets with Object Lock or versioning.

import { expect, it } from 'vitest';
import { failureOf } from './contract.ts';
import { answer, error, openScripted, stored } from './mock-s3.ts';

// The digests of "abc" are the test vectors of FIPS 180 and RFC 1321.
const abc = [Buffer.from('a'), Buffer.from('bc')];
const sha256 = 'ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=';
const md5 = 'kAFQmDzST7DWlj99KOF/cg==';

it('an upload has the checksum header that Object Lock requires', async () => {
  const { store, requests } = await openScripted([stored]);
  await store.put('a', abc);
  const { headers } = requests[0]!;
  expect(headers).toMatchObject({ 'x-amz-checksum-sha256': sha256, 'x-amz-sdk-checksum-algorithm': 'SHA256' });
  expect(headers).not.toHaveProperty('content-md5');
});

it.each([
  [400, 'InvalidArgument'],
  [400, 'InvalidRequest'],
  [400, 'MissingContentMD5'],
  [501, 'NotImplemented'],
])('uploads switch to Content-MD5 after %i %s', async (status, code) => {
  const { store, requests } = await openScripted([
    (request, response) => (request.headers['content-md5'] ? stored : error(status, code))(request, response),
  ]);
  await Promise.all([store.put('a', abc), store.put('b', abc)]);
  await store.put('c', abc);
  const checksums = requests.map(({ headers }) => `${headers['x-amz-checksum-sha256']} ${headers['content-md5']}`);
  expect(checksums.sort()).toEqual([...Array(3).fill(`undefined ${md5}`), ...Array(2).fill(`${sha256} undefined`)]);
});

it('an upload fails if the server rejects both checksums', async () => {
  const { store, requests } = await openScripted([error(400, 'InvalidRequest', '<Message>no</Message>')]);
  expect(await failureOf(store.put('a', abc))).toContain('400 InvalidRequest (no)');
  expect(requests).toHaveLength(2);
});

it.each([
  [{ 'x-amz-delete-marker': 'true' }, [expect.stringMatching(/bucket b is versioned.+no space.+lifecycle rule/)]],
  [{}, []],
])('deletions that return %j report once whether the data remains', async (headers, expected) => {
  const notices: string[] = [];
  const { store } = await openScripted([answer(204, '', headers)], { onNotice: (notice) => notices.push(notice) });
  await Promise.all([store.delete('a'), store.delete('b')]);
  expect(notices).toEqual(expected);
});

it.each([
  [403, 'AccessDenied'],
  [400, 'InvalidRequest'],
  [409, 'ObjectLocked'],
])('a deletion that gets %i %s names retention as a possible cause', async (status, code) => {
  const { store } = await openScripted([error(status, code)]);
  expect(await failureOf(store.delete('a'))).toMatch(/retention period.+--keep-for/);
});
