// The list of all routes below /api/.

import type { KeySealer } from '../../access/access-keys.ts';
import type { SharedClients } from '../../broker/shared-clients.ts';
import * as f from '../http-kit/fields.ts';
import { type DescribedRoute, ok, type Route, route } from '../http-kit/routes.ts';
import type { Description } from '../http-kit/values.ts';
import { accessKeyRoutes } from './api/access-key-routes.ts';
import { accessRoutes } from './api/access-routes.ts';
import { auditRoutes } from './api/audit-routes.ts';
import { bindingRoutes } from './api/binding-routes.ts';
import { changeRoutes } from './api/change-routes.ts';
import { checkupRoutes } from './api/checkup-routes.ts';
import { clientRoutes } from './api/client-routes.ts';
import { clusterRoutes } from './api/cluster-routes.ts';
import { groupRoutes } from './api/consumer-group-routes.ts';
import type { Context } from './api/context.ts';
import { deadLetterRoutes } from './api/dead-letter-routes.ts';
import { drainRoutes } from './api/drain-routes.ts';
import { exchangeRoutes } from './api/exchange-routes.ts';
import { federationRoutes } from './api/federation-routes.ts';
import { findRoutes } from './api/find-routes.ts';
import { healthRoutes } from './api/health-routes.ts';
import { mqttSessionRoutes } from './api/mqtt-session-routes.ts';
import { openApiOf } from './api/openapi.ts';
import { policyRoutes } from './api/policy-routes.ts';
import { pushRoutes } from './api/push-routes.ts';
import { queueRoutes } from './api/queue-routes.ts';
import type { SchemaRegistry } from './api/schema-registry.ts';
import { schemaRoutes } from './api/schema-routes.ts';
import { shovelRoutes } from './api/shovel-routes.ts';
import { statisticsRoutes } from './api/statistics-routes.ts';
import { streamRoutes } from './api/stream-routes.ts';
import { toolRoutes } from './api/tool-routes.ts';
import { topicRoutes } from './api/topic-routes.ts';
import { transactionRoutes } from './api/transaction-routes.ts';
import { vhostRoutes } from './api/vhost-routes.ts';
import { backupRoutes } from './backup/backup-routes.ts';
import { backupRestoreRoutes } from './backup/restore-routes.ts';
import { definitionRoutes } from './definitions/routes.ts';
import type { PublishLimits } from './messages/publish-routes.ts';
import { messageRoutes } from './messages/routes.ts';

/** What only some routes use of the node. */
export interface RouteParts {
  readonly clients: SharedClients;
  readonly publishLimits: PublishLimits;
  readonly sealer: KeySealer;
  readonly registry?: SchemaRegistry;
  /** The routes outside of /api/, which `/api/openapi` describes too. */
  readonly plainRoutes?: readonly DescribedRoute[];
}

export function apiRoutes(
  context: Context,
  { clients, publishLimits, sealer, registry, plainRoutes = [] }: RouteParts,
): Route[] {
  let document: Description | null = null;
  const routes: Route[] = [
    ...[
      statisticsRoutes,
      clusterRoutes,
      definitionRoutes,
      healthRoutes,
      drainRoutes,
      checkupRoutes,
      deadLetterRoutes,
      clientRoutes,
      queueRoutes,
      streamRoutes,
      topicRoutes,
      findRoutes,
      groupRoutes,
      transactionRoutes,
      mqttSessionRoutes,
      exchangeRoutes,
      bindingRoutes,
      vhostRoutes,
      accessRoutes,
      policyRoutes,
      pushRoutes,
      shovelRoutes,
      federationRoutes,
      changeRoutes,
      toolRoutes,
      auditRoutes,
      backupRoutes,
    ].flatMap((some) => some(context)),
    ...messageRoutes(context, clients, publishLimits),
    ...schemaRoutes(context, registry),
    ...accessKeyRoutes(context, sealer),
    ...backupRestoreRoutes(context, sealer, publishLimits.messageBytesMax),
    route(
      'GET',
      'openapi',
      {
        about: 'Returns an [OpenAPI 3.1](#openapi-and-generated-clients) description of all routes.',
        answers: { 200: f.anyObject },
      },
      () => ok((document ??= openApiOf([...routes, ...plainRoutes], context.options.version))),
    ),
  ];
  return routes;
}
