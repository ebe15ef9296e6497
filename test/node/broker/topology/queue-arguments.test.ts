// The table of queue arguments, compared with the rules of the machines: those belong to released versions, and cannot follow from the table.

import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import { comparedQueueArguments } from '../../../../cluster/machine/metadata/arguments.ts';
import { effectiveArguments, mergeDefinitions } from '../../../../cluster/machine/metadata/effective.ts';
import { noTerms, retentionOf } from '../../../../cluster/machine/metadata/topic-limits.ts';
import { parseArguments } from '../../../../cluster/machine/queue/terms.ts';
import { limitsOf } from '../../../../cluster/machine/streams/limits.ts';
import type { Arguments, ArgumentValue } from '../../../../node/broker/api.ts';
import { differenceHere } from '../../../../node/broker/topology/arguments.ts';
import {
  type PolicyRule,
  type QueueArgumentName,
  queueArgumentRows,
} from '../../../../node/broker/topology/queue-arguments.ts';
import { definitionProblem } from '../../../../node/doors/http/api/policy-definitions.ts';

interface Sample {
  /** Two values with an effect; of numbers, the lower one first. */
  readonly values: readonly [ArgumentValue, ArgumentValue];
  /** Other arguments that the tested one needs. */
  readonly beside?: Arguments;
  /** The part that acts on the argument, if shards do not. */
  readonly actor?: 'sessions' | 'streams' | 'nothing';
}
const times = [1_000, 2_000] as const;
const retries = { 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 10 };

const samples: Readonly<Record<QueueArgumentName, Sample>> = {
  'x-queue-type': { values: ['quorum', 'classic'] },
  'x-message-ttl': { values: times },
  'x-expires': { values: times },
  'x-max-length': { values: times },
  'x-max-length-bytes': { values: times },
  'x-overflow': { values: ['reject-publish', 'reject-publish-dlx'], beside: { 'x-max-length': 1 } },
  'x-dead-letter-exchange': { values: ['a', 'b'] },
  'x-dead-letter-routing-key': { values: ['a', 'b'], beside: { 'x-dead-letter-exchange': '' } },
  'x-dead-letter-strategy': {
    values: ['at-least-once', 'at-most-once'],
    beside: { 'x-dead-letter-exchange': '', 'x-overflow': 'reject-publish' },
  },
  'x-delivery-limit': { values: [5, 7] },
  'x-max-priority': { values: [5, 7] },
  'x-single-active-consumer': { values: [true, false] },
  'x-message-groups': { values: [true, false] },
  'x-delayed-retry-type': { values: ['all', 'failed'], beside: { 'x-delayed-retry-min': 10 } },
  'x-delayed-retry-min': { values: [5, 7], beside: { 'x-delayed-retry-type': 'all' } },
  'x-delayed-retry-max': { values: times, beside: retries },
  'x-delayed-retry-multiplier': { values: [2, 3], beside: retries },
  'x-deduplication-window': { values: times },
  'x-consumer-timeout': { values: times, actor: 'sessions' },
  'x-max-age': { values: ['90s', '1h'], actor: 'streams' },
  'x-queue-mode': { values: ['lazy', 'default'], actor: 'nothing' },
  'x-quorum-initial-group-size': { values: [3, 5], actor: 'nothing' },
  'x-stream-max-segment-size-bytes': { values: times, actor: 'nothing' },
  'x-stream-filter-size-bytes': { values: [16, 32], actor: 'nothing' },
};

const termsWith = (table: Arguments) => parseArguments(JSON.stringify(table)).terms;

/** What counts when a declaration and a policy say these, by the machine's rules. */
function counting(name: string, declared: ArgumentValue, byPolicy: ArgumentValue, type: string) {
  const [table, policy] = [{ [name]: declared, 'x-queue-type': type }, { [name.slice(2)]: byPolicy as string }];
  if (type !== 'stream') return effectiveArguments(table, policy)[name];
  return retentionOf(noTerms, table, policy).age === limitsOf(table).age ? declared : byPolicy;
}

function ruleOf(name: string, [low, high]: Sample['values']): PolicyRule | undefined {
  const types = name === 'x-max-age' ? ['stream', 'stream'] : ['classic', 'quorum'];
  const outcomes = types.map((type) => [counting(name, low, high, type), counting(name, high, low, type)]);
  const rules = outcomes.map(([first, second]): PolicyRule => {
    if (first === second) return 'lower';
    return first === low ? 'declared' : 'policy';
  });
  return rules[0] === rules[1] ? rules[0] : 'by type';
}

describe.each(queueArgumentRows)('%s', (name, argument) => {
  const { values, beside = {}, actor } = samples[name as QueueArgumentName];
  const [value, other] = values;

  test('allows values, and has an effect where the table of samples says', () => {
    for (const each of values) {
      expect(argument.value.check(each)).toBeNull();
      expect(argument.beside?.(each, { ...beside, [name]: each }) ?? null).toBeNull();
    }
    if (actor === undefined) expect(termsWith({ ...beside, [name]: value })).not.toEqual(termsWith(beside));
    else expect(termsWith({ ...beside, [name]: value })).toEqual(termsWith(beside));
    const isOfStreams = actor === 'streams' || ['x-max-length-bytes', 'x-deduplication-window'].includes(name);
    expect(isDeepStrictEqual(limitsOf({ [name]: value }), limitsOf({}))).toBe(!isOfStreams);
    if (isOfStreams) expect(argument.of).toBeDefined();
  });

  test('is compared once when its queue is declared again', () => {
    const difference = differenceHere({ [name]: value }, { [name]: other });
    expect(difference === null).toBe(comparedQueueArguments.includes(name));
  });

  test('can be set by the policies that change it', () => {
    const { policy } = argument;
    const definition = { 'delayed-retry-min': 1, [name.slice(2)]: value };
    const isKnown = (isOperator: boolean) => !/unknown setting/.test(`${definitionProblem(definition, isOperator)}`);
    const declared: Arguments = argument.of === 'streams' ? { 'x-queue-type': 'stream' } : {};
    const effective = effectiveArguments(declared, { [name.slice(2)]: value as string });
    if (policy === undefined) {
      expect(effective).toEqual(declared);
      return;
    }
    expect([isKnown(false), isKnown(true)]).toEqual([true, policy !== 'declared']);
    expect(effective).toEqual({ ...declared, [name]: value });
    expect(ruleOf(name, values)).toBe(policy);
  });
});

test('an operator limits what a policy sets', () => {
  const lower = queueArgumentRows.filter(([, { policy }]) => policy === 'lower').map(([name]) => name.slice(2));
  expect(mergeDefinitions({ 'max-age': '1h' }, { 'max-age': '90m' })).toEqual({ 'max-age': '1h' });
  expect(mergeDefinitions({ 'max-age': '1h' }, { 'max-age': '50s' })).toEqual({ 'max-age': '50s' });
  for (const name of lower) {
    if (name === 'max-age') continue;
    // Operators set the shortest delay that they allow.
    const expected = name === 'delayed-retry-min' ? 9 : 5;
    expect(mergeDefinitions({ [name]: 5 }, { [name]: 9 })).toEqual({ [name]: expected });
  }
});
