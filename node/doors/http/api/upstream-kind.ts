// The upstreams of federation for the store of bridges, and their sets: how they are read and shown. Stateless.

import { isInForce, type JsonValue, type MetadataView, notYetInForce } from '../../../../cluster/index.ts';
import {
  queueFields,
  type SetMember,
  sealedUpstreamFields,
  type UpstreamDefinition,
  upstreamSetComponent,
} from '../../../bridges/federation/definition.ts';
import { type Link, membersOf } from '../../../bridges/federation/links.ts';
import { readLocalUri } from '../../../bridges/remote/uris.ts';
import { fieldsOf } from '../../../bridges/sealed.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { Rights } from '../../../broker/rights.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, isNothing, isObject, Unsupported } from '../../http-kit/values.ts';
import { checkSpelling, commonFields, count, flag, fromDigits, name, requireUpgradedNodes } from './bridge-fields.ts';
import type { BridgeKind } from './bridge-kind.ts';
import {
  hidePasswords,
  hostsOf,
  isReal,
  localUri,
  readUris,
  urisRefusal,
  userInUris,
  type WireRefusal,
} from './broker-uris.ts';
import { hidden } from './push-secrets.ts';

const { user, paused, ...tuningFields } = commonFields;
/** A member of a set can have these too. */
const linkFields = {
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
  ...tuningFields,
  // RabbitMQ keeps the count in 16 bits.
  'max-hops': f.optional(f.lenient(fromDigits, f.wholeNumber(1, 32_767))),
};
const fields = { uri: f.anything, ...linkFields, user, paused } satisfies Record<keyof UpstreamDefinition, f.Schema>;
const schema = f.exactObject(fields);
/** Each review of the links visits all members for each queue. */
const membersMax = 256;
const member = f.exactObject({ upstream: f.shortText, ...linkFields });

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
  userIn: ({ user, uri }) => givenIn({ user }).user ?? userInUris(uri),
  read(value, what, kept) {
    const given = givenIn(value);
    if (given.uri === undefined)
      throw badRequest(`${what}.uri is missing: specify a URI such as amqp://USER:PASSWORD@HOST:PORT/VHOST`);
    checkSpelling(given, fields, what);
    const read = f.check(schema, given, what);
    const uri = readUris(read.uri, read.user, `${what}.uri`, typeof kept === 'string' ? kept : [kept.uri].flat());
    if ([uri].flat().some(localUri)) requireUpgradedNodes(admin.metadata, `${what}.uri without a host`);
    if ((read['max-hops'] ?? 1) > 1) requireUpgradedNodes(admin.metadata, `${what}.max-hops above 1`);
    return { ...read, uri } as UpstreamDefinition;
  },
  fixedField({ vhost, name }, earlier, definition) {
    const hasQueue = links().some(
      (link) => link.type === 'exchange' && link.vhost === vhost && link.upstream.name === name,
    );
    return hasQueue && isReal(earlier.uri) ? changedQueueField(earlier, definition) : undefined;
  },
  // Policies decide where its links write, so each link checks that permission.
  misfit(vhost, definition, user) {
    const rights = new Rights(() => admin.metadata.access, user, vhost);
    if (rights.vhostRefusal() !== null) return `user: '${user.user}' needs permissions in vhost '${vhost}'`;
    const source = readLocalUri([definition.uri].flat()[0]!, vhost)?.vhost ?? vhost;
    if (new Rights(() => admin.metadata.access, user, source).vhostRefusal() !== null)
      return `uri: user '${user.user}' cannot access vhost '${source}'; check the vhost name, and grant the user permissions in it`;
    return definition['trust-user-id'] === true && !rights.mayTrustUserIds
      ? `trust-user-id: user '${user.user}' is not allowed to forward user_id values from another broker; set it to false, or give the user the tag impersonator`
      : null;
  },
  refusal: (vhost, { uri }) => urisRefusal('uri', uri, vhost, refusalOf),
  shown: (definition, hasSecrets) => (hasSecrets ? definition : { ...definition, uri: hidePasswords(definition.uri) }),
  shownSealed: (open) => ({ ...open, uri: hidden }),
  details: ({ user, uri }) => ({ user, uri: hostsOf(uri) }),
});

function changedQueueField(earlier: Partial<SetMember>, later: Partial<SetMember>): string | undefined {
  const [before, now] = [earlier, later].map((one) => ({ 'queue-type': 'classic', ...one }));
  return queueFields.find((field) => before![field] !== now![field]);
}

/** Returns the value of a set as it is stored. Its upstreams can be defined later. */
export function readUpstreamSet(
  metadata: MetadataView,
  vhost: string,
  setName: string,
  value: unknown,
  what: string,
): JsonValue {
  if (!isInForce('remoteBridges', metadata.machineVersion))
    throw new Unsupported(notYetInForce('remoteBridges', `a ${upstreamSetComponent}`, metadata));
  if (setName === 'all')
    throw badRequest("the set 'all' is built in and always contains every upstream: choose another name");
  if (!Array.isArray(value) || value.length > membersMax)
    throw badRequest(`${what} must be a list of at most ${membersMax} items such as {"upstream": "NAME"}`);
  const members = value.map((one, at) => f.check(member, isObject(one) ? givenIn(one) : one, `${what}[${at}]`));
  for (const [at, { upstream, queue, exchange, ...more }] of members.entries())
    for (const field of Object.keys(more)) requireUpgradedNodes(metadata, `${what}[${at}].${field}`);
  checkQueueFields(metadata, vhost, setName, members as SetMember[], what);
  return members as JsonValue;
}

/** Throws if a set that federates an exchange changes the arguments of a link's queue. */
function checkQueueFields(
  metadata: MetadataView,
  vhost: string,
  setName: string,
  members: SetMember[],
  what: string,
): void {
  const usesSet = (one: { readonly vhost: string; readonly name: string }) =>
    one.vhost === vhost &&
    metadata.policies.appliedToExchange(vhost, one.name).definition[upstreamSetComponent] === setName;
  for (const { upstream, ...earlier } of membersOf(metadata, vhost, { [upstreamSetComponent]: setName })) {
    const at = members.findIndex((one) => one.upstream === upstream.name && one.exchange === earlier.exchange);
    const usual = fieldsOf(upstream);
    const field = at < 0 ? undefined : changedQueueField({ ...usual, ...earlier }, { ...usual, ...members[at] });
    if (field === undefined) continue;
    if (![...metadata.exchanges()].some(usesSet)) return;
    throw new Unsupported(
      `${what}[${at}].${field} cannot be changed, because the link's queue on the upstream broker keeps its original arguments: to use a new value, define an upstream with a different name and list that upstream in the set`,
    );
  }
}
