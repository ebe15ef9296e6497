// Reads the first messages of a queue and leaves them there: order, depth and the redelivered flag do not change.
//
//   ask the queue's leader, or else another replica, where the messages are stored ──► read them from this node's log, or from another node's
//
// Stateless.

import type { Clock, Cluster, QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { Peeked } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { streamRefusal } from '../topology/stream-refusals.ts';
import { queueFor, unavailable } from '../topology/topology.ts';

const question = 'waiting messages';
export const pageQuestion = 'page of waiting messages';
const answerMilliseconds = 2000;
const readMilliseconds = 5000;
export const peekedMax = 1000;

interface Waiting {
  readonly index: number;
  readonly ordinal: number;
  readonly wasOut: boolean;
}

/** Lets other nodes ask where the messages of this node's replicas are. */
export function answerPeeks(cluster: Cluster): void {
  cluster.answer(question, (body) => {
    const { group, uid, count } = Object(body) as Readonly<Record<string, unknown>>;
    return cluster.waitingMessages(Number(group), Number(uid), Math.min(peekedMax, Number(count)));
  });
  cluster.answer(pageQuestion, (body) => {
    const { group, uid, index, ordinal, count } = Object(body) as Readonly<Record<string, unknown>>;
    const after = { index: Number(index), ordinal: Number(ordinal) };
    return cluster.waitingPage(Number(group), Number(uid), after, Math.min(peekedMax, Number(count) || 0));
  });
}

/** Rejects with a `BrokerError`. */
export async function peek(
  session: SessionContext,
  name: string,
  count: number,
  bytesMax: number,
  takesForeign = false,
): Promise<readonly Peeked[]> {
  const { cluster } = session.broker;
  const queue = queueFor(session, 'look at waiting messages', name);
  if (queue instanceof BrokerError) throw queue;
  const refused = streamRefusal(cluster.metadata, queue, 'browsing messages');
  if (refused !== null) throw refused;
  const found: Peeked[] = [];
  let bytes = 0;
  const places = await askReplicas(cluster, queue, question, { count });
  if (places === null) throw unavailable(queue);
  for (const { index, ordinal, wasOut } of places as readonly Waiting[]) {
    const message = await readWaiting(cluster, queue, index, ordinal, takesForeign);
    if (message === null) continue;
    found.push({ message, redelivered: wasOut });
    bytes += bodyBytesOf(message);
    if (bytes >= bytesMax) break;
  }
  return found;
}

/** The leader knows best. Without a leader, another replica's messages are still worth showing. Null: no replica answers. */
export async function askReplicas(
  cluster: Cluster,
  queue: QueueRecord,
  name: string,
  wanted: object,
): Promise<object | null> {
  const { shard, uid, home } = queue;
  const body = { group: shard, uid, ...wanted };
  for (const nodes of home === null ? [[cluster.leaderOf(shard)], cluster.metadata.replicas(shard)] : [[home.node]]) {
    const asked = nodes.filter((node) => node !== 0);
    if (asked.length === 0) continue;
    const { answers } = await cluster.ask(name, body, { milliseconds: answerMilliseconds, nodes: asked });
    const known = answers.find(({ value }) => typeof value === 'object' && value !== null);
    if (known !== undefined) return known.value as object;
  }
  return null;
}

/** Null: the message has been consumed. */
export function readWaiting(
  cluster: Cluster,
  queue: QueueRecord,
  index: number,
  ordinal: number,
  takesForeign = false,
): Promise<Peeked['message'] | null> {
  const { vhost, name, shard } = queue;
  return new Promise((resolve, reject) => {
    let isWanted = true;
    const late = new BrokerError(
      'unavailable',
      `timed out reading a message from queue '${name}' in vhost '${vhost}': try again`,
    );
    const timer = setTimeout(() => {
      isWanted = false;
      reject(late);
    }, readMilliseconds);
    cluster.readMessages(
      shard,
      index,
      [ordinal],
      () => isWanted,
      ([message]) => {
        clearTimeout(timer);
        resolve(message ? shownMessage(message, takesForeign) : null);
      },
    );
  });
}

/** Resolves with the answer of a read, or with undefined if none comes in time. */
export function waitFor<T>(
  clock: Clock,
  read: (done: (answer: T) => void, isWanted: () => boolean) => void,
): Promise<T | undefined> {
  return new Promise((resolve) => {
    let isWanted = true;
    const end = (answer?: T) => {
      isWanted = false;
      timer.cancel();
      resolve(answer);
    };
    const timer = clock.after(readMilliseconds, () => end());
    read(end, () => isWanted);
  });
}
