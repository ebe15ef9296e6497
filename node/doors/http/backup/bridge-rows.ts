// Saves and restores pushes, shovels and upstreams: their definitions as they are stored, and the counters of shovels. No state.

import type { JsonObject, MetadataView, ParameterRecord } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { shovelComponent, upstreamComponent } from '../../../base/bridge-components.ts';
import type { BridgeRow } from '../../../base/saved-metadata.ts';
import { ownerOf } from '../../../bridges/sealed.ts';
import { besideCursor, locateCursor, startedName } from '../../../bridges/shovels/cursor.ts';
import { type ShovelTerms, type StoredShovel, shovelTerms } from '../../../bridges/shovels/definition.ts';
import { shovelFeed } from '../../../bridges/shovels/feed.ts';
import { sourceOf } from '../../../bridges/shovels/remote-source.ts';
import type { BridgeDefinition } from '../api/bridge-kind.ts';
import type { Context } from '../api/context.ts';

/** No stream has this uid, so the shovel takes each stream of its source's name for a later one. */
const deletedStream = 0xffff_ffff;

const termsOf = (component: string, definition: object): ShovelTerms | null =>
  component === shovelComponent ? shovelTerms(definition as StoredShovel) : null;

const localSource = (metadata: MetadataView, terms: ShovelTerms | null) =>
  terms?.from === null ? metadata.queue(terms.source.vhost, terms.source.name) : undefined;

/** Locates the counters that a shovel needs in order to continue, by their roles. */
function cursorsOf(metadata: MetadataView, parameter: ParameterRecord, terms: ShovelTerms | null, clusterId: string) {
  const cursors: Record<string, { readonly name: string; readonly shard: number }> = {};
  if (terms === null) return cursors;
  const add = (role: string, besideRole: string, beside: string, source: unknown, group?: number) => {
    const { name, shard } = locateCursor(metadata, parameter, source, group);
    cursors[role] = { name, shard };
    cursors[besideRole] = { name: besideCursor(name, beside), shard };
  };
  const { serial } = terms.definition;
  const queue = localSource(metadata, terms);
  if (queue !== undefined) add('position', 'end', serial, queue.uid, queue.shard);
  if (terms.from === null) return cursors;
  const feed = shovelFeed(parameter, terms, clusterId);
  add('remoteOffset', 'started', startedName, sourceOf(parameter, terms, feed, true));
  if (terms.limit !== 'never') add('position', 'end', serial, sourceOf(parameter, terms, feed, false));
  return cursors;
}

/** `metadata`: at the instant of the backup. */
export function saveBridge({ admin, bridges }: Context, metadata: MetadataView, parameter: ParameterRecord): BridgeRow {
  const { component, name } = parameter;
  const row = { kind: 'bridge', vhost: parameter.vhost!, component, name } as const;
  const opened = bridges.open(parameter);
  // A later user of the same name must not inherit the bridge.
  if (opened === null || metadata.access.user(opened.definition.user)?.uid !== opened.userUid)
    return { ...row, definition: null };
  const { clusterId } = admin.status();
  const terms = termsOf(component, opened.definition);
  // The queues at the other broker are named after the cluster that has declared them.
  const owner = (terms?.from || component === upstreamComponent) && {
    'queue-owner': ownerOf(opened.definition, clusterId),
  };
  return {
    ...row,
    definition: { ...opened.definition, ...owner } as JsonObject,
    userUid: opened.userUid,
    sourceUid: localSource(metadata, terms)?.uid,
    cursors: cursorsOf(metadata, parameter, terms, clusterId),
  };
}

/** Sets the counters first, because the bridge can start at once. Returns why the bridge is left out, or null. */
export async function restoreBridge({ admin, bridges }: Context, by: Author, row: BridgeRow): Promise<string | null> {
  const { metadata, restoring } = admin;
  const { vhost, component, name, definition: saved, positions = {} } = row;
  if (saved === null)
    return `its definition is not in the backup, so create the ${component} again. When the backup was made, either the ${component}'s user no longer existed, or the cluster could not decrypt the definition because cluster.secret had changed`;
  if (metadata.access.user(`${saved.user}`) === undefined) return `there is no user '${saved.user}'`;
  const source = localSource(metadata, termsOf(component, saved));
  const streamUid = saved['stream-uid'] === row.sourceUid ? source?.uid : undefined;
  const definition = { ...saved, ...(Boolean(saved['stream-uid']) && { 'stream-uid': streamUid ?? deletedStream }) };
  const parameter = { vhost, component, name, value: null };
  const cursors = cursorsOf(metadata, parameter, termsOf(component, definition), admin.status().clusterId);
  for (const [role, cursor] of Object.entries(cursors)) await restoring.setCursor(cursor, positions[role] ?? 0);
  await bridges.restore(by, { vhost, component, name }, definition as unknown as BridgeDefinition);
  return null;
}
