// npm's `oidc-provider` on this machine, with its login form for development: any name and password are right.

import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Programs get their tokens with this id and secret; the web UI has the id `ui` and no secret. */
export const program = { id: 'program', secret: 'of-the-program' };

/** The resource whose tokens last ten seconds. */
export const shortLived = 'urn:short-lived';

export interface OidcOptions {
  /** Audience of the tokens. */
  readonly resource: string;
  readonly scopes: string;
  /** Where the web UI gets its answers. */
  readonly redirects: readonly string[];
}

export interface OidcServer {
  readonly issuer: string;
  /** Returns a token of the program with these scopes. */
  token(scopes: string): Promise<string>;
  stop(): Promise<void>;
}

// The package has no types of its own.
const packageName: string = 'oidc-provider';

export async function startOidcProvider({ resource, scopes, redirects }: OidcOptions): Promise<OidcServer> {
  const { default: Provider } = await import(packageName);
  let handle: RequestListener = () => {};
  const server = createServer((request, response) => handle(request, response));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const resourceServer = { scope: scopes, audience: resource, accessTokenFormat: 'jwt', accessTokenTTL: 600 };
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: program.id,
        client_secret: program.secret,
        grant_types: ['client_credentials'],
        redirect_uris: [],
        response_types: [],
      },
      {
        client_id: 'ui',
        token_endpoint_auth_method: 'none',
        grant_types: ['authorization_code'],
        redirect_uris: redirects,
      },
    ],
    features: {
      clientCredentials: { enabled: true },
      devInteractions: { enabled: true },
      resourceIndicators: {
        enabled: true,
        getResourceServerInfo: (_: unknown, name: string) =>
          name === shortLived ? { ...resourceServer, accessTokenTTL: 10 } : resourceServer,
        useGrantedResource: () => true,
      },
    },
    cookies: { keys: ['of a test'] },
    findAccount: (_: unknown, id: string) => ({ accountId: id, claims: () => ({ sub: id }) }),
  });
  handle = provider.callback();
  return {
    issuer,
    async token(scope) {
      const { id, secret } = program;
      const fields = { grant_type: 'client_credentials', client_id: id, client_secret: secret };
      const body = new URLSearchParams({ ...fields, resource: `urn:${resource}`, scope });
      const answer = await fetch(`${issuer}/token`, { method: 'POST', body });
      const { access_token: token, ...rest } = (await answer.json()) as { readonly access_token?: string };
      if (token === undefined) throw new Error(`the provider gives no token: ${JSON.stringify(rest)}`);
      return token;
    },
    async stop() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
