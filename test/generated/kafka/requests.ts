// Generates Kafka's requests from the descriptions of their messages. A field gets an ordinary value by its name, or a boundary value by its type.

import { gzipSync } from 'node:zlib';
import { settingsShown } from '../../../node/broker/topics/settings.ts';
import { operations } from '../../../node/doors/kafka/apis.ts';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import { apiVersions, saslAuthenticate, saslHandshake } from '../../../node/doors/kafka/schemas/connecting.ts';
import * as wire from '../../../node/doors/kafka/wire/types.ts';
import {
  rawBatch,
  rawRecord,
  sized,
  transactionalBatch,
  unusualBatches,
  varint,
  wrongBatches,
} from '../../support/batches.ts';
import type { Dice } from '../dice.ts';

export const apis = [
  ...Object.entries(operations).map(([name, { api }]) => [name, api]),
  ...Object.entries({ ApiVersions: apiVersions, SaslHandshake: saslHandshake, SaslAuthenticate: saslAuthenticate }),
] as readonly (readonly [name: string, api: Api])[];

export const versionsOf = ({ versions: [first, last] }: Api): number[] =>
  Array.from({ length: last - first + 1 }, (_, place) => first + place);

export interface Producer {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  /** The next one in partition 0 of the first topic. */
  readonly sequence: number;
}

/** What exists in the cluster. */
export interface Known {
  readonly topics: readonly string[];
  /** Of the first topic. */
  readonly id: string | undefined;
  readonly group: string;
  readonly member: string;
  readonly generation: number;
  /** With it, ordinary requests write in its transaction, and read what is committed. */
  readonly producer?: Producer;
}

/** A list that gets `count` entries. Each `long` name has the most bytes that a text may have. */
export interface Scale {
  readonly path: string;
  readonly count: number;
  readonly names: 'distinct' | 'repeated' | 'long';
}

export interface Terms {
  readonly dice: Dice;
  readonly known: Known;
  readonly version: number;
  /** The share of fields with a boundary value. */
  readonly oddness: number;
  readonly scale?: Scale;
  /** Values of single fields, by their paths. */
  readonly given?: Readonly<Record<string, unknown>>;
}

export const scaledPrefix = 'many-';
const settingNames = settingsShown({}, { age: 0, bytes: 0, compaction: null }, 1).map(({ name }) => name);
const patterns = ['.*', '(.*)*x', '(.?){1000}', '((a{99}){99}){99}', '(', '\\pL+-\\d'];
const headerNames = ['content-type', 'expiration', 'priority', 'timestamp', 'x-death', 'x-delay', 'x-kafka-key', 'CC'];

/** By the end of a field's path; the first match counts. Other fields are 0, false, empty or null. */
const ordinary: readonly (readonly [path: RegExp, value: (terms: Terms) => unknown])[] = [
  [/^CreateTopics.topics.name$/, ({ dice }) => `new-${dice.below(4)}`],
  [/^CreateTopics.topics.(numPartitions|replicationFactor)$/, () => -1],
  [/^Create.*\.assignments$|\.typesFilter$/, () => []],
  [/^JoinGroup.memberId$/, ({ dice, known, oddness }) => (dice.chance(oddness) ? '' : known.member)],
  [
    /\.configs.name$|\.(configuration|coordinator)Keys$/,
    ({ dice, oddness }) => (dice.chance(5 * oddness) ? dice.pick(settingNames) : 'retention.ms'),
  ],
  [
    /\.configs.value$/,
    ({ dice, oddness }) =>
      dice.chance(3 * oddness) ? dice.pick(['compact', 'true', `${dice.boundary(64)}`]) : '86400000',
  ],
  [/\.resources.resourceType$/, () => 2],
  [/\.(protocols.name|protocolName)$/, () => 'range'],
  [/\.protocolType$/, () => 'consumer'],
  [
    /\.(name|topic|topicNames|subscribedTopicNames|resourceName|resourceNameFilter)$/,
    ({ dice, known }) => dice.pick(known.topics),
  ],
  [/^(Fetch|Consumer).*\.topicId$/, ({ known }) => known.id],
  [/\.(groupIds?|groups|groupsNames|key)$/, ({ known }) => known.group],
  [/\.memberId$/, ({ known }) => known.member],
  [/\.generationId(OrMemberEpoch)?$/, ({ known }) => known.generation],
  [/\.memberEpoch$/, (terms) => near(terms.known.generation, terms)],
  [/\.instanceId$/, ({ dice, oddness }) => (dice.chance(oddness) ? 'desk' : null)],
  [/\.serverAssignor$/, ({ dice, oddness }) => (dice.chance(oddness) ? 'range' : null)],
  [/\.subscribedTopicRegex$/, ({ dice, oddness }) => (dice.chance(oddness) ? dice.pick(patterns) : null)],
  [/^(JoinGroup.session|Consumer.*rebalance)TimeoutMs$/, () => 60_000],
  [/\.(acks|timestamp)$/, () => -1],
  [/\.(maxBytes|partitionMaxBytes)$/, () => 1_000_000],
  [/\.count$/, () => 3],
  [/\.allowAutoTopicCreation$/, () => true],
  [/\.records$/, createBatch],
  [/transactionalIds?$/i, ({ known }) => known.producer?.transactionalId],
  [/producerId(Filters)?$/i, ({ known }) => known.producer?.producerId],
  [/producerEpoch$/i, (terms) => terms.known.producer && near(terms.known.producer.producerEpoch, terms)],
  [/\.(isolationLevel|requireStable|keyType)$/, ({ known }) => known.producer && 1],
  [/\.transactionTimeoutMs$/, () => 600_000],
  [/\.committed$/, ({ dice }) => dice.chance(0.5)],
  [/\.stateFilters$/, () => 'Ongoing'],
  [/\.durationFilter$/, () => -1],
  [/\.mechanism$/, ({ dice }) => dice.pick(['PLAIN', 'SCRAM-SHA-256'])],
];

/** Late and repeated requests miss a number by little. */
const near = (value: number, { dice, oddness }: Terms) => value + (dice.chance(oddness) ? dice.pick([-1, 1]) : 0);

const namingField = /^(\.(name|topic|resourceName(Filter)?|groupId|memberId|partition(Index)?|index))?$/;

/** `path`: the operation's name, then those of the fields. `place`: that of the entry of the scaled list that the value is in. */
export function generate(type: wire.Type<unknown>, path: string, terms: Terms, place = -1, mayBeNull = true): unknown {
  const { dice, version, oddness, scale } = terms;
  if (terms.given !== undefined && path in terms.given) return terms.given[path];
  const { shape } = type;
  if (shape?.kind === 'present') return generate(shape.type, path, terms, place, false);
  if (shape?.kind === 'between')
    return generate(
      shape.type,
      path,
      version >= shape.from && version <= shape.to ? terms : { ...terms, oddness: 0 },
      place,
    );
  if (shape?.kind === 'struct')
    return Object.fromEntries(
      shape.fields.map(([name, field]) => [name, generate(field, `${path}.${name}`, terms, place)]),
    );
  const isOdd = dice.chance(oddness);
  if (shape?.kind === 'array') {
    const entry = (at = place) => generate(shape.element, path, terms, at);
    if (path === scale?.path)
      return scale.names === 'repeated'
        ? new Array(scale.count).fill(entry())
        : Array.from({ length: scale.count }, (_, at) => entry(at));
    if (isOdd) return mayBeNull && dice.chance(0.3) ? null : dice.some(4, entry);
    return Array.isArray(ordinaryValue(path, terms)) && !scale?.path.startsWith(path) ? [] : [entry()];
  }
  if (isOdd) return boundaryValue(type, dice, mayBeNull);
  // The first field of an entry names it.
  if (place >= 0 && namingField.test(path.slice(scale!.path.length))) {
    if (type !== wire.nullableText) return type === wire.id64 ? BigInt(place) : place;
    return `${scaledPrefix}${place}`.padEnd(scale!.names === 'long' ? wire.textBytesMax : 0, 'n');
  }
  const value = ordinaryValue(path, terms);
  // The entries of a list have its path, but not its value.
  return value === undefined || Array.isArray(value) ? emptyValue(type, mayBeNull) : value;
}

const rules = new Map<string, (typeof ordinary)[number] | undefined>();
function ordinaryValue(path: string, terms: Terms): unknown {
  if (!rules.has(path))
    rules.set(
      path,
      ordinary.find(([pattern]) => pattern.test(path)),
    );
  return rules.get(path)?.[1](terms);
}

const nothing = Buffer.alloc(0);
function emptyValue(type: wire.Type<unknown>, mayBeNull: boolean): unknown {
  if (type === wire.nullableText) return mayBeNull ? null : '';
  if (type === wire.uuid) return undefined;
  return type === wire.nullableBytes ? nothing : type === wire.id64 ? 0n : 0;
}

const widths = new Map<unknown, number>([
  [wire.int8, 8],
  [wire.int16, 16],
  [wire.int32, 32],
  [wire.int64, 64],
  [wire.id64, 64],
]);

function boundaryValue(type: wire.Type<unknown>, dice: Dice, mayBeNull: boolean): unknown {
  const bits = widths.get(type);
  if (bits !== undefined) return bits === 64 ? dice.boundary(bits) : Number(dice.boundary(bits));
  if (type === wire.boolean) return dice.chance(0.5);
  if (type === wire.uuid) return dice.bytes(16).toString('hex');
  if (mayBeNull && dice.chance(0.2)) return null;
  if (type === wire.nullableText) return dice.oddText(wire.textBytesMax);
  if (type === wire.nullableBytes) return dice.bytes(dice.pick([0, 1, 10, 61, 70_000]));
  throw new Error('a new type of field: give it boundary values here');
}

const plainBatch = rawBatch(rawRecord({ key: 'key', value: 'value' }), 1);

/** Odd batches have a right checksum, so that their records are looked at. */
function createBatch(terms: Terms): Buffer {
  const { dice, oddness, known } = terms;
  if (known.producer !== undefined && !dice.chance(oddness)) {
    const { producerId, producerEpoch, sequence } = known.producer;
    const field = (value: number, bits: number) =>
      dice.chance(oddness) ? Number(dice.boundary(bits)) : near(value, terms);
    return transactionalBatch(['a', 'b'], producerId, field(producerEpoch, 16), field(sequence, 32));
  }
  if (oddness === 0) return plainBatch;
  if (dice.chance(0.15)) return dice.pick(Object.values({ ...unusualBatches, ...wrongBatches }));
  const text = () => (dice.chance(0.2) ? null : dice.chance(0.3) ? `${dice.boundary(64)}` : dice.oddText(70_000));
  const records = Array.from({ length: 1 + dice.below(3) }, (_, place) => {
    const all = dice.some(4, () => [
      sized(dice.chance(0.5) ? dice.pick(headerNames) : dice.oddText(1000)),
      sized(text()),
    ]);
    const headers = Buffer.concat([varint(all.length), ...all.flat()]);
    return rawRecord({
      place,
      later: dice.chance(oddness) ? dice.boundary(64) : 0,
      key: text(),
      value: text(),
      headers,
    });
  });
  const body = dice.chance(oddness) ? dice.damage(Buffer.concat(records), 0) : Buffer.concat(records);
  const head = {
    time: dice.chance(0.3) ? dice.boundary(64) : 1_000,
    ...(dice.chance(0.2) && { producer: dice.boundary(64) }),
  };
  return dice.chance(0.3)
    ? rawBatch(gzipSync(body), records.length, { ...head, codec: 'gzip' })
    : rawBatch(body, records.length, head);
}

/** The lists of a version, each with the number of items that one of its entries has. */
export function listsOf(type: wire.Type<unknown>, path: string, version: number): { path: string; items: number }[] {
  const { shape } = type;
  if (shape === undefined || (shape.kind === 'between' && (version < shape.from || version > shape.to))) return [];
  if (shape.kind === 'struct')
    return shape.fields.flatMap(([name, field]) => listsOf(field, `${path}.${name}`, version));
  if (shape.kind !== 'array') return listsOf(shape.type, path, version);
  const inner = listsOf(shape.element, path, version);
  return [{ path, items: 1 + inner.length }, ...inner];
}
