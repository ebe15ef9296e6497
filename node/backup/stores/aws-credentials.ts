// Finds the credentials for S3: keys in the environment, or else AWS's provider chain (profiles, web identity, container and instance roles).
//
// The chain is loaded on first use. It caches credentials, renews them before they expire, and always reads `process.env`.

import { addAbortListener } from 'node:events';
import { Exchanges, type Request } from './exchanges.ts';
import { StoreError, type StoreOptions } from './store.ts';

export interface Credentials {
  readonly id: string;
  readonly secret: string;
  /** Empty unless the credentials are temporary. */
  readonly token: string;
  /** False for keys in the environment, which cannot be renewed. */
  readonly isFromChain: boolean;
}

/** `mustRenew` bypasses the cache. A `StoreError` is final; any other error is worth a retry. */
export type CredentialSource = (mustRenew: boolean) => Promise<Credentials>;

type Options = Pick<StoreOptions, 'environment' | 'signal' | 'timeoutMilliseconds' | 'onNotice'>;

/** What a provider logs when it is not configured, as opposed to configured and failing. */
const notConfigured =
  /environment variable credentials|AWS_PROFILE is set|Skipping SSO|Could not (resolve|load) credentials|not be found in shared|did not contain credential_process|not specified|not set in env|access disabled/;

/** Keys in the environment take precedence over AWS_PROFILE, as in the AWS CLI. The chain alone would prefer the profile. */
export function createCredentialSource(region: string, options: Options): CredentialSource {
  const read = (name: string): string => options.environment[`AWS_${name}`]?.trim() ?? '';
  const [id, secret, token] = [read('ACCESS_KEY_ID'), read('SECRET_ACCESS_KEY'), read('SESSION_TOKEN')];
  if (id === '' && secret === '') return createChainSource(region, options);
  if (id === '' || secret === '')
    throw new StoreError('the AWS key is incomplete. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or unset both');
  if (/[^!-~]/.test(id + token))
    throw new StoreError('AWS_ACCESS_KEY_ID or AWS_SESSION_TOKEN has an invalid character. Copy the value again');
  return async () => ({ id, secret, token, isFromChain: false });
}

function createChainSource(region: string, options: Options): CredentialSource {
  // The chain's final error has no cause. Only its log says why a provider failed.
  const failures = new Set<string>();
  const debug = (line: string) => {
    const [, failure] = /^@smithy\/property-provider -> (.+)/s.exec(line) ?? [];
    if (failure !== undefined && !notConfigured.test(failure)) failures.add(failure.trim().replace(/\s+/g, ' '));
  };
  const logger = { debug, info() {}, error() {}, warn: (line: string) => options.onNotice?.(line) };
  const clientConfig = { requestHandler: { handle: (request: SdkRequest) => sendSdkRequest(request, options) } };
  // The region is only a default: a role or SSO profile can name another region. Another program can rewrite the files, so they are not cached.
  const init = { logger, clientConfig, parentClientConfig: { region: async () => region }, ignoreCache: true };
  const loading = import('@aws-sdk/credential-provider-node').then(({ defaultProvider }) => defaultProvider(init));
  let hasSucceeded = false;

  return async (forceRefresh) => {
    const chain = await loading;
    const loaded = chain({ forceRefresh }).catch((error: SdkError) => {
      if (error instanceof StoreError) throw error;
      const isExhausted = error.tryNextLink === false && error.message.startsWith('Could not load credentials');
      const causes = isExhausted ? [...failures].join('; ') : error.message;
      failures.clear();
      const reason = `cannot get AWS credentials: ${causes.replace(/\.$/, '') || 'none were found'}`;
      // The caller recognizes certificate errors by their code.
      if (hasSucceeded || isOutage(error)) throw Object.assign(new Error(reason), { code: error.code });
      throw new StoreError(
        `${reason}. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, choose a working profile with AWS_PROFILE, or check the IAM role of this pod, container or instance`,
      );
    });
    const { accessKeyId, secretAccessKey, sessionToken = '' } = await withDeadline(loaded, options);
    hasSucceeded = true;
    return { id: accessKeyId, secret: secretAccessKey, token: sessionToken, isFromChain: true };
  };
}

interface SdkError extends NodeJS.ErrnoException {
  readonly tryNextLink?: boolean;
  /** Present if a request to STS or SSO failed. There is no status after a network error. */
  readonly $metadata?: { readonly httpStatusCode?: number };
}

const isOutage = ({ $metadata }: SdkError): boolean =>
  $metadata !== undefined && ($metadata.httpStatusCode ?? 500) >= 500;

/** The chain accepts no abort signal, and has no timeout for a `credential_process`. */
async function withDeadline<T>(work: Promise<T>, { signal, timeoutMilliseconds }: Options): Promise<T> {
  const { promise, reject } = Promise.withResolvers<never>();
  const expire = () => reject(new Error(`cannot get AWS credentials: no response for ${timeoutMilliseconds / 1000} s`));
  using _timer = setTimeout(expire, timeoutMilliseconds);
  using _listener = addAbortListener(signal, () => reject(signal.reason));
  return await Promise.race([work, promise]);
}

interface SdkRequest extends Pick<Request, 'method' | 'path' | 'headers'> {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly query: Record<string, string>;
  readonly body?: string | Uint8Array;
}

/** Sends the chain's requests to STS and SSO like those to S3, so that they use the same proxy and stop on the same signal. */
async function sendSdkRequest(request: SdkRequest, options: Options) {
  const { protocol, hostname, port, method, headers, body = '' } = request;
  const query = `${new URLSearchParams(request.query)}`;
  const exchanges = new Exchanges(new URL(`${protocol}//${hostname}${port ? `:${port}` : ''}`), options);
  try {
    const path = `${request.path}${query && `?${query}`}`;
    const answer = await exchanges.send({ method, path, headers, pieces: [Buffer.from(body)] }, options.signal);
    return { response: { statusCode: answer.status, headers: answer.headers, body: answer.body } };
  } finally {
    await exchanges.closeIdle();
  }
}
