// The upstreams of federation for the store of bridges, and their sets: how they are read and shown. Stateless.

import { isInForce, type JsonValue, type MetadataView, notYetInForce } from '../../../../cluster/index.ts';
import {
  sealedUpstreamFields,
  type UpstreamDefinition,
  upstreamSetComponent,
} from '../../../bridges/federation/definition.ts';
import type { Link } from '../../../bridges/federation/links.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { Rights } from '../../../broker/rights.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, isNothing, isObject, Unsupported } from '../../http-kit/values.ts';
import { checkSpelling, commonFields, count, flag, fromDigits, name } from './bridge-fields.ts';
import type { BridgeKind } from './bridge-kind.ts';
import {
  hidePasswords,
  hostsOf,
  isReal,
  localUri,
  readRemoteUris,
  urisMax,
  urisRefusal,
  type WireRefusal,
} from './broker-uris.ts';
import { hidden } from './push-secrets.ts';

const fields = {
  uri: f.anything,
  queue: name,
  exchange: name,
  expires: count,
  'message-ttl': count,
  'queue-type': f.optional(f.oneOf('classic', 'quorum')),
  'resource-cleanup-mode': f.optional(f.oneOf('default', 'never')),
  'consumer-tag': name,
  'ha-policy': name,
  'bind-nowait': flag,
  'channel-use-mode': f.optional(f.oneOf('single', 'multiple')),
  ...commonFields,
} satisfies Record<keyof UpstreamDefinition, f.Schema>;
const schema = f.exactObject(fields);
/** Each review of the links visits all members for each queue. */
const membersMax = 256;
const member = f.exactObject({ upstream: f.shortText, queue: name, exchange: name });

/** Tools send empty values for the fields that their user has left out; those in Go send 0 for these numbers. */
const isGiven = ([field, value]: [string, unknown]): boolean =>
  !isNothing(value) &&
  value !== '' &&
  !(['expires', 'message-ttl', 'max-hops'].includes(field) && fromDigits(value) === 0);
const givenIn = (value: Description): Description => Object.fromEntries(Object.entries(value).filter(isGiven));

export const upstreamKind = (
  admin: Administration,
  refusalOf: WireRefusal,
  links: () => readonly Link[],
): BridgeKind<UpstreamDefinition> => ({
  title: 'Upstream',
  since: 'remoteBridges',
  nameBytesMax: 255,
  sealedFields: sealedUpstreamFields,
  userIn: ({ user }) => givenIn({ user }).user,
  read(value, what, kept) {
    const given = givenIn(value);
    if (given.uri === undefined) throw badRequest(`${what}.uri is missing: give amqp://USER:PASSWORD@HOST:PORT/VHOST`);
    checkSpelling(given, fields, what);
    const read = f.check(schema, given, what);
    if ([read.uri].flat().slice(0, urisMax).some(localUri))
      throw badRequest(`${what}.uri has no host: between the virtual hosts of this cluster, use a shovel`);
    if ((read['max-hops'] ?? 1) > 1)
      throw badRequest(`${what}.max-hops must be 1: add an upstream for each broker where the messages are published`);
    const uri = readRemoteUris(read.uri, `${what}.uri`, typeof kept === 'string' ? kept : [kept.uri].flat());
    return { ...read, uri } as UpstreamDefinition;
  },
  fixedField({ vhost, name }, earlier, definition) {
    const hasQueue = links().some(
      (link) => link.type === 'exchange' && link.vhost === vhost && link.upstream.name === name,
    );
    if (!hasQueue || !isReal(earlier.uri)) return undefined;
    const [before, now] = [earlier, definition].map((one) => ({ 'queue-type': 'classic', ...one }));
    return (['queue-type', 'expires', 'message-ttl'] as const).find((field) => before![field] !== now![field]);
  },
  // Policies decide where its links write, so each link checks that permission.
  misfit(vhost, definition, user) {
    const rights = new Rights(() => admin.metadata.access, user, vhost);
    if (rights.vhostRefusal() !== null) return `user: '${user.user}' needs permissions in vhost '${vhost}'`;
    return definition['trust-user-id'] === true && !rights.mayTrustUserIds
      ? `trust-user-id: its user '${user.user}' may not pass on the user_id of another broker; set it to false, or give the user the tag impersonator`
      : null;
  },
  refusal: (vhost, { uri }) => urisRefusal('uri', uri, vhost, refusalOf),
  shown: (definition, hasSecrets) => (hasSecrets ? definition : { ...definition, uri: hidePasswords(definition.uri) }),
  shownSealed: (open) => ({ ...open, uri: hidden }),
  details: ({ user, uri }) => ({ user, uri: hostsOf(uri) }),
});

/** Returns the value of a set as it is stored. Its upstreams can be defined later. */
export function readUpstreamSet(metadata: MetadataView, setName: string, value: unknown, what: string): JsonValue {
  if (!isInForce('remoteBridges', metadata.machineVersion))
    throw new Unsupported(notYetInForce('remoteBridges', `a ${upstreamSetComponent}`, metadata));
  if (setName === 'all') throw badRequest("the set 'all' always has all upstreams: choose another name");
  if (!Array.isArray(value) || value.length > membersMax)
    throw badRequest(`${what} must be a list of at most ${membersMax} items such as {"upstream": "NAME"}`);
  const members = value.map((one, at) => f.check(member, isObject(one) ? givenIn(one) : one, `${what}[${at}]`));
  return members as JsonValue;
}
