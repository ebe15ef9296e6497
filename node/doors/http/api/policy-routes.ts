// Routes for policies, operator policies and parameters.

import {
  type JsonObject,
  type JsonValue,
  type ParameterRecord,
  type PolicyRecord,
  settingsComponent,
} from '../../../../cluster/index.ts';
import { hasTag, visibleVhosts } from '../../../access/roles.ts';
import { signOutsParameter } from '../../../access/sign-outs.ts';
import { isBridgeComponent, shovelComponent, upstreamComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { upstreamSetComponent } from '../../../bridges/federation/definition.ts';
import { vhostMappingProblem } from '../../../broker/mqtt-imports.ts';
import { fieldOf, notesComponent, redriveRefusal } from '../../../broker/topology/redrive-policy.ts';
import { snsKeyPrefix, subscriptionComponent } from '../../../broker/topology/sns-topics.ts';
import { GlobalParameter, Parameter, Policy } from '../../../http-answers/index.ts';
import { arrayOf } from '../../../http-answers/parts.ts';
import { clusterNameParameter, shownClusterName } from '../../../observe/cluster-name.ts';
import * as f from '../../http-kit/fields.ts';
import { type Kind, list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone, whenSet } from '../../http-kit/routes.ts';
import { badRequest, type PatternLimits, patternText, shortText } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { checkFederation, definitionProblem, queueKindProblem } from './policy-definitions.ts';
import { checkRetention } from './policy-retention.ts';
import { ambiguityProblem } from './policy-scope.ts';
import { awaitStart } from './shovel-routes.ts';
import { readChanges } from './topic-definitions.ts';
import { changeTopic, settingsAsParameter, settingsAsParameters } from './topic-routes.ts';
import { readUpstreamSet } from './upstream-kind.ts';

export const policyBody = f.object({
  pattern: f.pattern,
  definition: f.anyObject,
  priority: f.optional(f.wholeNumber(), 0),
  'apply-to': f.optional(f.oneOf('all', 'queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges'), 'all'),
});
const parameterBody = f.object({ value: f.anything });
export const secretsQuery = {
  secrets: f.about(
    f.queryFlag,
    'If true, includes the secrets of HTTP pushes, shovels and federation upstreams. Only administrators can use this option.',
  ),
};

/** Parameters of RabbitMQ that have routes of their own here. */
const ownRoutes: ReadonlyMap<string, string> = new Map([
  ['vhost-limits', 'vhost-limits/VHOST/LIMIT'],
  ['operator_policy', 'operator-policies/VHOST/NAME'],
  ['policy', 'policies/VHOST/NAME'],
]);

/** Returns why a parameter must be refused, or null. Without this check it would be stored, and silently have no effect. */
export function parameterProblem(component: string): string | null {
  if (component === upstreamComponent || component === upstreamSetComponent) return null;
  if (/^(shovel.|federation)/.test(component))
    return `Warren has no component ${component}: use shovel, ${upstreamComponent} or ${upstreamSetComponent}`;
  const path = ownRoutes.get(component);
  return path === undefined ? null : `${component} cannot be set as a parameter in Warren: use /api/${path}`;
}

export const describePolicy = ({ vhost, name, pattern, applyTo, definition, priority }: PolicyRecord): Policy => ({
  vhost,
  name,
  pattern,
  'apply-to': applyTo,
  definition,
  priority,
});

export const describeGlobal = ({ name, value }: ParameterRecord): GlobalParameter => ({ name, value });

/** Reads a policy from a request's body, or from definitions. `within`: put before names in errors. */
export function readPolicy(
  given: f.Output<typeof policyBody>,
  isOperator: boolean,
  within: string,
  limits: PatternLimits,
) {
  const { pattern, definition, priority, 'apply-to': applyTo } = given;
  const problem = definitionProblem(definition, isOperator);
  if (problem !== null) throw badRequest(`${within}definition: ${problem}`);
  return {
    pattern: patternText(pattern, `${within}pattern`, limits),
    definition: definition as JsonObject,
    ...{ priority, applyTo, isOperator },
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
  const kind: Kind<PolicyRecord, Policy> = { nameOf: ({ name }) => name, describe: describePolicy };
  const policy = (vhost: string, name: string): PolicyRecord => {
    const found = metadata.policies.policy(context.admin.vhost(vhost), name, isOperator);
    if (found === undefined) throw new BrokerError('not-found', `no policy '${name}' in vhost '${vhost}'`);
    return found;
  };
  return [
    route('GET', path, listing(`Lists all ${what}.`, Policy), async ({ query, principal }) => {
      const isVisible = visibleVhosts(metadata.access, principal);
      const visible = [...metadata.policies.policies(isOperator)].filter(({ vhost }) => isVisible(vhost));
      return ok(await list(visible, kind, query, options, turns));
    }),
    route(
      'GET',
      `${path}/:vhost`,
      listing(`Lists the ${what} in a virtual host.`, Policy),
      async ({ query }, { vhost }) =>
        ok(await list(metadata.policies.policies(isOperator, context.admin.vhost(vhost)), kind, query, options, turns)),
    ),
    route(
      'GET',
      `${path}/:vhost/:policy`,
      { about: `Returns ${isOperator ? 'an operator' : 'a'} policy.`, answers: { 200: Policy } },
      (_, names) => ok(describePolicy(policy(names.vhost, names.policy))),
    ),
    route(
      'PUT',
      `${path}/:vhost/:policy`,
      {
        about: `Creates or replaces ${isOperator ? 'an operator' : 'a'} policy.`,
        body: policyBody,
        bodyName: 'policy',
        answers: whenSet,
      },
      async (request, names) => {
        const vhost = context.admin.vhost(names.vhost);
        const name = shortText(names.policy, 'policy');
        const isNew = metadata.policies.policy(vhost, name, isOperator) === undefined;
        const wanted = readPolicy(await request.body(), isOperator, 'policy.', options);
        checkFederation(metadata, wanted.definition, 'policy.definition', options);
        const command = { kind: 'setPolicy', vhost, name, ...wanted } as const;
        const problem = queueKindProblem(command) ?? ambiguityProblem(command);
        if (problem !== null) throw badRequest(problem);
        await checkRetention(metadata, command, turns);
        await context.admin.change(request, command);
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      `${path}/:vhost/:policy`,
      { about: `Deletes ${isOperator ? 'an operator' : 'a'} policy.`, answers: whenDone },
      async (request, names) => {
        const { vhost, name } = policy(names.vhost, names.policy);
        const command = { kind: 'clearPolicy', vhost, name, isOperator } as const;
        await checkRetention(metadata, command, turns);
        await context.admin.change(request, command);
        return done;
      },
    ),
  ];
}

function parameterRoutes(context: Context): Route[] {
  const { metadata } = context.admin;
  const describeParameter = (record: ParameterRecord, hasSecrets = false): Parameter => {
    const { vhost, component, name } = record;
    return { vhost: vhost!, component, name, value: context.bridges.shown(record, hasSecrets) };
  };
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
  const readValue = async (request: ApiRequest<unknown, f.Output<typeof parameterBody>>) =>
    (await request.body()).value as JsonValue;
  /** Global parameters that each cluster has, as in RabbitMQ. */
  const ownParameters = (): GlobalParameter[] => {
    const status = context.admin.status();
    return [
      { name: clusterNameParameter, value: shownClusterName(metadata, status) },
      { name: 'internal_cluster_id', value: status.clusterId },
    ];
  };
  const visible = ({ principal }: ApiRequest) => {
    const isVisible = visibleVhosts(metadata.access, principal);
    return [...metadata.vhosts()].filter(isVisible).flatMap((vhost) => ofVhost(principal, vhost));
  };
  const ofVhost = (principal: ApiRequest['principal'], vhost: string) =>
    [...metadata.parameters.parameters(vhost), ...settingsAsParameters(metadata, [vhost])]
      .filter((one) => context.bridges.isVisible(principal, one))
      .map((one) => describeParameter(one));
  /** Replaces the settings of a topic. */
  const configure = (request: ApiRequest, vhost: string, name: string, value: unknown) =>
    changeTopic(context, request, vhost, {
      kind: 'configure',
      name,
      changes: readChanges(value, 'value'),
      replacesAll: true,
    });
  return [
    route(
      'GET',
      'parameters',
      { about: 'Lists the parameters in all virtual hosts.', answers: { 200: arrayOf(Parameter) } },
      (request) => ok(visible(request)),
    ),
    route(
      'GET',
      'parameters/:component',
      { about: "Lists a component's parameters.", answers: { 200: arrayOf(Parameter) } },
      (request, { component }) => ok(visible(request).filter((one) => one.component === component)),
    ),
    route(
      'GET',
      'parameters/:component/:vhost',
      { about: "Lists a component's parameters in a virtual host.", answers: { 200: arrayOf(Parameter) } },
      ({ principal }, { component, vhost }) =>
        ok(ofVhost(principal, context.admin.vhost(vhost)).filter((one) => one.component === component)),
    ),
    route(
      'GET',
      'parameters/:component/:vhost/:name',
      { about: 'Returns a parameter.', query: secretsQuery, answers: { 200: Parameter } },
      (request, { component, vhost, name }) => {
        const found = parameter(context.admin.vhost(vhost), component, name);
        if (!context.bridges.isVisible(request.principal, found))
          throw new BrokerError('not-found', `no parameter '${name}'`);
        const hasSecrets = request.query.secrets && isBridgeComponent(component);
        if (hasSecrets && !hasTag(request.principal, 'administrator'))
          throw new BrokerError('not-authorised', `only an administrator can view the secrets of a ${component}`);
        if (hasSecrets)
          context.admin.changes.note(request, { event: 'showSecrets', vhost, object: name, result: 'ok' });
        return ok(describeParameter(found, hasSecrets));
      },
    ),
    route(
      'PUT',
      'parameters/:component/:vhost/:name',
      {
        about:
          'Sets a parameter. Use the component `push` to define an [HTTP push](../guides/pushes.md), `shovel` for a [shovel](../guides/shovels.md), and `federation-upstream` for a [federation upstream](../guides/federation.md).',
        body: parameterBody,
        answers: whenSet,
      },
      async (request, { component, vhost: of, name }) => {
        const vhost = context.admin.vhost(of);
        const problem = parameterProblem(component);
        if (problem !== null) throw badRequest(problem);
        if (component === subscriptionComponent)
          throw badRequest(`${component} parameters cannot be set directly: use the SNS Subscribe operation`);
        const isNew = find(vhost, component, name) === undefined;
        const given = await readValue(request);
        const value =
          component === upstreamSetComponent ? readUpstreamSet(metadata, vhost, name, given, 'value') : given;
        const notes = component === notesComponent ? fieldOf(value, 'notes') : null;
        const refused = redriveRefusal(metadata, request.principal, { vhost, name }, notes);
        if (refused !== null) throw refused;
        if (component === settingsComponent) await configure(request, vhost, name, value);
        else if (isBridgeComponent(component)) await context.bridges.put(request, { vhost, component, name }, value);
        else await context.admin.change(request, { kind: 'setParameter', vhost, component, name, value });
        if (component === shovelComponent) await awaitStart(context, { vhost, component, name });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'parameters/:component/:vhost/:name',
      { about: 'Deletes a parameter.', answers: whenDone },
      async (request, { component, vhost, name }) => {
        const { vhost: of } = parameter(context.admin.vhost(vhost), component, name);
        const isOfTopic = component === settingsComponent && metadata.topics.find(vhost, name) !== undefined;
        if (isOfTopic) await configure(request, vhost, name, {});
        else if (isBridgeComponent(component)) await context.bridges.delete(request, { vhost, component, name });
        else await context.admin.change(request, { kind: 'clearParameter', vhost: of, component, name });
        return done;
      },
    ),
    route(
      'GET',
      'global-parameters',
      { about: 'Lists the global parameters.', answers: { 200: arrayOf(GlobalParameter) } },
      () => {
        const given = [...metadata.parameters.parameters(null)]
          .filter(({ name }) => !isInternal(name))
          .map(describeGlobal);
        return ok([...ownParameters().filter(({ name }) => !given.some((one) => one.name === name)), ...given]);
      },
    ),
    route(
      'GET',
      'global-parameters/:name',
      { about: 'Returns a global parameter.', answers: { 200: GlobalParameter } },
      (_, { name }) => {
        checkGlobalName(name);
        const own = ownParameters().find((one) => one.name === name);
        return ok(own ?? describeGlobal(parameter(null, '', name)));
      },
    ),
    route(
      'PUT',
      'global-parameters/:name',
      { about: 'Sets a global parameter.', body: parameterBody, answers: whenSet },
      async (request, { name }) => {
        checkGlobalName(name);
        const problem = vhostMappingProblem(name);
        if (problem !== null) throw new BrokerError('precondition-failed', problem);
        const isNew = metadata.parameters.parameter(null, '', name) === undefined;
        const value = await readValue(request);
        await context.admin.change(request, { kind: 'setParameter', vhost: null, component: '', name, value });
        return isNew ? created : done;
      },
    ),
    route(
      'DELETE',
      'global-parameters/:name',
      { about: 'Deletes a global parameter.', answers: whenDone },
      async (request, { name }) => {
        // Deleting a signing key revokes it.
        if (!name.startsWith(snsKeyPrefix)) checkGlobalName(name);
        parameter(null, '', name);
        await context.admin.change(request, { kind: 'clearParameter', vhost: null, component: '', name });
        return done;
      },
    ),
  ];
}

/** With these parameters a user could make the cookies of signed-out users valid again, or forge the signatures of SNS. */
const isInternal = (name: string): boolean => name === signOutsParameter || name.startsWith(snsKeyPrefix);

function checkGlobalName(name: string): void {
  if (isInternal(name))
    throw new BrokerError(
      'precondition-failed',
      `global parameter '${name}' is internal to Warren: choose another name`,
    );
}
