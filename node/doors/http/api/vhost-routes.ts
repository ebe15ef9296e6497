// Routes for virtual hosts and their limits.

import {
  isInForce,
  type JsonObject,
  type MetadataView,
  type VhostCommand,
  type VhostRecord,
  vhostLimits,
} from '../../../../cluster/index.ts';
import { hasTag, visibleVhosts } from '../../../access/roles.ts';
import { statusByNode } from '../../../observe/statistics/nodes.ts';
import { list } from '../../http-kit/lists.ts';
import { created, done, ok, type Route, route } from '../../http-kit/routes.ts';
import { asText, badRequest, type Description, isObject, shortText, textList } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { limitNamed, listed, readLimit } from './limits.ts';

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
  given: { readonly [name: string]: unknown },
  types: readonly unknown[],
): Extract<VhostCommand, { kind: 'setVhost' }> {
  const metadata = isObject(given.metadata) ? (given.metadata as JsonObject) : {};
  const description = given.description ?? metadata.description;
  const tags = given.tags ?? metadata.tags;
  const type = defaultTypeIn(given);
  if (description !== undefined && typeof description !== 'string') throw badRequest('description must be text');
  if (type !== undefined && type !== null && !types.includes(type))
    throw badRequest(`default_queue_type must be one of ${types.join(', ')}`);
  return {
    kind: 'setVhost',
    name: shortText(name, 'vhost'),
    ...(description === undefined ? {} : { description }),
    ...(tags === undefined ? {} : { tags: textList(tags, 'tags') }),
    ...(type === undefined ? {} : { defaultQueueType: type }),
  };
}

/** Refuses features of RabbitMQ that Warren does not have. Otherwise users would believe that these are switched on. */
function refuseMissing({ tracing, protected_from_deletion: own, metadata }: Description): void {
  if (tracing === true) throw badRequest('Warren does not trace messages: leave tracing out, or false');
  if (own === true || (isObject(metadata) && metadata.protected_from_deletion === true))
    throw badRequest(
      'Warren does not protect virtual hosts from deletion: leave protected_from_deletion out, or false',
    );
}

export function vhostRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  const describe = ({ name, description, tags, defaultQueueType }: VhostRecord): Description => ({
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
  const limited = (records: Iterable<VhostRecord>): Description[] =>
    [...records]
      .filter(({ limits }) => Object.keys(limits).length > 0)
      .map(({ name, limits }) => ({ vhost: name, value: limits }));
  const record = (name: string): VhostRecord => metadata.vhost(context.admin.vhost(name))!;
  return [
    route('GET', 'vhosts', 'all virtual hosts', async ({ query, principal }) => {
      const isVisible = visibleVhosts(metadata.access, principal);
      const visible = [...metadata.vhostRecords()].filter(({ name }) => isVisible(name));
      return ok(await list(visible, { nameOf: ({ name }) => name, describe }, query, options, turns));
    }),
    route('GET', 'vhosts/:vhost', 'one virtual host', (_, { vhost }) => ok(describe(record(vhost)))),
    route(
      'PUT',
      'vhosts/:vhost',
      'makes or changes a virtual host: `description`, `tags`, `default_queue_type`; its maker gets all permissions in it',
      async (request, { vhost }) => {
        const isNew = metadata.vhost(vhost) === undefined;
        const given = await request.body();
        refuseMissing(given);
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
    route('DELETE', 'vhosts/:vhost', 'deletes a virtual host with everything in it', async (request, { vhost }) => {
      await context.admin.change(request, { kind: 'deleteVhost', uid: record(vhost).uid }, vhost);
      return done;
    }),
    route('GET', 'vhosts/:vhost/permissions', 'permissions in a virtual host', (_, { vhost }) =>
      ok([...metadata.access.permissions({ vhost: context.admin.vhost(vhost) })]),
    ),
    route('GET', 'vhosts/:vhost/topic-permissions', 'topic permissions in a virtual host', (_, { vhost }) =>
      ok([...metadata.access.topicPermissions({ vhost: context.admin.vhost(vhost) })]),
    ),
    route('GET', 'vhost-limits', 'limits of all virtual hosts', ({ principal }) => {
      const isVisible = visibleVhosts(metadata.access, principal);
      return ok(limited(metadata.vhostRecords()).filter(({ vhost }) => isVisible(`${vhost}`)));
    }),
    route('GET', 'vhost-limits/:vhost', 'limits of a virtual host', (_, { vhost }) => ok(limited([record(vhost)]))),
    route(
      'PUT',
      'vhost-limits/:vhost/:limit',
      `sets a limit of a virtual host, ${listed(vhostLimits)}: \`value\`, negative for none`,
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
      'takes a limit of a virtual host away',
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
    route('GET', 'whoami', 'the user of this request', ({ principal }) =>
      ok({ name: principal.user, tags: principal.tags, is_internal_user: hasTag(principal, 'management') }),
    ),
  ];
}
