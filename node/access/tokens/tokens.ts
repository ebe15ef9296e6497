// Logins by the tokens of an OAuth 2 provider, which clients send as their password.
//
//   token ──► its key (`provider.ts`) ──► signature (`jwt.ts`) ──► issuer, audience, time ──► user, tags and grant (`scopes.ts`)
//
// State owned: the principals of the latest tokens, so that each request by HTTP needs no signature. Invariant: a token allows nothing once it has
// expired, whoever remembers it.

import type { Clock } from '../../../cluster/index.ts';
import type { Outcome } from '../../base/outcome.ts';
import { refusedLogin } from '../logins.ts';
import type { Principal } from '../principal.ts';
import { type Claims, readToken, type SignedToken, signatureProblem } from './jwt.ts';
import type { Provider } from './provider.ts';
import { createGrant, type ScopeRules, scopesOf, tagsOf } from './scopes.ts';

export interface TokenRules extends ScopeRules {
  /** '': tokens of any issuer whose key is known. */
  readonly issuer: string;
  readonly bytesMax: number;
  readonly checksAudience: boolean;
  readonly algorithms: readonly string[];
  /** The key of tokens that name none; '': any. */
  readonly defaultKey: string;
  /** The claims that may have the user's name, the first that a token has counts. */
  readonly userClaims: readonly string[];
}

/** No record of the cluster has this uid, so a token never gets the permissions of a user with the same name. */
const noUid = 0;
const rememberedMax = 10_000;
const rememberedBytesMax = 32 * 1024 * 1024;
/** How much the provider's clock may be ahead. */
const clockMilliseconds = 60_000;
const userLengthMax = 255;

export class Tokens {
  readonly provider: Provider;
  readonly #rules: TokenRules;
  readonly #clock: Pick<Clock, 'wall'>;
  readonly #remembered = new Map<string, Principal>();
  #rememberedBytes = 0;
  #version = 0;

  constructor(rules: TokenRules, provider: Provider, clock: Pick<Clock, 'wall'>) {
    this.#rules = rules;
    this.provider = provider;
    this.#clock = clock;
  }

  /** Whether a password is a token. */
  isToken(password: string): boolean {
    return this.#remembered.has(password) || readToken(password) !== null;
  }

  /** Returns the user that a token stands for. It may have to wait for the provider's keys. */
  async check(text: string): Promise<Outcome<Principal>> {
    const { bytesMax } = this.#rules;
    if (text.length > bytesMax)
      return refusedLogin(
        `the token is ${text.length} bytes long, and the limit is ${bytesMax} (oauth.token.bytes.max)`,
      );
    const known = this.#recall(text);
    if (known !== null) return { ok: true, value: known };
    const token = readToken(text);
    if (token === null) return refusedLogin('the password is not a token in JWT format');
    const problem = (await this.#keyProblem(token)) ?? this.#claimProblem(token.claims);
    if (problem !== null) return refusedLogin(`the token was rejected: ${problem}`);
    const principal = this.#principalOf(token.claims);
    if (typeof principal === 'string') return refusedLogin(`the token was rejected: ${principal}`);
    this.#remember(text, principal);
    return { ok: true, value: principal };
  }

  #remember(text: string, principal: Principal): void {
    if (!this.#remembered.has(text)) this.#rememberedBytes += text.length;
    this.#remembered.set(text, principal);
    for (const oldest of this.#remembered.keys()) {
      if (this.#remembered.size <= rememberedMax && this.#rememberedBytes <= rememberedBytesMax) break;
      this.#remembered.delete(oldest);
      this.#rememberedBytes -= oldest.length;
    }
  }

  #recall(text: string): Principal | null {
    const { version } = this.provider;
    if (version !== this.#version) {
      this.#remembered.clear();
      this.#rememberedBytes = 0;
    }
    this.#version = version;
    const principal = this.#remembered.get(text);
    if (principal === undefined || principal.grant!.expiresAt <= this.#clock.wall()) return null;
    return principal;
  }

  async #keyProblem(token: SignedToken): Promise<string | null> {
    const { algorithms, defaultKey } = this.#rules;
    // Before the provider is asked: nobody makes this node send requests for such a token.
    if (!algorithms.includes(token.algorithm))
      return `the signing algorithm '${token.algorithm.slice(0, 20)}' is not allowed`;
    const id = token.keyId ?? (defaultKey === '' ? null : defaultKey);
    if (this.#knownKeysProblem(token, id) === null) return null;
    // The provider may have a new key, also under an id that it has used before.
    await this.provider.fetchKeys();
    return this.#knownKeysProblem(token, id);
  }

  #knownKeysProblem(token: SignedToken, id: string | null): string | null {
    let problem = `its key '${id?.slice(0, 100) ?? ''}' is unknown`;
    if (this.provider.problem !== null) problem += ` (${this.provider.problem})`;
    for (const key of this.provider.keysFor(id)) {
      const found = signatureProblem(token, key);
      if (found === null) return null;
      problem = found;
    }
    return problem;
  }

  #claimProblem({ exp, nbf, iss, aud }: Claims): string | null {
    const { issuer, checksAudience, resourceServerId } = this.#rules;
    const now = this.#clock.wall();
    if (typeof exp !== 'number') return 'it has no expiration time (exp)';
    if (exp * 1000 <= now) return `it expired at ${timeText(exp)}`;
    if (typeof nbf === 'number' && nbf * 1000 > now + clockMilliseconds)
      return `it is not valid before ${timeText(nbf)}`;
    if (issuer !== '' && (typeof iss !== 'string' || withoutSlash(iss) !== withoutSlash(issuer)))
      return `its issuer is ${quoted(iss)}, but must be '${issuer}'`;
    // As in RabbitMQ, a text may name several audiences.
    const audience: readonly unknown[] = Array.isArray(aud) ? aud : typeof aud === 'string' ? aud.split(' ') : [];
    if (checksAudience && !audience.includes(resourceServerId))
      return `its audience is ${quoted(aud)}, but must include '${resourceServerId}'`;
    return null;
  }

  /** Returns the reason if the claims name no user. */
  #principalOf(claims: Claims): Principal | string {
    const names = [...this.#rules.userClaims, 'sub', 'client_id'];
    const user = names.map((name) => (Object.hasOwn(claims, name) ? claims[name] : undefined)).find(isName);
    if (user === undefined)
      return `it has no user name: none of the claims ${names.join(', ')} is a string of 1 to ${userLengthMax} characters`;
    const scopes = scopesOf(claims, this.#rules);
    if (scopes === null) return 'it has too many scopes';
    return {
      user,
      uid: noUid,
      tags: tagsOf(scopes),
      grant: createGrant(scopes, Math.floor(Number(claims.exp) * 1000)),
    };
  }
}

const isName = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && value.length <= userLengthMax;
const withoutSlash = (url: string): string => url.replace(/\/$/, '');
const quoted = (value: unknown): string => (value === undefined ? 'missing' : JSON.stringify(value).slice(0, 200));

function timeText(seconds: number): string {
  const time = new Date(seconds * 1000);
  return Number.isNaN(time.getTime()) ? `${seconds}` : time.toISOString();
}
