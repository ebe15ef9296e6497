// Plans an import: reads definitions, finds all their problems, and changes nothing.
//
// There are three kinds of problems. Wrong: no broker would accept the item. Unsupported: other brokers accept it, and `?skip=unsupported` imports
// the rest. Left out: the import loses nothing without it, so the answer only mentions it.

import {
  type Arguments,
  type MetadataView,
  noTerms,
  ofKafkaArgument,
  orderArgument,
  type PolicyFinder,
  partitionName,
  predeclaredExchanges,
  type RoutingType,
  retentionOf,
  routingTypeOf,
  settingsComponent,
  topicExchange,
} from '../../../../cluster/index.ts';
import { isBridgeComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { nearest } from '../../../base/nearest.ts';
import type { Binding, ExchangeDeclaration, Principal, QueueDeclaration } from '../../../broker/api.ts';
import { generatedPrefix, withoutLineBreaks } from '../../../broker/names.ts';
import type { TopicChange } from '../../../broker/topics/api.ts';
import { weighSelective } from '../../../broker/topology/selective-bindings.ts';
import {
  differentExchange,
  differentQueue,
  invalidBinding,
  invalidExchange,
  invalidQueue,
} from '../../../broker/topology/topology.ts';
import type { ImportCheck } from '../../../http-answers/index.ts';
import type { Document, Section } from '../../http-kit/body.ts';
import * as f from '../../http-kit/fields.ts';
import {
  asText,
  badRequest,
  isObject,
  restoredArguments,
  throwIfAny,
  Unsupported,
  wellFormed,
} from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import {
  bindingBody,
  exchangeBody,
  type Given,
  queueBody,
  readBinding,
  readExchange,
  readQueue,
} from '../api/declarations.ts';
import { queueKindProblem } from '../api/policy-definitions.ts';
import { queueTypes } from '../api/vhost-routes.ts';
import type { Item } from './definitions.ts';
import { BridgePlan } from './import-bridges.ts';
import { fallbackProblems, finderOf } from './import-fallbacks.ts';
import { FieldNames } from './import-fields.ts';
import { limitProblems, orderLimits } from './import-limits.ts';
import { MqttPlan } from './import-mqtt.ts';
import {
  assembledSettings,
  contradictions,
  orderProblems,
  partialPolicyProblems,
  withLongestAges,
} from './import-order.ts';
import { displacedProblems, markProblems, outcomeProblems } from './import-outcomes.ts';
import { PartitionPlan } from './import-partitions.ts';
import { type TenantChange, TenantPlan } from './import-tenants.ts';
import { type Owner, TopicPlan } from './import-topics.ts';
import { readAccounts, type WithAccounts } from './sqs-notes.ts';

/** Fields that describe the cluster or the virtual host that the file is of, so ignoring them loses nothing. */
const aboutTheExport: ReadonlySet<string> = new Set([
  'rabbit_version',
  'rabbitmq_version',
  'product_name',
  'product_version',
  'rabbitmq_definition_format',
  'original_vhost_name',
  'original_cluster_name',
  'explanation',
]);
/** Fields of a single virtual host in its export; its limits are among the parameters, too. */
const aboutTheVhost: ReadonlySet<string> = new Set([
  'name',
  'description',
  'tags',
  'metadata',
  'default_queue_type',
  'limits',
  'tracing',
]);
const problemsShownMax = 20;
/** The check stops after this many problems. */
const problemsMax = 200;

/** Exchanges that each virtual host has from the start. */
const ownExchanges = new Map(predeclaredExchanges);

/** Definitions of one file. */
export interface Source {
  /** Precedes the names of items in errors: '' or `FILE: `. */
  readonly prefix: string;
  readonly document: Document;
}

/** Both brokers write `rabbitmq_version`, but only RabbitMQ writes `rabbit_version`. */
function exporterOf(document: Document): TenantPlan['exporter'] {
  if (document.has('rabbit_version')) return 'RabbitMQ';
  return document.has('product_name') ? 'Warren' : null;
}

type Reader = (item: Given, what: string) => unknown;

export class ImportPlan {
  readonly exchanges: Item<ExchangeDeclaration>[] = [];
  readonly queues: Item<QueueDeclaration & WithAccounts>[] = [];
  /** The bindings to make. */
  bindings: readonly Item<Binding>[] = [];
  readonly partitions: PartitionPlan;
  readonly bridges: BridgePlan;
  /** Changes of the settings of topics, which come after the bindings. */
  settings: readonly Item<TopicChange>[] = [];
  /** Changes of virtual hosts, users and so on; `late` ones come after the queues. */
  changes: readonly TenantChange[] = [];
  late: readonly TenantChange[] = [];
  readonly unsupported: string[] = [];
  readonly leftOut: string[] = [];
  /** Grows while the plan is carried out. */
  readonly warnings: string[] = [];
  readonly #wrong: string[] = [];
  /** True if the check stopped early, because there were too many problems. */
  #isCut = false;
  readonly #context: Context;
  readonly #metadata: MetadataView;
  readonly #tenants: TenantPlan;
  readonly #topics: TopicPlan;
  readonly #mqtt: MqttPlan;
  /** Exchanges that the definitions bind a partition to, by vhost and name. */
  readonly #assembled = new Set<string>();
  /** The bindings that are taken, as the definitions have them. */
  readonly #bindings: Item<Binding>[] = [];
  readonly #selectorWeights = new Map<string, number>();
  /** The arguments in the section `queues`, by vhost and name. */
  readonly #arguments = new Map<string, Arguments>();
  readonly #finders = new Map<string, PolicyFinder>();
  /** The virtual host to import into. Null: all virtual hosts. */
  readonly #vhost: string | null;
  /** The exchanges and queues that the definitions declare, by vhost and name. Null: the declaration is not taken. */
  readonly #exchanges = new Map<string, ExchangeDeclaration | null>();
  readonly #queues = new Map<string, QueueDeclaration | null>();
  /** These are checked and counted, but not declared again. */
  #repeatedQueues = 0;

  private constructor(context: Context, vhost: string | null, author: Principal) {
    this.#context = context;
    this.#metadata = context.admin.metadata;
    this.#vhost = vhost;
    this.#mqtt = new MqttPlan(this.#metadata);
    this.partitions = new PartitionPlan(this.#metadata);
    this.#topics = new TopicPlan(this.#metadata, context.options);
    this.#tenants = new TenantPlan(this.#metadata, context.options, vhost, (problem) => this.unsupported.push(problem));
    this.bridges = new BridgePlan(context, this.#tenants, author, this.warnings);
  }

  /** `sources` count as one file: each may refer to what is in another. `vhost` null: for all virtual hosts. */
  static async read(
    context: Context,
    sources: readonly Source[],
    vhost: string | null,
    author: Principal,
  ): Promise<ImportPlan> {
    const plan = new ImportPlan(context, vhost, author);
    const readers: Record<string, Reader> = {};
    for (const kind of Object.keys(TenantPlan.readers))
      readers[kind] = (item, what) => plan.#tenants.read(kind, item, what);
    readers.parameters = (item, what) => plan.#readParameter(item, what);
    readers.topics = (item, what) =>
      plan.#topics.read(plan.#tenants.vhostOf(item, what), item, what, (problem) => plan.leftOut.push(problem));
    readers.exchanges = (item, what) => plan.#readExchange(item, what);
    readers.queues = (item, what) => plan.#mqtt.defers(item, what) || plan.#readQueue(item, what);
    readers.bindings = (item, what) => {
      for (const one of plan.#mqtt.bindingsOf(item, plan.#tenants.vhostOf(item, what), plan.#tenants.exporter))
        plan.#readBinding(one, what);
    };
    for (const source of sources) plan.#checkSections(source, Object.keys(readers));
    for (const [kind, reader] of Object.entries(readers)) {
      for (const { prefix, document } of sources) {
        const section = document.get(kind);
        plan.#tenants.exporter = exporterOf(document);
        if (section !== undefined) await plan.#readEach(`${prefix}${kind}`, section, new FieldNames(kind), reader);
      }
      if (kind === 'queues')
        for (const { item, what } of plan.#mqtt.qos0Queues)
          await plan.#readOne(what, () => plan.#hasQueue(item, what) || plan.#readQueue(item, what));
    }
    for (const warning of [...plan.#tenants.warnings, ...plan.#mqtt.warnings]) plan.warnings.push(warning);
    await plan.#settle();
    await plan.#checkLimits();
    await plan.#checkRetention();
    return plan;
  }

  /** The topics that are made in one piece, before exchanges and queues. */
  get topics(): readonly Item<TopicChange>[] {
    return this.#topics.declarations;
  }

  /** Number of items in each section. */
  get counts(): Readonly<Record<string, number>> {
    const { exchanges, queues } = this;
    return {
      ...this.#tenants.counts,
      ...(this.#topics.count === 0 ? {} : { topics: this.#topics.count }),
      exchanges: exchanges.length,
      queues: queues.length + this.#repeatedQueues + this.#topics.streams.size,
      bindings: this.#bindings.length,
    };
  }

  /** True if the import creates a user who can log in and manage everything. */
  get bringsAdministrator(): boolean {
    return this.changes.some(
      ({ command }) =>
        command.kind === 'setUser' && command.password != null && command.tags?.includes('administrator') === true,
    );
  }

  /** Returns why the definitions are refused, or null. */
  refusal(skipsUnsupported: boolean): string | null {
    const refused = [...this.#wrong, ...(skipsUnsupported ? [] : this.unsupported)];
    if (refused.length === 0) return null;
    const shown = refused.slice(0, problemsShownMax).join('; ');
    const more = refused.length - problemsShownMax;
    const rest = this.#isCut ? ' (the check stopped early, so there may be others)' : '';
    return `nothing was changed: ${shown}${more > 0 ? `; and ${more} more${rest}` : ''}`;
  }

  get report(): ImportCheck {
    const { counts: imported, unsupported, leftOut: skipped, warnings } = this;
    return { imported, invalid: this.#wrong, unsupported, skipped, warnings, is_complete: !this.#isCut };
  }

  /** True if no item is wrong. Some may be unsupported. */
  get isValid(): boolean {
    return this.#wrong.length === 0;
  }

  #checkSections({ prefix, document }: Source, known: readonly string[]): void {
    const names = [...document.keys()];
    // A file without any known section may be the answer to a refused request, for example, saved as a backup.
    if (names.length > 0 && !names.some((name) => known.includes(name) || aboutTheExport.has(name))) {
      this.#wrong.push(`${prefix}no definitions were found: expected at least one of the sections ${known.join(', ')}`);
      return;
    }
    for (const [kind, section] of document) {
      const isKnown = known.includes(kind);
      if (section.isEmpty || aboutTheExport.has(kind) || (isKnown && section.isList)) continue;
      if (isKnown) this.#wrong.push(`${prefix}${kind} must be a list`);
      else if (this.#vhost !== null && aboutTheVhost.has(kind)) continue;
      else {
        const meant = section.isList ? nearest(kind.toLowerCase(), known) : null;
        if (meant === null) this.leftOut.push(`${prefix}section '${kind}' is unknown`);
        else this.#wrong.push(`${prefix}section '${kind}' is unknown: did you mean ${meant}?`);
      }
    }
  }

  async #readEach(kind: string, section: Section, names: FieldNames, read: Reader): Promise<void> {
    let count = 0;
    for await (const items of section.items())
      for (const item of items) {
        if (this.#isCut) return;
        const what = `${kind}[${count++}]`;
        await this.#readOne(what, () => {
          if (!isObject(item)) throw badRequest('must be an object');
          const misspelt = names.problemOf(item);
          if (misspelt !== null) throw badRequest(misspelt);
          return read(item, what);
        });
      }
  }

  /** Records the problem that `read` throws. */
  async #readOne(what: string, read: () => unknown): Promise<void> {
    const { turns } = this.#context;
    if (turns.isOver) await turns.next();
    try {
      if (!this.#isCut) await read();
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const problems = error instanceof Unsupported ? this.unsupported : this.#wrong;
      problems.push(error.detail.startsWith(what) ? error.detail : `${what}: ${error.detail}`);
      this.#isCut = problems.length >= problemsMax;
    }
  }

  /** Decides what depends on all sections: the partitions, and the settings of each topic. */
  async #settle(): Promise<void> {
    const { turns } = this.#context;
    this.bindings = await this.partitions.settle(this.#bindings, turns);
    this.settings = await this.#topics.configurations(this, (problem) => this.leftOut.push(problem), turns);
    this.settings = await assembledSettings(this.#metadata, this, turns);
    this.settings = await withLongestAges(this.#metadata, this, this.#topics.isListed, turns);
  }

  async #checkRetention(): Promise<void> {
    const [metadata, { turns }] = [this.#metadata, this.#context];
    // RabbitMQ and backups can have such policies, so an import stores them.
    for (const { command } of this.#tenants.changes) {
      const problem = command.kind === 'setPolicy' ? queueKindProblem(command) : null;
      if (problem !== null) this.warnings.push(problem);
    }
    for (const problem of [
      ...(await contradictions(metadata, this, turns)),
      ...displacedProblems(this),
      ...(await markProblems(metadata, this, turns)),
      ...(await orderProblems(metadata, this, turns)),
      ...partialPolicyProblems(metadata, this, this.#tenants.skippedPolicies),
      ...(await fallbackProblems(metadata, this, this.#topics.incomplete, turns)),
    ])
      this.#wrong.push(problem);
    if (this.isValid) for (const problem of await outcomeProblems(metadata, this, turns)) this.#wrong.push(problem);
  }

  async #checkLimits(): Promise<void> {
    const { turns } = this.#context;
    const { changes } = this.#tenants;
    const order = await orderLimits(this.#metadata, changes, [...this.queues, ...this.#topics.streams.values()], turns);
    this.changes = order.beforeQueues.filter(({ accounts }) => accounts === undefined);
    this.late = [...order.afterQueues, ...changes.filter(({ accounts }) => accounts !== undefined)];
    this.#wrong.push(
      ...order.problems,
      ...(await limitProblems(this.#metadata, [...changes, ...this.bridges.asParameters], turns)),
    );
  }

  #readParameter(item: Given, what: string): unknown {
    if (isBridgeComponent(item.component)) return this.#readBridge(item, what);
    if (item.component !== settingsComponent) return this.#tenants.read('parameters', item, what);
    const refused = this.#topics.readParameter(this.#tenants.vhostOf(item, what), item, what);
    if (refused.length > 0)
      this.leftOut.push(`${what}: these topic settings have unsupported values: ${refused.join(', ')}`);
    this.#tenants.counts.parameters = (this.#tenants.counts.parameters ?? 0) + 1;
    return undefined;
  }

  #readBridge(item: Given, what: string): void {
    const leftOut = this.bridges.read(item, what);
    if (leftOut !== null) this.leftOut.push(`${what}: ${leftOut}`);
    else this.#tenants.counts.parameters = (this.#tenants.counts.parameters ?? 0) + 1;
  }

  /** True if the definitions have a topic in partitions of this name. */
  makesPartitions(vhost: string, name: string): boolean {
    return this.#topics.makes(vhost, 'exchange', name) || this.#assembled.has(keyOf(vhost, name));
  }

  /** True if such a topic has partition 0, and so hides a stream of its name. */
  hidesStream(vhost: string, name: string): boolean {
    return this.#topics.makes(vhost, 'exchange', name) || this.partitions.streamOf(vhost, name, 0) !== undefined;
  }

  isOfOnePiece(vhost: string, kind: 'exchange' | 'queue', name: string): boolean {
    return this.#topics.makes(vhost, kind, name);
  }

  /** Finds among the policies that the import leaves a virtual host with. Only after those of the file are read. */
  policiesAfter(vhost: string): PolicyFinder {
    if (!this.#finders.has(vhost)) this.#finders.set(vhost, finderOf(this.#tenants, vhost, this.#metadata.policies));
    return this.#finders.get(vhost)!;
  }

  argumentsOf(vhost: string, stream: string): Arguments | undefined {
    return this.#arguments.get(keyOf(vhost, stream));
  }

  makesStream(vhost: string, name: string): boolean {
    return this.#queues.get(keyOf(vhost, name))?.arguments['x-queue-type'] === 'stream';
  }

  /** Whom a parameter of this name was for in the cluster that the definitions describe. */
  ownerOf(vhost: string, name: string): Owner | undefined {
    const key = keyOf(vhost, name);
    const exchange = this.#exchanges.get(key);
    if (this.#topics.makes(vhost, 'exchange', name)) return 'partitions';
    const isBound = this.partitions.topicOf(vhost, name) !== undefined;
    if (this.partitions.streamOf(vhost, name, 0) !== undefined) return exchange === null ? 'none' : 'partitions';
    if (this.makesStream(vhost, name) && !isBound) return 'plain';
    if (exchange === null || this.#queues.get(key) === null) return 'none';
    if (this.#assembled.has(key) || exchange?.arguments['x-super-stream'] === true) return 'partitions';
    return isBound ? 'none' : undefined;
  }

  #readExchange(item: Given, what: string): void {
    const vhost = this.#tenants.vhostOf(item, what);
    const name = withoutLineBreaks(asText(item.name));
    const present = this.#presentExchange(vhost, name);
    // Every virtual host has the brokers' own exchanges from the start.
    if (name === '' || (name.startsWith('amq.') && present !== undefined)) return;
    const key = keyOf(vhost, name);
    const before = this.#exchanges.get(key);
    if (before == null) this.#exchanges.set(key, null);
    if (name.startsWith('amq.')) {
      this.leftOut.push(`${what}: '${name}' is a built-in RabbitMQ exchange that Warren does not have`);
      return;
    }
    const wanted = restored(
      readExchange(item.name, f.check(exchangeBody, { durable: true, ...item }, what), `${what}.`),
    );
    const existing = present ?? before ?? this.#exchangeOfTopic(vhost, name);
    if (existing === undefined) throwIfAny(invalidExchange(vhost, wanted, this.#context.options));
    else throwIfDifferent(differentExchange({ ...existing, vhost, predeclared: false }, wanted));
    this.#exchanges.set(key, wanted);
    this.exchanges.push({ vhost, what, wanted });
  }

  /** The exchange that the cluster has after the import. Null: the file has it, and it is not taken. */
  #exchange(vhost: string, name: string): ExchangeDeclaration | null | undefined {
    return (
      this.#presentExchange(vhost, name) ??
      this.#exchangeOfTopic(vhost, name) ??
      this.#exchanges.get(keyOf(vhost, name))
    );
  }

  #exchangeOfTopic(vhost: string, name: string): ExchangeDeclaration | undefined {
    return this.#topics.makes(vhost, 'exchange', name)
      ? topicExchange(name, { settings: {}, defaults: null })
      : undefined;
  }

  /** Returns an existing exchange, or one that a new virtual host will have from the start. */
  #presentExchange(vhost: string, name: string): ExchangeDeclaration | undefined {
    if (this.#metadata.vhostExists(vhost)) return this.#metadata.exchange(vhost, name);
    const type = ownExchanges.get(name);
    const plain = { durable: true, autoDelete: false, internal: false, arguments: {} };
    return type === undefined ? undefined : { name, type, ...plain };
  }

  #hasQueue(item: Given, what: string): boolean {
    const vhost = this.#tenants.vhostOf(item, what);
    return this.#queues.has(keyOf(vhost, item.name)) || this.#metadata.queue(vhost, asText(item.name)) !== undefined;
  }

  #readQueue(item: Given, what: string): void {
    const vhost = this.#tenants.vhostOf(item, what);
    const key = keyOf(vhost, item.name);
    const before = this.#queues.get(key);
    if (before == null) this.#queues.set(key, null);
    const given = restored(readQueue(item.name, f.check(queueBody, { durable: true, ...item }, what), `${what}.`));
    this.#arguments.set(key, given.arguments);
    if (this.#topics.makes(vhost, 'queue', given.name)) {
      if (given.arguments['x-queue-type'] !== 'stream')
        throw badRequest(`'${given.name}' is a topic partition, so it must be declared as a stream`);
      return void this.#queues.set(key, given);
    }
    const mayBeHidden = this.#exchange(vhost, given.name)?.arguments['x-super-stream'] === true;
    const wanted = { ...given, arguments: this.#topics.declared(vhost, given.name, mayBeHidden) ?? given.arguments };
    const type = wanted.arguments['x-queue-type'];
    // No virtual host can have `jms` as its default.
    if (typeof type === 'string' && type !== 'jms' && !queueTypes(this.#metadata).includes(type))
      throw new Unsupported(`unsupported queue type '${type}'`);
    const existing =
      this.#metadata.queue(vhost, wanted.name) ??
      (before ? { ...before, vhost, uid: 0, shard: 0, home: null, exclusive: null } : undefined);
    if (existing !== undefined) throwIfDifferent(differentQueue(existing, wanted));
    else {
      if (wanted.name.startsWith('amq.') && !wanted.name.startsWith(generatedPrefix))
        throw new Unsupported(`the name '${wanted.name}' contains the reserved prefix 'amq.*'`);
      const { options } = this.#context;
      throwIfAny(invalidQueue(vhost, wanted.name, wanted, options, this.#metadata));
    }
    const accounts = readAccounts(item.accounts, what, this.#tenants.hasVhost);
    this.#queues.set(key, wanted);
    if (before) this.#repeatedQueues++;
    else this.queues.push({ vhost, what, wanted: { ...wanted, ...accounts, isRestored: true } });
  }

  #readBinding(item: Given, what: string): void {
    const vhost = this.#tenants.vhostOf(item, what);
    const kind = item.destination_type ?? 'queue';
    if (kind !== 'queue' && kind !== 'exchange') throw badRequest('destination_type must be queue or exchange');
    const wanted = restored(
      readBinding(item.source, { kind, name: item.destination }, f.check(bindingBody, item, what), `${what}.`),
    );
    const { source, destination } = wanted;
    // Each queue is bound to the default exchange by its name; some exports include these bindings.
    if (source === '' && kind === 'queue' && wanted.routingKey === destination.name) return;
    if (source === '') throw badRequest('nothing can be bound to the default exchange');
    const exchange = (name: string) => this.#exchange(vhost, name);
    const queue = (name: string) =>
      this.#metadata.queue(vhost, name) ??
      this.#topics.streams.get(keyOf(vhost, name)) ??
      this.#queues.get(keyOf(vhost, name));
    const [from, to] = [exchange(source), kind === 'queue' ? queue(destination.name) : exchange(destination.name)];
    const binding = { vhost, what, wanted };
    const isPartition = this.#readPartition(binding, item, from?.arguments);
    if (from === null || to === null) throw new Unsupported('its source or destination cannot be imported');
    if (from === undefined) throw new Unsupported(`no exchange '${source}' in vhost '${vhost}'`);
    if (to === undefined && kind === 'queue' && destination.name.startsWith(generatedPrefix)) {
      this.leftOut.push(`${what}: the server-named queue '${destination.name}' is not in the definitions`);
      return;
    }
    if (to === undefined) throw new Unsupported(`no ${kind} '${destination.name}' in vhost '${vhost}'`);
    const routingType = routingTypeOf(from.type, from.arguments);
    throwIfAny(invalidBinding(wanted, routingType, this.#context.options));
    this.#checkSelector(vhost, wanted, routingType);
    this.bridges.checkSubscription(binding);
    if (isPartition) {
      this.#topics.checkJoining(vhost, source, destination.name);
      this.#assembled.add(keyOf(vhost, source));
    }
    this.#bindings.push(binding);
  }

  /** Counts only the selectors of the definitions: the virtual host may have the same ones. */
  #checkSelector(vhost: string, binding: Binding, type: RoutingType | null): void {
    const { selectorLimits: limits } = this.#context.options;
    const weight = weighSelective(binding, type, limits);
    if (typeof weight !== 'number') throw weight;
    const total = weight + (this.#selectorWeights.get(vhost) ?? 0);
    this.#selectorWeights.set(vhost, total);
    if (total > limits.totalBytesMax)
      throw badRequest(
        `the selectors in vhost '${vhost}' total more than ${limits.totalBytesMax} bytes (selector.total.bytes.max)`,
      );
  }

  /** Returns true if the binding asks for a partition. `ofExchange`: the arguments of its source, if that is taken. */
  #readPartition(item: Item<Binding>, given: Given, ofExchange: Arguments | undefined): boolean {
    const { vhost, what, wanted } = item;
    const { kind, name } = wanted.destination;
    const number = wanted.arguments[orderArgument];
    if (typeof number !== 'number' || number !== number >>> 0) return false;
    if (kind !== 'queue' || !name.startsWith(partitionName(wanted.source, ''))) return false;
    if (ofExchange !== undefined && ofExchange['x-super-stream'] !== true) return false;
    const uid = this.#metadata.queue(vhost, name)?.uid;
    if (uid !== undefined && this.#metadata.topics.retention(uid) === undefined) return false;
    const declared = uid === undefined ? this.argumentsOf(vhost, name) : undefined;
    // A queue without a type may become a stream by the default of its virtual host, so its binding stays as it is.
    if (declared !== undefined && declared['x-queue-type'] !== 'stream') return declared['x-queue-type'] === undefined;
    const routesOnly = f.check(f.flag, given.routes_only, `${what}.routes_only`);
    const isUnbound = f.check(f.flag, given.unbound, `${what}.unbound`);
    const stream = this.#metadata.queue(vhost, name) ?? this.#queues.get(keyOf(vhost, name));
    const { age } = retentionOf(noTerms, stream?.arguments ?? {});
    const { policy } = this.policiesAfter(vhost).find('streams', name);
    const ageByPolicy = retentionOf(noTerms, stream?.arguments ?? {}, policy?.definition).age;
    this.partitions.add({
      item,
      number,
      age,
      ageByPolicy,
      routesOnly,
      isUnbound,
      isOfKafka: ofExchange?.[ofKafkaArgument] === true,
    });
    return !routesOnly;
  }
}

/** Names without line breaks, as the broker stores them. */
const keyOf = (vhost: string, name: unknown): string => `${vhost}\0${withoutLineBreaks(wellFormed(asText(name)))}`;

const restored = <T extends { readonly arguments: Arguments }>(declaration: T): T => ({
  ...declaration,
  arguments: restoredArguments(declaration.arguments),
});

/**
 * Throws if an existing object differs from the imported one. Existing objects stay as they are, so `?skip=unsupported` can skip the imported one.
 */
function throwIfDifferent(problem: BrokerError | null): void {
  if (problem !== null) throw new Unsupported(problem.detail);
}
