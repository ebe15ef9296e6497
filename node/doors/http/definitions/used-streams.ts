// Takes the streams that are in use out of the definitions of a restore. They may have got a longer limit by age, and a late or repeated import would
// remove their records. No state.

import { isStream, partitionName, topicBounds } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Document, Section } from '../../http-kit/body.ts';
import type { Context } from '../api/context.ts';
import { keyOf } from './definitions.ts';

const limits = ['x-max-age', 'x-max-length-bytes'];

/** The rows are not checked yet. */
function placeOf(row: unknown): [vhost: string, name: string] {
  const { vhost, name } = Object(row);
  return [typeof vhost === 'string' ? vhost : '/', typeof name === 'string' ? name : ''];
}

const without = (section: Section, keys: ReadonlySet<string>, change = (row: unknown) => row): Section => ({
  ...section,
  async *items() {
    for await (const rows of section.items()) yield rows.filter((row) => !keys.has(keyOf(...placeOf(row)))).map(change);
  },
});

/** Returns what the streams of these topics were declared with. The section `queues` has their topic's settings among the arguments. */
async function declaredIn(topics: Section, keys: ReadonlySet<string>): Promise<Map<string, unknown>> {
  const declared = new Map<string, unknown>();
  for await (const rows of topics.items())
    for (const row of rows) {
      const [vhost, name] = placeOf(row);
      if (!keys.has(keyOf(vhost, name))) continue;
      const { streams, partitions, 'binding-keys': given, arguments: table } = Object(row);
      const count = Math.min(Number(partitions) || 0, topicBounds.partitions);
      const suffixes = Array.isArray(given) ? given : Array.from({ length: count }, (_, number) => number);
      for (const suffix of suffixes) declared.set(keyOf(vhost, partitionName(name, `${suffix}`)), table);
      for (const one of Array.isArray(streams) ? streams : [])
        declared.set(keyOf(vhost, placeOf(one)[1]), Object(one).arguments);
    }
  return declared;
}

/** Leaves out the topics with a stream that has had records or is being restored, and the streams that they have. */
export async function withoutUsedStreams({ admin }: Context, document: Document): Promise<Document> {
  const { metadata } = admin;
  const [queues, topics] = [document.get('queues'), document.get('topics')];
  if (!queues?.isList) return document;
  const [topicOf, used, current] = [new Map<string, string>(), new Set<string>(), new Set<number>()];
  for await (const rows of queues.items())
    for (const row of rows) {
      const queue = metadata.queue(...placeOf(row));
      if (queue === undefined || !isStream(metadata, queue.shard)) continue;
      const { vhost, name, uid, shard } = queue;
      if (!current.has(shard)) await admin.whenUpToDate(queue).then(() => current.add(shard));
      const status = await admin.streamStatus(queue);
      if (status === undefined) throw new BrokerError('unavailable', `stream '${name}' does not answer: try again`);
      const topic = keyOf(vhost, metadata.topics.partitionOf(uid)?.topic ?? name);
      topicOf.set(keyOf(vhost, name), topic);
      if (status.next > 0 || status.isRestoring === true) used.add(topic);
    }
  const streams = new Set([...topicOf].flatMap(([stream, topic]) => (used.has(topic) ? stream : [])));
  const declared = topics?.isList ? await declaredIn(topics, used) : undefined;
  const asDeclared = (row: unknown) => {
    const [table, present] = [declared?.get(keyOf(...placeOf(row))), metadata.queue(...placeOf(row))];
    const fits = present === undefined || limits.every((name) => present.arguments[name] === Object(table)[name]);
    return table !== undefined && fits ? { ...Object(row), arguments: table } : row;
  };
  const spared = new Map(document).set('queues', without(queues, streams, asDeclared));
  return topics === undefined ? spared : spared.set('topics', without(topics, used));
}
