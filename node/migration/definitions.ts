// Compares the definitions of the other broker with those of this cluster. Existing users, permissions and policies stay as they are, because they may have
// been changed since an earlier run. PURE.

import { isDeepStrictEqual } from 'node:util';
import { type PolicyRecord, targetAsInRabbitMq } from '../../cluster/index.ts';
import { readLocalUri } from '../bridges/remote/uris.ts';
import { bindsSession, importedBindingOf, importedQueueOf, isSessionQueue } from '../broker/mqtt-imports.ts';

type Item = Readonly<Record<string, unknown>>;
export type Definitions = Readonly<Record<string, unknown>>;

/** The fields that name an item, by section. */
const names: Readonly<Record<string, readonly string[]>> = {
  vhosts: ['name'],
  users: ['name'],
  permissions: ['vhost', 'user'],
  topic_permissions: ['vhost', 'user', 'exchange'],
  parameters: ['vhost', 'component', 'name'],
  global_parameters: ['name'],
  policies: ['vhost', 'name'],
  operator_policies: ['vhost', 'name'],
  topics: ['vhost', 'name'],
  queues: ['vhost', 'name'],
  exchanges: ['vhost', 'name'],
  bindings: ['vhost', 'source', 'destination_type', 'destination', 'routing_key', 'arguments'],
};

/** The fields that two items of one name must share, by section. */
const contents: Readonly<Record<string, readonly string[]>> = {
  vhosts: ['default_queue_type'],
  users: ['tags', 'limits', 'password_hash'],
  permissions: ['configure', 'write', 'read'],
  topic_permissions: ['write', 'read'],
  parameters: ['value'],
  global_parameters: ['value'],
  policies: ['pattern', 'apply-to', 'priority', 'definition'],
  topics: ['settings'],
  queues: ['durable', 'auto_delete', 'arguments'],
  exchanges: ['type', 'durable', 'auto_delete', 'internal', 'arguments'],
};

/** Each broker has its own hash function for these types of exchanges. */
const hashingTypes: readonly unknown[] = ['x-consistent-hash', 'x-modulus-hash'];

/** Global parameters that describe one cluster. An import ignores them. */
const ownParameters: readonly unknown[] = [
  'internal_cluster_id',
  'cluster_name',
  'upgrade_hold',
  'upgrade_hold_wait',
  'web_ui_sign_outs',
];

/** Returns the definitions with RabbitMQ's MQTT sessions as an import stores them, so that they can be compared with this cluster's. */
export function withImportedSessions(definitions: Definitions): Definitions {
  const known = byName(definitions, 'queues');
  const queues = itemsOf(definitions, 'queues').flatMap((queue) => {
    const own = { ...queue, name: importedQueueOf(`${queue.name}`) };
    return own.name === queue.name || !known.has(nameOf('queues', own)) ? [own] : [];
  });
  const isFromWarren = definitions.rabbit_version === undefined;
  const bindings = itemsOf(definitions, 'bindings').map((binding) => importedBindingOf(binding, isFromWarren));
  return { ...definitions, queues, bindings };
}

/** Returns what another broker's definitions have and this cluster lacks. `vhost`: only that virtual host; undefined: all. */
export function missingDefinitions(there: Definitions, here: Definitions, vhost: string | undefined): Definitions {
  const isWanted = (item: Item) => vhost === undefined || (item.vhost ?? item.name) === vhost;
  return Object.fromEntries(
    Object.entries(there).flatMap(([section, items]) => {
      if (!Array.isArray(items)) return [[section, items]];
      const wanted = items.filter((item: Item) =>
        section === 'global_parameters' ? !ownParameters.includes(item.name) : section === 'users' || isWanted(item),
      );
      if (names[section] === undefined) return [[section, wanted]];
      const known = byName(here, section);
      return [[section, wanted.filter((item) => !known.has(nameOf(section, item)))]];
    }),
  );
}

/** Describes the items that this cluster lacks, or has with other contents. `login`: a user who was made here, and so has a password of its own. */
export function differentDefinitions(
  there: Definitions,
  here: Definitions,
  vhost: string | undefined,
  login: string,
): readonly string[] {
  const wanted = missingDefinitions(there, {}, vhost);
  return Object.keys(names).flatMap((section) => {
    const fields = contents[section] ?? [];
    const known = byName(here, section);
    return itemsOf(wanted, section).flatMap((item) => {
      // An MQTT client that has moved changes its own session.
      if (section === 'queues' ? isSessionQueue(item.name) : section === 'bindings' && bindsSession(item)) return [];
      const own = known.get(nameOf(section, item));
      const name = names[section]!.map((field) => `${field} ${shown(item[field])}`).join(', ');
      if (own === undefined)
        return limitsNothing(item) ? [] : [`the '${section}' entry with ${name} is missing on Warren`];
      // Hashes of different algorithms say nothing about the passwords.
      const hasOwnPassword = item.name === login || item.hashing_algorithm !== own.hashing_algorithm;
      const different = fields
        .filter((field) => field !== 'password_hash' || !hasOwnPassword)
        .filter((field) => !isDeepStrictEqual(contentOf(item, field), contentOf(own, field)));
      return different.length === 0
        ? []
        : [`the '${section}' entry with ${name} has a different value for ${different.join(', ')} on Warren`];
    });
  });
}

/** Describes what the operator must know before clients move. */
export const warningsOf = (there: Definitions, here: Definitions, vhost: string | undefined): readonly string[] =>
  migrationNotesOf(there, here, vhost).map(({ what, step }) => `${what}. ${step}`);

/** Returns the warnings of `warningsOf`, each with its step apart. */
export function migrationNotesOf(there: Definitions, here: Definitions, vhost: string | undefined): Note[] {
  const wanted = missingDefinitions(there, {}, vhost);
  const hashing = itemsOf(wanted, 'exchanges').filter(({ type }) => hashingTypes.includes(type));
  const known = byName(here, 'vhosts');
  const vhosts = itemsOf(wanted, 'vhosts').filter((item) => known.has(nameOf('vhosts', item)));
  return [
    ...hashing.map((one) => ({
      what: `exchange '${one.name}' in '${one.vhost}' routes most keys to different queues in Warren than in RabbitMQ, because the two brokers hash keys differently`,
      step: 'To preserve the message order for each key, start the publishers in Warren only after the migrated messages are consumed.',
    })),
    ...itemsOf(wanted, 'parameters').filter(isBridge).flatMap(notesOfBridge),
    ...differentDefinitions({ vhosts }, here, vhost, '').map((what) => ({
      what,
      step: 'Before clients move, give this virtual host the same default queue type in Warren as on the source broker. Otherwise, Warren will reject clients that declare a queue without a type.',
    })),
  ];
}

function notesOfBridge(bridge: Item): Note[] {
  const value = Object(bridge.value);
  const notes: Note[] = [];
  const add = (what: string, step: string) =>
    notes.push({ what: `${bridge.component} '${bridge.name}' in '${bridge.vhost}' ${what}`, step });
  if (isCounting(bridge))
    add(
      'deletes itself after a number of messages. Its imported copy in Warren would count from zero again, so the copy is paused',
      'Let the shovel finish in the old broker, then delete the paused copy in Warren.',
    );
  else if (isRemote(bridge))
    add(
      'connects to a broker by address. Its imported copy in Warren could consume from the same queue as the original, or publish to the old broker, so the copy is paused',
      'If a URI points to the old broker, change that URI in the copy. When the clients move to Warren, resume the copy and delete the original.',
    );
  else
    add(
      'is copied to Warren by the import, and then runs in both brokers',
      'Delete it in the old broker once the publishers have moved to Warren and it has no messages left to forward there.',
    );
  if (isShovel(bridge) && !value['dest-queue'] && !value['dest-unroutable'])
    add(
      'stops forwarding in Warren when a message is unroutable',
      'To drop unroutable messages as RabbitMQ does, set dest-unroutable to drop.',
    );
  if (value['src-exchange'] && value['src-protocol'] === 'local')
    add(
      `reads from exchange '${value['src-exchange']}', so the import may include its server-named queue (amq.gen-…). In Warren, the shovel does not use that queue`,
      'After the migration, look for that queue in Warren and delete it.',
    );
  return notes;
}

/** A shovel that ends would count from the beginning here, and take other messages. A bridge with a host would compete with its original, or feed the old broker. */
export const withRivalsPaused = (definitions: Definitions): Definitions => ({
  ...definitions,
  parameters: itemsOf(definitions, 'parameters').map((one) =>
    isCounting(one) || isRemote(one) ? { ...one, value: { ...Object(one.value), paused: true } } : one,
  ),
});

/** Tells why a bridge of a lost cluster has not started in the new one; null: it may run, or was paused before. */
export function whyPaused(bridge: Item): string | null {
  const { component, name, vhost = '/', value } = bridge;
  const what = `${component} '${name}'${vhost === '/' ? '' : ` in vhost '${vhost}'`} stays paused`;
  if (Object(value).paused === true) return null;
  if (isCounting(bridge))
    return `${what}, because it deletes itself after a number of messages (src-delete-after). If you resume the shovel, it counts from zero again and could move too many messages`;
  return isRemote(bridge)
    ? `${what}, because it connects to another broker: resume the ${component} only if it no longer runs in the old cluster`
    : null;
}

export interface Note {
  readonly what: string;
  /** What the operator should do about it. */
  readonly step: string;
}

const isShovel = ({ component }: Item): boolean => component === 'shovel';
const isBridge = (item: Item): boolean => isShovel(item) || item.component === 'federation-upstream';

function isRemote(item: Item): boolean {
  const uris = ['uri', 'src-uri', 'dest-uri'].flatMap((field) => Object(item.value)[field] ?? []);
  return isBridge(item) && uris.some((uri) => readLocalUri(`${uri}`) === null);
}

function isCounting(item: Item): boolean {
  const { 'delete-after': older, 'src-delete-after': limit = older } = Object(item.value);
  return isShovel(item) && ![undefined, null, '', 'never'].includes(limit);
}

/** Warren adds a user, shows no passwords, and keeps neither empty fields nor whether a number came as a text. */
const bridgeContent = (value: unknown): unknown =>
  JSON.parse(JSON.stringify({ ...Object(value), user: null, paused: null, 'dest-unroutable': null }), (field, one) => {
    if (one === null || (one.length === 0 && field !== 'dest-exchange-key')) return undefined;
    return typeof one === 'object'
      ? one
      : `${one}`.replace(/^(amqps?:\/\/[^:@/]*):[^@]*@/, '$1@').replace(/([?&]password=)[^&]*/g, '$1');
  });

const shown = (value: unknown): string => (typeof value === 'object' ? JSON.stringify(value) : `'${value}'`);

/** Returns the imported definitions without the queues and exchanges that this cluster's virtual hosts no longer have, and without their bindings. */
export function withoutVanished(imported: Definitions, here: Definitions): Definitions {
  const lacking = missingDefinitions(imported, here, undefined);
  const vhosts = new Set(itemsOf(here, 'vhosts').map(({ name }) => name));
  const gone = (section: string) => itemsOf(lacking, section).filter(({ vhost }) => vhosts.has(vhost));
  return without(imported, { queues: gone('queues'), exchanges: gone('exchanges') });
}

/** Returns the definitions without the queues and exchanges of `unwanted`, and without their bindings. */
export function without(definitions: Definitions, unwanted: Definitions): Definitions {
  const gone = { queues: byName(unwanted, 'queues'), exchanges: byName(unwanted, 'exchanges') };
  const isGone = (section: keyof typeof gone, vhost: unknown, name: unknown) =>
    gone[section].has(nameOf(section, { vhost, name }));
  const kept = (section: keyof typeof gone) =>
    itemsOf(definitions, section).filter(({ vhost, name }) => !isGone(section, vhost, name));
  const bindings = itemsOf(definitions, 'bindings').filter(
    ({ vhost, source, destination, destination_type: type }) =>
      !isGone('exchanges', vhost, source) && !isGone(type === 'queue' ? 'queues' : 'exchanges', vhost, destination),
  );
  // Only another Warren has this section. A topic would make its parts again.
  const topics = itemsOf(definitions, 'topics').filter(
    ({ vhost, name }) => !isGone('exchanges', vhost, name) && !isGone('queues', vhost, name),
  );
  return {
    ...definitions,
    queues: kept('queues'),
    exchanges: kept('exchanges'),
    bindings,
    ...(definitions.topics === undefined ? {} : { topics }),
  };
}

/** Returns the `known` definitions with the `latest` MQTT sessions and bindings. Other new queues and exchanges are left out, with their bindings. */
export function withNewRoutes(known: Definitions, latest: Definitions): Definitions {
  const added = missingDefinitions(latest, known, undefined);
  const others = itemsOf(added, 'queues').filter(({ name }) => !isSessionQueue(name));
  const { queues, bindings } = without(latest, { queues: others, exchanges: added.exchanges });
  return { ...known, queues, bindings };
}

export const hasItems = (definitions: Definitions): boolean =>
  Object.keys(names).some((section) => itemsOf(definitions, section).length > 0);

export const itemsOf = <Row = Item>(definitions: Definitions, section: string) =>
  (definitions[section] ?? []) as readonly Row[];

const nameOf = (section: string, item: Item): string =>
  JSON.stringify(
    names[section]!.map((field) => item[field]),
    withSortedKeys,
  );

/** Brokers keep the arguments of a binding in different orders. */
const withSortedKeys = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** RabbitMQ keeps the parameter of a virtual host's limits after the last one was cleared. Warren does not. */
const limitsNothing = ({ component, value }: Item): boolean =>
  component === 'vhost-limits' && Object.values(Object(value)).every((limit) => Number(limit) < 0);

const byName = (definitions: Definitions, section: string): ReadonlyMap<string, Item> =>
  new Map(itemsOf(definitions, section).map((item) => [nameOf(section, item), item]));

/** An import narrows the `apply-to` of some policies of RabbitMQ. */
function policyTarget({ definition, 'apply-to': applyTo = 'all' }: Item): unknown {
  return targetAsInRabbitMq({ definition: Object(definition), applyTo: applyTo as PolicyRecord['applyTo'] }) ?? applyTo;
}

/** Returns a field in one form for all brokers and their versions. */
function contentOf(item: Item, field: string): unknown {
  const value = item[field];
  if (isBridge(item)) return bridgeContent(value);
  if (field === 'apply-to') return policyTarget(item);
  if (field === 'tags') return `${value}`.split(',').sort();
  if (field === 'default_queue_type')
    return /quorum|stream/.exec(`${value ?? Object(item.metadata)[field]}`)?.[0] ?? 'classic';
  if (field === 'limits') return { ...Object(value) };
  if (field !== 'arguments') return value;
  // Some versions write the default type into the arguments.
  return { 'x-queue-type': 'classic', ...Object(value) };
}
