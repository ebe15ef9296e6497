// What the tags of users allow, as in RabbitMQ. `access/operations.ts` says which operation takes which tag. Pure.

import type { AccessView, MetadataView } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import type { Access, Tag } from './operations.ts';
import type { Principal } from './principal.ts';

/** The other tags that include a tag. */
const included: Readonly<Record<Tag, readonly string[]>> = {
  management: ['monitoring', 'policymaker', 'administrator'],
  monitoring: ['administrator'],
  policymaker: ['administrator'],
  administrator: [],
};

export const hasTag = ({ tags }: Principal, tag: Tag): boolean =>
  tags.includes(tag) || included[tag].some((other) => tags.includes(other));

/** Whether a logged-in user has the tag that an operation takes. */
export const mayDo = (principal: Principal, { who }: Access): boolean =>
  who === 'anybody' || who === 'user' || hasTag(principal, who);

/** Throws unless the user has the tag that an operation takes. */
export function checkTag(principal: Principal, access: Access): void {
  const refused = tagRefusal(principal, access);
  if (refused !== null) throw refused;
}

export function tagRefusal(principal: Principal, access: Access): BrokerError | null {
  const { who } = access;
  if (who === 'anybody' || who === 'user' || mayDo(principal, access)) return null;
  const text = `user '${principal.user}' needs the tag ${[who, ...included[who]].join(' or ')} for this operation`;
  return new BrokerError('not-authorised', text);
}

/** Yields the records in virtual hosts that the user may see. */
export const visibleOf = <T extends { readonly vhost: string }>(
  records: Iterable<T>,
  access: AccessView,
  principal: Principal,
): Iterable<T> => (seesAll(principal) ? records : inVhosts(records, usableVhosts(access, principal)));

function* inVhosts<T extends { readonly vhost: string }>(
  records: Iterable<T>,
  isVisible: (vhost: string) => boolean,
): Generator<T> {
  for (const record of records) if (isVisible(record.vhost)) yield record;
}

export const seesAll = (principal: Principal): boolean => principal.uid === null || hasTag(principal, 'monitoring');

/** True if no virtual host is hidden from the user, by a tag or by permissions in each one. */
export function seesEveryVhost(metadata: Pick<MetadataView, 'access' | 'vhostRecords'>, principal: Principal): boolean {
  if (seesAll(principal)) return true;
  const isUsable = usableVhosts(metadata.access, principal);
  for (const { name } of metadata.vhostRecords()) if (!isUsable(name)) return false;
  return true;
}

/** Returns the virtual hosts that a user may see. */
export const visibleVhosts = (access: AccessView, principal: Principal): ((vhost: string) => boolean) =>
  seesAll(principal) ? () => true : usableVhosts(access, principal);

/** Returns the virtual hosts in which a user may change something: `monitoring` shows everything, and changes nothing. */
export const changeableVhosts = (access: AccessView, principal: Principal): ((vhost: string) => boolean) =>
  principal.uid === null || hasTag(principal, 'administrator') ? () => true : usableVhosts(access, principal);

const usableVhosts =
  (access: AccessView, { user, grant }: Principal) =>
  (vhost: string): boolean =>
    grant?.entersVhost(vhost) ?? access.permission(user, vhost) !== undefined;

/** Returns a filter that accepts this virtual host alone. */
export const only = (name: string) => (vhost: string) => vhost === name;
