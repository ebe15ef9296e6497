// The values of a message, as filter policies see them.
//
// A key may have 500,000 values and a topic thousands of conditions. So each key's values are sorted on first use, and conditions search them.
// Nothing here recurses: the publisher chooses the depth of a body.

import { isIP } from 'node:net';
import { parseJson } from '../topology/redrive-policy.ts';

export type FilterScope = 'MessageAttributes' | 'MessageBody';
type Attributes = { readonly [name: string]: { readonly DataType: string; readonly StringValue?: string } };
/** Rewrites a string so that a condition becomes a search for a prefix or for the whole string. */
export type Form = (text: string) => string;

/** One for each message, shared by all subscriptions: parses the body and String.Array values lazily, once. */
export class Filtered {
  readonly #body: string;
  readonly #attributes: Attributes;
  readonly #roots: { [scope in FilterScope]?: Values | null } = {};

  constructor(body: string, attributes: Attributes) {
    this.#body = body;
    this.#attributes = attributes;
  }

  /** Null: the body is no JSON object, or the message has no attributes other than binary ones. */
  root(scope: FilterScope): Values | null {
    if (this.#roots[scope] === undefined) {
      const root = scope === 'MessageBody' ? parseJson(this.#body) : readAttributes(this.#attributes);
      this.#roots[scope] = isObject(root) ? new Values([root]) : null;
    }
    return this.#roots[scope];
  }
}

/** All values at one path. Arrays are flattened, and a dot in a key is a step of the path. */
export class Values {
  /** Sorted and distinct, as `numbers` is. */
  readonly strings: readonly string[];
  readonly numbers: readonly number[];
  /** The values true, false and null, as far as they occur. */
  readonly keywords = new Set<unknown>();
  readonly #children = new Map<string, unknown[] | Values>();
  readonly #forms = new Map<Form, readonly string[]>();

  /** Empties `pending`. */
  constructor(pending: unknown[]) {
    const strings: string[] = [];
    const numbers: number[] = [];
    while (pending.length > 0) {
      const value = pending.pop();
      if (typeof value === 'string') strings.push(value);
      else if (typeof value === 'number') numbers.push(value);
      else if (Array.isArray(value)) for (const item of value) pending.push(item);
      else if (value instanceof KeyRest) this.#add(value.key, value.value);
      else if (isObject(value)) for (const key of Object.keys(value)) this.#add(key, value[key]);
      else this.keywords.add(value);
    }
    this.strings = distinct(strings.sort());
    this.numbers = numbers.length < 2 ? numbers : distinct(Float64Array.from(numbers).sort());
  }

  get count(): number {
    return this.strings.length + this.numbers.length + this.keywords.size;
  }

  child(key: string): Values {
    const child = this.#children.get(key) ?? none;
    if (child instanceof Values) return child;
    const values = new Values(child);
    this.#children.set(key, values);
    return values;
  }

  /** Returns one rewritten string for each of `strings`, sorted. */
  inForm(form: Form): readonly string[] {
    if (!this.#forms.has(form)) this.#forms.set(form, this.strings.map(form).sort());
    return this.#forms.get(form)!;
  }

  #add(key: string, value: unknown): void {
    const dot = key.indexOf('.');
    const step = dot < 0 ? key : key.slice(0, dot);
    const item = dot < 0 ? value : new KeyRest(key.slice(dot + 1), value);
    const items = this.#children.get(step);
    if (Array.isArray(items)) items.push(item);
    else this.#children.set(step, [item]);
  }
}

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns an IP address as its version and then one character for each 16 bits, or '' for any other text. */
export function packAddress(text: string): string {
  const version = text.length > 45 || text.includes('%') ? 0 : isIP(text);
  if (version === 0) return '';
  const [head = '', tail = ''] = text.split('::').map((half) => half.split(':').map(packGroup).join(''));
  return version + head + tail.padStart((version === 4 ? 2 : 8) - head.length, '\0');
}

function packGroup(group: string): string {
  if (!group.includes('.')) return group && String.fromCharCode(Number.parseInt(group, 16));
  const bytes = group.split('.').map(Number);
  return String.fromCharCode(bytes[0]! * 256 + bytes[1]!, bytes[2]! * 256 + bytes[3]!);
}

/** The part of a key after a dot. An object with that key would cost a copy of the key at every dot. */
class KeyRest {
  readonly key: string;
  readonly value: unknown;

  constructor(key: string, value: unknown) {
    this.key = key;
    this.value = value;
  }
}

const none = new Values([]);

function distinct<T>(sorted: ArrayLike<T>): T[] {
  const kept: T[] = [];
  for (let at = 0; at < sorted.length; at++) if (at === 0 || sorted[at] !== sorted[at - 1]) kept.push(sorted[at]!);
  return kept;
}

function readAttributes(attributes: Attributes): object | null {
  const entries = Object.entries(attributes).flatMap(([name, { DataType: type, StringValue: text }]) => {
    if (text === undefined || type.startsWith('Binary')) return [];
    if (type.startsWith('Number') && !Number.isNaN(Number(text))) return [[name, Number(text)]];
    return [[name, type === 'String.Array' ? (parseJson(text) ?? []) : text]];
  });
  return entries.length > 0 ? Object.fromEntries(entries) : null;
}
