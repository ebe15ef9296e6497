// Reads the answers of S3: objects, pages of a list, and errors. PURE. The readers throw for an answer that is incomplete or does not fit its request.

import { encode } from '../../base/amazon-signature.ts';
import { printable } from '../../base/text.ts';
import type { Credentials } from './aws-credentials.ts';
import type { Answer, Request } from './exchanges.ts';
import { isRegion, type Target } from './s3-target.ts';
import type { ByteRange, StoredObject } from './store.ts';

const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

export function isStored({ status, header }: Answer): boolean {
  // A web server at a wrong endpoint may answer 200 to anything.
  if (status < 300 && header('etag') === '')
    throw new Error('the response has no ETag, so it is not from S3: the endpoint may be another web server');
  return status < 300;
}

export function readObject({ status, header, body }: Answer, range: ByteRange | undefined): Buffer | null {
  if (status === 404) return null;
  if (status === 416 && range !== undefined) return Buffer.alloc(0);
  const { start, length } = range ?? { start: 0, length: body.length };
  if (status === 200) {
    if (header('content-length') + header('transfer-encoding') === '')
      throw new Error('the response has no Content-Length, so it may be incomplete');
    // A server may ignore the range. The copy frees the rest of the object.
    return range === undefined ? body : Buffer.from(body.subarray(start, start + length));
  }
  const [, first, size] = /^bytes (\d+)-\d+\/(\d+)$/.exec(header('content-range')) ?? [];
  const bytes = Math.min(range?.length ?? Number.POSITIVE_INFINITY, Number(size) - start);
  if (Number(first) === start && body.length >= bytes) return body.subarray(0, bytes);
  throw new Error('the response does not contain the requested byte range');
}

/** Reads an answer to ListObjectsV2. `next`: the parameter that asks for the next page, or null after the last one. */
export function readPage({ body }: Answer, prefix: string, folder: string) {
  const xml = body.toString();
  if (!/<\/ListBucketResult>\s*$/.test(xml)) throw new Error('the response is not a complete list of objects');
  const objects: StoredObject[] = [];
  let key = '';
  for (const entry of xml.split('<Contents>').slice(1)) {
    key = elementOf(entry, 'Key');
    const bytes = Number.parseInt(elementOf(entry, 'Size'), 10);
    const modified = Date.parse(elementOf(entry, 'LastModified'));
    if (!key.startsWith(`${prefix}${folder}/`) || Number.isNaN(bytes + modified))
      throw new Error('the object list has an invalid entry');
    // Consoles show an empty object whose key ends in a slash as a folder.
    if (!key.endsWith('/')) objects.push({ name: key.slice(prefix.length), bytes, modified });
  }
  if (elementOf(xml, 'IsTruncated') !== 'true') return { objects, next: null };
  // Below a nested prefix, the token of SeaweedFS 4.09 ends the list early, without an error. So only a page without keys uses the token.
  if (key !== '') return { objects, next: `start-after=${encode(key)}` };
  return { objects, next: `continuation-token=${encode(elementOf(xml, 'NextContinuationToken'))}` };
}

export const codeOf = ({ body }: Answer): string => elementOf(`${body}`, 'Code');

export const isTransient = (answer: Answer): boolean =>
  answer.status >= 500 ||
  answer.status === 408 ||
  answer.status === 429 ||
  /^(SlowDown|RequestTimeout|IncompleteBody|OperationAborted)$/.test(codeOf(answer));

export function describeError(answer: Answer): string {
  const message = elementOf(`${answer.body}`, 'Message').replace(/\.$/, '');
  return `the server returned ${`${answer.status} ${codeOf(answer)}`.trim()}${message && ` (${message})`}`;
}

/** Says what the user can do about an error that retries do not fix. */
export function adviceOn(answer: Answer, method: Request['method'], target: Target, credentials: Credentials): string {
  const [{ status }, code, { bucket }] = [answer, codeOf(answer), target];
  const region = answer.header('x-amz-bucket-region') || elementOf(`${answer.body}`, 'Region');
  const keys = credentials.isFromChain
    ? `the credentials of the AWS profile or role (access key ${printable(credentials.id)})`
    : 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
  if (isRegion(region) && region !== target.region)
    return `The bucket is in the region ${region}: set AWS_REGION=${region}`;
  if (code === 'NoSuchBucket') return `Create the bucket ${bucket}, or correct its name`;
  if (code === 'RequestTimeTooSkewed')
    return "Set this machine's clock to the correct time: it differs too much from the S3 server's clock";
  if (/Token/.test(code)) return `Renew ${credentials.isFromChain ? keys : 'the credentials and AWS_SESSION_TOKEN'}`;
  if (/InvalidAccessKeyId|Signature/.test(code)) return `Check ${keys}`;
  if (method === 'DELETE' && [400, 403, 409].includes(status))
    return `Check that the bucket ${bucket} exists, and that ${keys} allow s3:DeleteObject there. If the bucket forbids deletion during a retention period, prune with a longer --keep-for`;
  if (status === 403)
    return `Check that the bucket ${bucket} exists, and that ${keys} allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject there`;
  return 'Check the endpoint, the region, --s3-addressing and the settings of the bucket';
}

/** Returns the text of the first element with this name; empty if there is none. */
function elementOf(xml: string, name: string): string {
  const text = new RegExp(`<${name}>([^<]*)</`).exec(xml)?.[1] ?? '';
  return text.replace(/&(?:(amp|lt|gt|quot|apos)|#(\d+|x[\da-fA-F]+));/g, (_, entity, number) =>
    entity === undefined ? String.fromCodePoint(Number(`0${number}`)) : entities[entity]!,
  );
}
