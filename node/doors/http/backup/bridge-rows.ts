// What bridges have beside their definitions, which an import chooses anew: own queues, here and at other brokers, and the places of shovels in
// streams. No state.

import type { Author } from '../../../access/changes.ts';
import { upstreamComponent } from '../../../base/bridge-components.ts';
import { fieldsOf, ownerOf, ownQueueIn } from '../../../bridges/sealed.ts';
import { besideCursor, locateCursor, startedName } from '../../../bridges/shovels/cursor.ts';
import { ownBinding } from '../../../bridges/shovels/declarations.ts';
import { consumerOf } from '../../../bridges/shovels/definition.ts';
import { shovelFeed } from '../../../bridges/shovels/feed.ts';
import { readsStream, sourceOf } from '../../../bridges/shovels/remote-source.ts';
import { offsetBefore } from '../../../bridges/shovels/span.ts';
import { asBrokerErrors } from '../../../broker/admin/restoring.ts';
import type { BackupCatalog, OwnQueues, Pull } from '../../../http-answers/index.ts';
import type { Context } from '../api/context.ts';

type Parameter = ReturnType<Context['bridges']['all']>[number];

export function ownQueues(context: Context): OwnQueues {
  const { metadata } = context.admin;
  return context.bridges.all().flatMap((parameter) => {
    const name = ownQueueIn(fieldsOf(parameter) ?? {});
    if (typeof name !== 'string') return [];
    const shovel = context.bridges.shovelTerms(parameter);
    const [vhost, binding] = [shovel?.source.vhost ?? parameter.vhost!, shovel && ownBinding(shovel)];
    const ready = metadata.queue(vhost, name) !== undefined && (binding === null || metadata.isBound(binding));
    return { bridge: JSON.stringify([parameter.vhost, parameter.component, parameter.name]), vhost, name, ready };
  });
}

/** Where shovels begin that have no place in their stream yet. A later import would take the end that the stream has then. */
export function shovelStarts(context: Context): BackupCatalog['shovel_starts'] {
  return context.bridges.all().flatMap((parameter) => {
    const shovel = context.bridges.shovelTerms(parameter);
    const stream =
      shovel?.from === null ? context.admin.metadata.queue(shovel.source.vhost, shovel.source.name) : undefined;
    if (stream === undefined) return [];
    const { 'stream-uid': meant = stream.uid, 'stream-next': end } = shovel!.definition;
    const offset = meant !== stream.uid ? 0 : end === undefined ? null : offsetBefore(shovel!.offset, end);
    return typeof offset === 'number'
      ? { stream: stream.uid, reader: consumerOf(parameter, stream.vhost), offset }
      : [];
  });
}

/** Null: the bridge is not a shovel from another broker. `isCertain` false: the source may be a queue, and then the cursor stays 0. */
function cursorOf({ admin, bridges }: Context, parameter: Parameter, clusterId: string) {
  const terms = bridges.shovelTerms(parameter);
  if (!terms?.from) return null;
  const source = sourceOf(parameter, terms, shovelFeed(parameter, terms, clusterId), true);
  const cursor = locateCursor(admin.metadata, parameter, source);
  return {
    ...cursor,
    start: { ...cursor, name: besideCursor(cursor.name, startedName) },
    isCertain: readsStream(terms),
  };
}

export function readPulls(context: Context): Promise<Pull[]> {
  const { admin, bridges } = context;
  const { clusterId } = admin.status();
  const read = async (parameter: Parameter) => {
    const { vhost, component, name } = parameter;
    const owner = ownerOf(bridges.open(parameter)!.definition, clusterId);
    const cursor = cursorOf(context, parameter, clusterId);
    const isLost = cursor !== null && admin.backups.rescuedLogs?.has(cursor.shard) === false;
    const position = isLost ? null : cursor === null ? 0 : await admin.restoring.moveCursor(cursor, 0, 0);
    // Until its first record, a shovel with the offset `next` continues from the time of its first run.
    const started = cursor !== null && position === 0 ? await admin.restoring.moveCursor(cursor.start, 0, 0) : 0;
    const isOfStream = cursor !== null && (cursor.isCertain || Boolean(position) || started > 0);
    const place = isOfStream ? { group: cursor.shard, position } : { group: null, position: 0 };
    return { vhost: vhost!, component, name, owner, ...place, ...(started > 0 && { started }) };
  };
  const isPull = (one: Parameter) =>
    one.component === upstreamComponent ? bridges.open(one) !== null : Boolean(bridges.shovelTerms(one)?.from);
  return Promise.all(bridges.all().filter(isPull).map(read));
}

/** Leaves a bridge alone that is missing, or is not paused: that one may have a queue of its own there. */
export async function continuePull(
  context: Context,
  by: Author,
  { owner, position, started, ...bridge }: Omit<Pull, 'group'>,
): Promise<void> {
  const { admin, bridges } = context;
  await asBrokerErrors(admin.backups.catchUp());
  const definition = bridges.open(bridges.find(bridge))?.definition;
  if (definition?.paused !== true) return;
  const { clusterId } = admin.status();
  if (ownerOf(definition, clusterId) !== owner) await bridges.amend(by, bridge, { 'queue-owner': owner });
  const parameter = bridges.find(bridge);
  const cursor = parameter && cursorOf(context, parameter, clusterId);
  if (!cursor || !(cursor.isCertain || position || started)) return;
  admin.changes.note(by, { event: 'restore', vhost: bridge.vhost, object: bridge.name, result: 'ok' });
  if (started !== undefined) await admin.restoring.moveCursor(cursor.start, 0, started);
  const present = await admin.restoring.moveCursor(cursor, 0, position ?? 0);
  if (present > 0) await admin.restoring.moveCursor(cursor, present, position ?? 0);
}
