// Imports the pushes of definitions, after everything else.
//
// An export must import again, whatever has become of the queue, the permissions or the address of a push. So such a push is stored with a warning, and
// waits as it did before: its runner checks these at each moment. A push without its user is left out.

import { isDeepStrictEqual } from 'node:util';
import type { Author } from '../../../access/changes.ts';
import { type PushDefinition, pushComponent } from '../../../bridges/pushes/definition.ts';
import type { Principal } from '../../../broker/api.ts';
import { isObject, shortText, Unsupported } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import type { Given } from '../api/declarations.ts';
import { type Item, keyOf } from './definitions.ts';
import type { TenantChange, TenantPlan } from './import-tenants.ts';

type PlannedPush = Item<PushDefinition> & { readonly name: string };

export class PushPlan {
  /** About stored pushes that do not fit the cluster. */
  readonly warnings: string[] = [];
  readonly #context: Context;
  readonly #tenants: TenantPlan;
  readonly #author: Principal;
  readonly #items = new Map<string, PlannedPush>();
  /** Pushes of the cluster after the import. */
  #count: number | null = null;

  constructor(context: Context, tenants: TenantPlan, author: Principal) {
    this.#context = context;
    this.#tenants = tenants;
    this.#author = author;
  }

  get items(): readonly PlannedPush[] {
    return [...this.#items.values()];
  }

  /** The pushes as the limit on parameters counts them. */
  get asParameters(): TenantChange[] {
    return this.items.map(({ what, vhost, name }) => ({
      what,
      command: { kind: 'setParameter', vhost, component: pushComponent, name, value: null },
    }));
  }

  /** Returns why the item is left out, or null. */
  read(item: Given, what: string): string | null {
    const { pushes, admin } = this.#context;
    const [vhost, name] = [this.#tenants.vhostOf(item, what), shortText(item.name, `${what}.name`)];
    const { value } = item;
    const present = admin.metadata.parameters.parameter(vhost, pushComponent, name);
    if (item.inactive === true || (present !== undefined && isDeepStrictEqual(present.value, value)))
      return `push '${name}' is inactive: its user was deleted, an earlier release has stored it, or another cluster secret has sealed it`;
    if (!isObject(value) || (value.queue ?? value.url) === undefined)
      throw new Unsupported(`${what}.value is no push, which has a queue and a url`);
    const wanted = pushes.read(this.#author, { vhost, name }, value, `${what}.value`);
    if (!this.#tenants.hasUser(wanted.user)) return `there is no user '${wanted.user}' for push '${name}'`;
    if (pushes.find({ vhost, name }) === undefined && !this.#items.has(keyOf(vhost, name))) {
      this.#count = (this.#count ?? pushes.all().length) + 1;
      pushes.checkCount(this.#count);
    }
    this.#items.set(keyOf(vhost, name), { vhost, name, what, wanted });
    return null;
  }

  async store(by: Author, push: PlannedPush): Promise<void> {
    const { pushes } = this.#context;
    await pushes.store(by, push, push.wanted);
    const misfit = pushes.misfit(push.vhost, push.wanted);
    if (misfit !== null) this.warnings.push(`push '${push.name}' is stored, but check ${push.what}.value.${misfit}`);
  }
}
