// The routes of the HTTP port outside of the management API: health, metrics, the nodes, and two changes of nodes. All answer in JSON except the metrics.
//
// Stateless: reads the status for each request. Requests have no bodies. `access/operations.ts` says who may use a route.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { unknownFate } from '../../../cluster/index.ts';
import type { Author, NodeEvent } from '../../access/changes.ts';
import { type Access, accessOf } from '../../access/operations.ts';
import { checkTag, mayDo, tagRefusal } from '../../access/roles.ts';
import { BrokerError } from '../../base/errors.ts';
import { ClusterView, Health, Leaving, Rebuilding } from '../../http-answers/index.ts';
import { arrayOf } from '../../http-answers/parts.ts';
import { healthOf, readinessOf, rebuildCommand, type StatusView } from '../../observe/health.ts';
import { healthOfNode } from '../../observe/node-health.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { answerOf } from '../http-kit/error-answers.ts';
import * as f from '../http-kit/fields.ts';
import { queryReader } from '../http-kit/query.ts';
import type { DescribedRoute, Method, RouteDescription } from '../http-kit/routes.ts';
import type { PatternLimits } from '../http-kit/values.ts';
import { answerMetrics, metricsProblem } from './metrics-answers.ts';
import type { HttpSources } from './sources.ts';

interface Asked {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly path: string;
  readonly query: string;
  readonly sources: HttpSources;
  readonly limits: PatternLimits;
  readonly access: Access;
  /** True on the ports that serve only metrics. Operators protect these ports by their network, so they need no login. */
  readonly isMetricsPort: boolean;
  /** The method, and the path as the table of routes has it. */
  readonly route: string;
}

interface PlainRoute extends DescribedRoute {
  /** Matches the path. A part such as `:node` matches any number. */
  readonly pattern: RegExp;
  readonly handle: (asked: Asked, number: number) => void | Promise<void>;
}

const plain = (
  method: Method,
  path: string,
  description: RouteDescription,
  handle: PlainRoute['handle'],
): PlainRoute => ({
  method,
  path,
  pattern: new RegExp(`^${path.replace(/:[a-z]+/, '([0-9]{1,10})')}$`),
  description,
  access: accessOf(`${method} ${path}`, 'http'),
  handle,
});

const probing = (about: string) => ({ about, answers: { 200: Health, 503: Health } });
const measuring = (about: string) => ({ about, answers: { 200: null, 400: null }, otherType: 'text/plain' });
const changeQuery = {
  cluster: f.optional(
    f.about(f.text, 'The expected cluster ID. The request is rejected if the node belongs to a different cluster.'),
  ),
};
const leaveQuery = {
  ...changeQuery,
  force: f.about(f.queryFlag, 'If true, removes the node even if that leaves only one copy of each message.'),
};
const readQuery = queryReader(leaveQuery);

export const plainRoutes: readonly PlainRoute[] = [
  plain(
    'GET',
    '/health',
    probing(
      'Returns 200 if the node and its shards (Raft groups) are serving clients, and 503 otherwise. The response lists the reasons and the detected problems (`findings`), each with its start time, cause and suggested action.',
    ),
    ({ request, response, sources }) => {
      const own = healthOf(sources.phase(), sources.status(), sources.formingWith(), addressOf(request));
      const health = healthOfNode(own, sources.others());
      const findings = sources.findings();
      replyHealth(response, findings.length === 0 ? health : { ...health, findings });
    },
  ),
  plain(
    'GET',
    '/health/live',
    probing('Returns 200 as long as the process is running, even without a quorum. Use it for liveness probes.'),
    ({ response }) => replyHealth(response, { status: 'ok', reasons: [] }),
  ),
  plain(
    'GET',
    '/health/ready',
    probing(
      'Returns 200 if this node is ready to accept clients, and 503 otherwise. Use it for readiness probes and load balancers.',
    ),
    ({ response, sources }) =>
      replyHealth(
        response,
        healthOfNode(
          readinessOf(sources.phase(), sources.status(), sources.formingWith()),
          sources.others(),
          'readiness',
        ),
      ),
  ),
  plain(
    'GET',
    '/cluster',
    {
      about: "Returns the cluster's nodes, Raft groups, leaders and disk space, and the replicas that are being moved.",
      answers: { 200: ClusterView, 503: Health },
    },
    async (asked) => {
      const { request, response, sources } = asked;
      const status = await sources.view();
      if (status === null) reply(response, 503, healthOf(sources.phase(), null, sources.formingWith()));
      else reply(response, 200, withCommands(status, addressOf(request)));
    },
  ),
  plain(
    'GET',
    '/metrics',
    measuring(
      'Returns metrics in the Prometheus text format, including RabbitMQ-compatible series. Series that identify a virtual host require the tag `monitoring`.',
    ),
    measure,
  ),
  plain(
    'GET',
    '/metrics/per-object',
    measuring('Returns the metrics with separate series for each queue and exchange.'),
    measure,
  ),
  plain(
    'GET',
    '/metrics/detailed',
    {
      ...measuring('Returns selected queue and exchange metrics. Each parameter can be given more than once.'),
      query: {
        family: f.optional(arrayOf(f.text)),
        vhost: f.optional(arrayOf(f.text)),
        queue: f.optional(f.about(arrayOf(f.text), 'A queue name or a regular expression.')),
      },
    },
    measure,
  ),
  plain(
    'POST',
    '/groups/:group/rebuild',
    {
      about: "Rebuilds this node's replica of a Raft group from the other nodes.",
      names: { group: 'The number of the Raft group.' },
      query: changeQuery,
      answers: { 202: Rebuilding },
    },
    (asked, group) => change(asked, () => asked.sources.rebuild(group), 'rebuildReplica', { group }, 'rebuilding'),
  ),
  plain(
    'POST',
    '/cluster/nodes/:node/leave',
    {
      about: 'Moves all replicas off a node, and then removes the node from the cluster.',
      names: { node: 'The node number.' },
      query: leaveQuery,
      answers: { 202: Leaving },
    },
    (asked, node) => {
      const isForced = readQuery(new URLSearchParams(asked.query)).force;
      return change(asked, () => asked.sources.leave(node, isForced), 'removeNode', { node }, 'leaving');
    },
  ),
];
const readPaths = plainRoutes.filter(({ method }) => method === 'GET').map(({ path }) => path);

/** Rejects only with errors of Warren itself. `path`: without its query. */
export async function answerPlain(
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  query: string,
  sources: HttpSources,
  limits: PatternLimits,
  isMetricsPort: boolean,
): Promise<void> {
  const route = plainRoutes.find(({ pattern }) => pattern.test(path));
  if (route === undefined) return reply(response, 404, { error: 'not-found', paths: readPaths });
  const method = request.method === 'HEAD' ? 'GET' : request.method;
  if (method !== route.method) {
    response.setHeader('allow', route.method === 'GET' ? 'GET, HEAD' : route.method);
    return reply(response, 405, { error: 'method-not-allowed' });
  }
  const asked = {
    request,
    response,
    path,
    query,
    sources,
    limits,
    access: route.access,
    isMetricsPort,
    route: `${route.method} ${route.path}`,
  };
  await route.handle(asked, Number(route.pattern.exec(path)![1]));
}

/** Runs a change for a user who may ask for it, and records who did. `run`: returns the reason of a refusal, or null. */
async function change(
  asked: Asked,
  run: () => Promise<string | null>,
  event: NodeEvent,
  details: { readonly [name: string]: number },
  status: string,
): Promise<void> {
  const { request, response, sources, access } = asked;
  const known = sources.access();
  if (known === null) return replyStarting(response);
  let by: Author | null = null;
  try {
    // The replica to rebuild may be the one with the users. So the users that this node knew last are good enough here.
    const isStaleEnough = event === 'rebuildReplica';
    const { principal } = await known.authentication.identify(request, access, isStaleEnough);
    by = { principal, remoteAddress: clientAddress(request) };
    checkTag(principal, access);
    const problem = otherCluster(asked) ?? (await run());
    if (problem === unknownFate) known.changes.recordUnknown(by, event, details);
    if (problem !== null) return reply(response, 409, { error: 'refused', reason: problem });
    known.changes.record(by, event, details);
    reply(response, 202, { ...details, status });
  } catch (error) {
    if (by !== null) known.changes.refused(by, asked.route, error);
    replyError(response, error);
  }
}

function replyError(response: ServerResponse, error: unknown): void {
  const answer = answerOf(error);
  for (const [name, value] of Object.entries(answer.headers ?? {})) response.setHeader(name, value);
  if (answer.status === 401) response.setHeader('www-authenticate', 'Basic realm="RabbitMQ Management"');
  reply(response, answer.status, answer.body);
}

/** Refuses a request that names another cluster: the address may belong to a different cluster than the client expects. */
function otherCluster({ query, sources }: Asked): string | null {
  const wanted = readQuery(new URLSearchParams(query)).cluster;
  const known = sources.status()?.clusterId;
  return wanted === undefined || wanted === known
    ? null
    : `this node belongs to cluster '${known}', not to '${wanted}'`;
}

const tenantMetrics = accessOf('GET /metrics/per-object', 'http');

/** Returns whether the response may name objects in virtual hosts. Throws if the login fails, or if the user lacks the tag that the route requires. */
async function mayReadTenantMetrics({ request, sources, access, route, isMetricsPort }: Asked): Promise<boolean> {
  if (isMetricsPort) return true;
  const known = sources.access();
  if (access.who === 'anybody' && (known === null || request.headers.authorization === undefined)) return false;
  if (known === null) throw new BrokerError('unavailable', 'this node is starting and cannot check logins yet');
  // Metrics matter most during an outage, so the login uses the users that this node knew last.
  const { principal } = await known.authentication.identify(request, access, true);
  const error = tagRefusal(principal, access);
  if (error === null) return mayDo(principal, tenantMetrics);
  known.changes.refused({ principal, remoteAddress: clientAddress(request) }, route, error);
  throw error;
}

async function measure(asked: Asked): Promise<void> {
  const { request, response, path, query, sources, limits } = asked;
  let showsTenants: boolean;
  try {
    showsTenants = await mayReadTenantMetrics(asked);
  } catch (error) {
    if (asked.access.who !== 'anybody' || !(error instanceof BrokerError)) return replyError(response, error);
    showsTenants = false;
  }
  const measures = sources.measures();
  if (measures === null) return reply(response, 503, { error: 'starting' });
  const own = healthOf(sources.phase(), sources.status(), sources.formingWith());
  const { status } = healthOfNode(own, sources.others());
  const metrics = { path, query: new URLSearchParams(query), showsTenants };
  const problem = metricsProblem(metrics, limits.patternSizeMax);
  if (problem !== null) return void response.writeHead(400, { 'content-type': 'text/plain' }).end(`${problem}\n`);
  const others = () => sources.metricsOfOthers(path, query);
  await answerMetrics(request, response, metrics, measures, status === 'ok', others, sources.process());
}

/** The address at which this request arrived, for people to copy. */
function addressOf({ socket: { localAddress = '', localPort } }: IncomingMessage): string {
  return `${localAddress.includes(':') ? `[${localAddress}]` : localAddress}:${localPort}`;
}

/** Adds the command that rebuilds each halted replica. */
function withCommands(status: StatusView, http: string): StatusView {
  const groups = status.groups.map((group) =>
    typeof group.halted === 'string' ? { ...group, command: rebuildCommand(group.name, http) } : group,
  );
  return { ...status, groups };
}

const replyHealth = (response: ServerResponse, health: Health): void =>
  reply(response, health.status === 'ok' ? 200 : 503, health);

/** Answers while the node starts. The request had no effect, so clients may repeat it. */
export function replyStarting(response: ServerResponse): void {
  response.setHeader('retry-after', '1');
  reply(response, 503, { error: 'starting', reason: 'this node is starting and is not serving clients yet' });
}

export function reply(response: ServerResponse, code: number, value: unknown): void {
  const bytes = Buffer.from(`${JSON.stringify(value)}\n`);
  response.writeHead(code, {
    'content-type': 'application/json',
    'content-length': bytes.length,
    'cache-control': 'no-store',
  });
  // Node.js omits the body of an answer to HEAD.
  response.end(bytes);
}
