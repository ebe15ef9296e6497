// The provider that issues tokens: its addresses, and the public keys of its signatures.
//
//   timer, or a token that no known key proves ──► wait until the provider may be asked again ──► keys of the provider
//
// Each answer replaces the known keys, so a withdrawn key ends. While the provider is down they count for `keptMilliseconds`, and no longer: a node
// that is cut off from the provider would never learn of a withdrawal.
//
// State owned: the keys and addresses, the times of the last request and answer, a timer. Invariant: one request at a time, and the next one not
// before `intervalMilliseconds` have passed.

import type { Clock, Timer } from '../../../cluster/index.ts';
import type { Log } from '../../base/logger.ts';
import { defaultKeyTimes, isProviderUrl } from '../../settings/oauth.ts';
import { readKeySet, type TokenKey } from './jwt.ts';

export interface ProviderOptions extends Readonly<Partial<typeof defaultKeyTimes>> {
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

export class Provider {
  readonly #options: Required<ProviderOptions>;
  readonly #request: (url: string) => Promise<unknown>;
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #log: Pick<Log, 'info' | 'warn'>;
  #keys: readonly TokenKey[] = [];
  #addresses: Addresses;
  #askedAt = Number.NEGATIVE_INFINITY;
  #answeredAt = Number.NEGATIVE_INFINITY;
  #asking: Promise<void> | null = null;
  #refresh: Timer | null = null;
  #isStopped = false;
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
    this.#options = { ...defaultKeyTimes, ...options };
    this.#request = request;
    this.#clock = clock;
    this.#log = log;
    this.#addresses = options.addresses;
  }

  /** Asks for the keys now, so that the first login finds them, and then regularly. */
  start(): void {
    void this.fetchKeys();
  }

  stop(): void {
    this.#isStopped = true;
    this.#refresh?.cancel();
  }

  /** Why there are no newer keys; null: the provider has answered. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Returns the known keys that may have signed a token. `id` null: the token names none, so all count. */
  keysFor(id: string | null): readonly TokenKey[] {
    return [...this.#options.ownKeys, ...this.#keys].filter((key) => id === null || key.id === id);
  }

  /** Resolves after the next request for the keys, even if it fails; at once if there is no provider to ask. */
  async fetchKeys(): Promise<void> {
    if (this.#options.issuer !== '' || this.#options.addresses.keys !== '') await this.#ask();
  }

  /** The provider's addresses. Rejects if they are not known, with the reason. */
  async addresses(): Promise<Addresses> {
    const isComplete = () => this.#addresses.authorization !== '' && this.#addresses.token !== '';
    if (!isComplete() && this.#options.issuer !== '') await this.#ask();
    if (!isComplete())
      throw new Error(
        this.#problem ??
          this.#discoveryProblem ??
          'set oauth.issuer, or both oauth.authorization.endpoint and oauth.token.endpoint',
      );
    return this.#addresses;
  }

  /** Asks as soon as that is allowed. All who wait share one request. */
  #ask(): Promise<void> {
    this.#asking ??= this.#askLater().finally(() => {
      this.#asking = null;
      this.#refresh?.cancel();
      if (!this.#isStopped) this.#refresh = this.#clock.after(this.#options.refreshMilliseconds, () => this.start());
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
      if (keys === null) throw new Error(`${this.#addresses.keys} did not return a JSON Web Key Set`);
      this.#keys = keys;
      this.#answeredAt = this.#clock.now();
      this.version++;
      if (this.#problem !== null) this.#log.info({ keys: keys.length }, 'the identity provider is responding again');
      this.#problem = null;
    } catch (error) {
      this.#problem = (error as Error).message;
      const areKept = this.#clock.now() - this.#answeredAt < this.#options.keptMilliseconds;
      if (!areKept && this.#keys.length > 0) {
        this.#keys = [];
        this.version++;
      }
      const text = areKept
        ? 'could not fetch the token signing keys: the cached keys remain valid until they expire (the setting oauth.keys.kept.milliseconds controls when)'
        : 'could not fetch the token signing keys: only the keys in oauth.signing.keys are accepted until the identity provider responds';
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
      if (!isProviderUrl(value)) throw new Error(`${url} sets ${name} to ${value}, which does not use TLS`);
      return value;
    };
    this.#addresses = {
      keys: take(addresses.keys, 'jwks_uri'),
      authorization: take(addresses.authorization, 'authorization_endpoint'),
      token: take(addresses.token, 'token_endpoint'),
    };
    if (this.#addresses.keys === '') throw new Error(`${url} does not specify a jwks_uri: set oauth.jwks.uri`);
  }
}
