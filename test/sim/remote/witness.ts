// Sees what the bridges of a process settle and store in this cluster. So an early settlement fails a run, even if no fault turns it into a loss.

import type { BrokerApi, BrokerChannel, ChannelEvents } from '../../../node/broker/api.ts';
import { bodyOf } from '../../../node/message/stored.ts';
import { idOf } from '../bodies.ts';
import { replacing } from '../replacing.ts';

export interface Witness {
  /** A bridge accepts this message at its source. */
  settled(id: string): void;
  /** A bridge has sent a forward with this message, or knows that a shard has stored it. */
  forwarded(id: string, isStored: boolean): void;
}

/** Returns the broker as the bridges see it. */
export function withWitness(broker: BrokerApi, witness: Witness): BrokerApi {
  const openSession: BrokerApi['openSession'] = (...given) => {
    const opened = broker.openSession(...given);
    if (!opened.ok) return opened;
    const open = opened.value.openChannel.bind(opened.value);
    opened.value.openChannel = (events) => watchChannel(open, events, witness);
    return opened;
  };
  return replacing(broker, { openSession });
}

function watchChannel(
  open: (events: ChannelEvents) => BrokerChannel,
  events: ChannelEvents,
  witness: Witness,
): BrokerChannel {
  const delivered = new Map<number, string>();
  const deliver: ChannelEvents['deliver'] = (consumer, ordinal, message, ...rest) => {
    delivered.set(ordinal, idOf(bodyOf(message))!);
    events.deliver(consumer, ordinal, message, ...rest);
  };
  const channel = open(replacing(events, { deliver }));
  return replacing(channel, {
    settle(settlement, consumer, first, count) {
      for (let at = 0; settlement === 'accept' && at < count; at++) witness.settled(delivered.get(first + at)!);
      channel.settle(settlement, consumer, first, count);
    },
    forward(request, told) {
      const ids = request.forwards.map(({ publish }) => idOf(publish.body[0]!)!);
      const count: number = channel.forward(request, (event) => {
        if (event === 'stored') for (const id of ids.slice(0, count)) witness.forwarded(id, true);
        told(event);
      });
      for (const id of ids.slice(0, count)) witness.forwarded(id, false);
      return count;
    },
  });
}
