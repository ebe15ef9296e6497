// Finds the channels whose deliveries a transaction settles. In AMQP 1.0 these may be any channels of the session. Stateless.

import type { HeldSettlement } from './api.ts';
import type { ChannelContext, CommitContext } from './context.ts';
import type { StreamReaders } from './streams/readers.ts';

/** Each channel of a session is one. */
interface Owner extends CommitContext {
  readonly readers: StreamReaders | null;
}

export interface OwnedSettlements {
  /** The owners beside the committing channel. */
  readonly others: readonly Owner[];
  /** The settlements for queues. Streams lease nothing, so their settlements need no log entry. */
  readonly leased: readonly HeldSettlement[];
  /** Settles the records of streams. Call it once the commit has succeeded. */
  settleRecords(): void;
}

export function findOwners(channel: Owner, settlements: readonly HeldSettlement[]): OwnedSettlements {
  const others = channel.session.info.hasLinks ? otherOwners(channel, settlements) : [];
  let leased = settlements;
  const taken = [channel, ...others].map(({ readers }) => {
    const own = readers?.takeOwn(leased);
    leased = own?.others ?? leased;
    return own;
  });
  const settleRecords = () => {
    for (const own of taken) own?.settle();
  };
  return { others, leased, settleRecords };
}

function otherOwners(channel: Owner, settlements: readonly HeldSettlement[]): Owner[] {
  const { broker, session } = channel;
  const owners = new Set<ChannelContext | undefined>();
  for (const number of new Set(settlements.map(({ consumer }) => consumer))) {
    const reads = (one: ChannelContext) => (one as Owner).readers?.figuresOf(number) != null;
    const ofQueue = broker.consumers.get(number)?.channel;
    owners.add(ofQueue ?? (reads(channel) ? channel : session.channels.values().find(reads)));
  }
  return [...owners].filter((one): one is Owner => one !== channel && one !== undefined);
}
