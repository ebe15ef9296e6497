// Imports the virtual hosts, users, permissions, policies and parameters of definitions: reads and checks them, and turns them into commands, ordered
// so that each finds what it needs. Existing objects are changed, none is deleted.

import {
  type MetadataView,
  type ParameterCommand,
  type TenantCommand,
  targetAsInRabbitMq,
  tenantCommandProblem,
  userLimits,
  vhostLimits,
} from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import { federationSettings, upstreamSetComponent } from '../../../bridges/federation/definition.ts';
import { vhostMappingProblem } from '../../../broker/mqtt-imports.ts';
import { notesComponent } from '../../../broker/topology/redrive-policy.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, isObject, shortText, Unsupported } from '../../http-kit/values.ts';
import { permissionBody, readUser, topicPermissionBody, userBody, withValidPatterns } from '../api/access-routes.ts';
import type { ManagementOptions } from '../api/context.ts';
import type { Given } from '../api/declarations.ts';
import { readLimits } from '../api/limits.ts';
import { checkFederation, unknownSettings } from '../api/policy-definitions.ts';
import { parameterProblem, policyBody, readPolicy } from '../api/policy-routes.ts';
import { ambiguityProblem, differenceFromRabbitMq } from '../api/policy-scope.ts';
import { readUpstreamSet } from '../api/upstream-kind.ts';
import { defaultTypeIn, queueTypes, readVhost, vhostBody } from '../api/vhost-routes.ts';
import { ownParameters } from './definitions.ts';
import { readAccounts, type WithAccounts } from './sqs-notes.ts';

/** Parameters that describe a cluster. They are not imported into another one. */
const notImported: readonly unknown[] = ['internal_cluster_id', 'cluster_name', ...ownParameters];

export interface TenantChange extends WithAccounts {
  readonly what: string;
  readonly command: TenantCommand;
}

type Options = Pick<ManagementOptions, 'passwords' | 'patternSizeMax'>;

type Reader = (this: TenantPlan, item: Given, what: string) => TenantCommand[] | Promise<TenantCommand[]>;

/** An import can skip such an item whatever its fault is: RabbitMQ may take it, and earlier releases have skipped them all. */
function isOnlyFederation({ component, definition }: Given): boolean {
  if (!isObject(definition)) return component === upstreamSetComponent;
  const { length } = federationSettings.filter((name) => name in definition);
  return length > 0 && length + unknownSettings(definition).length === Object.keys(definition).length;
}

export class TenantPlan {
  readonly changes: TenantChange[] = [];
  /** An unsupported policy for queues or streams, by its virtual host. */
  readonly skippedPolicies = new Map<string, string>();
  /** The program that exported the file that is being read. Null: a person wrote the file. */
  exporter: 'RabbitMQ' | 'Warren' | null = null;
  readonly warnings: string[] = [];
  /** Number of items in each section that has any. */
  readonly counts: Record<string, number> = {};
  readonly #metadata: MetadataView;
  readonly #options: Options;
  /** The virtual host to import into. Null: all virtual hosts. */
  readonly #vhost: string | null;
  readonly #vhosts = new Set<string>();
  readonly #users = new Set<string>();
  readonly #leaveOut: (problem: string) => void;

  /** Calls `leaveOut` for each part of an item that Warren does not support, when it imports the item without that part. */
  constructor(metadata: MetadataView, options: Options, vhost: string | null, leaveOut: (problem: string) => void) {
    this.#metadata = metadata;
    this.#options = options;
    this.#vhost = vhost;
    this.#leaveOut = leaveOut;
  }

  /** The readers of sections, in the order in which these must be read. */
  static readonly readers: Readonly<Record<string, Reader>> = {
    vhosts: TenantPlan.prototype.readVhost,
    users: TenantPlan.prototype.readUser,
    permissions: TenantPlan.prototype.readPermission,
    topic_permissions: TenantPlan.prototype.readTopicPermission,
    policies: TenantPlan.prototype.readPolicy,
    parameters: TenantPlan.prototype.readParameter,
    global_parameters: TenantPlan.prototype.readGlobalParameter,
  };

  /** Returns the virtual host of an item. Throws if it neither exists nor is imported. */
  vhostOf(item: Given, what: string): string {
    const vhost = this.#vhost ?? shortText(item.vhost, `${what}.vhost`);
    if (!this.hasVhost(vhost)) throw badRequest(`there is no vhost '${vhost}'`);
    return vhost;
  }

  readonly hasVhost = (vhost: string): boolean => this.#vhosts.has(vhost) || this.#metadata.vhostExists(vhost);

  /** True if the user exists or is imported. */
  hasUser(name: string): boolean {
    return this.#users.has(name) || this.#metadata.access.user(name) !== undefined;
  }

  async read(kind: string, item: Given, what: string): Promise<void> {
    try {
      for (const command of await TenantPlan.readers[kind]!.call(this, item, what)) {
        const problem = tenantCommandProblem(command);
        if (problem !== null) throw badRequest(`${what}: ${problem}`);
        const isOfSqs = command.kind === 'setParameter' && command.component === notesComponent;
        this.changes.push({ what, command, ...(isOfSqs && readAccounts(item.accounts, what, this.hasVhost)) });
      }
    } catch (error) {
      const thrown = error instanceof BrokerError && isOnlyFederation(item) ? new Unsupported(error.detail) : error;
      if (thrown instanceof Unsupported && kind === 'policies' && item['apply-to'] !== 'exchanges')
        this.skippedPolicies.set(this.vhostOf(item, what), what);
      throw thrown;
    }
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
  }

  readVhost(item: Given, what: string): TenantCommand[] {
    const name = shortText(item.name, `${what}.name`);
    this.#vhosts.add(name);
    const type = defaultTypeIn(item) ?? null;
    const types = queueTypes(this.#metadata);
    const isKnown = type === null || types.includes(type);
    if (!isKnown) this.#leaveOut(`${what}: default_queue_type cannot be ${type}`);
    const vhost = readVhost(
      name,
      f.check(vhostBody, isKnown ? item : { ...item, default_queue_type: 'undefined' }, what),
      types,
    );
    return [vhost, ...this.#limits(name, item.limits, what)];
  }

  #limits(vhost: string, value: unknown, what: string): TenantCommand[] {
    const limits = readLimits(this.#metadata, vhostLimits, value, `${what}.limits`);
    return limits.map((limit) => ({ kind: 'setVhostLimit', vhost, ...limit }));
  }

  async readUser(item: Given, what: string): Promise<TenantCommand[]> {
    const name = shortText(item.name, `${what}.name`);
    this.#users.add(name);
    const { password, tags } = await readUser(f.check(userBody, item, what), what, this.#options.passwords);
    // A user without a password and a hash in the file keeps its present password.
    const isNamed = item.password !== undefined || item.password_hash !== undefined;
    const user: TenantCommand = { kind: 'setUser', name, tags, ...(isNamed ? { password } : {}) };
    const limits = readLimits(this.#metadata, userLimits, item.limits, `${what}.limits`);
    return [user, ...limits.map((limit): TenantCommand => ({ kind: 'setUserLimit', user: name, ...limit }))];
  }

  readPermission(item: Given, what: string): TenantCommand[] {
    const who = this.#who(item, what);
    const patterns = withValidPatterns(f.check(permissionBody, item, what), `${what}.`, this.#options);
    return [{ kind: 'setPermission', ...who, ...patterns }];
  }

  readTopicPermission(item: Given, what: string): TenantCommand[] {
    const given = withValidPatterns(f.check(topicPermissionBody, item, what), `${what}.`, this.#options);
    return [{ kind: 'setTopicPermission', ...this.#who(item, what), ...given }];
  }

  readPolicy(item: Given, what: string): TenantCommand[] {
    const name = shortText(item.name, `${what}.name`);
    return [
      this.#withScope({ kind: 'setPolicy', vhost: this.vhostOf(item, what), name, ...this.#policy(item, false, what) }),
    ];
  }

  /** A policy must apply to the same queues as in the broker that exported it. */
  #withScope(policy: Extract<TenantCommand, { readonly kind: 'setPolicy' }>): TenantCommand {
    const problem = this.exporter === null ? ambiguityProblem(policy) : null;
    if (problem !== null) throw badRequest(problem);
    const difference = this.exporter === 'RabbitMQ' ? differenceFromRabbitMq(policy) : null;
    if (difference === null) return policy;
    const applyTo = targetAsInRabbitMq(policy);
    if (applyTo === null)
      throw new Unsupported(
        `${difference}, but Warren would apply it to those queues. Replace it with one policy for each other apply-to value that you need, such as 'exchanges'`,
      );
    this.warnings.push(
      `${difference}. Its apply-to was changed to ${applyTo}, so that Warren applies the policy only where RabbitMQ does`,
    );
    return { ...policy, applyTo };
  }

  /** Reads a policy without the settings that Warren does not support: beside those of a plugin it may have a dead-letter exchange. */
  #policy(item: Given, isOperator: boolean, what: string): ReturnType<typeof readPolicy> {
    const definition = isObject(item.definition) ? item.definition : {};
    const federating: string[] = federationSettings.filter((name) => name in definition);
    const unknown = [...unknownSettings(definition), ...(isOperator ? federating : [])];
    const problems =
      unknown.length > 0
        ? [
            `${what}.definition: Warren does not support ${unknown.join(', ')}${isOperator && federating.length > 0 ? ' in operator policies' : ''}`,
          ]
        : [];
    try {
      if (!isOperator) checkFederation(this.#metadata, definition, `${what}.definition`, this.#options);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      problems.push(error.detail);
      unknown.push(...federating);
    }
    const known = Object.entries(definition).filter(([name]) => !unknown.includes(name));
    if (problems.length > 0 && known.length === 0) throw new Unsupported(problems.join('; '));
    for (const problem of problems) this.#leaveOut(problem);
    const given = problems.length === 0 ? item : { ...item, definition: Object.fromEntries(known) };
    return readPolicy(f.check(policyBody, given, what), isOperator, `${what}.`, this.#options);
  }

  /** Some parameters are separate objects in Warren. */
  readParameter(item: Given, what: string): TenantCommand[] {
    const vhost = this.vhostOf(item, what);
    const component = shortText(item.component, `${what}.component`);
    const name = shortText(item.name, `${what}.name`);
    if (component === 'vhost-limits') return this.#limits(vhost, item.value, what);
    if (component === 'operator_policy') {
      if (!isObject(item.value)) throw badRequest(`${what}.value must be an object`);
      return [this.#withScope({ kind: 'setPolicy', vhost, name, ...this.#policy(item.value, true, `${what}.value`) })];
    }
    if (component === upstreamSetComponent) {
      const value = readUpstreamSet(this.#metadata, vhost, name, item.value, `${what}.value`);
      return [{ kind: 'setParameter', vhost, component, name, value }];
    }
    const problem = parameterProblem(component);
    if (problem !== null) throw new Unsupported(problem);
    return [this.#parameter(vhost, component, name, item, what)];
  }

  readGlobalParameter(item: Given, what: string): TenantCommand[] {
    if (notImported.includes(item.name)) return [];
    const problem = vhostMappingProblem(item.name);
    if (problem !== null) throw new Unsupported(problem);
    return [this.#parameter(null, '', shortText(item.name, `${what}.name`), item, what)];
  }

  #parameter(vhost: string | null, component: string, name: string, item: Given, what: string): ParameterCommand {
    if (item.value === undefined) throw badRequest(`${what}.value is missing`);
    return { kind: 'setParameter', vhost, component, name, value: item.value as never };
  }

  #who(item: Given, what: string): { readonly user: string; readonly vhost: string } {
    const user = shortText(item.user, `${what}.user`);
    if (!this.hasUser(user)) throw badRequest(`there is no user '${user}'`);
    return { user, vhost: this.vhostOf(item, what) };
  }
}
