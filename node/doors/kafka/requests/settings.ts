// Settings as the answers of Kafka's protocol show them. PURE.

import type { ShownSetting } from '../../../broker/topics/api.ts';
import { usualTextBytesMax } from '../wire/reader.ts';

/** As clients are told where a value comes from. */
const Source = { topic: 1, node: 4, usual: 5 } as const;
const kinds: Readonly<Record<ShownSetting['kind'], number>> = {
  boolean: 1,
  text: 2,
  int: 3,
  long: 5,
  double: 6,
  list: 7,
};

/** Cuts overlong names, which no setting has: V8 keeps the keys of all objects in one set, beyond the request. */
export const byName = <T>(settings: Iterable<readonly [string, T]>): Record<string, T> =>
  Object.fromEntries(Array.from(settings, ([name, value]) => [name.slice(0, usualTextBytesMax), value]));

/** `names`: those that are asked for; null or none: all. `isOfNode`: the settings are a node's, which clients cannot change. */
export const describeSettings = (
  settings: readonly ShownSetting[],
  names: readonly string[] | null = null,
  isOfNode = false,
) =>
  settings
    .filter(({ name }) => names === null || names.length === 0 || names.includes(name))
    .map(({ name, kind, value, own }) => ({
      name,
      value,
      configSource: isOfNode ? Source.node : own === null ? Source.usual : Source.topic,
      synonyms: own === null ? [] : [{ name, value: own, source: Source.topic }],
      configType: kinds[kind],
      readOnly: isOfNode,
      isSensitive: false,
      documentation: null,
    }));
