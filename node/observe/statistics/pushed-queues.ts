// Which queues and streams have pushes. A push has no connection and no prefetch, so what is said about consumers asks here too.
//
// State owned: an index for each copy of the metadata, until that changes.

import type { MetadataView } from '../../../cluster/index.ts';
import { pushComponent } from '../../base/bridge-components.ts';
import { readerOf } from '../../bridges/pushes/definition.ts';
import { fieldsOf } from '../../bridges/sealed.ts';

type Index = ReadonlyMap<number, readonly string[]>;
const indexes = new WeakMap<MetadataView, { readonly appliedIndex: number; readonly index: Index }>();

/** Returns the names of pushes by the uid of their queue or stream. */
export function pushesByQueue(metadata: MetadataView): Index {
  const { appliedIndex } = metadata;
  const known = indexes.get(metadata);
  if (known?.appliedIndex === appliedIndex) return known.index;
  const index = new Map<number, string[]>();
  for (const parameter of metadata.parameters.parameters()) {
    const name = parameter.component === pushComponent ? fieldsOf(parameter)?.queue : undefined;
    const uid = typeof name === 'string' ? metadata.queue(parameter.vhost!, name)?.uid : undefined;
    if (uid !== undefined) (index.get(uid) ?? index.set(uid, []).get(uid)!).push(parameter.name);
  }
  indexes.set(metadata, { appliedIndex, index });
  return index;
}

/** True if pushes can account for all consumers of a queue. A push counts as one while it receives, and as another while it probes its target. */
export const isOnlyPushed = (metadata: MetadataView, uid: number, consumers = 0): boolean =>
  consumers <= 2 * (pushesByQueue(metadata).get(uid)?.length ?? -1);

/** Returns the pushes of a stream by the names of their readers. */
export const pushesByReader = (metadata: MetadataView, uid: number): ReadonlyMap<string, string> =>
  new Map(
    pushesByQueue(metadata)
      .get(uid)
      ?.map((name) => [readerOf(name), name]),
  );
