// Requests to the provider of tokens, and to a schema registry. Follows no redirects. Stateless.

import { readFileSync } from 'node:fs';
import { request as plain } from 'node:http';
import { request as secure } from 'node:https';

export interface RequestOptions {
  /** File with the authorities that sign the server's certificate; '': those of Node.js. */
  readonly authorityFile: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A timeout of `timeoutMilliseconds` that several requests share. */
  readonly signal?: AbortSignal;
}

export class RequestFailure extends Error {
  /** Without the address and the answer's body. */
  readonly reason: string;
  /** Null: the failure is not an answer's status. */
  readonly status: number | null;

  constructor(url: string, reason: string, status: number | null = null, body = '') {
    super(`${url} ${reason}${status === null ? '' : `: ${body.slice(0, 200)}`}`);
    this.reason = reason;
    this.status = status;
  }
}

export const timeoutMilliseconds = 5_000;
const answerBytesMax = 1024 * 1024;

/** Returns the answer's JSON. `form`: the fields of a POST request; null: a GET request. Rejects with a reason that names the address. */
export async function requestJson(
  url: string,
  { authorityFile, headers: given, signal = AbortSignal.timeout(timeoutMilliseconds) }: RequestOptions,
  form: URLSearchParams | null = null,
): Promise<unknown> {
  const fail = (reason: string) => new RequestFailure(url, reason);
  const ca = authorityFile === '' ? {} : { ca: readFileSync(authorityFile) };
  const text = await new Promise<string>((resolve, reject) => {
    const send = url.startsWith('https:') ? secure : plain;
    const headers = {
      ...given,
      accept: 'application/json',
      ...(form === null ? {} : { 'content-type': 'application/x-www-form-urlencoded' }),
    };
    const method = form === null ? 'GET' : 'POST';
    const request = send(url, { method, headers, signal, ...ca }, (response) => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (piece: string) => {
        body += piece;
        if (body.length > answerBytesMax) request.destroy(new Error('the response is too large'));
      });
      response.on('end', () => {
        if (response.statusCode === 200) resolve(body);
        else reject(new RequestFailure(url, `responded with status ${response.statusCode}`, response.statusCode, body));
      });
      response.on('error', (error) => reject(fail(`cannot be read: ${error.message}`)));
    });
    request.on('error', (error) =>
      reject(
        fail(signal.aborted ? `did not respond within ${timeoutMilliseconds} ms` : `request failed: ${error.message}`),
      ),
    );
    request.end(form?.toString());
  });
  try {
    return JSON.parse(text);
  } catch {
    throw fail('did not return valid JSON');
  }
}
