// The provider that issues tokens: its addresses, and the public keys of its signatures.
//
//   unknown key ──► wait until the provider may be asked again ──► keys of the provider ──► known, or still unknown
//
// The keys that are known count while the provider is down. When it answers, its keys replace them, so a key that it has withdrawn ends.
//
// State owned: the keys and addresses, and the time of the last request. Invariant: one request at a time, and the next one not before
// `intervalMilliseconds` have passed.

import type { Clock } from '../../../cluster/index.ts';
import type { Log } from '../../process/log.ts';
import { readKeySet, type TokenKey } from './jwt.ts';
import { isProviderUrl } from './provider-url.ts';

export interface ProviderOptions {
  /** '': none. */
  readonly issuer: string;
  readonly discoveryPath: string;
  /** Addresses that are given; '': the provider tells it. */
  readonly addresses: Addresses;
  /** Keys that need no request. */
  readonly ownKeys: readonly TokenKey[];
  readonly intervalMilliseconds: number;
}

export interface Addresses {
  readonly keys: string;
  readonly authorization: string;
  readonly token: string;
}

/** Keys are fetched again after this time, so that a withdrawn one ends. */
const ageMilliseconds = 600_000;

export class Provider {
  readonly #options: ProviderOptions;
  readonly #request: (url: string) => Promise<unknown>;
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #log: Pick<Log, 'info' | 'warn'>;
  #keys: readonly TokenKey[] = [];
  #addresses: Addresses;
  #askedAt = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | null = null;
  #problem: string | null = null;
  /** Why the provider has not told its addresses; null: it has, or was not asked. */
  #discoveryProblem: string | null = null;
  /** Changes with the keys. */
  version = 0;

  /** `request`: returns the JSON at an address. */
  constructor(
    options: ProviderOptions,
    request: (url: string) => Promise<unknown>,
    clock: Pick<Clock, 'now' | 'after'>,
    log: Pick<Log, 'info' | 'warn'>,
  ) {
    this.#options = options;
    this.#request = request;
    this.#clock = clock;
    this.#log = log;
    this.#addresses = options.addresses;
  }

  /** Asks for the keys now, so that the first login finds them. */
  start(): void {
    if (this.#canAsk) void this.#ask();
  }

  /** Why there are no newer keys; null: the provider has answered. */
  get problem(): string | null {
    return this.#problem;
  }

  get #canAsk(): boolean {
    return this.#options.issuer !== '' || this.#options.addresses.keys !== '';
  }

  /** Asks for the keys if the known ones are old, and does not wait for them. Call this for each token, also for those that were checked before. */
  refresh(): void {
    if (this.#canAsk && this.#clock.now() - this.#askedAt > ageMilliseconds) void this.#ask();
  }

  /** Returns the keys that may have signed a token. `id` null: the token names none, so all count. */
  async keysFor(id: string | null): Promise<readonly TokenKey[]> {
    const find = () => [...this.#options.ownKeys, ...this.#keys].filter((key) => id === null || key.id === id);
    const known = find();
    if (known.length > 0 || !this.#canAsk) return known;
    await this.#ask();
    return find();
  }

  /** The provider's addresses. Rejects if they are not known, with the reason. */
  async addresses(): Promise<Addresses> {
    const isComplete = () => this.#addresses.authorization !== '' && this.#addresses.token !== '';
    if (!isComplete() && this.#options.issuer !== '') await this.#ask();
    if (!isComplete())
      throw new Error(
        this.#problem ??
          this.#discoveryProblem ??
          'oauth.issuer, or oauth.authorization.endpoint and oauth.token.endpoint, are not set',
      );
    return this.#addresses;
  }

  /** Asks as soon as that is allowed. All who wait share one request. */
  #ask(): Promise<void> {
    this.#asking ??= this.#askLater().finally(() => {
      this.#asking = null;
    });
    return this.#asking;
  }

  async #askLater(): Promise<void> {
    const wait = this.#askedAt + this.#options.intervalMilliseconds - this.#clock.now();
    if (wait > 0) await new Promise<void>((resolve) => this.#clock.after(wait, resolve));
    this.#askedAt = this.#clock.now();
    try {
      const failure: Error | null = await this.#discover().then(
        () => null,
        (error) => error,
      );
      this.#discoveryProblem = failure?.message ?? null;
      // Tokens need no other address than that of the keys, which the settings may give.
      if (failure !== null && this.#options.addresses.keys === '') throw failure;
      const keys = readKeySet(await this.#request(this.#addresses.keys));
      if (keys === null) throw new Error(`${this.#addresses.keys} answers with no key set`);
      this.#keys = keys;
      this.version++;
      if (this.#problem !== null) this.#log.info({ keys: keys.length }, 'the provider of tokens answers again');
      this.#problem = null;
    } catch (error) {
      this.#problem = (error as Error).message;
      const text = 'the keys of tokens could not be fetched: tokens with a known key still work';
      this.#log.warn({ reason: this.#problem, keys: this.#keys.length }, text);
    }
  }

  async #discover(): Promise<void> {
    const { issuer, discoveryPath, addresses } = this.#options;
    if (issuer === '' || Object.values(addresses).every((address) => address !== '')) return;
    const url = `${issuer.replace(/\/$/, '')}/${discoveryPath.replace(/^\//, '')}`;
    const found = (await this.#request(url)) as { readonly [name: string]: unknown } | null;
    const take = (given: string, name: string): string => {
      const value = given === '' ? found?.[name] : given;
      if (typeof value !== 'string') return '';
      if (!isProviderUrl(value)) throw new Error(`${url} names ${value} as ${name}, which has no TLS`);
      return value;
    };
    this.#addresses = {
      keys: take(addresses.keys, 'jwks_uri'),
      authorization: take(addresses.authorization, 'authorization_endpoint'),
      token: take(addresses.token, 'token_endpoint'),
    };
    if (this.#addresses.keys === '') throw new Error(`${url} names no jwks_uri: set oauth.jwks.uri`);
  }
}
