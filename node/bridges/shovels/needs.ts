// What a shovel needs before it opens a session, where each refusal would be an entry of the audit log. PURE.

import type { MetadataView } from '../../../cluster/index.ts';
import type { Principal } from '../../broker/api.ts';
import { Rights } from '../../broker/rights.ts';
import type { Obstacle } from '../status.ts';
import type { QueueEnd, ShovelDefinition, ShovelTerms } from './definition.ts';

export interface Lack {
  readonly field: keyof ShovelDefinition;
  readonly reason: string;
  readonly hint: string;
}

/** Returns the first virtual host or permission that is missing, or null. `vhost`: that of the definition. */
export function findLack(metadata: MetadataView, terms: ShovelTerms, principal: Principal, vhost: string): Lack | null {
  const { source, binding, onward, target, properties } = terms;
  const rightsIn = (vhost: string) => new Rights(() => metadata.access, principal, vhost);
  const [from, to] = [rightsIn(source.vhost), rightsIn(onward.vhost)];
  const need = (isMet: boolean, field: Lack['field'], what: string, hint = 'grant the user that permission') =>
    isMet ? null : { field, reason: `user '${principal.user}' does not have permission to ${what}`, hint };
  const enter = (rights: Rights, field: Lack['field'], vhost: string) =>
    need(
      rights.vhostRefusal() === null,
      field,
      `use vhost '${vhost}'`,
      'check the vhost name, and grant the user permissions in that vhost',
    );
  const declare = (rights: Rights, field: Lack['field'], end: QueueEnd | null) =>
    end === null || end.arguments === null || metadata.queue(end.vhost, end.name) !== undefined
      ? null
      : need(rights.has('configure', 'queue', end.name), field, `declare the missing queue '${end.name}'`);
  // Topic permissions count for every type of exchange, because the queue may hold messages of an earlier topic exchange of that name.
  const bind = (name: string, key: string) =>
    need(from.has('read', 'exchange', name), 'src-exchange', `read from '${name}'`) ??
    need(from.topicRefusal('read', name, key) === null, 'src-exchange-key', `read the topic '${key}'`);
  const { exchange } = onward;
  const { userId = principal.user } = properties;
  const tagHint = 'give the user the impersonator tag';
  const take = () =>
    binding === null
      ? (need(from.has('read', 'queue', source.name), 'src-queue', `read from '${source.name}'`) ??
        declare(from, 'src-queue', source))
      : bind(binding.exchange, binding.routingKey);
  const give = () =>
    need(
      exchange === undefined || to.has('write', 'exchange', exchange),
      target === null ? 'dest-exchange' : 'dest-queue',
      `write to '${exchange || 'amq.default'}'`,
    ) ??
    declare(to, 'dest-queue', target) ??
    need(
      userId === principal.user || to.mayImpersonate,
      'dest-publish-properties',
      `set the user_id '${userId}'`,
      tagHint,
    ) ??
    need(
      terms.from === null || !terms.keepsUserId || to.mayTrustUserIds,
      'trust-user-id',
      'forward the user_id from a remote broker',
      tagHint,
    );
  const [takesHere, givesHere] = [terms.from === null, terms.to === null];
  if (!takesHere && !givesHere) return enter(rightsIn(vhost), 'user', vhost);
  return (
    (takesHere ? enter(from, 'src-uri', source.vhost) : null) ??
    (givesHere ? enter(to, 'dest-uri', onward.vhost) : null) ??
    (takesHere ? take() : null) ??
    (givesHere ? give() : null)
  );
}

/** Null: the exchange exists, or none is named. */
export const missingExchange = (metadata: MetadataView, vhost: string, name = ''): Obstacle | null =>
  name === '' || metadata.exchange(vhost, name) !== undefined
    ? null
    : { state: 'blocked', reason: `no exchange '${name}' in vhost '${vhost}'`, hint: 'declare the exchange' };
