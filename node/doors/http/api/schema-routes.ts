// Routes that give the readers of a queue or topic the schemas of a registry. A request chooses nothing of the registry's path but a number.

import { seesEveryVhost } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Principal } from '../../../broker/api.ts';
import { Rights } from '../../../broker/rights.ts';
import { RecordSchema } from '../../../http-answers/index.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import type { SchemaRegistry } from './schema-registry.ts';

const described = (kind: string) => ({
  about: `Returns a [schema](../guides/schemas.md) by ID. Requires read permission on the ${kind}. Returns 204 if no schema registry is configured for the virtual host.`,
  answers: { 200: RecordSchema, ...whenDone },
});

export function schemaRoutes({ admin }: Context, registry?: SchemaRegistry): Route[] {
  const answer = async (principal: Principal, vhost: string, name: string, id: string) => {
    const { metadata } = admin;
    const rights = new Rights(() => metadata.access, principal, admin.vhost(vhost));
    const refused = rights.refusal('look at waiting messages', 'queue', name);
    if (refused !== null) throw refused;
    if (!metadata.queue(vhost, name) && !metadata.topics.find(vhost, name))
      throw new BrokerError('not-found', `no queue or topic '${name}' in vhost '${vhost}'`);
    if (!/^\d{1,10}$/.test(id)) throw badRequest('a schema ID must be a number of up to 10 digits');
    if (!registry?.serves(vhost)) return done;
    // A registry does not know virtual hosts, so any id may belong to another tenant.
    if (!registry.hasVhosts && !seesEveryVhost(metadata, principal))
      throw new BrokerError(
        'access-refused',
        `user '${principal.user}' may not read the schema registry, because the registry may contain schemas of vhosts that the user cannot see. To let users of vhost '${vhost}' read the registry, add that vhost to the setting schema.registry.vhosts`,
      );
    return ok(await registry.fetchSchema(Number(id)));
  };
  return [
    route(
      'GET',
      'queues/:vhost/:queue/schemas/:schema',
      described('queue'),
      ({ principal }, { vhost, queue, schema }) => answer(principal, vhost, queue, schema),
    ),
    route(
      'GET',
      'topics/:vhost/:topic/schemas/:schema',
      described('topic'),
      ({ principal }, { vhost, topic, schema }) => answer(principal, vhost, topic, schema),
    ),
  ];
}
