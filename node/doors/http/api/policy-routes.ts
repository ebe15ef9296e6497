// Routes for policies, operator policies and parameters.

import {
  type JsonObject,
  type JsonValue,
  type ParameterRecord,
  type PolicyRecord,
  type PolicyTarget,
  settingsComponent,
} from '../../../../cluster/index.ts';
import { visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { fieldOf, notesComponent, redriveRefusal } from '../../../broker/topology/redrive-policy.ts';
import { clusterNameParameter, shownClusterName } from '../../../observe/cluster-name.ts';
import { list } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route } from '../../http-kit/routes.ts';
import {
  badRequest,
  type Description,
  isObject,
  type PatternLimits,
  patternText,
  shortText,
  wholeNumber,
} from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { definitionProblem } from './policy-definitions.ts';
import { readChanges } from './topic-definitions.ts';
import { changeTopic, settingsAsParameter, settingsAsParameters } from './topic-routes.ts';

const targets: readonly PolicyTarget[] = ['all', 'queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges'];

/** Parameters of RabbitMQ that have routes of their own here. */
const ownRoutes: ReadonlyMap<string, string> = new Map([
  ['vhost-limits', 'vhost-limits/VHOST/LIMIT'],
  ['operator_policy', 'operator-policies/VHOST/NAME'],
  ['policy', 'policies/VHOST/NAME'],
]);

/** Returns why a parameter must be refused, or null. Without this check it would be stored, and silently have no effect. */
export function parameterProblem(component: string): string | null {
  if (/^(shovel|federation)/.test(component)) return `Warren has no ${component}: its messages would not be moved`;
  const path = ownRoutes.get(component);
  return path === undefined ? null : `${component} is no parameter here: use /api/${path}`;
}

export const describePolicy = ({ vhost, name, pattern, applyTo, definition, priority }: PolicyRecord): Description => ({
  vhost,
  name,
  pattern,
  'apply-to': applyTo,
  definition,
  priority,
});

export const describeParameter = ({ vhost, component, name, value }: ParameterRecord): Description =>
  vhost === null ? { name, value } : { vhost, component, name, value };

/** Reads a policy from a request's body, or from definitions. */
export function readPolicy(
  given: { readonly [name: string]: unknown },
  isOperator: boolean,
  what: string,
  limits: PatternLimits,
) {
  const { pattern, definition, priority = 0, 'apply-to': applyTo = 'all' } = given;
  if (!isObject(definition)) throw badRequest(`${what}.definition must be an object`);
  const problem = definitionProblem(definition, isOperator);
  if (problem !== null) throw badRequest(`${what}.definition: ${problem}`);
  const target = targets.find((candidate) => candidate === applyTo);
  if (target === undefined) throw badRequest(`${what}.apply-to must be one of ${targets.join(', ')}`);
  return {
    pattern: patternText(pattern, `${what}.pattern`, limits),
    definition: definition as JsonObject,
    priority: wholeNumber(priority, `${what}.priority`),
    applyTo: target,
    isOperator,
  };
}

export function policyRoutes(context: Context): Route[] {
  return [
    ...routesOf(context, 'policies', false, 'policies'),
    ...routesOf(context, 'operator-policies', true, 'operator policies'),
    ...parameterRoutes(context),
  ];
}

function routesOf(
  context: Context,
  path: 'policies' | 'operator-policies',
  isOperator: boolean,
  what: string,
): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  const kind = { nameOf: ({ name }: PolicyRecord) => name, describe: describePolicy };
  const policy = (vhost: string, name: string): PolicyRecord => {
    const found = metadata.policies.policy(context.admin.vhost(vhost), name, isOperator);
    if (found === undefined) throw new BrokerError('not-found', `no policy '${name}' in vhost '${vhost}'`);
    return found;
  };
  return [
    route('GET', path, `all ${what}`, async ({ query, principal }) => {
      const isVisible = visibleVhosts(metadata.access, principal);
      const visible = [...metadata.policies.policies(isOperator)].filter(({ vhost }) => isVisible(vhost));
      return ok(await list(visible, kind, query, options, turns));
    }),
    route('GET', `${path}/:vhost`, `${what} of a virtual host`, async ({ query }, { vhost }) =>
      ok(await list(metadata.policies.policies(isOperator, context.admin.vhost(vhost)), kind, query, options, turns)),
    ),
    route('GET', `${path}/:vhost/:policy`, `one of the ${what}`, (_, names) =>
      ok(describePolicy(policy(names.vhost, names.policy))),
    ),
    route(
      'PUT',
      `${path}/:vhost/:policy`,
      `sets one of the ${what}: \`pattern\`, \`definition\`, \`priority\`, \`apply-to\``,
      async (request, names) => {
        const vhost = context.admin.vhost(names.vhost);
        const name = shortText(names.policy, 'policy');
        const isNew = metadata.policies.policy(vhost, name, isOperator) === undefined;
        const wanted = readPolicy(await request.body(), isOperator, 'policy', options);
        await context.admin.change(request, { kind: 'setPolicy', vhost, name, ...wanted });
        return isNew ? created : done;
      },
    ),
    route('DELETE', `${path}/:vhost/:policy`, `deletes one of the ${what}`, async (request, names) => {
      const { vhost, name } = policy(names.vhost, names.policy);
      await context.admin.change(request, { kind: 'clearPolicy', vhost, name, isOperator });
      return done;
    }),
  ];
}

function parameterRoutes(context: Context): Route[] {
  const { metadata } = context.admin;
  const find = (vhost: string | null, component: string, name: string): ParameterRecord | undefined => {
    const isOfTopic = vhost !== null && component === settingsComponent && metadata.topics.hasRecords;
    return isOfTopic
      ? settingsAsParameter(metadata.topics.find(vhost, name))
      : metadata.parameters.parameter(vhost, component, name);
  };
  const parameter = (vhost: string | null, component: string, name: string): ParameterRecord => {
    const found = find(vhost, component, name);
    if (found === undefined) throw new BrokerError('not-found', `no parameter '${name}'`);
    return found;
  };
  const readValue = async (request: { body(): Promise<{ readonly [name: string]: unknown }> }): Promise<JsonValue> => {
    const { value } = await request.body();
    if (value === undefined) throw badRequest('value is missing');
    return value as JsonValue;
  };
  /** Global parameters that each cluster has, as in RabbitMQ. */
  const ownParameters = (): Description[] => {
    const status = context.admin.status();
    return [
      { name: clusterNameParameter, value: shownClusterName(metadata, status) },
      { name: 'internal_cluster_id', value: status.clusterId },
    ];
  };
  const shown = (records: Iterable<ParameterRecord>) => [...records].map(describeParameter);
  const visible = ({ principal }: ApiRequest) => {
    const isVisible = visibleVhosts(metadata.access, principal);
    return [...metadata.vhosts()].filter(isVisible).flatMap(ofVhost);
  };
  const ofVhost = (vhost: string) =>
    shown([...metadata.parameters.parameters(vhost), ...settingsAsParameters(metadata, [vhost])]);
  /** Replaces the settings of a topic. */
  const configure = (request: ApiRequest, vhost: string, name: string, value: unknown) =>
    changeTopic(context, request, vhost, {
      kind: 'configure',
      name,
      changes: readChanges(value, 'value'),
      replacesAll: true,
    });
  return [
    route('GET', 'parameters', 'parameters of all virtual hosts', (request) => ok(visible(request))),
    route('GET', 'parameters/:component', 'parameters of a component', (request, { component }) =>
      ok(visible(request).filter((one) => one.component === component)),
    ),
    route(
      'GET',
      'parameters/:component/:vhost',
      'parameters of a component in a virtual host',
      (_, { component, vhost }) => ok(ofVhost(context.admin.vhost(vhost)).filter((one) => one.component === component)),
    ),
    route('GET', 'parameters/:component/:vhost/:name', 'one parameter', (_, { component, vhost, name }) =>
      ok(describeParameter(parameter(context.admin.vhost(vhost), component, name))),
    ),
    route(
      'PUT',
      'parameters/:component/:vhost/:name',
      'sets a parameter: `value`',
      async (request, { component, vhost: of, name }) => {
        const vhost = context.admin.vhost(of);
        const problem = parameterProblem(component);
        if (problem !== null) throw badRequest(problem);
        const isNew = find(vhost, component, name) === undefined;
        const value = await readValue(request);
        const notes = component === notesComponent ? fieldOf(value, 'notes') : null;
        const refused = redriveRefusal(metadata, request.principal, { vhost, name }, notes);
        if (refused !== null) throw refused;
        if (component === settingsComponent) await configure(request, vhost, name, value);
        else await context.admin.change(request, { kind: 'setParameter', vhost, component, name, value });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'parameters/:component/:vhost/:name',
      'deletes a parameter',
      async (request, { component, vhost, name }) => {
        const { vhost: of } = parameter(context.admin.vhost(vhost), component, name);
        const isOfTopic = component === settingsComponent && metadata.topics.find(vhost, name) !== undefined;
        if (isOfTopic) await configure(request, vhost, name, {});
        else await context.admin.change(request, { kind: 'clearParameter', vhost: of, component, name });
        return done;
      },
    ),
    route('GET', 'global-parameters', 'global parameters', () => {
      const given = shown(metadata.parameters.parameters(null));
      return ok([...ownParameters().filter(({ name }) => !given.some((one) => one.name === name)), ...given]);
    }),
    route('GET', 'global-parameters/:name', 'one global parameter', (_, { name }) => {
      const own = ownParameters().find((one) => one.name === name);
      return ok(own ?? describeParameter(parameter(null, '', name)));
    }),
    route('PUT', 'global-parameters/:name', 'sets a global parameter: `value`', async (request, { name }) => {
      const isNew = metadata.parameters.parameter(null, '', name) === undefined;
      const value = await readValue(request);
      await context.admin.change(request, { kind: 'setParameter', vhost: null, component: '', name, value });
      return isNew ? created : done;
    }),
    route('DELETE', 'global-parameters/:name', 'deletes a global parameter', async (request, { name }) => {
      parameter(null, '', name);
      await context.admin.change(request, { kind: 'clearParameter', vhost: null, component: '', name });
      return done;
    }),
  ];
}
