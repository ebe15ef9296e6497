// Routes that show what pushes do, and pause and resume them. A push is defined and deleted as a parameter (`policy-routes.ts`).

import {
  type ClusterStatus,
  isStream,
  metadataGroup,
  nodeOfProcess,
  type ParameterRecord,
  type QueueRecord,
} from '../../../../cluster/index.ts';
import { hasTag, visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { type PushDefinition, readerOf } from '../../../bridges/pushes/definition.ts';
import type { BridgeStatus } from '../../../bridges/status.ts';
import { recordsFrom } from '../../../broker/reader-sums.ts';
import { Push } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, list, listing, listQuery } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';
import { askStatuses, keyOfPush, type Statuses } from './push-statuses.ts';
import type { PushName } from './push-store.ts';

const pushQuery = { ...listQuery, queue: f.optional(f.about(f.text, 'only the pushes of this queue or stream')) };
const pushList = (about: string) => ({ ...listing(about, Push), query: pushQuery });

export function pushRoutes(context: Context): Route[] {
  const { admin, pushes, options, turns } = context;
  const listed = async (request: ApiRequest<f.Values<typeof pushQuery>>, wanted: Partial<PushName>) => {
    const { query, principal } = request;
    const isVisible = visibleVhosts(admin.metadata.access, principal);
    const hasQueue = ({ value }: ParameterRecord) =>
      query.queue === undefined || Object(value).fields.queue === query.queue;
    const found = pushes.all(wanted.vhost).filter((one) => isVisible(one.vhost!) && hasQueue(one));
    return ok(await list(found, pushKind(context, request, wanted), query, options, turns));
  };
  const push = ({ vhost, name }: PushName): ParameterRecord => {
    const found = pushes.find({ vhost: admin.vhost(vhost), name });
    if (found === undefined) throw new BrokerError('not-found', `no push '${name}' in vhost '${vhost}'`);
    return found;
  };
  const pausing = (verb: 'pause' | 'resume', about: string) =>
    route('POST', `pushes/:vhost/:name/${verb}`, { about, answers: whenDone }, async (request, names) => {
      push(names);
      await pushes.setPaused(request, names, verb === 'pause');
      return done;
    });
  return [
    route('GET', 'pushes', pushList('[pushes](pushes.md), and what they do'), (request) => listed(request, {})),
    route('GET', 'pushes/:vhost', pushList('pushes of a virtual host'), (request, { vhost }) =>
      listed(request, { vhost: admin.vhost(vhost) }),
    ),
    route('GET', 'pushes/:vhost/:name', { about: 'one push', answers: { 200: Push } }, async (request, names) => {
      const [row] = await pushKind(context, request, names).more!.describe([push(names)]);
      return ok(row!);
    }),
    pausing('pause', 'pauses a push; requests in flight are finished'),
    pausing('resume', 'resumes a paused push'),
  ];
}

const definedFields = ['name', 'vhost', 'queue', 'stream', 'url', 'user', 'paused', 'definition'] as const;
const askedFields = new Set(Object.keys(Push.entries).filter((name) => !definedFields.some((one) => one === name)));

/** Create one for each request: it asks the other processes once. */
function pushKind(context: Context, { principal }: ApiRequest, wanted: Partial<PushName>): Kind<ParameterRecord, Push> {
  const { admin, pushes } = context;
  const { metadata } = admin;
  let asked: Promise<Statuses> | null = null;
  const describe = (parameter: ParameterRecord): Pick<Push, (typeof definedFields)[number]> => {
    const shown = pushes.shown(parameter) as PushDefinition;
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
    const cluster = admin.status();
    asked ??= askStatuses(
      admin,
      cluster.nodes.map(({ node }) => node),
      wanted,
    );
    const rows = parameters.map(describe).map(async (push): Promise<Push> => {
      const queue = metadata.queue(push.vhost, push.queue);
      const [statuses, waiting] = await Promise.all([
        asked!,
        queue === undefined ? null : waitingIn(context, queue, push),
      ]);
      return { ...push, ...describeRun(cluster, statuses, push, queue), waiting };
    });
    return Promise.all(rows);
  };
  return { nameOf: ({ name }) => name, describe, more: { fields: askedFields, describe: describeAll } };
}

async function waitingIn(
  { admin }: Context,
  queue: QueueRecord,
  { name, stream, definition }: Pick<Push, 'name' | 'stream' | 'definition'>,
): Promise<number | null> {
  if (!stream) {
    const status = await admin.queueStatus(queue);
    return status === undefined ? null : status.ready + status.unsettled + (status.delayed ?? 0);
  }
  const status = await admin.streamStatus(queue);
  if (status === undefined) return null;
  const { offset } = definition;
  const start = offset === 'next' ? status.next : typeof offset === 'number' ? offset : 0;
  return recordsFrom(status.places[readerOf(name)] ?? start, status);
}

function describeRun(
  { nodes, placements, groups }: ClusterStatus,
  { found, missing }: Statuses,
  push: PushName,
  queue: QueueRecord | undefined,
) {
  const isItsGroup = ({ group }: { readonly group: number }) => group === (queue?.shard ?? metadataGroup);
  const leader = queue?.home?.node ?? (placements.find(isItsGroup) ?? groups.find(isItsGroup))?.leader ?? 0;
  const nameOf = (number: number) => nodeOfProcess(nodes.find(({ node }) => node === number)?.name ?? `${number}`);
  // After an election two processes may run the push for a moment.
  for (const node of [leader, ...found.keys()]) {
    const status = found.get(node)?.get(keyOfPush(push));
    if (status !== undefined) return { node: nameOf(node), ...describeStatus(status) };
  }
  const silence = missing.find(({ node }) => node === leader)?.reason;
  const fault = silence === undefined ? 'has not started it yet' : `does not answer (${silence})`;
  const reason =
    leader === 0 ? 'its queue has no leader, which would run it' : `node ${nameOf(leader)} should run it, and ${fault}`;
  return { state: 'unknown', reason, hint: 'if this lasts, look at the findings about the nodes' } as const;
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
