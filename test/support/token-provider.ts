// A small OAuth 2 provider on this machine: its addresses and keys, and tokens with any claims. It can be down, and change its keys.

import { createPublicKey, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

export const cluster = 'warren-test';

export interface Signer {
  readonly id: string;
  readonly algorithm: string;
  readonly privateKey: KeyObject;
}

export function createSigner(id: string, algorithm: 'RS256' | 'ES256' = 'ES256', bits = 2048): Signer {
  const { privateKey } =
    algorithm === 'RS256'
      ? generateKeyPairSync('rsa', { modulusLength: bits })
      : generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return { id, algorithm, privateKey };
}

export class TokenProvider {
  signers: readonly Signer[];
  isDown = false;
  /** Requests for the keys. */
  requests = 0;
  issuer = '';
  readonly #server: Server;

  constructor(...signers: readonly Signer[]) {
    this.signers = signers;
    this.#server = createServer((request, response) => {
      if (this.isDown) return void response.writeHead(503).end();
      const path = request.url ?? '';
      if (path === '/keys') this.requests++;
      const keys = this.signers.map(({ id, algorithm, privateKey }) => ({
        ...createPublicKey(privateKey).export({ format: 'jwk' }),
        kid: id,
        alg: algorithm,
        use: 'sig',
      }));
      const answer = path === '/keys' ? { keys } : { issuer: this.issuer, jwks_uri: `${this.issuer}/keys` };
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
    });
  }

  async start(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    this.issuer = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  /** Returns a token for an hour with these scopes. `changes`: claims that differ from the usual; undefined: left out. */
  token(scopes: string, changes: Readonly<Record<string, unknown>> = {}, signer = this.signers[0]!): string {
    const now = Math.floor(Date.now() / 1000);
    const usual = { iss: this.issuer, aud: [cluster], sub: 'alice', exp: now + 3600, scope: scopes };
    return signToken({ ...usual, ...changes }, signer);
  }
}

/** `header`: fields that differ from the usual. */
export function signToken(claims: object, { id, algorithm, privateKey }: Signer, header: object = {}): string {
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const text = `${part({ alg: algorithm, kid: id, typ: 'at+jwt', ...header })}.${part(claims)}`;
  const signature = sign('sha256', Buffer.from(text), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return `${text}.${signature.toString('base64url')}`;
}
