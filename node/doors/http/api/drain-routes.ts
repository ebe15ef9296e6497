// Routes for the maintenance of a node (`broker/admin/drain.ts`).

import { BrokerError } from '../../../base/errors.ts';
import { Drain } from '../../../http-answers/index.ts';
import { statusByNode } from '../../../observe/statistics/nodes.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';

export function drainRoutes(context: Context): Route[] {
  const answer =
    (on: boolean | null) =>
    async (request: ApiRequest, { node }: { readonly node: string }) =>
      ok(await drain(context, request, node, on));
  return [
    route(
      'GET',
      'nodes/:node/drain',
      { about: 'Returns whether a node is drained and whether it is safe to stop.', answers: { 200: Drain } },
      answer(null),
    ),
    route(
      'PUT',
      'nodes/:node/drain',
      {
        about:
          'Drains a node for maintenance. The node transfers leadership of its Raft groups to other nodes. It does not become a leader again until it restarts or the drain is canceled.',
        answers: { 200: Drain },
      },
      answer(true),
    ),
    route(
      'DELETE',
      'nodes/:node/drain',
      { about: 'Cancels a drain, so that the node can become a leader again.', answers: { 200: Drain } },
      answer(false),
    ),
  ];
}

async function drain({ admin }: Context, request: ApiRequest, wanted: string, on: boolean | null) {
  const found = statusByNode(admin.status()).nodes.find(({ name, node }) => name === wanted || `${node}` === wanted);
  if (found === undefined) throw new BrokerError('not-found', `no node '${wanted}'`);
  const { name, node } = found;
  const processes = (found.processes ?? [found]).map((one) => one.node);
  const { isDrained, reasons, leads, connections } = await admin.drain(request, { name, node, processes }, on);
  return { node: name, drained: isDrained, safe: reasons.length === 0, reasons, leads, connections };
}
