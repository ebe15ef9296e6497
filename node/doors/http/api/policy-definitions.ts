// The keys and values of a policy's definition. Most are arguments of queues without their `x-` (`topology/queue-arguments.ts`). Pure.

import {
  isInForce,
  type MetadataView,
  notYetInForce,
  type PolicyRecord,
  queueOnlyKey,
  streamOnlyKey,
} from '../../../../cluster/index.ts';
import { federationSettings } from '../../../bridges/federation/definition.ts';
import { count, text, type ValueRule } from '../../../broker/topology/argument-values.ts';
import { queueArgumentRows } from '../../../broker/topology/queue-arguments.ts';
import {
  badRequest,
  type Description,
  type PatternLimits,
  patternText,
  shortText,
  Unsupported,
} from '../../http-kit/values.ts';

const ofQueues = queueArgumentRows.flatMap(([name, { value, policy }]) =>
  policy === undefined ? [] : [{ key: name.replace(/^x-/, ''), value, isLimit: policy !== 'declared' }],
);
const rulesOf = (rows: typeof ofQueues) => Object.fromEntries(rows.map(({ key, value }) => [key, value]));

/** Limits; operator policies may set these too. */
const limits: Readonly<Record<string, ValueRule>> = {
  ...rulesOf(ofQueues.filter(({ isLimit }) => isLimit)),
  // Hints for RabbitMQ's storage of a queue, without effect here.
  'max-in-memory-length': count,
  'max-in-memory-bytes': count,
  'target-group-size': count,
};

/** The settings that a policy can have, with the rule for their values; null: any value. */
const settings: Readonly<Record<string, ValueRule | null>> = {
  ...limits,
  ...rulesOf(ofQueues),
  'alternate-exchange': text,
  // `checkFederation` has their rules.
  ...Object.fromEntries(federationSettings.map((name) => [name, null])),
  // Hints for RabbitMQ's placement and storage of a queue. Warren replicates every queue, so they have no effect.
  'queue-mode': null,
  'queue-version': null,
  'queue-master-locator': null,
  'queue-leader-locator': null,
  'initial-cluster-size': null,
  'ha-mode': null,
  'ha-params': null,
  'ha-sync-mode': null,
  'ha-sync-batch-size': null,
  'ha-promote-on-shutdown': null,
  'ha-promote-on-failure': null,
  'stream-max-segment-size-bytes': count,
  'stream-filter-size-bytes': count,
};

/** Returns the names in a definition that Warren does not know, such as those of RabbitMQ's plugins. */
export const unknownSettings = (definition: object): string[] =>
  Object.keys(definition).filter((name) => !Object.hasOwn(settings, name));

/** Returns the problem of a definition, or null. */
export function definitionProblem(
  definition: { readonly [name: string]: unknown },
  isOperator: boolean,
): string | null {
  const known = isOperator ? limits : settings;
  const entries = Object.entries(definition);
  if (entries.length === 0) return 'it is empty: a policy needs at least one setting';
  for (const [name, value] of entries) {
    if (!Object.hasOwn(known, name))
      return `unknown setting '${name}'; the valid settings are ${Object.keys(known).join(', ')}`;
    const rule = known[name] ?? null;
    if (rule !== null && !allows(rule, value)) return `${name} must be ${rule.allowed}`;
  }
  return retryProblem(definition);
}

/** Returns why a key of the policy cannot take effect, or null: keys for queues and keys for streams exclude each other. */
export function queueKindProblem({
  name,
  definition,
  applyTo,
}: Pick<PolicyRecord, 'name' | 'definition' | 'applyTo'>): string | null {
  const [queueKey, streamKey] = [queueOnlyKey(definition), streamOnlyKey(definition)];
  if (queueKey !== undefined && (applyTo === 'streams' || streamKey !== undefined))
    return `policy '${name}' cannot apply to streams, because only queues support '${queueKey}'. Use one policy for queues and another for streams`;
  if ((applyTo === 'classic_queues' || applyTo === 'quorum_queues') && streamKey !== undefined)
    return `policy '${name}' cannot apply to queues, because only streams support '${streamKey}'. Remove that key${streamKey === 'max-age' ? ", and use 'message-ttl' to expire messages" : ''}`;
  return null;
}

/** Throws for a fault in the settings that name upstreams. These need not exist yet. `what`: names the definition in errors. */
export function checkFederation(
  metadata: MetadataView,
  definition: Description,
  what: string,
  limits: PatternLimits,
): void {
  const [name, second] = federationSettings.filter((one) => one in definition);
  if (name === undefined) return;
  const [value, field] = [definition[name], `${what}.${name}`];
  if (!isInForce('remoteBridges', metadata.machineVersion))
    throw new Unsupported(notYetInForce('remoteBridges', field, metadata));
  if (second !== undefined) throw badRequest(`${field} and ${second} cannot be used together: remove one of them`);
  if (typeof value !== 'string') throw badRequest(`${field} must be a string`);
  if (name === 'federation-upstream-pattern') patternText(value, field, limits);
  else if (shortText(value, field) === '') throw badRequest(`${field} is empty: specify a name`);
}

/** Rules know values that JSON does not have, such as 64-bit integers: an object that looks like one is refused. */
const allows = ({ check }: ValueRule, value: unknown): boolean =>
  (typeof value === 'string' || typeof value === 'boolean' || Number.isSafeInteger(value)) &&
  check(value as string | boolean | number) === null;

function retryProblem({
  'delayed-retry-type': type = 'disabled',
  'delayed-retry-min': min,
  'delayed-retry-max': max,
}: {
  readonly [name: string]: unknown;
}): string | null {
  if (type !== 'disabled' && min === undefined) return `delayed-retry-type ${type} needs delayed-retry-min`;
  const isLess = typeof min === 'number' && typeof max === 'number' && max < min;
  return isLess ? `delayed-retry-max must not be less than delayed-retry-min, ${min}` : null;
}
