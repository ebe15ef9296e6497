// Signatures of requests to Amazon's services, version 4: in the header `Authorization`, or in the query. PURE.
//
//   the request as text (method, path, query, signed headers, hash of the body) → its hash, with time and scope → signed with a key from the secret

import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import { SqsError } from './errors.ts';
import type { RawRequest } from './protocol.ts';

/** What a request says about its signature. */
export interface Signature {
  readonly keyId: string;
  readonly region: string;
  /** `date/region/service/aws4_request`. */
  readonly scope: string;
  readonly time: string;
  readonly signedHeaders: readonly string[];
  readonly value: string;
  readonly isInQuery: boolean;
}

/** The region where none is named. */
export const usualRegion = 'us-east-1';
const algorithm = 'AWS4-HMAC-SHA256';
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

/** Makes the key for signatures of one scope. */
export function signingKey(secret: string, scope: string): Buffer {
  const [date = '', region = '', service = ''] = scope.split('/');
  let key = hmac(`AWS4${secret}`, date);
  for (const part of [region, service, 'aws4_request']) key = hmac(key, part);
  return key;
}

/** Returns what is wrong with a signature. Null: the request was signed with this key, and lately. */
export function signatureProblem(request: RawRequest, signature: Signature, key: Buffer, now: number): string | null {
  const { time, isInQuery } = signature;
  const signedAt = timeOf(time);
  const lasts = isInQuery ? Math.min(expiresSecondsMax, Number(queryOf(request.url).get('X-Amz-Expires') ?? 0)) : 0;
  const isLate = Number.isNaN(signedAt) || now > signedAt + lasts * 1000 + clockMilliseconds;
  if (isLate || signedAt > now + clockMilliseconds)
    return `Signature expired: ${time} is not now (${basicTimeOf(now)})`;
  const expected = sign(request, signature, key);
  const given = Buffer.from(signature.value, 'hex');
  if (given.length === expected.length && timingSafeEqual(given, expected)) return null;
  return 'The request signature we calculated does not match the signature you provided. Check your secret access key.';
}

/** Returns the headers that sign a POST. Names in `headers` are in lower case. */
export function signPost(
  url: URL,
  headers: Readonly<Record<string, string>>,
  body: Buffer,
  { id, secret, region, service }: Readonly<Record<'id' | 'secret' | 'region' | 'service', string>>,
  now: number,
): Record<string, string> {
  const time = basicTimeOf(now);
  const scope = `${time.slice(0, 8)}/${region}/${service}/aws4_request`;
  const all: Record<string, string> = { ...headers, host: url.host, 'x-amz-date': time };
  const signedHeaders = Object.keys(all)
    .filter((name) => /^(host$|content-type$|x-amz-)/.test(name))
    .sort();
  // Every service but S3 encodes the path a second time.
  const path = url.pathname.split('/').map(encode).join('/');
  const request = { method: 'POST', url: path + url.search, header: (name: string) => all[name], body };
  const value = sign(request, { time, scope, signedHeaders, isInQuery: false }, signingKey(secret, scope));
  const parts = `Credential=${id}/${scope}, SignedHeaders=${signedHeaders.join(';')}, Signature=${value.toString('hex')}`;
  return { 'x-amz-date': time, authorization: `${algorithm} ${parts}` };
}

type Terms = Pick<Signature, 'time' | 'scope' | 'signedHeaders' | 'isInQuery'>;

function sign(request: RawRequest, terms: Terms, key: Buffer): Buffer {
  const hash = createHash('sha256').update(canonicalText(request, terms)).digest('hex');
  return hmac(key, [algorithm, terms.time, terms.scope, hash].join('\n'));
}

/** The text that the signature covers. */
function canonicalText({ method, url, header, body }: RawRequest, { signedHeaders, isInQuery }: Terms): string {
  const queryAt = url.indexOf('?');
  const path = queryAt < 0 ? url : url.slice(0, queryAt);
  // Most requests have no query.
  const query = queryAt < 0 ? '' : canonicalQuery(url, isInQuery);
  let headers = '';
  for (const name of signedHeaders) headers += `${name}:${withSingleSpaces((header(name) ?? '').trim())}\n`;
  const hash = createHash('sha256').update(body).digest('hex');
  return `${method}\n${path}\n${query}\n${headers}\n${signedHeaders.join(';')}\n${hash}`;
}

function canonicalQuery(url: string, isInQuery: boolean): string {
  const pairs = [...queryOf(url)].filter(([name]) => !isInQuery || name !== 'X-Amz-Signature');
  // A name sorts before all that begin with it: a space is below every encoded character, and `=` is not.
  const encoded = pairs.map(([name, value]) => `${encode(name)} ${encode(value)}`);
  return encoded.sort().join('&').replaceAll(' ', '=');
}

const withSingleSpaces = (text: string): string => (text.includes('  ') ? text.replace(/ +/g, ' ') : text);

const queryOf = (url: string): URLSearchParams =>
  new URLSearchParams(url.includes('?') ? url.slice(url.indexOf('?')) : '');
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();
/** Like `encodeURIComponent`, which leaves five more characters as they are. */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`);

/** `20301231T235959Z` to milliseconds since 1970, or NaN. */
function timeOf(text: string): number {
  const match = /^(\d{4})(\d{2})(\d{2})T(\d{2})(\d{2})(\d{2})Z$/.exec(text);
  if (match === null) return Number.NaN;
  const [, year, month, day, hour, minute, second] = match;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

const basicTimeOf = (now: number): string => new Date(now).toISOString().replace(/[-:]|\.\d+/g, '');
const basicTime = (text: string): string => (Number.isNaN(Date.parse(text)) ? '' : basicTimeOf(Date.parse(text)));
