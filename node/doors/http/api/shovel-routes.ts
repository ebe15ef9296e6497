// Routes that show what shovels do, and pause, restart and delete them. A shovel is defined as a parameter (`policy-routes.ts`).

import { setTimeout } from 'node:timers/promises';
import type { MetadataView, ParameterRecord } from '../../../../cluster/index.ts';
import { visibleVhosts } from '../../../access/roles.ts';
import { shovelComponent as component } from '../../../base/bridge-components.ts';
import { shownUri } from '../../../bridges/remote/uris.ts';
import { consumerOf, type ShovelTerms } from '../../../bridges/shovels/definition.ts';
import { Shovel } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, list, listing, listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest, type Description } from '../../http-kit/values.ts';
import type { BridgeName } from './bridge-kind.ts';
import { describeProgress, type Standing, standings, waitingIn } from './bridge-statuses.ts';
import type { Control } from './bridge-store.ts';
import type { Context } from './context.ts';

const shovelQuery = {
  ...listQuery,
  queue: f.optional(f.about(f.text, 'Lists only the shovels whose source or destination is this queue or stream.')),
  queue_vhost: f.optional(f.about(f.text, "The virtual host of `queue`. Defaults to each shovel's own virtual host.")),
};
const shovelList = (about: string) => ({ ...listing(about, Shovel), query: shovelQuery });
const one = 'shovels/vhost/:vhost/:name';

export function shovelRoutes(context: Context): Route[] {
  const { admin, bridges, options, turns } = context;
  const listed = async (request: ApiRequest<f.Values<typeof shovelQuery>>, wanted: Partial<BridgeName>) => {
    const { query, principal } = request;
    const hasQueue = (parameter: ParameterRecord) => {
      const { queue, queue_vhost: vhost = parameter.vhost } = query;
      if (queue === undefined) return true;
      const terms = bridges.shovelTerms(parameter);
      return [terms?.source, terms?.target].some((end) => end?.name === queue && end.vhost === vhost);
    };
    const found = bridges.visible(principal, component, wanted.vhost).filter(hasQueue);
    return ok(await list(found, shovelRows(context, request, wanted), query, options, turns));
  };
  const control = (method: 'POST' | 'DELETE', verb: Control, about: string) =>
    route(method, `${one}/${verb}`, { about, answers: whenDone }, async (request, names) => {
      await bridges.control(request, { ...names, component }, verb);
      if (verb === 'resume') await awaitStart(context, { ...names, component });
      return done;
    });
  return [
    route('GET', 'shovels', shovelList('Lists all [shovels](../guides/shovels.md) and their status.'), (request) =>
      listed(request, {}),
    ),
    route('GET', 'shovels/:vhost', shovelList('Lists the shovels in a virtual host.'), (request, { vhost }) =>
      listed(request, { vhost: admin.vhost(vhost) }),
    ),
    route('GET', one, { about: 'Returns a shovel.', answers: { 200: Shovel } }, async (request, names) => {
      const found = bridges.get(request.principal, { ...names, component });
      const [row] = await shovelRows(context, request, names).more!.describe([found]);
      return ok({ ...row!, component, value: row!.definition });
    }),
    route('DELETE', one, { about: 'Deletes a shovel.', answers: whenDone }, async (request, names) => {
      const shovel = { ...names, component };
      if (bridges.shovelTerms(bridges.get(request.principal, shovel))?.definition.internal === true)
        throw badRequest(
          `shovel '${names.name}' is protected because it is marked as internal: to delete the shovel, first redefine it without the internal field, or use DELETE /api/parameters/shovel/VHOST/NAME`,
        );
      await bridges.delete(request, shovel);
      return done;
    }),
    control('DELETE', 'restart', 'Restarts a shovel. A paused shovel remains paused.'),
    control('POST', 'pause', 'Pauses a shovel.'),
    control('POST', 'resume', 'Resumes a paused shovel.'),
  ];
}

/** A shovel that takes longer starts after the answer. */
const startMillisecondsMax = 2_000;

/** Waits until a new shovel has declared its queues, and has its binding or its place, so that it misses nothing that is published after the answer. */
export async function awaitStart({ admin, bridges }: Context, shovel: BridgeName): Promise<void> {
  const deadline = performance.now() + startMillisecondsMax;
  for (let pause = 4; performance.now() + pause < deadline; pause *= 1.5) {
    const parameter = bridges.find(shovel);
    const terms = parameter && bridges.shovelTerms(parameter);
    if (!terms) return;
    const { state } = await standings(admin, shovel)(shovel, homeOf(admin.metadata, terms));
    if (state !== 'starting' && state !== 'unknown') return;
    await setTimeout(pause);
  }
}

/** Returns the queue at whose leader a shovel runs. Null: neither end is a queue of this cluster. */
function homeOf(metadata: MetadataView, { from, to, source, target }: ShovelTerms) {
  const end = from === null ? source : to === null ? target : null;
  return end && metadata.queue(end.vhost, end.name);
}

const askedFields = new Set(
  Object.keys(Shovel.entries).filter((name) => !/^((src|dest)_.*|name|vhost|type|user|paused|definition)$/.test(name)),
);

/** Create one for each request: it asks the other processes once. */
function shovelRows(
  { admin, bridges }: Context,
  { principal }: ApiRequest,
  wanted: Partial<BridgeName>,
): Kind<ParameterRecord, Shovel> {
  const standingOf = standings(admin, { ...wanted, component });
  const isVisible = visibleVhosts(admin.metadata.access, principal);
  const describe = (parameter: ParameterRecord) => {
    const definition = bridges.shown(parameter) as Description;
    const terms = bridges.shovelTerms(parameter);
    const ends = Object.entries(definition)
      .filter(([field]) => /^(src|dest)-(uri|protocol|address|queue|exchange|exchange-key)$/.test(field))
      .map(([field, value]) => [field.replaceAll('-', '_'), [value].flat()[0]]);
    return {
      ...{ name: parameter.name, vhost: parameter.vhost!, type: 'dynamic' as const },
      ...{ src_protocol: 'amqp091', dest_protocol: 'amqp091' },
      ...(Object.fromEntries(ends) as Pick<Shovel, 'src_uri' | 'dest_uri'>),
      ...(terms && (terms.from ? { src_uri: shownUri(terms.from.uris) } : { src_vhost: terms.source.vhost })),
      ...(terms && (terms.to ? { dest_uri: shownUri(terms.to.uris) } : { dest_vhost: terms.onward.vhost })),
      ...{ user: `${definition.user}`, paused: definition.paused === true, definition },
    };
  };
  const describeWhole = async (parameter: ParameterRecord): Promise<Shovel> => {
    const shovel = describe(parameter);
    const terms = bridges.shovelTerms(parameter);
    const { source, offset } = terms ?? {};
    // The user of a shovel can have lost the permissions at its source.
    const queue = source && isVisible(source.vhost) ? admin.metadata.queue(source.vhost, source.name) : undefined;
    const [standing, waiting] = await Promise.all([
      standingOf(shovel, terms?.from ? homeOf(admin.metadata, terms) : queue),
      queue === undefined ? null : waitingIn(admin, queue, consumerOf(parameter, queue.vhost), offset),
    ]);
    return { ...shovel, ...describeStanding(standing), waiting };
  };
  return {
    nameOf: ({ name }) => name,
    describe,
    more: { fields: askedFields, describe: (parameters) => Promise.all(parameters.map(describeWhole)) },
  };
}

/** RabbitMQ can also say `blocked` and `flow`, which rabbitmqadmin does not know. */
const states = {
  unknown: 'starting',
  starting: 'starting',
  running: 'running',
  down: 'running',
  paused: 'terminated',
  blocked: 'terminated',
} as const;

function describeStanding(standing: Standing) {
  const { state: status, reason, hint } = standing;
  const flow: Shovel['blocked_status'] = status === 'down' || status === 'blocked' ? 'blocked' : 'running';
  const known = { state: states[status], blocked_status: flow, status, reason, hint };
  return {
    ...known,
    ...describeProgress(standing),
    ...(standing.state !== 'unknown' && { skipped: standing.skipped }),
  };
}
