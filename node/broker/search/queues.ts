// Searches the ready messages of a queue, oldest first. Nothing is leased, so order, depth and delivery counts stay. Stateless.

import {
  type Cluster,
  isInForce,
  type MessageViews,
  notYetInForce,
  type QueueRecord,
  type WaitingPage,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { StoredMessage } from '../api.ts';
import { askReplicas, pageQuestion, peekedMax, readWaiting } from '../consume/peek.ts';
import type { SessionContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { streamRefusal } from '../topology/stream-refusals.ts';
import { queueFor, unavailable } from '../topology/topology.ts';
import type { MessageId } from './api.ts';
import type { Step } from './step.ts';

/** Resolves with true at the end of the queue. */
export async function searchQueue(step: Step, queue: QueueRecord): Promise<boolean> {
  const { position, session } = step;
  if (position.uid === 0 && !(await step.catchUp(queue.shard))) throw unavailable(queue);
  for (;;) {
    const { messages, ready, leased, delayed } = await pageOf(session.broker.cluster, queue, position, peekedMax);
    if (position.uid === 0) Object.assign(position, { uid: queue.uid, total: ready });
    position.leased = Math.max(position.leased, leased);
    position.delayed = Math.max(position.delayed, delayed);
    for (let from = 0, to = 0; from < messages.length; from = to) {
      const { index } = messages[from]!;
      while (messages[to]?.index === index) to++;
      if (await searchEntry(step, queue, index, messages.slice(from, to))) return false;
    }
    if (messages.length < peekedMax) return true;
  }
}

/** Shows `see` each of the messages that is ready in this queue. Fails until the cluster can take a message from the middle of a queue. */
export async function readChosen(
  session: SessionContext,
  name: string,
  ids: readonly MessageId[],
  see: (id: MessageId, message: StoredMessage) => void,
): Promise<void> {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const queue = queueFor(session, 'move messages to other queues', name);
  if (queue instanceof BrokerError) throw queue;
  const refused =
    session.rights.refusal('move messages to other queues', 'target', '') ?? streamRefusal(metadata, queue, 'a replay');
  if (refused !== null) throw refused;
  if (!isInForce('picks', metadata.machineVersion))
    throw new BrokerError('precondition-failed', notYetInForce('picks', 'a replay', metadata));
  for (const id of ids.filter(({ uid }) => uid === queue.uid)) {
    const { index, ordinal } = id;
    const [first] = (await pageOf(cluster, queue, { index, ordinal: ordinal - 1 }, 1)).messages;
    // This node may be the one that answers, without a pause.
    await new Promise(setImmediate);
    if (first?.index !== index || first.ordinal !== ordinal) continue;
    const message = await readWaiting(cluster, queue, index, ordinal);
    if (message !== null) see(id, message);
  }
}

/** Resolves with true if the step is over. */
async function searchEntry(
  step: Step,
  queue: QueueRecord,
  index: number,
  waiting: WaitingPage['messages'],
): Promise<boolean> {
  const { position, request } = step;
  const { cluster } = step.session.broker;
  const { uid, shard } = queue;
  let storedAt: Promise<number | null | undefined> | undefined;
  const readTime = () => (storedAt ??= step.wait<number | null>((done) => cluster.entryTime(shard, index, done)));
  for (let at = 0; at < waiting.length;) {
    const ordinals = waiting.slice(at).map(({ ordinal }) => ordinal);
    const views = await step.wait<MessageViews>((done, isWanted) =>
      cluster.readMessages(shard, index, ordinals, isWanted, done),
    );
    if (views === undefined) throw unavailable(queue);
    for (const view of views) {
      if (request.turns.isOver) await request.turns.next();
      const { ordinal, wasOut } = waiting[at++]!;
      // Without a view, the message has been consumed since.
      const message = view && shownMessage(view);
      const own = message && (await step.compare(message));
      if (message !== null && own !== null) {
        const time = Number.isNaN(own) ? ((await readTime()) ?? null) : own;
        if (time === null && step.hasTimes) position.unreadable++;
        else if (time === null || step.fitsTime(time))
          step.add({ where: { uid, index, ordinal }, time, message, redelivered: wasOut });
      }
      position.index = index;
      position.ordinal = ordinal;
      position.passed++;
      if (step.endsAfterOne()) return true;
    }
  }
  return false;
}

async function pageOf(
  cluster: Cluster,
  queue: QueueRecord,
  { index, ordinal }: Omit<MessageId, 'uid'>,
  count: number,
): Promise<WaitingPage> {
  const page = await askReplicas(cluster, queue, pageQuestion, { index, ordinal, count });
  if (page !== null) return page as WaitingPage;
  throw new BrokerError(
    'unavailable',
    `no replica of queue '${queue.name}' in vhost '${queue.vhost}' responded to the search: try again, or upgrade nodes that run an older release`,
  );
}
