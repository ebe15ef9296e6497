// Merges a queue's declared arguments with its policies, by RabbitMQ's rules:
//
//   policy + operator policy → definition       limits: the stricter value; other keys: the operator's value
//   arguments + definition   → arguments        limits: the stricter value; other keys: see `resolve`
//
// Part of the machine's version, because shards act on the result.
//
// PURE.

import { parseMaxAge } from '../streams/limits.ts';
import { argumentOf, numberOf } from './arguments.ts';
import type { JsonObject, JsonValue } from './tenant-types.ts';
import type { Arguments, ArgumentValue } from './topology-types.ts';

/** If several sources set one of these limits, the lowest value applies. */
const limits: ReadonlySet<string> = new Set([
  'message-ttl',
  'expires',
  'max-length',
  'max-length-bytes',
  'max-in-memory-length',
  'max-in-memory-bytes',
  'consumer-timeout',
]);
/** Keys that delay the retries of returned messages. In force from machine version 7 on. */
export const retryKeys: ReadonlySet<string> = new Set([
  'delayed-retry-type',
  'delayed-retry-min',
  'delayed-retry-max',
  'delayed-retry-multiplier',
]);
const retryLimits: ReadonlySet<string> = new Set(['delayed-retry-min', 'delayed-retry-max']);
/** Keys for which a declared argument overrides the policies. */
const argumentFirst: ReadonlySet<string> = new Set([
  'dead-letter-exchange',
  'dead-letter-routing-key',
  'dead-letter-strategy',
]);

export const noDefinition: JsonObject = Object.freeze({});

/** Merges the definitions of a policy and an operator policy. Null: there is no such policy. */
export function mergeDefinitions(policy: JsonObject | null, operatorPolicy: JsonObject | null): JsonObject {
  if (policy === null || operatorPolicy === null) return policy ?? operatorPolicy ?? noDefinition;
  const merged = new Map<string, JsonValue>(Object.entries(policy));
  for (const [name, value] of Object.entries(operatorPolicy)) {
    const other = merged.get(name);
    if (name === 'max-age' && other !== undefined) {
      merged.set(name, shorterAge(other, value));
      continue;
    }
    const isLimit = typeof other === 'number' && typeof value === 'number' && name !== 'delayed-retry-multiplier';
    // An operator's `delayed-retry-min` is a lower bound, as in RabbitMQ: the longer delay applies.
    if (isLimit && name === 'delayed-retry-min') merged.set(name, Math.max(other, value));
    else merged.set(name, isLimit ? stricter(name, other, value, other) : value);
  }
  return Object.fromEntries(merged);
}

/** Removes the keys that are ignored before machine version 7. */
export function withoutRetries(definition: JsonObject): JsonObject {
  const entries = Object.entries(definition).filter(([name]) => !retryKeys.has(name));
  return entries.length === Object.keys(definition).length ? definition : Object.fromEntries(entries);
}

/** Returns the arguments that a queue's group applies: `declared` itself if the definition changes nothing. */
export function effectiveArguments(declared: Arguments, definition: JsonObject): Arguments {
  const merged = new Map<string, ArgumentValue>(Object.entries(declared));
  let isChanged = false;
  for (const [name, value] of Object.entries(definition)) {
    const argument = `x-${name}`;
    const own = argumentOf(declared, argument);
    const effective = resolve(name, own ?? undefined, value, argumentOf(declared, 'x-queue-type'));
    if (effective === undefined || effective === own) continue;
    merged.set(argument, effective);
    isChanged = true;
  }
  return isChanged ? Object.fromEntries(merged) : declared;
}

/** Returns the value of one key for a queue. Undefined: the key does not concern queues. */
function resolve(
  name: string,
  own: ArgumentValue | undefined,
  value: JsonValue,
  queueType: ArgumentValue | undefined,
): ArgumentValue | undefined {
  if (limits.has(name) || retryLimits.has(name) || name === 'delivery-limit') {
    if (typeof value !== 'number') return undefined;
    const number = numberOf(own);
    return own === undefined || number === null ? value : stricter(name, number, value, own);
  }
  if (retryKeys.has(name)) return typeof value === 'string' || typeof value === 'number' ? value : undefined;
  if (typeof value !== 'string') return undefined;
  // Only streams have it, and those came with machine version 10.
  if (name === 'max-age') return queueType !== 'stream' ? undefined : shorterAge(own ?? value, value);
  if (argumentFirst.has(name)) return own ?? value;
  // For quorum queues the policy overrides the argument, for classic queues the argument overrides the policy.
  if (name === 'overflow') return queueType === 'quorum' ? value : (own ?? value);
  return undefined;
}

/** A malformed age counts as none. */
const shorterAge = <T>(first: T, second: T): T =>
  (parseMaxAge(first) ?? Number.POSITIVE_INFINITY) <= (parseMaxAge(second) ?? Number.POSITIVE_INFINITY)
    ? first
    : second;

/** Returns the stricter value. `own`: `first` as it was written, for example as an int64. */
function stricter<T>(name: string, first: number, second: number, own: T): T | number {
  // A negative delivery limit means no limit.
  const isUnlimited = name === 'delivery-limit' && (first < 0 || second < 0);
  const counts = isUnlimited ? Math.max(first, second) : Math.min(first, second);
  return counts === first ? own : second;
}
