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
  modulusHash: 'exchanges of the type x-modulus-hash',
  consistentHash: 'exchanges of the type x-consistent-hash',
  longExpirations: 'expirations of 50 days and longer',
  tenants: 'virtual hosts, users, permissions, policies and parameters',
  workFeatures: 'deduplication, delayed messages and groups in queues',
  exchangeDelays: 'exchanges of the type x-delayed-message keep their messages until these are due',
  borrowedProducers: 'more than 1,024 idempotent producers of Kafka on a partition',
} as const satisfies Partial<Record<Novelty, string>>;
type Feature = keyof typeof features;

/** Lists that tools request, and that are always empty in Warren. */
const emptyLists = [
  ['deprecated-features', 'Warren deprecates nothing'],
  ['deprecated-features/used', 'Warren deprecates nothing'],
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
        about: 'what a new version brings once every node runs it: `enabled` or `disabled`',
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
      { about: 'nothing to do: flags are enabled by themselves', answers: whenDone },
      (_, { name: flag }) => {
        const feature = names.find((name) => flagOf(name) === flag);
        if (feature === undefined) throw new BrokerError('not-found', `no feature flag '${flag}'`);
        if (!isOn(feature)) throw badRequest(notYetInForce(feature, flag, admin.metadata));
        return done;
      },
    ),
    ...emptyLists.map(([path, about]) =>
      route('GET', path, { about: `an empty list: ${about}`, answers: { 200: arrayOf(f.anyObject) } }, () => ok([])),
    ),
    route(
      'POST',
      'rebalance/queues',
      { about: 'nothing to do: leaders are spread by themselves', answers: whenDone },
      () => done,
    ),
    route(
      'GET',
      'auth/attempts/:node',
      {
        about: 'logins by protocol since the start of a node, and how many failed',
        answers: { 200: arrayOf(LoginAttempts) },
      },
      async (_, { node }) => {
        const found = [...figuresByNode(admin.status(), await statistics.figures()).values()].find(
          ({ name }) => name === node || `rabbit@${name}` === node,
        );
        if (found?.logins === undefined) throw new BrokerError('not-found', `no node '${node}' answers`);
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
