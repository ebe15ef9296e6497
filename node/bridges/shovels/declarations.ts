// Declares the queues of a shovel that are missing, and binds its own queue. Stateless.

import type { BindingRecord } from '../../../cluster/index.ts';
import type { BrokerChannel } from '../../broker/api.ts';
import { declaring, noEvents, orFail } from '../declaring.ts';
import type { BareRun, Work } from '../work.ts';
import type { QueueEnd, ShovelTerms } from './definition.ts';

export const declareSource = (run: BareRun, { source, binding }: ShovelTerms): Work =>
  declaring(run, source, (channel, done) => declareMissing(run, channel, source, done, binding !== null));

export function declareMissing(
  run: BareRun,
  channel: BrokerChannel,
  end: QueueEnd | null,
  done: () => void,
  isOwn = false,
): void {
  if (end === null || end.arguments === null || run.node.cluster.metadata.queue(end.vhost, end.name) !== undefined)
    return done();
  // An own stream would be read from its end, and never become empty.
  const needsType = isOwn && run.node.cluster.metadata.vhost(end.vhost)?.defaultQueueType === 'stream';
  const table = needsType ? { 'x-queue-type': 'classic', ...end.arguments } : end.arguments;
  const queue = { name: end.name, durable: true, exclusive: false, autoDelete: false, arguments: table };
  channel.declareQueue({ ...queue, isRestored: isOwn }, orFail(run, done));
}

/** Returns the binding that the own queue needs; null: the shovel has none here. */
export function ownBinding({ source: { vhost, name }, binding, from }: ShovelTerms): BindingRecord | null {
  if (binding === null || from !== null) return null;
  const { exchange: source, routingKey } = binding;
  return { vhost, source, destination: { kind: 'queue', name }, routingKey, arguments: {} };
}

export function bindOwnQueue(run: BareRun, terms: ShovelTerms, done: () => void): void {
  const wanted = ownBinding(terms);
  if (wanted === null || run.node.cluster.metadata.isBound(wanted)) return done();
  const channel = run.session.openChannel(noEvents);
  const bound = () => {
    channel.close();
    bindOwnQueue(run, terms, done);
  };
  channel.bind(wanted, orFail(run, bound));
}
