// Imports the pushes, shovels and upstreams of definitions, after everything else, and checks the filters of subscribed queues.
//
// An export must import again, whatever has become of the queue, the permissions or the address of a bridge. So such a bridge is stored with a warning, and
// waits as it did before: its runner checks these at each moment. A bridge without its user is left out.

import { isDeepStrictEqual } from 'node:util';
import type { UserRecord } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { hasTag } from '../../../access/roles.ts';
import { pushComponent, upstreamComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Binding, Principal } from '../../../broker/api.ts';
import { attributesIn, filterOf } from '../../../broker/notifications/subscription-terms.ts';
import { Rights } from '../../../broker/rights.ts';
import { fieldOf, parseJson } from '../../../broker/topology/redrive-policy.ts';
import { notesIn, snsArgument } from '../../../broker/topology/sns-topics.ts';
import { badRequest, isObject, shortText, Unsupported } from '../../http-kit/values.ts';
import type { BridgeDefinition, BridgeName } from '../api/bridge-kind.ts';
import type { Context } from '../api/context.ts';
import type { Given } from '../api/declarations.ts';
import { type Item, keyOf } from './definitions.ts';
import type { TenantChange, TenantPlan } from './import-tenants.ts';

/** `needsUser`: its user is chosen once the permissions are imported. */
type PlannedBridge = Item<BridgeDefinition> & BridgeName & { readonly needsUser: boolean };

export class BridgePlan {
  /** About stored bridges that do not fit the cluster, and users that were chosen. */
  readonly #warnings: string[];
  readonly #context: Context;
  readonly #tenants: TenantPlan;
  readonly #author: Principal;
  readonly #items = new Map<string, PlannedBridge>();
  /** Bridges of the cluster after the import. */
  #count: number | null = null;
  /** In the order in which they are tried for shovels. */
  #users: readonly UserRecord[] | null = null;

  constructor(context: Context, tenants: TenantPlan, author: Principal, warnings: string[]) {
    this.#warnings = warnings;
    this.#context = context;
    this.#tenants = tenants;
    this.#author = author;
  }

  get items(): readonly PlannedBridge[] {
    return [...this.#items.values()];
  }

  /** The bridges as the limit on parameters counts them. */
  get asParameters(): TenantChange[] {
    return this.items.map(({ what, vhost, component, name }) => ({
      what,
      command: { kind: 'setParameter', vhost, component, name, value: null },
    }));
  }

  /** Returns why the item is left out, or null. */
  read(item: Given, what: string): string | null {
    const { bridges, admin } = this.#context;
    const [vhost, name] = [this.#tenants.vhostOf(item, what), shortText(item.name, `${what}.name`)];
    const { value } = item;
    const component = `${item.component}`;
    const bridge = { vhost, component, name };
    const present = admin.metadata.parameters.parameter(vhost, component, name);
    if (item.inactive === true || (present !== undefined && isDeepStrictEqual(present.value, value)))
      return `${component} '${name}' was inactive when the file was exported, so you must define it again. A ${component} becomes inactive if its user is deleted, or if the cluster cannot read the ${component}'s definition (because cluster.secret was changed, or an older release stored the definition)`;
    const isPush = component === pushComponent;
    if (isPush && (!isObject(value) || (value.queue ?? value.url) === undefined))
      throw new Unsupported(`${what}.value is not a valid push: it must have a queue and a url`);
    const needsUser =
      !isPush && isObject(value) && !bridges.namesUser(component, value) && hasTag(this.#author, 'administrator');
    const wanted = this.#check(bridge, needsUser ? { ...value, user: this.#author.user } : value, `${what}.value`);
    if (!needsUser && !this.#tenants.hasUser(wanted.user))
      return `there is no user '${wanted.user}' for ${component} '${name}'`;
    const key = keyOf(vhost, `${component} ${name}`);
    if (bridges.find(bridge) === undefined && !this.#items.has(key)) {
      this.#count = (this.#count ?? bridges.all().length) + 1;
      bridges.checkCount(this.#count);
    }
    this.#items.set(key, { ...bridge, what, wanted, needsUser });
    // The addresses do not depend on the rest of the import, so a check without an import reports them too.
    this.#warnOfField(bridge, bridges.addressProblem(bridge, wanted));
    return null;
  }

  /** Throws if the binding is an SNS subscription with an invalid filter. */
  checkSubscription({ vhost, what, wanted }: Item<Binding>): void {
    const notes = notesIn({ ...wanted, vhost });
    if (notes === null) return;
    try {
      const attributes = fieldOf(parseJson(notes), 'attributes');
      if (!isObject(attributes) || typeof (attributes.FilterPolicy ?? '') !== 'string')
        throw badRequest('attributes: must be a JSON object, and its FilterPolicy must be a string');
      filterOf(attributesIn(attributes));
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      throw new Unsupported(`${what}.arguments.${snsArgument}.${error.detail}`);
    }
  }

  /** An import can skip any shovel or upstream that is refused: RabbitMQ may take it, and earlier releases have skipped them all. */
  #check(bridge: BridgeName, value: unknown, what: string): BridgeDefinition {
    try {
      return this.#context.bridges.read(this.#author, bridge, value, what);
    } catch (error) {
      throw error instanceof BrokerError && bridge.component !== pushComponent ? new Unsupported(error.detail) : error;
    }
  }

  async store(by: Author, bridge: PlannedBridge): Promise<void> {
    const { bridges } = this.#context;
    const warn = (text: string) => void this.#warnings.push(`${bridge.component} '${bridge.name}' ${text}`);
    const user = bridge.needsUser ? await this.#chooseUser(bridge) : bridge.wanted.user;
    if (user === undefined)
      return warn(`was skipped: the cluster has no user that the ${bridge.component} could run as`);
    if (user !== bridge.wanted.user) warn(`does not specify a user, so it runs as '${user}'`);
    const wanted = { ...bridge.wanted, user };
    await bridges.store(by, bridge, wanted);
    this.#warnOfField(bridge, bridges.localMisfit(bridge, wanted));
  }

  /** `problem` begins with the name of the field. */
  #warnOfField({ component, name, vhost }: BridgeName, problem: string | null): void {
    if (problem !== null)
      this.#warnings.push(`${component} '${name}' in vhost '${vhost}' cannot run because of its ${problem}`);
  }

  /**
   * RabbitMQ's shovels and upstreams have no user. Such a bridge keeps the user that it has. A new one gets the first user who has its permissions: the author,
   * an administrator, or any other. If none has them, it waits for those of the author or of an administrator.
   */
  async #chooseUser(bridge: PlannedBridge): Promise<string | undefined> {
    const { bridges, admin, turns } = this.#context;
    const fits = (user: string) => bridges.localMisfit(bridge, { ...bridge.wanted, user }) === null;
    const stored = bridges.open(bridges.find(bridge));
    const { access } = admin.metadata;
    if (stored !== null && access.user(stored.definition.user)?.uid === stored.userUid) return stored.definition.user;
    const rank = ({ uid, tags }: UserRecord) => (uid === this.#author.uid ? 0 : tags.includes('administrator') ? 1 : 2);
    this.#users ??= [...access.users()].sort((a, b) => rank(a) - rank(b));
    let fitting: string | undefined;
    for (const { name, uid, tags } of this.#users) {
      if (turns.isOver) await turns.next();
      if (!fits(name)) continue;
      // An upstream fits any user of its virtual host, but its links must write.
      const rights = new Rights(() => access, { user: name, uid, tags }, bridge.vhost);
      if (bridge.component !== upstreamComponent || rights.has('write', 'exchange', '')) return name;
      fitting ??= name;
    }
    return fitting ?? this.#users.find((user) => rank(user) < 2)?.name;
  }
}
