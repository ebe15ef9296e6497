// Signs, sends and retries the requests to one bucket. Every request is idempotent, so any attempt may be repeated.
//
// Invariants: no message contains the secret key or the session token. No redirect is followed.

import { setTimeout as sleep } from 'node:timers/promises';
import { sha256Of, signatureHeaders } from '../../base/amazon-signature.ts';
import { readRetryAfter } from '../../base/quantities.ts';
import { printable } from '../../base/text.ts';
import { type Credentials, createCredentialSource } from './aws-credentials.ts';
import { loadProfile } from './aws-profile.ts';
import { type Answer, Exchanges, type Request } from './exchanges.ts';
import { isProxyRejection } from './proxy.ts';
import { adviceOn, codeOf, describeError, isTransient } from './s3-answers.ts';
import { readTarget } from './s3-target.ts';
import { StoreError, type StoreOptions } from './store.ts';

export interface Call<T> extends Pick<Request, 'method'>, Partial<Pick<Request, 'headers' | 'pieces'>> {
  /** For messages, such as `read objects/a`. */
  readonly action: string;
  /** The encoded key after a slash, or a query to the bucket after a question mark. */
  readonly resource: string;
  /** Of the pieces, in hex. */
  readonly sha256?: string;
  /** The error codes that `read` handles. */
  readonly expected?: readonly string[];
  /** Gets successes and expected errors. If `read` throws, the request is retried. */
  read(answer: Answer): T;
}

export interface S3Client {
  send<T>(call: Call<T>): Promise<T>;
  close(): Promise<void>;
}

const backoffMilliseconds = 200;
const backoffMillisecondsMax = 20_000;
const reasonLengthMax = 500;

/** Reads the AWS configuration, and throws a `StoreError` if that is invalid. */
export async function createS3Client(location: string, bucket: string, options: StoreOptions): Promise<S3Client> {
  const { signal, retriesMax } = options;
  const target = readTarget(bucket, options, await loadProfile(options.environment));
  const { url, region } = target;
  const exchanges = new Exchanges(url, options);
  const getCredentials = createCredentialSource(region, options);
  const network = exchanges.proxy ? `the proxy in ${exchanges.proxy.variable}` : 'the network';

  function signed({ method, resource, pieces = [], ...call }: Call<unknown>, credentials: Credentials): Request {
    const path = (resource.startsWith('/') ? url.pathname.replace(/\/$/, '') : url.pathname) + resource;
    const bodySha256 = call.sha256 ?? sha256Of(pieces);
    const headers: Record<string, string> = { ...call.headers, host: url.host, 'x-amz-content-sha256': bodySha256 };
    if (credentials.token !== '') headers['x-amz-security-token'] = credentials.token;
    const signer = { ...credentials, region, service: 's3' };
    const signature = signatureHeaders({ method, url: path, bodySha256 }, headers, signer, Date.now());
    return { method, path, headers: { ...headers, ...signature }, pieces };
  }

  async function send<T>(call: Call<T>): Promise<T> {
    let credentials: Credentials | undefined;
    let isExpired = false;
    const failure = (reason: string) =>
      `cannot ${call.action} in ${location} at ${url.origin}: ${withoutSecrets(reason, credentials)}`;
    for (let retries = 0; ; retries++) {
      let reason: string;
      let advice = `Check the endpoint and ${network}, then run the command again`;
      let wait = backoffMilliseconds * 2 ** retries * (0.5 + Math.random() / 2);
      try {
        credentials = await getCredentials(isExpired);
        const answer = await exchanges.send(signed(call, credentials), signal);
        if (answer.status < 300 || call.expected?.includes(codeOf(answer))) return call.read(answer);
        reason = describeError(answer);
        isExpired = credentials.isFromChain && /^(ExpiredToken|TokenRefreshRequired)$/.test(codeOf(answer));
        if (!isTransient(answer)) {
          advice = adviceOn(answer, call.method, target, credentials);
          if (!isExpired) throw new StoreError(`${failure(reason)}. ${advice}`);
        }
        wait = Math.max(wait, readRetryAfter(answer.header('retry-after'), Date.now()));
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof StoreError) throw error;
        const { code = '', message } = error as NodeJS.ErrnoException;
        reason = message || code;
        if (/CERT|UNABLE_TO_VERIFY/.test(code))
          throw new StoreError(
            `${failure(reason)}. Check the endpoint, or add its certificate authority to NODE_EXTRA_CA_CERTS`,
          );
        if (isProxyRejection(error as Error))
          throw new StoreError(
            `${failure(reason)}. Check the login and rules of ${network}, or add the host to NO_PROXY`,
          );
      }
      if (retries >= retriesMax) throw new StoreError(`${failure(reason)} (attempts: ${retries + 1}). ${advice}`);
      options.onRetry?.(`${failure(reason)}. Retry ${retries + 1} of ${retriesMax}`);
      await sleep(Math.min(wait, backoffMillisecondsMax), null, { signal }).catch(() => signal.throwIfAborted());
    }
  }

  return { send, close: () => exchanges.closeIdle() };
}

/** A server can repeat parts of the request in its errors. */
function withoutSecrets(text: string, credentials: Credentials | undefined): string {
  const secrets = credentials ? [credentials.token, credentials.secret].filter((secret) => secret !== '') : [];
  return printable(secrets.reduce((rest, secret) => rest.replaceAll(secret, '…'), text).slice(0, reasonLengthMax));
}
