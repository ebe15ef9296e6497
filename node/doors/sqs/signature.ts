// Reads and checks the signature of a request, in the header `Authorization` or in the query, and signs requests to Lambda. PURE.

import { timingSafeEqual } from 'node:crypto';
import {
  algorithm,
  basicTimeOf,
  encodePath,
  queryOf,
  type Signer,
  sha256Of,
  sign,
  signatureHeaders,
  type Terms,
} from '../../base/amazon-signature.ts';
import { SqsError } from './errors.ts';
import type { RawRequest } from './protocol.ts';

/** What a request says about its signature. */
export interface Signature extends Terms {
  readonly keyId: string;
  readonly region: string;
  readonly value: string;
}

const clockMilliseconds = 5 * 60_000;
/** Longest time for which a signature in a query is good. */
const expiresSecondsMax = 604_800;

/** Parts of the header `Authorization`. */
const credentialPart = /Credential=([^,\s]+)/;
const headersPart = /SignedHeaders=([^,\s]+)/;
const signaturePart = /Signature=([^,\s]+)/;

/** Reads the signature of a request. Null: the request is not signed. */
export function readSignature({ url, header }: RawRequest): Signature | null {
  const authorization = header('authorization');
  if (authorization?.startsWith(algorithm)) {
    const part = (pattern: RegExp) => pattern.exec(authorization)?.[1] ?? '';
    const time = header('x-amz-date') ?? basicTime(header('date') ?? '');
    return signatureOf(part(credentialPart), part(headersPart), part(signaturePart), time, false);
  }
  const query = queryOf(url);
  if (query.get('X-Amz-Algorithm') !== algorithm) return null;
  const part = (name: string) => query.get(`X-Amz-${name}`) ?? '';
  return signatureOf(part('Credential'), part('SignedHeaders'), part('Signature'), part('Date'), true);
}

function signatureOf(credential: string, headers: string, value: string, time: string, isInQuery: boolean): Signature {
  // A key id may have slashes.
  const [, keyId = '', scope = ''] = /^(.+?)\/([^/]*\/[^/]*\/[^/]*\/aws4_request)$/.exec(credential) ?? [];
  if (keyId === '' || value === '') throw new SqsError('InvalidSignatureException', 'The signature is incomplete.');
  const region = scope.split('/')[1]!;
  return { keyId, region, scope, time, signedHeaders: headers.toLowerCase().split(';'), value, isInQuery };
}

/** Returns what is wrong with a signature. Null: the request was signed with this key, and lately. */
export function signatureProblem(request: RawRequest, signature: Signature, key: Buffer, now: number): string | null {
  const { time, isInQuery } = signature;
  const signedAt = timeOf(time);
  const lasts = isInQuery ? Math.min(expiresSecondsMax, Number(queryOf(request.url).get('X-Amz-Expires') ?? 0)) : 0;
  const isLate = Number.isNaN(signedAt) || now > signedAt + lasts * 1000 + clockMilliseconds;
  if (isLate || signedAt > now + clockMilliseconds)
    return `Signature expired: ${time} is too far from the current time (${basicTimeOf(now)})`;
  const { method, url, header, body } = request;
  const expected = sign({ method, url, header, bodySha256: sha256Of([body]) }, signature, key);
  const given = Buffer.from(signature.value, 'hex');
  if (given.length === expected.length && timingSafeEqual(given, expected)) return null;
  return 'The request signature we calculated does not match the signature you provided. Check your secret access key.';
}

/** Returns the headers that sign a POST. Names in `headers` are in lower case. */
export function signPost(
  url: URL,
  headers: Readonly<Record<string, string>>,
  body: Buffer,
  signer: Signer,
  now: number,
): Record<string, string> {
  const signed = Object.entries(headers).filter(([name]) => /^(content-type$|x-amz-)/.test(name));
  // Every service but S3 encodes the path a second time.
  const request = { method: 'POST', url: encodePath(url.pathname) + url.search, bodySha256: sha256Of([body]) };
  return signatureHeaders(request, { ...Object.fromEntries(signed), host: url.host }, signer, now);
}

/** `20301231T235959Z` to milliseconds since 1970, or NaN. */
function timeOf(text: string): number {
  const match = /^(\d{4})(\d{2})(\d{2})T(\d{2})(\d{2})(\d{2})Z$/.exec(text);
  if (match === null) return Number.NaN;
  const [, year, month, day, hour, minute, second] = match;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

const basicTime = (text: string): string => (Number.isNaN(Date.parse(text)) ? '' : basicTimeOf(Date.parse(text)));
