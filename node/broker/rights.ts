// Permissions of a session's user, by RabbitMQ's rules. Operations of every door are checked here; which permission each takes stands in
// `access/operations.ts`. Topic exchanges have further permissions, for routing keys: to publish (write) and to bind (read).
//
// A user who has logged in by a token has what the token allows (`Grant`), and nothing of what the cluster has for a user of the same name.
//
// State owned: cached decisions, until the cluster's users, permissions or virtual hosts change; the session's user.

import {
  type AccessView,
  broadcastExchange,
  createPattern,
  isEventKey,
  Memo,
  matches,
  type PermissionRecord,
} from '../../cluster/index.ts';
import { type OperationName, operations, type Right, type Thing, type ThingOf } from '../access/operations.ts';
import type { KeyFilter } from '../access/principal.ts';
import { BrokerError } from '../base/errors.ts';
import type { Grant, Principal, SessionInfo } from './api.ts';
import { withSplitDots } from './mqtt-imports.ts';
import { isBridgeQueue } from './names.ts';

export type Resource = 'queue' | 'exchange';

const rights = ['read', 'write', 'configure'] as const;
/** Hears of each refusal, for the audit log. `name`: that of the queue or exchange. */
export type OnRefusal = (operation: OperationName, name: string, error: BrokerError) => void;

/** Cached decisions; a full cache is emptied. */
const decisionsMax = 4_096;
/** Holds an exchange and a routing key. Kafka's clients can ask for far longer names, which would fill the heap. */
const decisionKeyLengthMax = 600;
/** Name of the default exchange in permission patterns. */
const defaultExchange = 'amq.default';

/** A regular expression takes up to ten microseconds for a routing key. */
export const weightOf = ({ weight = 10 }: KeyFilter): number => weight;

export class Rights {
  readonly #access: () => AccessView;
  #renewals = 0;
  #principal: Principal;
  readonly #vhost: string;
  readonly #onRefusal: OnRefusal;
  readonly #topics: SessionInfo['topics'];
  /** The user's uid. Null: everything is allowed. */
  #uid: number | null;
  /** The session began before the cluster had users. */
  readonly #isEarly: boolean;
  #version = -1;
  #permission: PermissionRecord | undefined;
  /** The permission and the topic permissions at the start of the session, or at the last call of `followPermission`. */
  #followed: readonly unknown[];
  #hasTopicRules = false;
  readonly #decisions = new Memo<string, boolean>(decisionsMax);

  constructor(
    access: () => AccessView,
    principal: Principal,
    vhost: string,
    onRefusal: OnRefusal = () => {},
    topics?: SessionInfo['topics'],
  ) {
    this.#topics = topics;
    this.#onRefusal = onRefusal;
    this.#access = access;
    this.#principal = principal;
    this.#vhost = vhost;
    this.#uid = principal.uid;
    this.#isEarly = principal.uid === null && !access().hadUsers;
    this.#followed = this.#records();
  }

  /** Null: the user's permissions are those of the cluster. */
  get #grant(): Grant | null {
    return this.#uid === null ? null : (this.#principal.grant ?? null);
  }

  /** The user, and the scopes of its token. */
  get identity(): string {
    return JSON.stringify([this.#principal.user, this.#grant?.scopes]);
  }

  /** The user has a new token. */
  renew(principal: Principal): void {
    this.#principal = principal;
    this.#renewals++;
    this.#decisions.clear();
  }

  /** Rises whenever a decision may change: with the cluster's permissions, and with a new token. */
  get version(): number {
    return this.#access().version + this.#renewals;
  }

  /** True for the user of the settings while the cluster has no users, and for imports by administrators. */
  get areUnlimited(): boolean {
    return this.#uid === null;
  }

  /** Whether the user may publish messages with the user id of another one. */
  get mayImpersonate(): boolean {
    return this.#hasTag('impersonator');
  }

  /** Whether the user's bridges may keep the user ids of another broker. RabbitMQ's tools ask for that by default, and an administrator can take any tag. */
  get mayTrustUserIds(): boolean {
    return this.mayImpersonate || this.#hasTag('administrator');
  }

  #hasTag(tag: string): boolean {
    const tags =
      this.#principal.grant === undefined ? this.#access().user(this.#principal.user)?.tags : this.#principal.tags;
    return tags?.includes(tag) === true;
  }

  /**
   * Call this when users have changed. Returns whether the session's user was deleted. A session from before the cluster had users belongs to the
   * user of the same name as soon as there is one: an upgrade ends no connection, and leaves none without a user.
   */
  followUser(): boolean {
    if (this.#grant !== null) return false;
    const uid = this.#access().user(this.#principal.user)?.uid;
    if (this.#isEarly) this.#uid ??= uid ?? null;
    return this.#uid !== null && this.#uid !== uid;
  }

  /** Call this when users have changed. Returns whether the session's permissions are others than at the last call. */
  followPermission(): boolean {
    if (this.areUnlimited || this.#grant !== null) return false;
    const known = this.#followed;
    this.#followed = this.#records();
    return this.#followed.length !== known.length || this.#followed.some((record, at) => record !== known[at]);
  }

  #records(): readonly unknown[] {
    return [this.#current(), this.#seesEvents, ...this.#access().topicPermissionsOf(this.#principal.user, this.#vhost)];
  }

  /** Returns the reason why the user may not open this session, or null. */
  vhostRefusal(): BrokerError | null {
    const mayEnter = this.#grant?.entersVhost(this.#vhost) ?? (this.areUnlimited || this.#current() !== undefined);
    if (mayEnter) return null;
    const text = `access to vhost '${this.#vhost}' refused for user '${this.#principal.user}'`;
    return new BrokerError('not-allowed', text);
  }

  /** Returns the error if the user lacks the permission, else null. `resource`: the kind of object, if the operation works with several kinds. */
  refusal<O extends OperationName>(
    operation: O,
    thing: ThingOf<O> & Thing,
    name: string,
    resource: Resource = thing === 'queue' ? 'queue' : 'exchange',
  ): BrokerError | null {
    const on: { readonly [T in Thing]?: Right | 'any' } = operations[operation].on;
    const right = on[thing]!;
    if (this.has(right, resource, name)) return null;
    const what = `access to ${resource} '${shown(resource, name)}' in vhost '${this.#vhost}'`;
    return this.#refuse(operation, shown(resource, name), right === 'any' ? what : `${right} ${what}`);
  }

  /** Asks without a refusal: for lists, which leave out what the user may not see. */
  has(right: Right | 'any', resource: Resource, name: string): boolean {
    if (this.areUnlimited) return true;
    if (right === 'any') return rights.some((one) => this.#hasRight(one, resource, name));
    return this.#hasRight(right, resource, name);
  }

  /** Checks the permission for a routing key of a topic exchange. */
  topicRefusal(right: 'write' | 'read', exchange: string, key: string): BrokerError | null {
    const routingKey = right === 'read' ? (this.#topics?.patternIn?.(key) ?? key) : key;
    const ofEvents = isEventKey(routingKey) && exchange === broadcastExchange ? this.#eventRefusal(right) : null;
    if (ofEvents !== null || this.areUnlimited) return ofEvents;
    this.#current();
    const grant = this.#grant;
    const isOpen = grant?.allowsTopic(right, this.#vhost, exchange, routingKey) ?? !this.#hasTopicRules;
    if (isOpen || (grant === null && this.#mayUseTopic(right, exchange, routingKey))) return null;
    const what = `${right} access to topic '${routingKey}' in exchange '${exchange}' in vhost '${this.#vhost}'`;
    return this.#refuse(right === 'write' ? 'publish messages' : 'bind and unbind', exchange, what);
  }

  /** Like `topicRefusal`, for a binding that was imported from RabbitMQ: its key has the dots of a user name or client id as word separators. */
  importedBindingRefusal(exchange: string, key: string): BrokerError | null {
    const rule = this.#grant === null && !isEventKey(key) ? this.#topicRule(exchange) : undefined;
    const isAllowedThere = rule !== undefined && isAllowed(this.#expand(rule.read, withSplitDots), key);
    return isAllowedThere ? null : this.topicRefusal('read', exchange, key);
  }

  /** Events name the connections of other users, which the HTTP API also shows only to users with these tags. */
  get #seesEvents(): boolean {
    return this.#hasTag('monitoring') || this.#hasTag('administrator');
  }

  #eventRefusal(right: 'write' | 'read'): BrokerError | null {
    if (right === 'write')
      return this.#refuse(
        'publish messages',
        broadcastExchange,
        "publishing to the broker's own topics below $SYS/brokers",
      );
    if (this.areUnlimited || this.#seesEvents) return null;
    return this.#refuse(
      'bind and unbind',
      broadcastExchange,
      "reading the topics below $SYS/brokers requires the user tag 'monitoring', so access was",
    );
  }

  /**
   * Returns the routing keys that the user may read until its permissions change; null: all. For keys that other clients choose: no decision is kept,
   * and sessions with the same rule mostly get the same object.
   */
  readableKeys(exchange: string): KeyFilter | null {
    if (this.areUnlimited) return null;
    const grant = this.#grant;
    if (grant !== null) return grant.topicKeys('read', this.#vhost, exchange);
    const rule = this.#topicRule(exchange);
    if (rule === undefined) return null;
    const pattern = createPattern(this.#expand(rule.read) || '^$');
    return typeof pattern === 'string' ? { matches: () => false } : pattern;
  }

  #topicRule(exchange: string): Readonly<Record<'read' | 'write', string>> | undefined {
    return this.#access()
      .topicPermissionsOf(this.#principal.user, this.#vhost)
      .find((record) => record.exchange === exchange);
  }

  #refuse(operation: OperationName, name: string, what: string): BrokerError {
    const error = new BrokerError('access-refused', `${what} refused for user '${this.#principal.user}'`);
    this.#onRefusal(operation, name, error);
    return error;
  }

  #hasRight(right: Right, resource: Resource, name: string): boolean {
    // Such a queue stands for an exclusive one, so no pattern may open it by chance.
    if (resource === 'queue' && isBridgeQueue(name)) {
      if (name === this.#principal.ownQueue) return true;
      if (!this.#hasTag('administrator')) return false;
    }
    const permission = this.#current();
    const key = shown(resource, name);
    const grant = this.#grant;
    if (grant !== null) return this.#decide(`${right}\0${key}`, () => grant.allows(right, this.#vhost, key));
    if (permission === undefined) return false;
    return this.#decide(`${right}\0${key}`, () => isAllowed(permission[right], key));
  }

  #mayUseTopic(right: 'write' | 'read', exchange: string, routingKey: string): boolean {
    const rule = this.#topicRule(exchange);
    if (rule === undefined) return true;
    return this.#decide(`${right}\0${exchange}\0${routingKey}`, () => isAllowed(this.#expand(rule[right]), routingKey));
  }

  #expand(pattern: string, spell = (key: string) => key): string {
    return pattern.replace(/\{(username|vhost|client_id)\}/g, (variable, name: string) => {
      const text = { username: this.#principal.user, vhost: this.#vhost, client_id: this.#topics?.clientId }[name];
      if (text === undefined) return variable;
      if (this.#topics === undefined) return escaped(text);
      const key = this.#topics.keyOf(text);
      return name === 'vhost' || isOneWord(key) ? escaped(spell(key)) : matchesNothing;
    });
  }

  #decide(key: string, decide: () => boolean): boolean {
    return key.length > decisionKeyLengthMax ? decide() : this.#decisions.get(key, decide);
  }

  /** The current permission record. */
  #current(): PermissionRecord | undefined {
    const access = this.#access();
    if (access.version === this.#version) return this.#permission;
    this.#version = access.version;
    this.#decisions.clear();
    const { user } = this.#principal;
    const isSame = access.user(user)?.uid === this.#uid;
    this.#permission = isSame ? access.permission(user, this.#vhost) : undefined;
    this.#hasTopicRules = access.topicPermissionsOf(user, this.#vhost).length > 0;
    return this.#permission;
  }
}

const shown = (resource: Resource, name: string): string =>
  resource === 'exchange' && name === '' ? defaultExchange : name;

/** Any other name, such as `#` or `a.b`, would open the topics of others. */
const isOneWord = (key: string): boolean => key !== '' && key !== '*' && key !== '#' && !key.includes('.');

const matchesNothing = '[^\\s\\S]';

/** The text as a pattern that means just this text. */
const escaped = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

/** An empty pattern allows nothing. */
const isAllowed = (pattern: string, name: string): boolean => (pattern === '' ? name === '' : matches(pattern, name));
