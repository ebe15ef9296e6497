// Objects in a bucket of Amazon S3, or of a server with the same API.

import { createHash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { encode, encodePath, sha256Of } from '../../base/amazon-signature.ts';
import { isStored, readObject, readPage } from './s3-answers.ts';
import { type Call, createS3Client, type S3Client } from './s3-client.ts';
import { readAddress } from './s3-target.ts';
import { type ObjectStore, type StoredObject, StoreError, type StoreOptions } from './store.ts';

/** A page has up to 1,000 objects. */
const pagesMax = 10_000;
/** The error codes of S3-compatible servers that reject `x-amz-checksum-sha256`, or that require Content-MD5. */
const checksumErrors = ['InvalidArgument', 'InvalidRequest', 'MissingContentMD5', 'NotImplemented'];

export function openBucket(location: string, options: StoreOptions): ObjectStore {
  const { bucket, prefix } = readAddress(location);
  const closing = new AbortController();
  const signal = AbortSignal.any([options.signal, closing.signal]);
  setMaxListeners(0, signal);
  let client: Promise<S3Client> | undefined;
  let needsMd5 = false;
  let isVersioningReported = false;
  const resourceOf = (name: string) => `/${encodePath(prefix + name)}`;

  async function send<T>(call: Call<T>): Promise<T> {
    client ??= createS3Client(location, bucket, { ...options, signal });
    return (await client).send(call);
  }

  return {
    location,
    async put(name, pieces, sha256 = sha256Of(pieces)) {
      const resource = resourceOf(name);
      const call = { action: `write ${name}`, method: 'PUT', resource, pieces, sha256, read: isStored } as const;
      // Object Lock requires a checksum header. SHA-256 is free, because the signature needs the same digest.
      if (!needsMd5 && (await send({ ...call, headers: sha256Headers(sha256), expected: checksumErrors }))) return;
      await send({ ...call, headers: md5Headers(pieces) });
      needsMd5 = true;
    },
    get: (name, range) =>
      send({
        action: `read ${name}`,
        method: 'GET',
        resource: resourceOf(name),
        // HTTP has no empty range.
        headers: range ? { range: `bytes=${range.start}-${range.start + Math.max(1, range.length) - 1}` } : {},
        expected: ['NoSuchKey', 'InvalidRange'],
        read: (answer) => readObject(answer, range),
      }),
    async list(folder) {
      const objects: StoredObject[] = [];
      const query = `?delimiter=%2F&list-type=2&prefix=${encode(`${prefix}${folder}/`)}`;
      const requested = new Set<string>();
      for (let next = ''; !requested.has(next) && requested.size < pagesMax;) {
        requested.add(next);
        const page = await send({
          action: `list ${folder}`,
          method: 'GET',
          resource: `${query}${next && `&${next}`}`,
          read: (answer) => readPage(answer, prefix, folder),
        });
        for (const object of page.objects) objects.push(object);
        if (page.next === null) return objects;
        next = page.next;
      }
      throw new StoreError(
        `the listing of ${folder} in ${location} never ends. Check that the server supports ListObjectsV2`,
      );
    },
    // Deleting the versions too would defeat the purpose of versioning, so the bucket's lifecycle rules decide about them.
    async delete(name) {
      const isVersioned = await send({
        action: `delete ${name}`,
        method: 'DELETE',
        resource: resourceOf(name),
        expected: ['NoSuchKey'],
        read: ({ header }) => header('x-amz-delete-marker') === 'true',
      });
      if (!isVersioned || isVersioningReported) return;
      isVersioningReported = true;
      options.onNotice?.(
        `the bucket ${bucket} is versioned, so deleting only hides objects and frees no space. To free the space, the bucket needs a lifecycle rule that expires noncurrent versions`,
      );
    },
    async close() {
      closing.abort(new StoreError(`${location} is closed`));
      // The call that created the client has reported its error.
      await (await client?.catch(() => null))?.close();
    },
  };
}

const sha256Headers = (hex: string) => ({
  'x-amz-sdk-checksum-algorithm': 'SHA256',
  'x-amz-checksum-sha256': Buffer.from(hex, 'hex').toString('base64'),
});

const md5Headers = (pieces: readonly Uint8Array[]) => ({
  'content-md5': pieces.reduce((hash, piece) => hash.update(piece), createHash('md5')).digest('base64'),
});
