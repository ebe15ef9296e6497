// Checks, stores and shows the definitions of pushes, shovels and upstreams. Runners trust a sealed definition, so requests and imports store one only through this class.
//
// State owned: the definitions that were unsealed, as long as their parameters exist; the links, until the metadata changes.

import { isDeepStrictEqual } from 'node:util';
import { isInForce, notYetInForce, type ParameterRecord } from '../../../../cluster/index.ts';
import type { KeySealer } from '../../../access/access-keys.ts';
import type { Author } from '../../../access/changes.ts';
import { changeableVhosts, hasTag, seesAll, visibleVhosts } from '../../../access/roles.ts';
import {
  isBridgeComponent,
  pushComponent,
  shovelComponent,
  upstreamComponent,
} from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { linksIn } from '../../../bridges/federation/links.ts';
import { type Inherited, partsOf, seal, type Unsealed, unseal } from '../../../bridges/sealed.ts';
import { type ShovelTerms, type StoredShovel, shovelTerms } from '../../../bridges/shovels/definition.ts';
import type { OwnBrokerTest } from '../../../bridges/shovels/own-ends.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { Principal } from '../../../broker/api.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, Unsupported } from '../../http-kit/values.ts';
import type { BridgeDefinition, BridgeKind, BridgeName } from './bridge-kind.ts';
import { BridgeReviews } from './bridge-reviews.ts';
import type { WireRefusal } from './broker-uris.ts';
import { pushKind, type UrlRefusal } from './push-kind.ts';
import { shovelKind } from './shovel-kind.ts';
import { upstreamKind } from './upstream-kind.ts';

export interface BridgeRules {
  readonly sealer: KeySealer;
  readonly bridgesMax: number;
  readonly linksMax: number;
  readonly refusal: UrlRefusal;
  readonly wireRefusal: WireRefusal;
  readonly isOwnBroker: OwnBrokerTest;
}

type Opened = Unsealed<BridgeDefinition>;
export type Control = 'pause' | 'resume' | 'restart';

/** False also for a parameter `push` that an earlier release has stored. */
const isBridge = ({ component, isChecked }: ParameterRecord): boolean =>
  isBridgeComponent(component) && isChecked === true;

const withoutOwner = <Of extends Inherited>({ 'queue-owner': _, ...rest }: Of) => rest;

export class BridgeStore {
  readonly #admin: Administration;
  readonly #rules: BridgeRules;
  readonly #reviews: BridgeReviews;
  readonly #kinds: Readonly<Record<string, BridgeKind>>;
  readonly #opened = new WeakMap<ParameterRecord, Opened | null>();
  #links: (ReturnType<typeof linksIn> & { readonly index: number }) | null = null;

  constructor(admin: Administration, rules: BridgeRules, argumentsBytesMax: number) {
    this.#admin = admin;
    this.#rules = rules;
    this.#reviews = new BridgeReviews(admin);
    this.#kinds = {
      [pushComponent]: pushKind(admin, rules.refusal),
      [shovelComponent]: shovelKind(admin, argumentsBytesMax, rules.wireRefusal, rules.isOwnBroker),
      [upstreamComponent]: upstreamKind(admin, rules.wireRefusal, () => this.links().links),
    };
  }

  all(vhost?: string): ParameterRecord[] {
    return [...this.#admin.metadata.parameters.parameters(vhost)].filter(isBridge);
  }

  links(): ReturnType<typeof linksIn> {
    const { metadata } = this.#admin;
    const index = metadata.appliedIndex;
    if (this.#links?.index !== index) this.#links = { ...linksIn(metadata, this.#rules.linksMax), index };
    return this.#links;
  }

  visible(principal: Principal, component: string, vhost?: string): ParameterRecord[] {
    return this.all(vhost).filter((one) => one.component === component && this.isVisible(principal, one));
  }

  find({ vhost, component, name }: BridgeName): ParameterRecord | undefined {
    const found = this.#admin.metadata.parameters.parameter(vhost, component, name);
    return found !== undefined && isBridge(found) ? found : undefined;
  }

  /** Throws unless the bridge exists, and the user may see it. */
  get(principal: Principal, bridge: BridgeName): ParameterRecord {
    const vhost = this.#admin.vhost(bridge.vhost);
    const found = this.find(bridge);
    if (found !== undefined && this.isVisible(principal, found)) return found;
    throw new BrokerError('not-found', `no ${bridge.component} '${bridge.name}' in vhost '${vhost}'`);
  }

  /** For any parameter. A shovel tells of the virtual hosts at its ends, so only its user and the users of those see it. */
  isVisible(principal: Principal, parameter: ParameterRecord): boolean {
    if (seesAll(principal)) return true;
    const isVisible = visibleVhosts(this.#admin.metadata.access, principal);
    return isVisible(parameter.vhost!) && this.#reaches(principal, parameter, isVisible);
  }

  /** Throws if a shovel of this name is another user's, and acts in a virtual host where this user may not. */
  checkChange(principal: Principal, bridge: BridgeName): void {
    const found = this.find(bridge);
    if (found === undefined || hasTag(principal, 'administrator')) return;
    if (this.#reaches(principal, found, changeableVhosts(this.#admin.metadata.access, principal))) return;
    const text = `${bridge.component} '${bridge.name}' belongs to another user: to change it, you need permissions in both its source and destination vhosts`;
    throw new BrokerError('not-authorised', text);
  }

  #reaches(principal: Principal, parameter: ParameterRecord, mayEnter: (vhost: string) => boolean): boolean {
    const vhostsOf = isBridge(parameter) ? this.#kinds[parameter.component]!.vhostsOf : undefined;
    if (vhostsOf === undefined) return true;
    const opened = this.open(parameter);
    return opened !== null && (opened.userUid === principal.uid || vhostsOf(opened.definition).every(mayEnter));
  }

  /** Null: there is no bridge, or no secret of this node opens it. */
  open(parameter: ParameterRecord | undefined): Opened | null {
    if (parameter === undefined) return null;
    if (!this.#opened.has(parameter)) this.#opened.set(parameter, unseal(this.#rules.sealer, parameter));
    return this.#opened.get(parameter) ?? null;
  }

  /** Null: it is no shovel, or no secret of this node opens it. */
  shovelTerms(parameter: ParameterRecord): ShovelTerms | null {
    const opened = parameter.component === shovelComponent ? this.open(parameter) : null;
    return opened && shovelTerms(opened.definition as StoredShovel);
  }

  /** Returns the value of any parameter as answers have it. */
  shown(parameter: ParameterRecord, hasSecrets = false): unknown {
    if (!isBridge(parameter)) return parameter.value;
    const definition = this.open(parameter)?.definition;
    const kind = this.#kinds[parameter.component]!;
    return definition === undefined
      ? kind.shownSealed(withoutOwner(partsOf(parameter)!.fields))
      : kind.shown(withoutOwner(definition), hasSecrets);
  }

  /** Returns any parameter as exports have it. An import must not start a bridge that was never checked, or whose user is gone and may have a namesake. */
  exported(parameter: ParameterRecord, hasSecrets: boolean): { readonly value: unknown; readonly inactive?: true } {
    const value = this.shown(parameter, hasSecrets);
    if (!isBridgeComponent(parameter.component)) return { value };
    const opened = this.open(parameter);
    const isActive =
      opened !== null && this.#admin.metadata.access.user(opened.definition.user)?.uid === opened.userUid;
    return isActive ? { value } : { value, inactive: true };
  }

  namesUser(component: string, value: Description): boolean {
    return this.#kinds[component]!.userIn(value) !== undefined;
  }

  /** Checks a definition and its author, and returns it with its user and its secrets. `what`: names the value in errors. */
  read(author: Principal, bridge: BridgeName, value: unknown, what: string): BridgeDefinition {
    const { metadata } = this.#admin;
    const { component, name } = bridge;
    const kind = this.#kinds[component]!;
    if (!isInForce(kind.since, metadata.machineVersion))
      throw new Unsupported(notYetInForce(kind.since, `a ${component}`, metadata));
    if (name === '' || Buffer.byteLength(name) > kind.nameBytesMax)
      throw badRequest(`the ${component} name must be 1 to ${kind.nameBytesMax} bytes long`);
    // The name is part of that of its own queue, which clients could not name then.
    if (component === shovelComponent && /[\r\n]/.test(name))
      throw badRequest('a shovel name cannot contain a line break');
    this.checkChange(author, bridge);
    const given = f.check(f.anyObject, value, what);
    const isAdministrator = hasTag(author, 'administrator');
    const self = metadata.access.user(author.user)?.uid === author.uid ? author.user : undefined;
    const named = kind.userIn(given);
    const user = named === undefined ? self : named;
    if (user === undefined)
      throw badRequest(
        `${what}.user is missing. By default the ${component} runs as the user who defines it, but you are signed in as '${author.user}', who is not a user stored in the cluster. An administrator must set this field to an existing user`,
      );
    if (user !== self && !isAdministrator)
      throw new BrokerError(
        'not-authorised',
        `${what}.user: only an administrator can make the ${component} run as another user; omit this field`,
      );
    const stored = this.open(this.find(bridge));
    const isForeign = stored !== null && !isAdministrator && stored.userUid !== author.uid;
    const none =
      'the cluster has no stored value for it (exports include secrets only with --secrets or ?secrets=true)';
    const kept = isForeign ? `the ${component} belongs to another user` : (stored?.definition ?? none);
    const definition = kind.read({ ...given, user }, what, kept);
    const fixed = stored === null ? undefined : kind.fixedField?.(bridge, stored.definition, definition);
    if (fixed === undefined) return definition;
    throw badRequest(
      `${what}.${fixed} cannot be changed, because the ${component} has already declared a queue on the remote broker, and that queue keeps its original arguments. Add a new ${component} with a different name, then delete the old ${component}. Messages are duplicated while both are running`,
    );
  }

  /** Throws if the cluster may not have so many bridges. */
  checkCount(count: number): void {
    const { bridgesMax } = this.#rules;
    if (count > bridgesMax)
      throw new Unsupported(
        `the cluster is limited to ${bridgesMax} HTTP pushes, shovels and federation upstreams in total: delete one, or raise bridges.max`,
      );
  }

  /** Returns why a valid definition does not fit the cluster as it is now, beginning with the field's name; or null. */
  misfit(bridge: BridgeName, definition: BridgeDefinition): string | null {
    return this.localMisfit(bridge, definition) ?? this.addressProblem(bridge, definition);
  }

  /** Returns why nodes would not connect to the bridge's addresses, beginning with the field's name; or null. */
  addressProblem(bridge: BridgeName, definition: BridgeDefinition): string | null {
    return this.#kinds[bridge.component]!.refusal(bridge.vhost, definition);
  }

  /** As `misfit`, but whatever its addresses are. */
  localMisfit(bridge: BridgeName, definition: BridgeDefinition): string | null {
    const user = this.#admin.metadata.access.user(definition.user);
    if (user === undefined) return `user: there is no user '${definition.user}'; create the user first`;
    const principal = { user: user.name, uid: user.uid, tags: user.tags };
    return this.#kinds[bridge.component]!.misfit(bridge.vhost, this.#complete(bridge, definition), principal);
  }

  /** Defines a bridge as a request asks for it. `yields`: a definition of the same moment stays. */
  async put(by: Author, bridge: BridgeName, value: unknown, yields = false): Promise<void> {
    const definition = this.read(by.principal, bridge, value, 'value');
    if (this.find(bridge) === undefined) this.checkCount(this.all().length + 1);
    const misfit = this.misfit(bridge, definition);
    if (misfit !== null) throw badRequest(`value.${misfit}`);
    await this.store(by, bridge, definition, yields);
  }

  /** Stores what `read` has returned. It never replaces a definition that it has not seen, whose own queue may have messages. */
  async store(by: Author, bridge: BridgeName, definition: BridgeDefinition, yields = false): Promise<void> {
    const find = () => this.#admin.metadata.parameters.parameter(bridge.vhost, bridge.component, bridge.name);
    const present = find();
    const user = this.#admin.metadata.access.user(definition.user);
    if (user === undefined) throw badRequest(`there is no user '${definition.user}'`);
    const complete = this.#complete(bridge, definition);
    const wanted = {
      definition: (await this.#kinds[bridge.component]!.locate?.(complete)) ?? complete,
      userUid: user.uid,
    };
    if (isDeepStrictEqual(this.open(this.find(bridge)), wanted)) return this.#reviews.ask();
    try {
      await this.#write(by, bridge, wanted, 'define', present);
    } catch (error) {
      if (!(error instanceof BrokerError && error.code === 'not-found')) throw error;
      this.#admin.vhost(bridge.vhost);
      if (yields && find() !== undefined) return;
      this.checkChange(by.principal, bridge);
      await this.store(by, bridge, definition, yields);
    }
  }

  /** Changes checked fields of a bridge that this node can open. Rejects with `not-found` if it has changed meanwhile. */
  async amend(by: Author, bridge: BridgeName, changes: object): Promise<void> {
    const stored = this.open(this.find(bridge))!;
    await this.#write(
      by,
      bridge,
      { ...stored, definition: { ...stored.definition, ...changes } },
      'change',
      this.find(bridge),
    );
  }

  /** Stores the definition of a backup, which was checked when it was first stored. Its user must exist. */
  async restore(by: Author, bridge: BridgeName, definition: BridgeDefinition): Promise<void> {
    const { access, parameters } = this.#admin.metadata;
    const present = parameters.parameter(bridge.vhost, bridge.component, bridge.name);
    await this.#write(by, bridge, { definition, userUid: access.user(definition.user)!.uid }, 'define', present);
  }

  /** Keeps the user and the secrets, and undoes no change or deletion of the same moment. */
  async control(by: Author, bridge: BridgeName, verb: Control): Promise<void> {
    const present = this.get(by.principal, bridge);
    this.checkChange(by.principal, bridge);
    const stored = this.open(present);
    if (stored === null)
      throw badRequest(
        `${bridge.component} '${bridge.name}' was encrypted with a different cluster secret: set cluster.secret.previous to the old secret. If the old secret is lost, define the ${bridge.component} again`,
      );
    const { paused = false, ...rest } = stored.definition;
    if (verb === (paused ? 'pause' : 'resume')) return this.#reviews.ask();
    const definition = { pause: { ...rest, paused: true }, resume: rest, restart: stored.definition }[verb];
    try {
      await this.#write(by, bridge, { ...stored, definition }, verb, present);
    } catch (error) {
      const isChanged = (this.find(bridge) ?? present) !== present;
      if (!(error instanceof BrokerError && error.code === 'not-found' && isChanged)) throw error;
      await this.control(by, bridge, verb);
    }
  }

  async delete(by: Author, bridge: BridgeName): Promise<void> {
    this.checkChange(by.principal, bridge);
    await this.#admin.change(by, { kind: 'clearParameter', ...bridge });
    await this.#reviews.ask();
  }

  #complete(bridge: BridgeName, definition: BridgeDefinition): BridgeDefinition {
    const earlier = this.open(this.find(bridge))?.definition ?? null;
    const complete = this.#kinds[bridge.component]!.complete?.(
      bridge.name,
      definition,
      earlier && withoutOwner(earlier),
    );
    const owner = earlier?.['queue-owner'];
    return { ...(complete ?? definition), ...(owner !== undefined && { 'queue-owner': owner }) };
  }

  /** Each write restarts the bridge. */
  async #write(
    by: Author,
    bridge: BridgeName,
    wanted: Opened,
    verb: Control | 'define' | 'change',
    present: ParameterRecord | undefined,
  ): Promise<void> {
    const { vhost, component, name } = bridge;
    const kind = this.#kinds[component]!;
    const command = seal(this.#rules.sealer, { vhost, component, name }, wanted, kind.sealedFields);
    const isUnconditional = verb === 'define' && !isInForce('notifications', this.#admin.metadata.machineVersion);
    await this.#admin.change(by, isUnconditional ? command : { ...command, expects: present?.value ?? null });
    const details = kind.details(wanted.definition);
    this.#admin.changes.note(by, { event: `${verb}${kind.title}`, vhost, object: name, result: 'ok', details });
    if (present !== undefined) await this.#reviews.ask();
  }
}
