// Decides to which addresses a bridge may connect: those of `bridges.allow`, but never barred ones or a port of the cluster. Connects to nothing.
//
// State owned: the addresses that the names of the cluster's nodes last had.

import { isIP } from 'node:net';
import { isWildcardHost, type Place } from '../../base/hosts.ts';
import { matcherOf } from '../../base/networks.ts';
import { type AllowedPlace, parseAllowedPlace } from '../../settings/allowed-places.ts';
import { DialFailure, placeText } from './failure.ts';
import type { Resolver } from './resolver.ts';
import { barredAs, canonical, scopeOf } from './scopes.ts';

export interface Surroundings {
  /** Where the cluster's processes listen. A host of this machine stands for all its addresses. */
  clusterPlaces(): readonly Place[];
  /** The places among these that serve AMQP. Only a wildcard host stands for all addresses of this machine. */
  brokerPlaces(): readonly Place[];
  /** The addresses of this machine's interfaces. */
  ownAddresses(): readonly string[];
}

interface Rule extends AllowedPlace {
  /** Takes a name for the kind `name`, else a canonical address. */
  readonly has: (host: string) => boolean;
}

interface Refusal {
  readonly reason: string;
  /** An entry of `bridges.allow` would help. */
  readonly isAllowable: boolean;
}

export class Guard {
  readonly #rules: readonly Rule[];
  readonly #resolver: Resolver;
  readonly #surroundings: Surroundings;
  readonly #nodeAddresses = new Map<string, readonly string[]>();

  /** `allowed`: the checked entries of `bridges.allow`. */
  constructor(allowed: readonly string[], resolver: Resolver, surroundings: Surroundings) {
    this.#rules = allowed.map((entry) => ruleOf(parseAllowedPlace(entry)!));
    this.#resolver = resolver;
    this.#surroundings = surroundings;
  }

  /** Returns why a place is refused and what to do, as far as that needs no lookup. Null: it may pass. */
  refusal(place: Place): string | null {
    const refusal = this.#judgeHost(place, this.#nodeHosts(place.port));
    if (refusal === null) return null;
    const way = refusal.isAllowable
      ? `add ${placeText(place)} to bridges.allow on every node`
      : 'use a different address';
    return `${refusal.reason}: ${way}`;
  }

  /** True if the place is an AMQP port of this cluster, as far as that shows without a lookup. */
  isOwnBroker(place: Place): boolean {
    const addresses = fixedAddresses(place.host);
    if (addresses !== null) return this.#servesAmqp(addresses, place.port);
    return this.#brokerHosts(place.port).map(plainName).includes(plainName(place.host));
  }

  /** As `isOwnBroker`, but looks up a name if `admit` would do so. Rejects with a `DialFailure`. */
  async leadsToOwnBroker(place: Place): Promise<boolean> {
    if (this.isOwnBroker(place)) return true;
    const hosts = this.#brokerHosts(place.port);
    if (hosts.length === 0 || this.#judgeHost(place, []) !== null) return false;
    return this.#servesAmqp(await this.#addressesOf(place, hosts), place.port);
  }

  /** Returns the addresses of a place that pass, at least one. Rejects with a `DialFailure`. */
  async admit(place: Place): Promise<readonly string[]> {
    const nodeHosts = this.#nodeHosts(place.port);
    const early = this.#judgeHost(place, nodeHosts);
    if (early !== null) throw new DialFailure('forbidden', early.reason);
    const addresses = await this.#addressesOf(place, nodeHosts);
    const refusals = addresses.map((address) => this.#judge(place, address, nodeHosts));
    if (!refusals.includes(null)) throw new DialFailure('forbidden', refusals[0]!.reason);
    return addresses.filter((_, at) => refusals[at] === null);
  }

  /** Also looks up the names among `nodeHosts`. */
  async #addressesOf(place: Place, nodeHosts: readonly string[]): Promise<readonly string[]> {
    const addresses = fixedAddresses(place.host) ?? (await this.#resolve(place.host));
    await Promise.all(nodeHosts.filter((host) => fixedAddresses(host) === null).map((host) => this.#findNode(host)));
    return addresses;
  }

  async #resolve(name: string): Promise<readonly string[]> {
    const { addresses, code } = await this.#resolver.resolve(name);
    if (addresses.length > 0) return addresses;
    const reason =
      code === 'ENOTFOUND' ? `the host name ${name} was not found` : `the DNS lookup of ${name} failed (${code})`;
    throw new DialFailure('unreached', reason);
  }

  /** A stopped container loses its name. That must not stop the bridges of other nodes. */
  async #findNode(name: string): Promise<void> {
    const { addresses } = await this.#resolver.resolve(name);
    if (addresses.length > 0) this.#nodeAddresses.set(name, addresses);
  }

  #nodeHosts(port: number): string[] {
    return this.#surroundings.clusterPlaces().flatMap((place) => (place.port === port ? [place.host] : []));
  }

  #brokerHosts(port: number): string[] {
    return this.#surroundings.brokerPlaces().flatMap((place) => (place.port === port ? [place.host] : []));
  }

  /** Stricter than `#isNode`: another broker can listen on the same port at another address of this machine. */
  #servesAmqp(addresses: readonly string[], port: number): boolean {
    const served = this.#knownAddresses(this.#brokerHosts(port));
    const isServed = (one: string) => served.includes(one) || (served.some(isWildcardHost) && this.#isHere(one));
    return addresses.map(canonical).some(isServed);
  }

  #rulesFor({ port }: Place): Rule[] {
    return this.#rules.filter((rule) => rule.port === null || rule.port === port);
  }

  #judgeHost(place: Place, nodeHosts: readonly string[]): Refusal | null {
    const refusals = fixedAddresses(place.host)?.map((address) => this.#judge(place, address, nodeHosts));
    if (refusals !== undefined) return refusals.includes(null) ? null : refusals[0]!;
    const name = plainName(place.host);
    if (nodeHosts.map(plainName).includes(name)) return never(place, clusterPort);
    if (this.#rulesFor(place).some(({ kind, has }) => kind !== 'name' || has(name))) return null;
    return { reason: `${placeText(place)} is not allowed by bridges.allow`, isAllowable: true };
  }

  #judge(place: Place, found: string, nodeHosts: readonly string[]): Refusal | null {
    const address = canonical(found);
    const barred = barredAs(address) ?? (this.#isNode(address, nodeHosts) ? clusterPort : null);
    if (barred !== null) return never(place, barred);
    const name = isIP(place.host) === 0 ? plainName(place.host) : '';
    if (this.#rulesFor(place).some(({ kind, has }) => has(kind === 'name' ? name : address))) return null;
    const reason = `${placeText(place)} is a ${scopeOf(address)} address that is not allowed by bridges.allow`;
    return { reason, isAllowable: true };
  }

  #isNode(address: string, nodeHosts: readonly string[]): boolean {
    if (nodeHosts.length === 0) return false;
    const nodes = this.#knownAddresses(nodeHosts);
    return nodes.includes(address) || (this.#isHere(address) && nodes.some((one) => this.#isHere(one)));
  }

  #knownAddresses(hosts: readonly string[]): string[] {
    return hosts.flatMap((host) => fixedAddresses(host) ?? this.#nodeAddresses.get(host) ?? []).map(canonical);
  }

  /** `address`: canonical. */
  #isHere(address: string): boolean {
    if (scopeOf(address) === 'loopback' || isWildcardHost(address)) return true;
    return this.#surroundings.ownAddresses().map(canonical).includes(address);
  }
}

const clusterPort = 'a port of this cluster';

const never = (place: Place, what: string): Refusal => ({
  reason: `${placeText(place)} is ${what}, so connections to it are never allowed`,
  isAllowable: false,
});

const plainName = (name: string): string => name.toLowerCase().replace(/\.$/, '');

/** Null: the host needs a lookup. */
function fixedAddresses(host: string): readonly string[] | null {
  if (isIP(host) !== 0) return [host];
  return plainName(host) === 'localhost' ? ['127.0.0.1', '::1'] : null;
}

function ruleOf(allowed: AllowedPlace): Rule {
  const { kind, text } = allowed;
  if (kind === 'scope') return { ...allowed, has: (address) => scopeOf(address) === text };
  if (kind === 'name')
    return { ...allowed, has: (name) => (text.startsWith('*') ? name.endsWith(text.slice(1)) : name === text) };
  const network = text.includes('/') ? text : canonical(text);
  const matches = matcherOf([network]);
  // To the matcher, `::/0` has all IPv4 addresses too.
  return { ...allowed, has: (address) => address.includes(':') === network.includes(':') && matches(address) };
}
