// Finds misspelt fields in definitions: `routingKey` instead of `routing_key` would silently give an empty routing key. Unknown fields that resemble no known
// one are ignored, because exports of tools have many; but not in `topics`, which only Warren writes.

import { nearest } from '../../../base/nearest.ts';

const fields: Readonly<Record<string, readonly string[]>> = {
  vhosts: ['name', 'description', 'tags', 'metadata', 'limits', 'tracing', 'default_queue_type', 'defaultqueuetype'],
  users: ['name', 'password', 'password_hash', 'hashing_algorithm', 'tags', 'limits'],
  permissions: ['user', 'vhost', 'configure', 'write', 'read'],
  topic_permissions: ['user', 'vhost', 'exchange', 'write', 'read'],
  policies: ['name', 'vhost', 'pattern', 'apply-to', 'definition', 'priority'],
  parameters: ['name', 'vhost', 'component', 'value'],
  global_parameters: ['name', 'value'],
  topics: ['name', 'vhost', 'settings', 'defaults', 'partitions', 'binding-keys', 'arguments', 'streams'],
  exchanges: ['name', 'vhost', 'type', 'durable', 'auto_delete', 'internal', 'arguments', 'policy'],
  queues: ['name', 'vhost', 'type', 'durable', 'auto_delete', 'exclusive', 'arguments', 'policy'],
  bindings: [
    'source',
    'vhost',
    'destination',
    'destination_type',
    'routing_key',
    'arguments',
    'properties_key',
    'routes_only',
    'unbound',
  ],
};

export class FieldNames {
  readonly #known: readonly string[];
  readonly #isStrict: boolean;
  /** For each unknown name, the known name that is probably meant, or null. Cached, because all items of a long list have the same names. */
  readonly #meant = new Map<string, string | null>();

  /** `section`: the items' section in definitions. */
  constructor(section: string) {
    this.#known = fields[section] ?? [];
    this.#isStrict = section === 'topics';
  }

  /** Returns the problem of an item's names, or null. */
  problemOf(item: { readonly [name: string]: unknown }): string | null {
    for (const name of Object.keys(item)) {
      if (this.#known.includes(name)) continue;
      let meant = this.#meant.get(name);
      if (meant === undefined) this.#meant.set(name, (meant = nearest(name.toLowerCase(), this.#known)));
      if (meant !== null && !Object.hasOwn(item, meant)) return `'${name}' is unknown: is ${meant} meant?`;
      if (this.#isStrict) return `'${name}' is unknown: ${this.#known.join(', ')} are possible`;
    }
    return null;
  }
}
