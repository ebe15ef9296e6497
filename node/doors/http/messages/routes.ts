// The routes for programs that exchange messages: publish, receive, settle. The management API has similar routes for people.

import type { SharedClients } from '../../../broker/shared-clients.ts';
import type { Route } from '../../http-kit/routes.ts';
import type { Context } from '../api/context.ts';
import { type PublishLimits, publishRoutes } from './publish-routes.ts';
import { receiveRoutes } from './receive-routes.ts';
import { restoreRoutes } from './restore-routes.ts';
import { retainedRoutes } from './retained-routes.ts';

export const messageRoutes = (context: Context, clients: SharedClients, limits: PublishLimits): Route[] => [
  ...publishRoutes(context, clients, limits),
  ...receiveRoutes(context, clients, limits.rawPropertiesBytesMax),
  ...restoreRoutes(context, clients, limits),
  ...retainedRoutes(context),
];
