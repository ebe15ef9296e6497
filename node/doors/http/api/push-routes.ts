// Routes that show what pushes do, and pause and resume them. A push is defined and deleted as a parameter (`policy-routes.ts`).

import { isStream, type ParameterRecord } from '../../../../cluster/index.ts';
import { hasTag } from '../../../access/roles.ts';
import { pushComponent as component } from '../../../base/bridge-components.ts';
import { type PushDefinition, readerOf } from '../../../bridges/pushes/definition.ts';
import type { BridgeStatus } from '../../../bridges/status.ts';
import { Push } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, list, listing, listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { BridgeName } from './bridge-kind.ts';
import { standings, waitingIn } from './bridge-statuses.ts';
import type { Context } from './context.ts';

const pushQuery = {
  ...listQuery,
  queue: f.optional(f.about(f.text, 'Lists only the pushes that read from this queue or stream.')),
};
const pushList = (about: string) => ({ ...listing(about, Push), query: pushQuery });

export function pushRoutes(context: Context): Route[] {
  const { admin, bridges, options, turns } = context;
  const listed = async (request: ApiRequest<f.Values<typeof pushQuery>>, wanted: Partial<BridgeName>) => {
    const { query, principal } = request;
    const hasQueue = ({ value }: ParameterRecord) =>
      query.queue === undefined || Object(value).fields.queue === query.queue;
    const found = bridges.visible(principal, component, wanted.vhost).filter(hasQueue);
    return ok(await list(found, pushRows(context, request, wanted), query, options, turns));
  };
  const pausing = (verb: 'pause' | 'resume', about: string) =>
    route('POST', `pushes/:vhost/:name/${verb}`, { about, answers: whenDone }, async (request, names) => {
      await bridges.control(request, { ...names, component }, verb);
      return done;
    });
  return [
    route(
      'GET',
      'pushes',
      pushList('Lists all [pushes](../guides/pushes.md) and their status. A push sends messages to an HTTP endpoint.'),
      (request) => listed(request, {}),
    ),
    route('GET', 'pushes/:vhost', pushList('Lists the HTTP pushes in a virtual host.'), (request, { vhost }) =>
      listed(request, { vhost: admin.vhost(vhost) }),
    ),
    route(
      'GET',
      'pushes/:vhost/:name',
      { about: 'Returns a push.', answers: { 200: Push } },
      async (request, names) => {
        const [row] = await pushRows(context, request, names).more!.describe([
          bridges.get(request.principal, { ...names, component }),
        ]);
        return ok(row!);
      },
    ),
    pausing('pause', 'Pauses a push. Requests that are already in flight are allowed to finish.'),
    pausing('resume', 'Resumes a paused push.'),
  ];
}

const definedFields = ['name', 'vhost', 'queue', 'stream', 'url', 'user', 'paused', 'definition'] as const;
const askedFields = new Set(Object.keys(Push.entries).filter((name) => !definedFields.some((one) => one === name)));

/** Create one for each request: it asks the other processes once. */
function pushRows(
  context: Context,
  { principal }: ApiRequest,
  wanted: Partial<BridgeName>,
): Kind<ParameterRecord, Push> {
  const { admin, bridges } = context;
  const { metadata } = admin;
  const standingOf = standings(admin, { ...wanted, component });
  const describe = (parameter: ParameterRecord): Pick<Push, (typeof definedFields)[number]> => {
    const shown = bridges.shown(parameter) as PushDefinition;
    const { queue = '', user = '', paused = false } = shown;
    const url = hasTag(principal, 'policymaker') || !URL.canParse(shown.url) ? shown.url : new URL(shown.url).origin;
    const source = metadata.queue(parameter.vhost!, queue);
    const stream = source !== undefined && isStream(metadata, source.shard);
    return {
      name: parameter.name,
      vhost: parameter.vhost!,
      queue,
      stream,
      url,
      user,
      paused,
      definition: { ...shown, url },
    };
  };
  const describeAll = async (parameters: readonly ParameterRecord[]) => {
    const rows = parameters.map(describe).map(async (push): Promise<Push> => {
      const queue = metadata.queue(push.vhost, push.queue);
      const [run, waiting] = await Promise.all([
        standingOf(push, queue),
        waitingIn(admin, queue, readerOf(push.name), push.definition.offset),
      ]);
      return { ...push, ...(run.state === 'unknown' ? run : { node: run.node, ...describeStatus(run) }), waiting };
    });
    return Promise.all(rows);
  };
  return { nameOf: ({ name }) => name, describe, more: { fields: askedFields, describe: describeAll } };
}

function describeStatus(status: BridgeStatus) {
  const { state, since, reason, hint, delivered, failed, failedInRow, skipped, inFlight, lastAnswer } = status;
  return {
    ...{
      state,
      since: Math.round(since),
      reason,
      hint,
      delivered,
      failed,
      failed_in_row: failedInRow,
      skipped,
      in_flight: inFlight,
    },
    ...(lastAnswer !== null && { last_answer: { ...lastAnswer, at: Math.round(lastAnswer.at) } }),
  };
}
