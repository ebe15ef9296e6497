// Requests to the provider of tokens. Follows no redirects, and trusts the authorities of `oauth.ca.file`, or else those of Node.js. Stateless.

import { readFileSync } from 'node:fs';
import { request as plain } from 'node:http';
import { request as secure } from 'node:https';

export interface RequestOptions {
  /** File with the authorities that sign the provider's certificate; '': those of Node.js. */
  readonly authorityFile: string;
}

const timeoutMilliseconds = 5_000;
const answerBytesMax = 1024 * 1024;

/** Returns the answer's JSON. `form`: the fields of a POST request; null: a GET request. Rejects with a reason that names the address. */
export async function requestJson(
  url: string,
  { authorityFile }: RequestOptions,
  form: URLSearchParams | null = null,
): Promise<unknown> {
  const fail = (reason: string) => new Error(`${url} ${reason}`);
  const ca = authorityFile === '' ? {} : { ca: readFileSync(authorityFile) };
  const text = await new Promise<string>((resolve, reject) => {
    const send = url.startsWith('https:') ? secure : plain;
    const headers = {
      accept: 'application/json',
      ...(form === null ? {} : { 'content-type': 'application/x-www-form-urlencoded' }),
    };
    const method = form === null ? 'GET' : 'POST';
    const signal = AbortSignal.timeout(timeoutMilliseconds);
    const request = send(url, { method, headers, signal, ...ca }, (response) => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (piece: string) => {
        body += piece;
        if (body.length > answerBytesMax) request.destroy(new Error('the answer is too long'));
      });
      response.on('end', () => {
        if (response.statusCode === 200) resolve(body);
        else reject(fail(`answers with status ${response.statusCode}: ${body.slice(0, 200)}`));
      });
      response.on('error', (error) => reject(fail(`cannot be read: ${error.message}`)));
    });
    request.on('error', (error) =>
      reject(
        fail(signal.aborted ? `gave no answer in ${timeoutMilliseconds} ms` : `cannot be asked: ${error.message}`),
      ),
    );
    request.end(form?.toString());
  });
  try {
    return JSON.parse(text);
  } catch {
    throw fail('answers with something else than JSON');
  }
}
