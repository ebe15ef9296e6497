// Takes the streams that are in use out of the definitions of a restore. They may have got a longer limit by age, and a late or repeated import would
// remove their records. No state.

import { isStream } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Document, Section } from '../../http-kit/body.ts';
import type { Context } from '../api/context.ts';
import { keyOf } from './definitions.ts';

/** The rows are not checked yet. */
function placeOf(row: unknown): [vhost: string, name: string] {
  const { vhost, name } = Object(row);
  return [typeof vhost === 'string' ? vhost : '/', typeof name === 'string' ? name : ''];
}

const without = (section: Section, keys: ReadonlySet<string>): Section => ({
  ...section,
  async *items() {
    for await (const rows of section.items()) yield rows.filter((row) => !keys.has(keyOf(...placeOf(row))));
  },
});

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
  const spared = new Map(document).set('queues', without(queues, streams));
  return topics === undefined ? spared : spared.set('topics', without(topics, used));
}
