// Routes that exist only because tools for RabbitMQ call them: feature flags, extensions, counts of logins.

import { isInForce, type Novelty, notYetInForce } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import { FeatureFlag, LoginAttempts } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { figuresByNode } from '../../../observe/statistics/nodes.ts';
import * as f from '../../http-kit/fields.ts';
import { done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';

/** Features that become available once every node runs a release that has them, by their names in `since`. */
const features = {
  modulusHash: 'Exchanges of type x-modulus-hash',
  consistentHash: 'Exchanges of type x-consistent-hash',
  longExpirations: 'Expiration times of 50 days or longer',
  tenants: 'Virtual hosts, users, permissions, policies and parameters',
  workFeatures: 'Deduplication, delayed messages and ordered groups in queues',
  exchangeDelays: 'Exchanges of type x-delayed-message store messages until they are due',
  borrowedProducers: 'More than 1,024 idempotent Kafka producers per partition',
} as const satisfies Partial<Record<Novelty, string>>;
type Feature = keyof typeof features;

/** Lists that tools request, and that are always empty in Warren. */
const emptyLists = [
  ['deprecated-features', 'Warren has no deprecated features'],
  ['deprecated-features/used', 'Warren has no deprecated features'],
  ['extensions', 'the web UI has no plugins'],
] as const;

/** Converts a name to RabbitMQ's style: `modulusHash` to `modulus_hash`. */
const flagOf = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

export function toolRoutes({ admin, statistics }: Context): Route[] {
  const isOn = (feature: Feature) => isInForce(feature, admin.metadata.machineVersion);
  const names = Object.keys(features) as Feature[];
  return [
    route(
      'GET',
      'feature-flags',
      {
        about:
          'Lists the feature flags, each `enabled` or `disabled`. A flag is enabled once every node runs a version that supports it.',
        answers: { 200: arrayOf(FeatureFlag) },
      },
      () =>
        ok(
          names.map(
            (name): FeatureFlag => ({
              name: flagOf(name),
              desc: features[name],
              doc_url: '',
              state: isOn(name) ? 'enabled' : 'disabled',
              stability: 'stable',
              provided_by: 'warren',
            }),
          ),
        ),
    ),
    route(
      'PUT',
      'feature-flags/:name/enable',
      { about: 'Has no effect, because feature flags are enabled automatically.', answers: whenDone },
      (_, { name: flag }) => {
        const feature = names.find((name) => flagOf(name) === flag);
        if (feature === undefined) throw new BrokerError('not-found', `no feature flag '${flag}'`);
        if (!isOn(feature)) throw badRequest(notYetInForce(feature, flag, admin.metadata));
        return done;
      },
    ),
    ...emptyLists.map(([path, about]) =>
      route(
        'GET',
        path,
        { about: `Returns an empty list, because ${about}.`, answers: { 200: arrayOf(f.anyObject) } },
        () => ok([]),
      ),
    ),
    route(
      'POST',
      'rebalance/queues',
      { about: 'Has no effect, because leaders are balanced automatically.', answers: whenDone },
      () => done,
    ),
    route(
      'GET',
      'auth/attempts/:node',
      {
        about: 'Returns the number of successful and failed logins for each protocol since the node started.',
        answers: { 200: arrayOf(LoginAttempts) },
      },
      async (_, { node }) => {
        const found = [...figuresByNode(admin.status(), await statistics.figures()).values()].find(
          ({ name }) => name === node || `rabbit@${name}` === node,
        );
        if (found?.logins === undefined)
          throw new BrokerError('not-found', `node '${node}' does not exist or is not responding`);
        return ok(
          Object.entries(found.logins).map(([protocol, { succeeded, failed }]) => ({
            protocol,
            auth_attempts: succeeded + failed,
            auth_attempts_failed: failed,
            auth_attempts_succeeded: succeeded,
          })),
        );
      },
    ),
  ];
}
