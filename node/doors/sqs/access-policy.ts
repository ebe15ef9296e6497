// The `Policy` attribute of SQS queues and SNS topics. Warren's users and permissions decide who has access, so `Allow` statements grant nothing.
// Warren can evaluate one kind of `Deny`: the statement that forbids requests without TLS. Every other `Deny` is rejected when the policy is set. If an
// earlier release, an import or another protocol has stored one, it fails closed: its principals and conditions count as matching every request.
//
// State owned: the parsed statements, cached by the attributes that they came from.

import { hasTag } from '../../access/roles.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Principal } from '../../broker/api.ts';
import { fieldOf, parseJson } from '../../broker/topology/redrive-policy.ts';
import { compileGlob, type Glob } from '../../message/glob.ts';
import { isObject } from '../http-kit/values.ts';

/** A `Deny` statement. */
interface Denial {
  readonly actions: readonly Glob[];
  /** From `NotAction`. */
  readonly exemptActions: readonly Glob[];
  readonly names: readonly Glob[];
  /** True if the statement denies only requests without TLS. */
  readonly exemptsTls: boolean;
}

type Attributes = { readonly [name: string]: string };

const statementFields = ['Sid', 'Effect', 'Principal', 'Action', 'Resource', 'Condition'];
const denials = new WeakMap<Attributes, readonly Denial[]>();

/** Returns why Warren cannot enforce a policy, or null. */
export function policyProblem(policy: string | undefined): string | null {
  if (denialsIn(policy).every(requiresTls)) return null;
  return 'Warren supports only one kind of Deny statement, the kind that requires TLS. It has the Principal "*" and the single Condition {"Bool":{"aws:SecureTransport":"false"}}. Remove any other Deny statement, and restrict access with the permissions of Warren users';
}

/** Throws if the policy of the queue or topic `name` denies the operation. */
export function checkPolicy(
  { isSecure, principal }: { readonly isSecure: boolean; readonly principal: Principal },
  service: 'sqs' | 'sns',
  operation: string,
  name: string,
  attributes: Attributes,
): void {
  if (attributes.Policy === undefined) return;
  // Otherwise nobody could remove a policy that denies everything.
  if (/^Set(Queue|Topic)Attributes$/.test(operation) && hasTag(principal, 'administrator')) return;
  if (!denials.has(attributes)) denials.set(attributes, denialsIn(attributes.Policy).map(readDenial));
  const denial = denials.get(attributes)!.find(({ actions, exemptActions, names, exemptsTls }) => {
    if (isSecure && exemptsTls) return false;
    // As in AWS, a batch operation is authorised as its single form.
    const action = `${service}:${operation.replace(/Batch$/, '')}`.toLowerCase();
    return matchesAny(actions, action) && !matchesAny(exemptActions, action) && matchesAny(names, name);
  });
  if (denial === undefined) return;
  throw new BrokerError(
    'access-refused',
    denial.exemptsTls
      ? `The policy of '${name}' denies ${operation} without TLS. Connect to http.tls.port, or through a TLS proxy that is listed in proxies.http.`
      : `The policy of '${name}' denies ${operation}. Warren cannot evaluate the principals and conditions of the matching Deny statement, so the statement applies to every caller. An administrator can remove the statement from the Policy attribute, and restrict access with user permissions instead.`,
  );
}

const matchesAny = (patterns: readonly Glob[], text: string): boolean =>
  patterns.some((matches) => matches(Buffer.from(text)));

const listOf = (value: unknown): unknown[] => [value ?? []].flat();

const denialsIn = (policy: string | undefined): unknown[] =>
  listOf(fieldOf(parseJson(policy), 'Statement')).filter((statement) => isWord(fieldOf(statement, 'Effect'), 'deny'));

const isWord = (value: unknown, word: string): boolean => typeof value === 'string' && value.toLowerCase() === word;

/** Returns the key and value of an object that has exactly one field. */
function onlyEntry(value: unknown): readonly [string?, unknown?] {
  const entries = isObject(value) ? Object.entries(value) : [];
  return entries.length === 1 ? entries[0]! : [];
}

function requiresTls(statement: unknown): boolean {
  if (!isObject(statement) || Object.keys(statement).some((field) => !statementFields.includes(field))) return false;
  const { Principal, Action, Resource, Condition } = statement;
  const [kind, principals] = onlyEntry(Principal);
  const [operator, test] = onlyEntry(Condition);
  const [key, wanted] = onlyEntry(test);
  const values = listOf(wanted);
  return (
    (Principal === '*' || (kind === 'AWS' && listOf(principals).includes('*'))) &&
    (operator === 'Bool' || operator === 'BoolIfExists') &&
    isWord(key, 'aws:securetransport') &&
    values.length === 1 &&
    (values[0] === false || isWord(values[0], 'false')) &&
    listOf(Action).length > 0 &&
    [...listOf(Action), ...listOf(Resource)].every((pattern) => typeof pattern === 'string')
  );
}

function readDenial(statement: unknown): Denial {
  const compile = (patterns: unknown, normalise: (pattern: string) => string) =>
    listOf(patterns).map((pattern) => compileGlob(Buffer.from(typeof pattern === 'string' ? normalise(pattern) : '*')));
  const lowerCase = (action: string) => action.toLowerCase();
  return {
    actions: compile(fieldOf(statement, 'Action') ?? '*', lowerCase),
    exemptActions: compile(
      listOf(fieldOf(statement, 'NotAction')).filter((action) => typeof action === 'string'),
      lowerCase,
    ),
    // Regions mean nothing here, and an import changes accounts, so only the name in an ARN counts.
    names: compile(fieldOf(statement, 'Resource') ?? '*', (arn) => arn.slice(arn.lastIndexOf(':') + 1)),
    exemptsTls: requiresTls(statement),
  };
}
