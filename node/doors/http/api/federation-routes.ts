// Routes that show what the links of federation do, and pause and restart them. An upstream is defined as a parameter (`policy-routes.ts`).

import { createHash } from 'node:crypto';
import { visibleVhosts } from '../../../access/roles.ts';
import { upstreamComponent as component } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { linkComponent, type UpstreamDefinition } from '../../../bridges/federation/definition.ts';
import type { Link } from '../../../bridges/federation/links.ts';
import { shownUri } from '../../../bridges/remote/uris.ts';
import { FederationLink } from '../../../http-answers/index.ts';
import type * as f from '../../http-kit/fields.ts';
import { list, listing, type listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { describeProgress, type Standing, standings } from './bridge-statuses.ts';
import type { Control } from './bridge-store.ts';
import type { Context } from './context.ts';

export function federationRoutes(context: Context): Route[] {
  const { admin, bridges, options, turns } = context;
  const listed = async (
    { principal, query }: ApiRequest<f.Values<typeof listQuery>>,
    onlyDown: boolean,
    of?: string,
  ) => {
    const wanted = of === undefined ? {} : { vhost: admin.vhost(of) };
    const isVisible = visibleVhosts(admin.metadata.access, principal);
    const standingOf = standings(admin, { ...wanted, component: linkComponent });
    const rows: FederationLink[] = [];
    for (const link of bridges.links().links) {
      const { vhost, type, local, upstream } = link;
      if (vhost !== (wanted.vhost ?? vhost) || !isVisible(vhost)) continue;
      if (turns.isOver) await turns.next();
      const standing = await standingOf(link, type === 'queue' ? admin.metadata.queue(vhost, local) : null);
      const row = describeLink(link, bridges.shown(upstream) as UpstreamDefinition, standing);
      if (!onlyDown || row.status === 'error' || row.status === 'shutdown') rows.push(row);
    }
    return ok(await list(rows, { nameOf: ({ name }) => name, describe: (row) => row }, query, options, turns));
  };
  const links = (about: string) => listing(about, FederationLink);
  const control = (method: 'POST' | 'DELETE', verb: Control, about: string) =>
    route(method, `federation-upstreams/:vhost/:name/${verb}`, { about, answers: whenDone }, async (request, names) => {
      await bridges.control(request, { ...names, component }, verb);
      return done;
    });
  return [
    route(
      'GET',
      'federation-links',
      links('Lists all [federation](../guides/federation.md) links and their status.'),
      (request) => listed(request, false),
    ),
    route(
      'GET',
      'federation-links/:vhost',
      links('Lists the federation links in a virtual host.'),
      (request, { vhost }) => listed(request, false, vhost),
    ),
    route(
      'GET',
      'federation-links/state/down',
      links('Lists the federation links that are down, blocked or paused.'),
      (request) => listed(request, true),
    ),
    route(
      'GET',
      'federation-links/:vhost/state/down',
      links('Lists the federation links in a virtual host that are down, blocked or paused.'),
      (request, { vhost }) => listed(request, true, vhost),
    ),
    route(
      'DELETE',
      'federation-links/vhost/:vhost/:id/:node/restart',
      {
        about: 'Restarts a federation link and all other links of the same upstream, on whichever node they run.',
        answers: whenDone,
      },
      async (request, { vhost, id }) => {
        const link = bridges.links().links.find((one) => one.vhost === vhost && idOf(one) === id);
        if (link === undefined) throw new BrokerError('not-found', `no link '${id}' in vhost '${vhost}'`);
        await bridges.control(request, { vhost, component, name: link.upstream.name }, 'restart');
        return done;
      },
    ),
    control('DELETE', 'restart', 'Restarts the links of a federation upstream. Paused links remain paused.'),
    control('POST', 'pause', 'Pauses the links of a federation upstream.'),
    control('POST', 'resume', 'Resumes the links of a paused federation upstream.'),
  ];
}

const idOf = ({ vhost, name }: Link): string =>
  createHash('sha256')
    .update(JSON.stringify([vhost, name]))
    .digest('hex')
    .slice(0, 16);

const statuses = {
  unknown: 'starting',
  starting: 'starting',
  running: 'running',
  down: 'error',
  blocked: 'error',
  paused: 'shutdown',
} as const;

function describeLink(
  link: Link,
  { uri, user, paused = false }: UpstreamDefinition,
  standing: Standing,
): FederationLink {
  const { vhost, name, type, local, remote, upstream } = link;
  const { state, reason, hint } = standing;
  const status = statuses[state];
  return {
    ...{ id: idOf(link), vhost, type, upstream: upstream.name, uri: shownUri(uri), status },
    ...(type === 'queue' ? { queue: local, upstream_queue: remote } : { exchange: local, upstream_exchange: remote }),
    ...(status === 'error' && { error: reason! }),
    ...{ name, user, paused, state, reason, hint },
    ...describeProgress(standing),
  };
}
