// Objects in a bucket of S3, or of a server with the same API. Every request is idempotent, so any attempt may be repeated.
//
// Invariants: no message has the secret or the session token. No redirect is followed.

import { createHash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { encode, encodePath, sha256Of, signatureHeaders } from '../../base/amazon-signature.ts';
import { readRetryAfter } from '../../base/quantities.ts';
import { printable } from '../../base/text.ts';
import { type Answer, Exchanges, type Request } from './exchanges.ts';
import { elementOf, isStored, isTransient, readObject, readPage, refusalOf } from './s3-answers.ts';
import { readTarget } from './s3-target.ts';
import { type ObjectStore, type StoredObject, StoreError, type StoreOptions } from './store.ts';

const backoffMilliseconds = 200;
const backoffMillisecondsMax = 20_000;
/** A page has up to 1,000 objects. */
const pagesMax = 10_000;
const reasonLengthMax = 500;
/** The error codes of S3-compatible servers that reject `x-amz-checksum-sha256`, or that require Content-MD5. */
const checksumErrors = ['InvalidArgument', 'InvalidRequest', 'MissingContentMD5', 'NotImplemented'];

type Call = Pick<Request, 'method' | 'path'> & Partial<Request> & { readonly sha256?: string | undefined };

export function openBucket(location: string, options: StoreOptions): ObjectStore {
  const target = readTarget(location, options);
  const { url, prefix, signer, token } = target;
  const exchanges = new Exchanges(url.origin, options.timeoutMilliseconds);
  const closing = new AbortController();
  const signal = AbortSignal.any([options.signal, closing.signal]);
  setMaxListeners(0, signal);
  let needsMd5 = false;
  let isVersioningReported = false;
  const pathOf = (name: string) => `${url.pathname.replace(/\/$/, '')}/${encodePath(prefix + name)}`;

  /** A server can repeat parts of the request in its errors. */
  function withoutSecrets(text: string): string {
    const secrets = [token, signer.secret].filter((secret) => secret !== '');
    return printable(secrets.reduce((rest, secret) => rest.replaceAll(secret, '…'), text).slice(0, reasonLengthMax));
  }

  /** `read` gets successes and the errors with the `expected` codes. If it throws, the request is retried. */
  async function ask<T>(what: string, call: Call, read: (answer: Answer) => T, expected: string[] = []): Promise<T> {
    const { method, path, pieces = [], sha256: bodySha256 = sha256Of(pieces) } = call;
    const headers: Record<string, string> = { ...call.headers, host: url.host, 'x-amz-content-sha256': bodySha256 };
    if (token !== '') headers['x-amz-security-token'] = token;
    const failure = (reason: string) => `cannot ${what} in ${location} at ${url.origin}: ${withoutSecrets(reason)}`;
    for (let retries = 0; ; retries++) {
      let reason: string;
      let wait = backoffMilliseconds * 2 ** retries * (0.5 + Math.random() / 2);
      try {
        const signature = signatureHeaders({ method, url: path, bodySha256 }, headers, signer, Date.now());
        const answer = await exchanges.send({ method, path, headers: { ...headers, ...signature }, pieces }, signal);
        if (answer.status < 300 || expected.includes(elementOf(`${answer.body}`, 'Code'))) return read(answer);
        const refusal = refusalOf(answer, method, target);
        if (!isTransient(answer)) throw new StoreError(`${failure(refusal.reason)}. ${refusal.advice}`);
        reason = refusal.reason;
        wait = Math.max(wait, readRetryAfter(answer.header('retry-after'), Date.now()));
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof StoreError) throw error;
        const { code = '', message } = error as NodeJS.ErrnoException;
        reason = message || code;
        if (/CERT|UNABLE_TO_VERIFY/.test(code))
          throw new StoreError(`${failure(reason)}. Check the endpoint, or name its authority in NODE_EXTRA_CA_CERTS`);
      }
      if (retries >= options.retriesMax)
        throw new StoreError(
          `${failure(reason)} (attempts: ${retries + 1}). Check the endpoint and the network, then run the command again`,
        );
      options.onRetry?.(`${failure(reason)}. Retry ${retries + 1} of ${options.retriesMax}`);
      await sleep(Math.min(wait, backoffMillisecondsMax), null, { signal }).catch(() => signal.throwIfAborted());
    }
  }

  return {
    location,
    async put(name, pieces, sha256 = sha256Of(pieces)) {
      const upload = (headers: Request['headers'], expected: string[]) =>
        ask(`write ${name}`, { method: 'PUT', path: pathOf(name), headers, pieces, sha256 }, isStored, expected);
      // Object Lock requires a checksum header. SHA-256 is free, because the signature needs the same digest.
      if (!needsMd5 && (await upload(sha256Headers(sha256), checksumErrors))) return;
      await upload(md5Headers(pieces), []);
      needsMd5 = true;
    },
    get(name, range) {
      // HTTP has no empty range.
      const headers = range ? { range: `bytes=${range.start}-${range.start + Math.max(1, range.length) - 1}` } : {};
      const call = { method: 'GET', path: pathOf(name), headers } as const;
      return ask(`read ${name}`, call, (answer) => readObject(answer, range), ['NoSuchKey', 'InvalidRange']);
    },
    async list(folder) {
      const objects: StoredObject[] = [];
      const query = `delimiter=%2F&list-type=2&prefix=${encode(`${prefix}${folder}/`)}`;
      const asked = new Set<string>();
      for (let next = ''; !asked.has(next) && asked.size < pagesMax;) {
        asked.add(next);
        const path = `${url.pathname}?${query}${next && `&${next}`}`;
        const page = await ask(`list ${folder}`, { method: 'GET', path }, (answer) => readPage(answer, prefix, folder));
        for (const object of page.objects) objects.push(object);
        if (page.next === null) return objects;
        next = page.next;
      }
      throw new StoreError(`the list of ${folder} in ${location} has no end. Check that the server has ListObjectsV2`);
    },
    // Deleting the versions too would defeat the purpose of versioning, so the bucket's lifecycle rules decide about them.
    async delete(name) {
      const call = { method: 'DELETE', path: pathOf(name) } as const;
      const marker = await ask(`delete ${name}`, call, ({ header }) => header('x-amz-delete-marker'), ['NoSuchKey']);
      if (marker !== 'true' || isVersioningReported) return;
      isVersioningReported = true;
      options.onNotice?.(
        `the bucket ${target.bucket} is versioned, so deleting only hides objects and frees no space. To free the space, the bucket needs a lifecycle rule that expires noncurrent versions`,
      );
    },
    close() {
      closing.abort(new StoreError(`${location} is closed`));
      return exchanges.closeIdle();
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
