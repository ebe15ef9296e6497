// Moves messages that were received too often to the dead-letter queue of their queue's redrive policy. Stateless.
//
// The right to do so was checked when the policy was set (`queue-operations.ts`): who receives needs none on the dead-letter queue.
//
// A message that cannot be moved is not lost, and holds up no other: if there is no dead-letter queue any more, its clients go on to get it; if that
// queue does not take it, it stays hidden for its time and is tried again.

import type { Arguments } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { DeadLetterRule } from '../../bridges/ports.ts';
import type { LeasedMessage } from '../../broker/api.ts';
import type { RequestClient } from '../../broker/client.ts';
import { queueInArn } from '../../broker/topology/redrive-policy.ts';
import { sourceHeader } from '../../message/deaths.ts';
import { delayHeader, repeatHeader, servedHeader } from '../../message/extras.ts';
import { readStored } from '../../message/stored.ts';
import type { Caller, SqsContext } from './context.ts';
import { SqsError } from './errors.ts';
import { idHeader, idOf, messageIdOf } from './message-ids.ts';
import { redrivePolicyOf } from './queue-attributes.ts';
import type { SqsQueue } from './queues.ts';
import { encodeStored, senderHeader, store } from './sending.ts';

// Headers of dead letters, until they leave their queue again (`withoutDeaths`).
const receivesHeader = 'x-death-receives';
const firstReceiveHeader = 'x-death-first-receive';

/** Longest time for which healthy messages wait for dead ones of the same receive. */
const moveMilliseconds = 1_000;

/** How often a message was received before it came to this queue. */
export const receivesIn = (headers: Arguments): number => numberOf(headers, receivesHeader) ?? 0;
/** When the message was first received, if that was in another queue; else null. */
export const firstReceiveIn = (headers: Arguments): number | null => numberOf(headers, firstReceiveHeader);

const numberOf = (headers: Arguments, name: string): number | null => {
  const value = headers[name];
  return typeof value === 'number' ? value : null;
};

/** Returns the messages that their client may have. */
export async function withoutDead(
  context: SqsContext,
  caller: Caller,
  queue: SqsQueue,
  client: RequestClient,
  received: readonly LeasedMessage[],
): Promise<readonly LeasedMessage[]> {
  const found = findDead(context, queue, received);
  if (found === null) return received;
  const leave = async ({ handle }: LeasedMessage) => {
    // A short lease has ended by now, and the message must leave all the same.
    await client.settleLease({ queue: queue.record.name, handle, isAnyReceive: true }, 'dead-lettered');
    context.firstReceives.forget(handle);
  };
  const moves = context.firstReceives.of(found.dead).then((times) => moveDead(context, caller, found, times, leave));
  const healthy = received.filter((message) => !found.dead.includes(message));
  if (healthy.length === 0) await moves;
  else await within(moveMilliseconds, moves);
  return healthy;
}

type Context = Pick<SqsContext, 'clients' | 'queues' | 'wall'> & {
  readonly admin: Pick<SqsContext['admin'], 'metadata'>;
};

interface Dead {
  readonly queue: SqsQueue;
  readonly target: SqsQueue;
  readonly dead: readonly LeasedMessage[];
}

/** Null: no message was received too often, or there is no dead-letter queue. */
export function findDead(
  context: Context,
  queue: SqsQueue,
  received: readonly LeasedMessage[],
  instead?: DeadLetterRule,
  triesOf = ({ receives }: LeasedMessage) => receives,
): Dead | null {
  const policy = redrivePolicyOf(queue.notes.attributes);
  const tries = instead?.tries ?? policy?.maxReceiveCount;
  const dead = tries === undefined ? [] : received.filter((message) => triesOf(message) > tries);
  if (dead.length === 0) return null;
  const named = instead ?? queueInArn(context.admin.metadata, policy!.deadLetterTargetArn);
  const target = named === null ? null : context.queues.lookUp(named);
  return target === null ? null : { queue, target, dead };
}

/** Resolves when the messages are moved, or cannot be. `leave` takes a message out of its queue, once its dead letter is stored. */
export async function moveDead(
  context: Context,
  caller: Pick<Caller, 'principal' | 'region'>,
  { queue, target, dead }: Dead,
  firstReceives: readonly (number | null)[],
  leave: (message: LeasedMessage) => Promise<void> | void,
): Promise<void> {
  await Promise.all(
    dead.map(async (message, i) => {
      const { properties, body } = readStored(message.message);
      const { userId, headers = {}, ...others } = properties;
      const id = messageIdOf(queue, message.place, headers);
      // The further keys have had their copies, the delay is over, and the id of the letter is new.
      const { [delayHeader]: _delay, [servedHeader]: _served, CC: _keys, BCC: _hiddenKeys, ...kept } = headers;
      const death = {
        [idHeader]: id,
        [sourceHeader]: context.queues.arnOf(queue, caller.region),
        [receivesHeader]: receivesIn(headers) + message.receives - 1,
        [firstReceiveHeader]: firstReceiveIn(headers) ?? firstReceives[i] ?? context.wall(),
        'x-last-death-queue': queue.record.name,
        // A node may die between the two steps: then the second letter is a repeat. By its place, because a letter that was moved back keeps its id.
        [repeatHeader]: idOf(queue, message.place),
      };
      const sender = userId === undefined ? {} : { [senderHeader]: userId };
      const noted = encodeStored(target, { ...others, headers: { ...sender, ...kept, ...death } });
      try {
        await store(context, { ...caller.principal, uid: null }, target, noted, body);
        await leave(message);
      } catch (error) {
        if (!(error instanceof SqsError || error instanceof BrokerError)) throw error;
      }
    }),
  );
}

/** Resolves when the work is done, or after this time. */
async function within(milliseconds: number, work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, milliseconds);
  });
  await Promise.race([work, late]);
  clearTimeout(timer);
}
