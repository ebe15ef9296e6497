// The `Policy` attribute of SQS queues and SNS topics. Warren's users and permissions decide who has access, so `Allow` statements grant nothing.
// One kind of `Deny` is enforced: the statement that forbids requests without TLS. Every other `Deny` is rejected when the policy is set.
//
// State owned: the parsed statements, cached by the attributes that they came from.

import { hasTag } from '../../access/roles.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Principal } from '../../broker/api.ts';
import { fieldOf, parseJson } from '../../broker/topology/redrive-policy.ts';
import { compileGlob, type Glob } from '../../message/glob.ts';
import { isObject } from '../http-kit/values.ts';

/** A statement that requires TLS for some actions on some queues or topics. */
interface TlsRule {
  readonly actions: readonly Glob[];
  readonly names: readonly Glob[];
}

type Attributes = { readonly [name: string]: string };

const statementFields = ['Sid', 'Effect', 'Principal', 'Action', 'Resource', 'Condition'];
const rules = new WeakMap<Attributes, readonly TlsRule[]>();

/** Returns why Warren cannot enforce a policy, or null. */
export function policyProblem(policy: string | undefined): string | null {
  if (denialsIn(policy).every(requiresTls)) return null;
  return 'Warren enforces a Deny statement only if it has the Principal "*" and the single Condition {"Bool":{"aws:SecureTransport":"false"}}. Remove the statement, and restrict access with the permissions of Warren users';
}

/** Throws if the request came without TLS, and the policy of the queue or topic `name` denies the operation in that case. */
export function checkTransport(
  { isSecure, principal }: { readonly isSecure: boolean; readonly principal: Principal },
  service: 'sqs' | 'sns',
  operation: string,
  name: string,
  attributes: Attributes,
): void {
  if (isSecure || attributes.Policy === undefined) return;
  // Otherwise nobody could remove the policy from a cluster that has no TLS port.
  if (/^Set(Queue|Topic)Attributes$/.test(operation) && hasTag(principal, 'administrator')) return;
  if (!rules.has(attributes)) rules.set(attributes, denialsIn(attributes.Policy).filter(requiresTls).map(ruleOf));
  // As in AWS, a batch operation is authorised as its single form.
  const action = Buffer.from(`${service}:${operation.replace(/Batch$/, '')}`.toLowerCase());
  const resource = Buffer.from(name);
  const applies = ({ actions, names }: TlsRule) =>
    actions.some((matches) => matches(action)) && names.some((matches) => matches(resource));
  if (!rules.get(attributes)!.some(applies)) return;
  throw new BrokerError(
    'access-refused',
    `The policy of '${name}' denies ${operation} without TLS. Connect to http.tls.port, or through a TLS proxy that is listed in proxies.http.`,
  );
}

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

function ruleOf(statement: unknown): TlsRule {
  const patterns = (field: string) => listOf(fieldOf(statement, field) ?? '*') as string[];
  const compile = (pattern: string) => compileGlob(Buffer.from(pattern));
  return {
    actions: patterns('Action').map((action) => compile(action.toLowerCase())),
    // Regions mean nothing here, and an import changes accounts, so only the name in an ARN counts.
    names: patterns('Resource').map((arn) => compile(arn.slice(arn.lastIndexOf(':') + 1))),
  };
}
