// Finds the bindings of a headers exchange that match a message, without trying every binding. PURE.
//
// A condition is a header name with a value, or the name alone if the binding only requires that the header exists. The bindings are stored in a trie of
// conditions. A binding with `x-match: all` is at the end of the path of its sorted conditions; a binding with `x-match: any` is at one path of length
// one per condition. A match visits only the nodes whose whole path the message satisfies.
//
// Invariant: the trie has no node without bindings and without children, except for the root.

import { addToCount } from './counts.ts';
import { argumentOf, canonicalValue } from './metadata/arguments.ts';
import { addTo, appendTo, type Bucket, removeFrom } from './metadata/bucket.ts';
import type { Arguments, ArgumentValue, HeaderLookup } from './metadata-types.ts';

/** How a headers binding matches: all of its fields or any; and whether fields that start with `x-` count. */
const matchKinds: { readonly [name: string]: { readonly all: boolean; readonly withX: boolean } } = {
  all: { all: true, withX: false },
  any: { all: false, withX: false },
  'all-with-x': { all: true, withX: true },
  'any-with-x': { all: false, withX: true },
};

/** True if the `x-match` of a binding to a headers exchange is valid. Absent means `all`. */
export function isHeadersBinding(table: Arguments): boolean {
  const match = argumentOf(table, 'x-match');
  return match === undefined || (typeof match === 'string' && Object.hasOwn(matchKinds, match));
}

interface TrieNode<T> {
  children: Map<string, TrieNode<T>> | undefined;
  bucket: Bucket<T> | undefined;
}

/** The name's length comes first, so that different conditions never have the same text. */
const conditionOf = (name: string, value: ArgumentValue): string =>
  `${name.length}:${name}${value === null ? '' : canonicalValue(value)}`;

/** Returns the header names that a binding uses, and its paths in the trie. */
function compile(table: Arguments): {
  readonly names: readonly string[];
  readonly paths: readonly (readonly string[])[];
} {
  const match = argumentOf(table, 'x-match') ?? 'all';
  const kind = typeof match === 'string' ? matchKinds[match] : undefined;
  if (kind === undefined) throw new Error('a binding with a bad x-match reached the headers matcher');
  const names = Object.keys(table).filter((name) => name !== 'x-match' && (kind.withX || !name.startsWith('x-')));
  const conditions = names.sort().map((name) => conditionOf(name, table[name]!));
  return { names, paths: kind.all ? [conditions] : conditions.map((condition) => [condition]) };
}

export class HeadersMatcher<T extends { readonly arguments: Arguments }> {
  readonly #root: TrieNode<T> = { children: undefined, bucket: undefined };
  readonly #entries = new Set<T>();
  /** The number of bindings that use each header name. Other headers of a message are skipped, because their values can be large. */
  readonly #names = new Map<string, number>();
  /** The number of bindings with several paths, which a match can find more than once. */
  #repeated = 0;

  add(entry: T): void {
    if (this.#entries.has(entry)) throw new Error('a headers binding was added twice');
    const { names, paths } = compile(entry.arguments);
    this.#entries.add(entry);
    this.#count(names, paths.length, 1);
    for (const path of paths) {
      let node = this.#root;
      for (const condition of path) {
        let child = (node.children ??= new Map()).get(condition);
        if (child === undefined) node.children.set(condition, (child = { children: undefined, bucket: undefined }));
        node = child;
      }
      node.bucket = addTo(node.bucket, entry);
    }
  }

  remove(entry: T): void {
    if (!this.#entries.delete(entry)) throw new Error('a headers binding was removed without having been added');
    const { names, paths } = compile(entry.arguments);
    this.#count(names, paths.length, -1);
    for (const path of paths) {
      const nodes = [this.#root];
      for (const condition of path) nodes.push(nodes.at(-1)!.children!.get(condition)!);
      const last = nodes.at(-1)!;
      last.bucket = removeFrom(last.bucket, entry);
      for (let depth = path.length; depth > 0 && !(nodes[depth]!.bucket ?? nodes[depth]!.children); depth--) {
        const parent = nodes[depth - 1]!;
        parent.children!.delete(path[depth - 1]!);
        if (parent.children!.size === 0) parent.children = undefined;
      }
    }
  }

  match(_routingKey: string, headers: HeaderLookup, into: T[]): void {
    if (this.#entries.size === 0) return;
    const satisfied = this.#conditionsOf(headers());
    const found = this.#repeated === 0 ? into : [];
    // The loop also visits the nodes that it appends.
    const nodes = [this.#root];
    for (const { children, bucket } of nodes) {
      appendTo(bucket, found);
      if (children === undefined) continue;
      for (const condition of children.size < satisfied.size ? children.keys() : satisfied) {
        const child = children.get(condition);
        if (child !== undefined && satisfied.has(condition)) nodes.push(child);
      }
    }
    if (found !== into) appendTo(new Set(found), into);
  }

  #conditionsOf(table: Arguments): Set<string> {
    const conditions = new Set<string>();
    for (const name of Object.keys(table))
      if (this.#names.has(name)) conditions.add(conditionOf(name, null)).add(conditionOf(name, table[name]!));
    return conditions;
  }

  #count(names: readonly string[], paths: number, change: 1 | -1): void {
    if (paths > 1) this.#repeated += change;
    for (const name of names) addToCount(this.#names, name, change);
  }
}
