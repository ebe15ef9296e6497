// What runners know of a shovel. Stateless.

import type { ParameterRecord } from '../../../cluster/index.ts';
import { workOf } from '../declaring.ts';
import type { Unsealed } from '../sealed.ts';
import type { Plan } from '../work.ts';
import { bindOwnQueue, declareSource, ownBinding } from './declarations.ts';
import { type StoredShovel, shovelTerms } from './definition.ts';
import { findLack, missingExchange } from './needs.ts';
import { Shovel } from './shovel.ts';

export function planShovel(parameter: ParameterRecord, { definition, userUid }: Unsealed<StoredShovel>): Plan {
  const terms = shovelTerms(definition);
  const { source, onward, limit } = terms;
  const { user, paused: isPaused = false } = definition;
  const binding = ownBinding(terms);
  return {
    ...{ parameter, vhost: source.vhost, queue: source.name, target: '', user, userUid, isPaused, mayOverlap: true },
    ...(!isPaused && limit === 'never' && { onward }),
    ...(source.arguments !== null && { declare: (run) => declareSource(run, terms) }),
    ownQueue: definition['own-queue'],
    lack: (metadata, principal) =>
      findLack(metadata, terms, principal) ?? missingExchange(metadata, source.vhost, binding?.source),
    collects: (metadata) => binding === null || metadata.isBound(binding),
    create: (run) => (isPaused ? workOf(() => bindOwnQueue(run, terms, () => {})) : new Shovel(run, terms)),
  };
}
