// Finds the definitions of the other broker that this cluster lacks. Existing users, permissions and policies stay as they are, because they may have been
// changed since an earlier run. PURE.

type Item = Readonly<Record<string, unknown>>;
export type Definitions = Readonly<Record<string, unknown>>;

/** The fields that name an item, by section. Bindings have no name, but importing an existing one changes nothing. */
const names: Readonly<Record<string, readonly string[]>> = {
  vhosts: ['name'],
  users: ['name'],
  permissions: ['vhost', 'user'],
  topic_permissions: ['vhost', 'user', 'exchange'],
  parameters: ['vhost', 'component', 'name'],
  global_parameters: ['name'],
  policies: ['vhost', 'name'],
  operator_policies: ['vhost', 'name'],
  queues: ['vhost', 'name'],
  exchanges: ['vhost', 'name'],
};

/** Returns what another broker's definitions have and this cluster lacks. `vhost`: only that virtual host; undefined: all. */
export function missingDefinitions(there: Definitions, here: Definitions, vhost: string | undefined): Definitions {
  const isWanted = (item: Item) => vhost === undefined || (item.vhost ?? item.name) === vhost;
  return Object.fromEntries(
    Object.entries(there).flatMap(([section, items]) => {
      if (!Array.isArray(items)) return [[section, items]];
      const fields = names[section] ?? null;
      const wanted = ['users', 'global_parameters'].includes(section) ? items : items.filter(isWanted);
      if (fields === null) return [[section, wanted]];
      const nameOf = (item: Item) => JSON.stringify(fields.map((field) => item[field]));
      const known = new Set(((here[section] ?? []) as readonly Item[]).map(nameOf));
      return [[section, wanted.filter((item) => !known.has(nameOf(item)))]];
    }),
  );
}
