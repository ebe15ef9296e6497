// Signs users of the web UI in at the OAuth 2 provider: authorization code with PKCE (RFC 7636). The token never reaches the page.
//
//   GET /ui/provider?page=ADDRESS ──► the provider, which knows the user ──► GET /js/oidc-oauth/login-callback.html?code=… ──► token ──► session
//
// That address is the one of RabbitMQ's UI, which providers have on their lists already. What the way back needs is in a cookie, so it may lead to
// another node. A browser sends it with a link from the provider, but with nothing else of another site.
//
// State owned: none.

import { createHash, randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { BrokerError } from '../../base/errors.ts';

export interface ProviderLoginOptions {
  readonly clientId: string;
  readonly clientSecret: string;
  readonly scopes: string;
  readonly authorizationParameters: readonly (readonly [name: string, value: string])[];
  readonly tokenParameters: readonly (readonly [name: string, value: string])[];
}

export interface ProviderLoginSources {
  addresses(): Promise<{ readonly authorization: string; readonly token: string }>;
  /** Sends a form, and returns the JSON of the answer. */
  send(url: string, form: URLSearchParams): Promise<unknown>;
}

export const callbackPath = '/js/oidc-oauth/login-callback.html';
const cookieSeconds = 600;
const pageLengthMax = 1_000;

type Begun = readonly [state: string, verifier: string, callback: string, hash: string];

export class ProviderLogin {
  readonly #options: ProviderLoginOptions;
  readonly #sources: ProviderLoginSources;

  constructor(options: ProviderLoginOptions, sources: ProviderLoginSources) {
    this.#options = options;
    this.#sources = sources;
  }

  /** Returns where the browser signs in, and the cookie for the way back. `page`: the whole address of the login page. */
  async begin(page: string, { headers }: IncomingMessage, cookie: string) {
    const url = URL.canParse(page) && page.length <= pageLengthMax ? new URL(page) : null;
    const hosts = [headers.host, headers['x-forwarded-host']];
    if (url === null || !hosts.includes(url.host) || !/^https?:$/.test(url.protocol))
      throw new BrokerError(
        'precondition-failed',
        "cannot sign in: the return address (query parameter 'page') is not a URL of this web UI. Start again from the login page. If you use a reverse proxy, check that it passes the original host in the Host or X-Forwarded-Host header",
      );
    const { authorization } = await this.#addresses();
    const [state, verifier] = [randomBytes(16).toString('base64url'), randomBytes(32).toString('base64url')];
    const callback = new URL(`.${callbackPath}`, url.href.replace(/[?#].*$/s, '')).href;
    const begun: Begun = [state, verifier, callback, url.hash];
    const address = new URL(authorization);
    const { clientId, scopes, authorizationParameters } = this.#options;
    const fields = {
      response_type: 'code',
      client_id: clientId,
      redirect_uri: callback,
      scope: scopes,
      state,
      code_challenge: createHash('sha256').update(verifier).digest('base64url'),
      code_challenge_method: 'S256',
    };
    for (const [name, value] of [...authorizationParameters, ...Object.entries(fields)])
      address.searchParams.set(name, value);
    const value = Buffer.from(JSON.stringify(begun)).toString('base64url');
    const secure = url.protocol === 'https:' ? '; Secure' : '';
    const kept = `${cookie}=${value}; Path=/; Max-Age=${cookieSeconds}; HttpOnly; SameSite=Lax${secure}`;
    return { location: address.href, cookie: kept };
  }

  /** Returns the user's token, and the part of the address that names the wanted page. */
  async finish(query: URLSearchParams, { headers }: IncomingMessage, cookie: string) {
    const problem = query.get('error_description') ?? query.get('error');
    if (problem !== null)
      throw new BrokerError('login-refused', `the identity provider rejected the login: ${problem.slice(0, 500)}`);
    const begun = readBegun(headers.cookie ?? '', cookie);
    const code = query.get('code');
    if (begun === null || code === null || query.get('state') !== begun[0])
      throw new BrokerError(
        'login-refused',
        'this login was not started in this browser, or it has timed out: sign in again',
      );
    const [, verifier, callback, hash] = begun;
    const { clientId, clientSecret, tokenParameters } = this.#options;
    const { token: url } = await this.#addresses();
    const form = new URLSearchParams({
      ...Object.fromEntries(tokenParameters),
      grant_type: 'authorization_code',
      code,
      redirect_uri: callback,
      client_id: clientId,
      code_verifier: verifier,
      ...(clientSecret === '' ? {} : { client_secret: clientSecret }),
    });
    const answer = (await this.#sources.send(url, form).catch(unavailable)) as {
      readonly access_token?: unknown;
    } | null;
    const token = answer?.access_token;
    if (typeof token !== 'string')
      throw new BrokerError('login-refused', 'the identity provider did not return an access token');
    return { token, hash: /^#[\w/%?=&.,~:+!-]*$/.test(hash) ? hash : '' };
  }

  #addresses() {
    return this.#sources.addresses().catch(unavailable);
  }
}

const unavailable = (error: Error): never => {
  throw new BrokerError('unavailable', `cannot use the identity provider: ${error.message}`);
};

function readBegun(cookies: string, name: string): Begun | null {
  const found = cookies.split(/; */).find((cookie) => cookie.startsWith(`${name}=`));
  try {
    const value: unknown = JSON.parse(Buffer.from(found?.slice(name.length + 1) ?? '', 'base64url').toString('utf8'));
    const isSound = Array.isArray(value) && value.length === 4 && value.every((item) => typeof item === 'string');
    return isSound ? (value as unknown as Begun) : null;
  } catch {
    return null;
  }
}
