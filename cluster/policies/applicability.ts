// Decides from a policy's `apply-to` and keys which kinds of objects the policy is meant for. No state.
//
// As in RabbitMQ, a type of queues ignores a whole policy that has a key which the type does not support. Such a policy does not displace another policy
// either. This protects streams in particular: `max-length-bytes` limits a stream too, but always deletes its oldest records, whatever `overflow` says.
//
// Classic and quorum queues are the same thing in Warren, and the rule has two exceptions for them. A policy applies if its `apply-to` names the type.
// It also applies if it has a dead-letter exchange, because a queue that ignored it would drop its dead letters.

import { retryKeys } from '../machine/metadata/effective.ts';
import type { PolicyRecord, PolicyTarget } from '../machine/metadata-types.ts';

/** The kinds of objects that a policy can apply to: `exchanges`, or a type of queues. */
export type PolicySubject = Exclude<PolicyTarget, 'all' | 'queues'>;
type Scope = Pick<PolicyRecord, 'applyTo' | 'definition'>;

const allSubjects: readonly PolicySubject[] = ['classic_queues', 'quorum_queues', 'streams', 'exchanges'];

const isClassicKey = (key: string): boolean => /^(ha-|queue-mode$|queue-master-locator$)/.test(key);
const isQuorumKey = (key: string): boolean =>
  /^(max-in-memory-|(target-group-size|delivery-limit|dead-letter-strategy)$)/.test(key);

const keysOfAllQueues: ReadonlySet<string> = new Set([
  'message-ttl',
  'expires',
  'max-length',
  'overflow',
  'dead-letter-exchange',
  'dead-letter-routing-key',
  ...retryKeys,
]);

const streamKeys: ReadonlySet<string> = new Set(['max-age', 'stream-max-segment-size-bytes', 'initial-cluster-size']);

/** Returns the first key of a policy's definition that only streams support. */
export const streamOnlyKey = (definition: object): string | undefined =>
  Object.keys(definition).find((key) => streamKeys.has(key));

/** Returns the first key of a policy's definition that only queues support. */
export const queueOnlyKey = (definition: object): string | undefined =>
  Object.keys(definition).find((key) => keysOfAllQueues.has(key) || isClassicKey(key) || isQuorumKey(key));

/** Returns the first key of a policy's definition for which RabbitMQ's objects of this kind ignore the policy. */
export function unsupportedKey(subject: PolicySubject, definition: object): string | undefined {
  if (subject === 'exchanges') return undefined;
  if (subject === 'streams') return queueOnlyKey(definition);
  const isOfOtherType = subject === 'quorum_queues' ? isClassicKey : isQuorumKey;
  return Object.keys(definition).find((key) => isOfOtherType(key) || streamKeys.has(key));
}

const namedBy = (applyTo: PolicyTarget): PolicySubject[] =>
  allSubjects.filter(
    (subject) => applyTo === 'all' || applyTo === subject || (applyTo === 'queues' && subject !== 'exchanges'),
  );

/** The kinds of objects to which RabbitMQ applies a policy. */
export const subjectsInRabbitMq = ({ applyTo, definition }: Scope): PolicySubject[] =>
  namedBy(applyTo).filter((subject) => unsupportedKey(subject, definition) === undefined);

/** The kinds of objects to which Warren applies a policy. */
export function subjectsOf({ applyTo, definition }: Scope): PolicySubject[] {
  const isExempt = (subject: PolicySubject) =>
    subject !== 'streams' && (applyTo === subject || 'dead-letter-exchange' in definition);
  return namedBy(applyTo).filter((subject) => isExempt(subject) || unsupportedKey(subject, definition) === undefined);
}

/** Returns the `apply-to` with which Warren applies a policy as RabbitMQ does, or null if there is none. */
export function targetAsInRabbitMq(policy: Scope): PolicyTarget | null {
  const subjects = subjectsInRabbitMq(policy);
  if (subjectsOf(policy).length === subjects.length) return policy.applyTo;
  const isForExchanges = Object.keys(policy.definition).some((key) => /^(alternate-exchange$|federation-)/.test(key));
  const [only, second] = subjects.filter((subject) => subject !== 'exchanges' || isForExchanges);
  return only !== undefined && second === undefined ? only : null;
}
