// Routes for virtual hosts and their limits.

import {
  isInForce,
  type MetadataView,
  type VhostCommand,
  type VhostRecord,
  vhostLimits,
} from '../../../../cluster/index.ts';
import { hasTag, visibleVhosts } from '../../../access/roles.ts';
import { queueOfDatabase } from '../../../broker/names.ts';
import { LimitsOfVhost, Permission, TopicPermission, Vhost, Whoami } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { statusByNode } from '../../../observe/statistics/nodes.ts';
import * as f from '../../http-kit/fields.ts';
import { list, listing } from '../../http-kit/lists.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { asText, badRequest, type Description, isObject, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { limitBody, limitNamed, listed, readLimit } from './limits.ts';

export const vhostBody = f.object({
  description: f.nullish(f.text),
  tags: f.nullish(f.textList),
  default_queue_type: f.unchecked({ type: 'string' }),
  metadata: f.unchecked({
    type: 'object',
    description:
      'Another way to set `description`, `tags` and `default_queue_type`: put them in this object instead of at the top level of the body.',
  }),
  // RabbitMQ takes these too.
  defaultqueuetype: f.unchecked({ type: 'string', deprecated: true }),
  tracing: f.unchecked({ type: 'boolean', description: 'Only false is supported.' }),
  protected_from_deletion: f.unchecked({ type: 'boolean', description: 'Only false is supported.' }),
});

/** Types of queues that can be declared now. */
export const queueTypes = ({ machineVersion }: Pick<MetadataView, 'machineVersion'>): readonly unknown[] =>
  isInForce('streams', machineVersion) ? ['classic', 'quorum', 'stream'] : ['classic', 'quorum'];

/**
 * Returns the default queue type of a virtual host in a request or in definitions. Null: none; undefined: it is not given. Some releases of RabbitMQ
 * write `rabbit_quorum_queue` for quorum.
 */
export function defaultTypeIn(given: { readonly [name: string]: unknown }): string | null | undefined {
  const metadata = isObject(given.metadata) ? given.metadata : {};
  const type = given.default_queue_type ?? given.defaultqueuetype ?? metadata.default_queue_type;
  if (type === undefined) return undefined;
  return type === null || type === 'undefined' || type === ''
    ? null
    : asText(type).replace(/^rabbit_(\w+)_queue$/, '$1');
}

/** Sets the given fields; a new virtual host starts with defaults. */
export function readVhost(
  name: string,
  given: f.Output<typeof vhostBody>,
  types: readonly unknown[],
): Extract<VhostCommand, { kind: 'setVhost' }> {
  const metadata = isObject(given.metadata) ? given.metadata : {};
  const description = given.description ?? f.check(f.optional(f.text), metadata.description, 'description');
  const tags = given.tags ?? f.check(f.optional(f.textList), metadata.tags, 'tags');
  const type = defaultTypeIn(given);
  if (type !== undefined && type !== null && !types.includes(type))
    throw badRequest(`default_queue_type must be one of ${types.join(', ')}`);
  return {
    kind: 'setVhost',
    name: shortText(name, 'vhost'),
    ...(description === undefined ? {} : { description }),
    ...(tags === undefined ? {} : { tags }),
    ...(type === undefined ? {} : { defaultQueueType: type }),
  };
}

/** Refuses features of RabbitMQ that Warren does not have. Otherwise users would believe that these are switched on. */
function refuseMissing({ tracing, protected_from_deletion: own, metadata }: Description): void {
  if (tracing === true) throw badRequest('Warren does not trace messages: omit tracing or set it to false');
  if (own === true || (isObject(metadata) && metadata.protected_from_deletion === true))
    throw badRequest(
      'Warren does not protect virtual hosts from deletion: omit protected_from_deletion or set it to false',
    );
}

/** Redis clients use a virtual host that is named after a number as that database, and would no longer see its present keys. */
function refuseHidingDatabase(metadata: Pick<MetadataView, 'queues'>, name: string): void {
  const queue = /^[1-9]\d?$/.test(name) ? queueOfDatabase(metadata.queues(), null, Number(name)) : null;
  if (queue !== null)
    throw badRequest(
      `vhost '${name}' was not created: a vhost with this name would replace Redis database ${name} and hide its existing keys. Choose another name, or first delete the queues that hold those keys, such as queue '${queue}'`,
    );
}

export function vhostRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  const describe = ({ name, description, tags, defaultQueueType }: VhostRecord): Vhost => ({
    name,
    description,
    tags,
    default_queue_type: defaultQueueType ?? 'undefined',
    metadata: { description, tags, ...(defaultQueueType === null ? {} : { default_queue_type: defaultQueueType }) },
    tracing: false,
    cluster_state: Object.fromEntries(
      statusByNode(admin.status()).nodes.map((node) => [node.name, node.up ? 'running' : 'nodedown']),
    ),
  });
  const limited = (records: Iterable<VhostRecord>): LimitsOfVhost[] =>
    [...records]
      .filter(({ limits }) => Object.keys(limits).length > 0)
      .map(({ name, limits }) => ({ vhost: name, value: limits }));
  const record = (name: string): VhostRecord => metadata.vhost(context.admin.vhost(name))!;
  return [
    route('GET', 'vhosts', listing('Lists all virtual hosts.', Vhost), async ({ query, principal }) => {
      const isVisible = visibleVhosts(metadata.access, principal);
      const visible = [...metadata.vhostRecords()].filter(({ name }) => isVisible(name));
      return ok(
        await list<VhostRecord, Vhost>(visible, { nameOf: ({ name }) => name, describe }, query, options, turns),
      );
    }),
    route('GET', 'vhosts/:vhost', { about: 'Returns a virtual host.', answers: { 200: Vhost } }, (_, { vhost }) =>
      ok(describe(record(vhost))),
    ),
    route(
      'PUT',
      'vhosts/:vhost',
      {
        about:
          'Creates or updates a virtual host. The user who creates a virtual host is granted all permissions in it.',
        body: vhostBody,
        answers: whenSet,
      },
      async (request, { vhost }) => {
        const isNew = metadata.vhost(vhost) === undefined;
        const given = await request.body();
        refuseMissing(given);
        if (isNew) refuseHidingDatabase(metadata, vhost);
        // Missing fields are cleared, as in RabbitMQ, except the default queue type.
        await context.admin.change(request, {
          description: '',
          tags: [],
          ...readVhost(vhost, given, queueTypes(metadata)),
        });
        const { user, uid, grant } = request.principal;
        const all = { configure: '.*', write: '.*', read: '.*' };
        // What a token allows stands in it alone.
        if (isNew && uid !== null && grant === undefined)
          await context.admin.change(request, { kind: 'setPermission', user, vhost, ...all });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'vhosts/:vhost',
      { about: 'Deletes a virtual host and everything in it.', answers: whenDone },
      async (request, { vhost }) => {
        await context.admin.change(request, { kind: 'deleteVhost', uid: record(vhost).uid }, vhost);
        return done;
      },
    ),
    route(
      'GET',
      'vhosts/:vhost/permissions',
      { about: 'Lists the permissions in a virtual host.', answers: { 200: arrayOf(Permission) } },
      (_, { vhost }) => ok([...metadata.access.permissions({ vhost: context.admin.vhost(vhost) })]),
    ),
    route(
      'GET',
      'vhosts/:vhost/topic-permissions',
      { about: 'Lists the topic permissions in a virtual host.', answers: { 200: arrayOf(TopicPermission) } },
      (_, { vhost }) => ok([...metadata.access.topicPermissions({ vhost: context.admin.vhost(vhost) })]),
    ),
    route(
      'GET',
      'vhost-limits',
      { about: 'Lists the limits of all virtual hosts.', answers: { 200: arrayOf(LimitsOfVhost) } },
      ({ principal }) => {
        const isVisible = visibleVhosts(metadata.access, principal);
        return ok(limited(metadata.vhostRecords()).filter(({ vhost }) => isVisible(vhost)));
      },
    ),
    route(
      'GET',
      'vhost-limits/:vhost',
      { about: "Returns a virtual host's limits.", answers: { 200: arrayOf(LimitsOfVhost) } },
      (_, { vhost }) => ok(limited([record(vhost)])),
    ),
    route(
      'PUT',
      'vhost-limits/:vhost/:limit',
      {
        about: 'Sets a limit for a virtual host.',
        names: { limit: listed(vhostLimits) },
        body: limitBody,
        answers: whenDone,
      },
      async (request, { vhost, limit }) => {
        const { value } = await request.body();
        const wanted = readLimit(metadata, vhostLimits, limit, value, 'value');
        await context.admin.change(request, { kind: 'setVhostLimit', vhost: context.admin.vhost(vhost), ...wanted });
        return done;
      },
    ),
    route(
      'DELETE',
      'vhost-limits/:vhost/:limit',
      { about: 'Removes a limit from a virtual host.', answers: whenDone },
      async (request, { vhost, limit }) => {
        const name = limitNamed(vhostLimits, limit);
        await context.admin.change(request, {
          kind: 'setVhostLimit',
          vhost: context.admin.vhost(vhost),
          name,
          value: null,
        });
        return done;
      },
    ),
    route(
      'GET',
      'whoami',
      { about: 'Returns the name and tags of the authenticated user.', answers: { 200: Whoami } },
      ({ principal }) =>
        ok({ name: principal.user, tags: principal.tags, is_internal_user: hasTag(principal, 'management') }),
    ),
  ];
}
