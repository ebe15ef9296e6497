// What runners know of a shovel. Stateless.

import type { ParameterRecord } from '../../../cluster/index.ts';
import { declaring, workOf } from '../declaring.ts';
import type { Unsealed } from '../sealed.ts';
import type { BareRun, Plan } from '../work.ts';
import { bindOwnQueue, declareMissing, declareSource, ownBinding } from './declarations.ts';
import { type ShovelTerms, type StoredShovel, shovelTerms } from './definition.ts';
import { type Feed, shovelFeed } from './feed.ts';
import { LocalSource } from './local-source.ts';
import { findLack, missingExchange } from './needs.ts';
import { type OwnBrokerTest, withoutOwnHosts } from './own-ends.ts';
import { RemoteSource } from './remote-source.ts';
import { Shovel } from './shovel.ts';

export function planShovel(
  parameter: ParameterRecord,
  { definition, userUid }: Unsealed<StoredShovel>,
  clusterId: string,
  isOwnBroker: OwnBrokerTest,
): Plan {
  const local = shovelTerms({ ...definition, ...withoutOwnHosts(definition, isOwnBroker) });
  const canLoop = local.from === null && local.to === null && local.limit === 'never';
  const terms = { ...shovelTerms(definition), ...(canLoop && { loopOnward: local.onward }) };
  const { source, from } = terms;
  const { user, paused: isPaused = false } = definition;
  const forwardingOf = (queue: string) =>
    canLoop && !isPaused && { forwarding: { vhost: local.source.vhost, queue, onward: local.onward } };
  if (from !== null) {
    const feed = shovelFeed(parameter, terms, clusterId);
    const forwarding = forwardingOf(terms.binding === null ? local.source.name : feed.queue);
    return {
      ...planPull(parameter, terms, userUid, () => feed),
      remoteQueue: feed.unbind && feed.queue,
      ...forwarding,
    };
  }
  const binding = ownBinding(terms);
  return {
    ...{ parameter, vhost: source.vhost, queue: source.name, target: '', user, userUid, isPaused, mayOverlap: true },
    ...forwardingOf(source.name),
    ...(source.arguments !== null && { withoutQueue: (run) => declareSource(run, terms) }),
    readsQueue: true,
    ownQueue: definition['own-queue'],
    lack: (metadata, principal) =>
      findLack(metadata, terms, principal, parameter.vhost!) ??
      missingExchange(metadata, source.vhost, binding?.source),
    collects: (metadata) => binding === null || metadata.isBound(binding),
    create: (run) =>
      isPaused
        ? workOf(() => bindOwnQueue(run, terms, () => {}))
        : new Shovel(run, terms, (course) => new LocalSource(run, terms, course)),
  };
}

/** For a source at another broker. If the messages go to a queue of this cluster, the bridge runs at its leader. */
export function planPull(
  parameter: ParameterRecord,
  terms: ShovelTerms,
  userUid: number,
  feedOf: (run: BareRun) => Feed,
): Plan {
  const { user, paused: isPaused = false } = terms.definition;
  const [vhost, queue] = terms.to === null ? [terms.onward.vhost, terms.target] : [parameter.vhost!, null];
  const create = (run: BareRun) =>
    new Shovel(run, terms, (course) => new RemoteSource(run, terms, feedOf(run), course));
  const declare = (run: BareRun) =>
    declaring(run, queue!, (channel, done) => declareMissing(run, channel, queue, done));
  return {
    ...{ parameter, vhost, queue: queue?.name ?? '', target: '', user, userUid, isPaused, mayOverlap: true, create },
    ...(queue?.arguments !== null && { withoutQueue: queue === null ? create : declare }),
    lack: (metadata, principal) => findLack(metadata, terms, principal, parameter.vhost!),
  };
}
