// RabbitMQ's health checks, which orchestrators and monitoring tools call by name. This node answers for itself at once, and asks no other one.
//
// An answer that says "failed" has the findings of the node, as GET /health and GET /api/findings have them.

import { BrokerError } from '../../../base/errors.ts';
import { HealthCheck, Problem } from '../../../http-answers/index.ts';
import { anyOf } from '../../../http-answers/parts.ts';
import { figuresByNode, statusByNode } from '../../../observe/statistics/nodes.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';
import { checkHealth, inService, queuesWithoutLeader, untilExpiry } from './health.ts';

const leaderless = 'health/checks/quorum-queues-without-elected-leaders';

const checking = (about: string) => ({ about, answers: { 200: HealthCheck, 503: anyOf(HealthCheck, Problem) } });

export function healthRoutes(context: Context): Route[] {
  const { admin, statistics } = context;
  const answer = (reason: string | null, status: 200 | 503 = 503): { status: 200 | 503; body: HealthCheck } =>
    reason === null
      ? ok({ status: 'ok' })
      : { status, body: { status: 'failed', reason, findings: statistics.own.findings() } };
  const withoutLeader = async (vhost: string | null, pattern: string) => {
    const queues = await queuesWithoutLeader(context, vhost, pattern);
    const failed = answer(
      queues.length === 0 ? null : `${queues.length} ${queues.length === 1 ? 'queue has' : 'queues have'} no leader`,
    );
    return queues.length === 0 ? failed : { ...failed, body: { ...failed.body, queues } };
  };
  // The older checks report a failure only in the body, with status 200.
  const older = () => answer(inService(admin) ?? admin.alarm, 200);
  return [
    route(
      'GET',
      'aliveness-test/:vhost',
      checking('Returns 200 if the node is serving clients, and 503 otherwise.'),
      (_, { vhost }) => {
        context.admin.vhost(vhost);
        return answer(inService(admin));
      },
    ),
    route(
      'GET',
      'healthchecks/node',
      checking("Checks this node's health. `status` is `ok`, or `failed` with a reason."),
      older,
    ),
    route(
      'GET',
      'healthchecks/node/:node',
      checking('Checks the health of the given node. `status` is `ok` or `failed`.'),
      async (_, { node }) => {
        const status = admin.status();
        const { nodes, name: self } = statusByNode(status);
        const found = nodes.find(({ name }) => name === node) ?? nodes.find(({ name }) => `rabbit@${name}` === node);
        if (found === undefined) throw new BrokerError('not-found', `no node '${node}'`);
        if (found.name === self) return older();
        const figures = figuresByNode(status, await statistics.figures()).get(found.node);
        if (figures === undefined) return answer(`${found.name} is not responding`, 200);
        const worst = figures.findings.find(({ severity }) => severity === 'critical');
        return worst === undefined
          ? ok({ status: 'ok' })
          : ok({ status: 'failed', reason: worst.text, findings: figures.findings });
      },
    ),
    route(
      'GET',
      'health/checks/:check',
      checking(
        'Runs the RabbitMQ health check with this name. Returns 200, or 503 with the reason and the problems detected on the node.',
      ),
      (_, { check }) => answer(checkHealth(context, [check])),
    ),
    route(
      'GET',
      'health/checks/:check/:about',
      checking(
        'Runs a health check that requires an argument: `port-listener` with a port, or `protocol-listener` with a protocol.',
      ),
      (_, { check, about }) => answer(checkHealth(context, [check, about])),
    ),
    route(
      'GET',
      'health/checks/certificate-expiration/:within/:unit',
      checking(
        "Returns 503 if the node's TLS certificate expires within the given number of `days`, `weeks`, `months` or `years`.",
      ),
      (_, { within, unit }) => answer(untilExpiry(statistics.own.certificateEnds, within, unit)),
    ),
    route(
      'GET',
      `${leaderless}/all-vhosts/pattern/:pattern`,
      checking('Returns 503 and a list of queues if any queue whose name matches the pattern has no leader.'),
      (_, { pattern }) => withoutLeader(null, pattern),
    ),
    route(
      'GET',
      `${leaderless}/vhost/:vhost/pattern/:pattern`,
      checking(
        'Returns 503 and a list of queues if any queue whose name matches the pattern has no leader. Checks only the given virtual host.',
      ),
      (_, names) => withoutLeader(context.admin.vhost(names.vhost), names.pattern),
    ),
  ];
}
