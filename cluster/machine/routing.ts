// Finds the bindings of an exchange that match a message, with one matcher per exchange type.
//
//   direct   routing key → bindings
//   fanout, x-jms-topic   all
//   topic    a trie of words; `*` is any one word, `#` any number of them, none included
//   headers  a trie of conditions (`headers-matcher.ts`)
//   x-modulus-hash, x-consistent-hash   all: `routes.ts` picks one of them
//
// An entry is in the matcher at most once, and each match reports it at most once, in no particular order. The topic trie is walked with a set of
// places instead of backtracking. So a match costs at most words × places, even for patterns full of `#`. The marks of topic places are temporary,
// and not part of the state.
//
// PURE.

import { HeadersMatcher } from './headers-matcher.ts';
import { addTo, appendTo, type Bucket, removeFrom } from './metadata/bucket.ts';
import type { Arguments, HeaderLookup, RoutingType } from './metadata-types.ts';

/** The fields that a matcher reads. Entries are compared as objects. */
export interface RoutingEntry {
  readonly routingKey: string;
  readonly arguments: Arguments;
}

/**
 * A topic binding with this argument also matches a routing key whose slashes, read as dots, match its pattern. RabbitMQ turns both the dots and the
 * slashes of an MQTT filter into dots, so an imported subscription does not say which of the two its client meant.
 */
export const splitDotsArgument = 'x-mqtt-split-dots';

export interface Matcher<T extends RoutingEntry> {
  /** The entry must not be in the matcher yet. */
  add(entry: T): void;
  /** The entry must be in the matcher. */
  remove(entry: T): void;
  /** Appends the entries to `into` that match the routing key or one of `moreKeys`. */
  match(routingKey: string, headers: HeaderLookup, into: T[], moreKeys?: readonly string[]): void;
  /** Only for topic exchanges: true if a pattern begins with these literal words. */
  hasPrefix?(words: readonly string[]): boolean;
}

export function createMatcher<T extends RoutingEntry>(type: RoutingType): Matcher<T> {
  switch (type) {
    case 'direct':
      return new DirectMatcher<T>();
    case 'fanout':
    case 'x-modulus-hash':
    case 'x-consistent-hash':
    case 'x-jms-topic':
      return new FanoutMatcher<T>();
    case 'topic':
      return new TopicMatcher<T>();
    case 'headers':
      return new HeadersMatcher<T>();
    default:
      throw new Error(`exchange type ${type satisfies never} has no matcher`);
  }
}

const noKeys: readonly string[] = [];

function assert(condition: boolean): asserts condition {
  if (!condition) throw new Error('a routing entry was added twice, or removed without having been added');
}

class DirectMatcher<T extends RoutingEntry> implements Matcher<T> {
  readonly #buckets = new Map<string, Bucket<T>>();

  add(entry: T): void {
    this.#buckets.set(entry.routingKey, addTo(this.#buckets.get(entry.routingKey), entry));
  }

  remove(entry: T): void {
    const bucket = removeFrom(this.#buckets.get(entry.routingKey), entry);
    if (bucket === undefined) this.#buckets.delete(entry.routingKey);
  }

  match(routingKey: string, _headers: HeaderLookup, into: T[], moreKeys = noKeys): void {
    const keys = moreKeys.length === 0 ? [routingKey] : new Set([routingKey, ...moreKeys]);
    for (const key of keys) appendTo(this.#buckets.get(key), into);
  }
}

class FanoutMatcher<T extends RoutingEntry> implements Matcher<T> {
  readonly #entries = new Set<T>();

  add(entry: T): void {
    assert(!this.#entries.has(entry));
    this.#entries.add(entry);
  }

  remove(entry: T): void {
    assert(this.#entries.delete(entry));
  }

  match(_routingKey: string, _headers: HeaderLookup, into: T[]): void {
    appendTo(this.#entries, into);
  }
}

/** A place in the trie of words. `#` is a child that stays active for every further word. */
interface TopicPlace<T> {
  readonly isHash: boolean;
  words: Map<string, TopicPlace<T>> | undefined;
  star: TopicPlace<T> | undefined;
  hash: TopicPlace<T> | undefined;
  bucket: Bucket<T> | undefined;
  /** The last step that entered this place. */
  mark: number;
}

const newPlace = <T>(isHash: boolean): TopicPlace<T> => ({
  isHash,
  words: undefined,
  star: undefined,
  hash: undefined,
  bucket: undefined,
  mark: 0,
});

/** The words of a routing key or pattern. An empty key has no words; in any other key an empty word counts. */
function topicWords(key: string): string[] {
  return key === '' ? [] : key.split('.');
}

class TopicMatcher<T extends RoutingEntry> implements Matcher<T> {
  readonly #root = newPlace<T>(false);
  #step = 0;
  #current: TopicPlace<T>[] = [];
  #next: TopicPlace<T>[] = [];
  /** A second trie of the entries with `splitDotsArgument`. */
  #splitting: TopicMatcher<T> | null = null;

  add(entry: T): void {
    this.#insert(entry);
    if (entry.arguments[splitDotsArgument] === true) (this.#splitting ??= new TopicMatcher<T>()).#insert(entry);
  }

  remove(entry: T): void {
    this.#delete(entry);
    if (entry.arguments[splitDotsArgument] === true) this.#splitting!.#delete(entry);
  }

  hasPrefix(words: readonly string[]): boolean {
    return words.reduce<TopicPlace<T> | undefined>((node, word) => node?.words?.get(word), this.#root) !== undefined;
  }

  #insert(entry: T): void {
    let place = this.#root;
    for (const word of topicWords(entry.routingKey)) {
      if (word === '*') place = place.star ??= newPlace(false);
      else if (word === '#') place = place.hash ??= newPlace(true);
      else {
        place.words ??= new Map();
        let child = place.words.get(word);
        if (child === undefined) place.words.set(word, (child = newPlace(false)));
        place = child;
      }
    }
    place.bucket = addTo(place.bucket, entry);
  }

  #delete(entry: T): void {
    const words = topicWords(entry.routingKey);
    const path = [this.#root];
    for (const word of words) {
      const place = path[path.length - 1]!;
      const child = word === '*' ? place.star : word === '#' ? place.hash : place.words?.get(word);
      assert(child !== undefined);
      path.push(child);
    }
    const last = path[path.length - 1]!;
    last.bucket = removeFrom(last.bucket, entry);
    // Removes places without entries and children, from the leaf up.
    for (let depth = words.length; depth > 0; depth--) {
      const place = path[depth]!;
      if (place.bucket ?? place.star ?? place.hash ?? place.words) return;
      const parent = path[depth - 1]!;
      const word = words[depth - 1]!;
      if (word === '*') parent.star = undefined;
      else if (word === '#') parent.hash = undefined;
      else {
        parent.words!.delete(word);
        if (parent.words!.size === 0) parent.words = undefined;
      }
    }
  }

  match(routingKey: string, _headers: HeaderLookup, into: T[], moreKeys = noKeys): void {
    const start = into.length;
    this.#collect(moreKeys.length === 0 ? this.#walk(routingKey) : this.#walkAll([routingKey, ...moreKeys]), into);
    const splitting = this.#splitting;
    if (splitting === null || !routingKey.includes('/')) return;
    const found = into.splice(start);
    splitting.#collect(splitting.#walk(routingKey.replaceAll('/', '.')), found);
    for (const entry of new Set(found)) into.push(entry);
  }

  #collect(places: readonly TopicPlace<T>[], into: T[]): void {
    for (const place of places) appendTo(place.bucket, into);
    this.#current.length = 0;
  }

  #walkAll(routingKeys: readonly string[]): TopicPlace<T>[] {
    const places = new Set<TopicPlace<T>>();
    for (const key of routingKeys) for (const place of this.#walk(key)) places.add(place);
    return [...places];
  }

  /** Returns the nodes of the trie whose patterns match. The next walk reuses the array. */
  #walk(routingKey: string): TopicPlace<T>[] {
    this.#step++;
    this.#enter(this.#root);
    for (let at = routingKey === '' ? -1 : 0; at >= 0;) {
      const dot = routingKey.indexOf('.', at);
      const word = dot < 0 ? routingKey.slice(at) : routingKey.slice(at, dot);
      at = dot < 0 ? -1 : dot + 1;
      this.#takeStep();
      for (const place of this.#current) {
        if (place.isHash) this.#enter(place);
        if (place.star !== undefined) this.#enter(place.star);
        const child = place.words?.get(word);
        if (child !== undefined) this.#enter(child);
      }
    }
    this.#takeStep();
    return this.#current;
  }

  /** The places entered in this step become the present ones. */
  #takeStep(): void {
    const entered = this.#next;
    this.#next = this.#current;
    this.#next.length = 0;
    this.#current = entered;
    this.#step++;
  }

  #enter(place: TopicPlace<T>): void {
    if (place.mark === this.#step) return;
    place.mark = this.#step;
    this.#next.push(place);
    // `#` also matches no word at all.
    if (place.hash !== undefined) this.#enter(place.hash);
  }
}
