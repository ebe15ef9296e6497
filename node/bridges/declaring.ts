// The work of a bridge that only declares something. Stateless.

import type { BrokerChannel, ChannelEvents, Reply } from '../broker/api.ts';
import type { QueueName } from '../broker/topology/redrive-policy.ts';
import { noQueue } from '../broker/topology/topology.ts';
import type { BareRun, Work } from './work.ts';

const nothing = () => {};

/** For a channel that neither consumes nor calls `publish`. */
export const noEvents: ChannelEvents = {
  ...{ canDeliver: false, room: Number.POSITIVE_INFINITY },
  ...{ deliver: nothing, cancelled: nothing, confirmed: nothing, returned: nothing, publishFailed: nothing },
};

export const orFail =
  ({ fail, session }: BareRun, done: () => void): Reply<unknown> =>
  (outcome) => {
    if (!outcome.ok) fail(outcome.error);
    else if (session.isOpen) done();
  };

export const workOf = (start: () => void): Work => ({ start, stop: (done) => done(), abort: nothing });

/** The work of a bridge whose source is missing. Once that exists, its leader takes over. */
export function declaring(
  run: BareRun,
  source: QueueName,
  declare: (channel: BrokerChannel, done: () => void) => void,
): Work {
  // If this work still runs by then, the queue was deleted before any runner saw it.
  const declared = () =>
    run.after(run.node.options.patienceMilliseconds, () => run.fail(noQueue(source.vhost, source.name)));
  return workOf(() => declare(run.session.openChannel(noEvents), declared));
}
