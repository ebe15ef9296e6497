// The user of a connection, and its database. A change of the user or of the virtual host opens another session of the broker. PURE.
//
// Channels know no databases in Redis. So they are those of database 0, whose session stays open for them after a SELECT of another virtual host.
//
// State owned: the user, the sessions, and a login that is being checked. Invariant: a client whose password was refused never goes on as guest.

import { BrokerError } from '../../base/errors.ts';
import type { BrokerSession, Outcome, Principal, SessionEvents } from '../../broker/api.ts';
import type { BrokerEntries } from '../../broker/entries/api.ts';
import type { BrokerLists, ListEvents } from '../../broker/lists/api.ts';
import { suffixOfDatabase } from '../../broker/names.ts';
import type { BrokerPubSub } from '../../broker/pubsub/api.ts';
import type { SubscriberEvents } from '../../broker/subscriptions/api.ts';
import { type Credentials, namelessLogin, splitName } from '../listener/credentials.ts';
import type { SocketHost } from '../listener/protocol.ts';
import { databaseCount } from './databases.ts';
import { errorText, Refusal, resultOf } from './errors.ts';
import type { ClientLogin, Done, RedisOptions } from './service.ts';

export const protocolName = 'Redis';
export const noLogin = 'NOAUTH Authentication required.';

interface Identity {
  readonly principal: Principal;
  /** Database 0. */
  readonly home: string;
  readonly mechanism: string;
}

export interface LoginOwner extends SessionEvents, SubscriberEvents {
  readonly host: SocketHost;
  readonly life: string;
  /** `error`: the login was refused. Else there is a new session. */
  loginChanged(error: BrokerError | null): void;
}

export class Login implements ClientLogin {
  user = '';
  database = 0;
  keySuffix = '';
  vhost = '';
  identity: Identity | null = null;
  session: BrokerSession | null = null;
  lists: BrokerLists | null = null;
  pubSub: BrokerPubSub | null = null;
  /** The session of `pubSub`. */
  #home: BrokerSession | null = null;
  /** The lists of that session, if it has had any. */
  #homeLists: BrokerLists | null = null;
  readonly #owner: LoginOwner;
  readonly #options: RedisOptions;
  readonly #events: ListEvents;
  #needsName = false;
  #giveUp: (() => void) | null = null;

  constructor(owner: LoginOwner, options: RedisOptions, events: ListEvents) {
    this.#owner = owner;
    this.#options = options;
    this.#events = events;
  }

  get entries(): BrokerEntries {
    if (this.session === null) throw new Refusal(noLogin);
    return this.session.entries;
  }

  byPassword(name: string, password: string, done: Done): void {
    const { broker } = this.#owner.host;
    const { user, vhost } = splitName(name, this.#options.vhost, broker);
    const isDefault = (user === 'default' || user === '') && !broker.hasUser(user);
    this.#needsName = true;
    this.#check(
      { user: isDefault ? this.#options.defaultUser : user, password, mechanism: 'PLAIN' },
      vhost,
      (error) => {
        if (error !== null && this.identity?.mechanism === 'ANONYMOUS') this.end();
        done(error && errorText(error));
      },
    );
  }

  ensure(done: Done): void {
    if (this.lists !== null) return done(null);
    const credentials = namelessLogin(this.#owner.host.certificate, this.#options, 'redis.anonymous');
    if (this.#needsName || credentials instanceof BrokerError) return done(noLogin);
    this.#check(credentials, this.#options.vhost, (error) => {
      this.#needsName = error?.code === 'login-refused';
      done(this.#needsName ? noLogin : error && errorText(error));
    });
  }

  #check({ user, password, mechanism }: Credentials, home: string, done: (error: BrokerError | null) => void): void {
    const { host, life } = this.#owner;
    if (life === 'opening') host.pauseHandshake();
    if (this.identity === null) this.user = user;
    this.#giveUp = host.broker.login(user, password, host.remoteAddress, (outcome) => {
      if (life === 'opening') host.resumeHandshake();
      if (!outcome.ok) this.#owner.loginChanged(outcome.error);
      done(outcome.ok ? this.#become({ principal: outcome.value, home, mechanism }) : outcome.error);
    });
  }

  #become(identity: Identity): BrokerError | null {
    const { principal, home } = identity;
    const earlier = this.identity;
    const isSame = earlier?.principal.user === principal.user && earlier.home === home;
    if (!isSame || (earlier.principal.grant === undefined) !== (principal.grant === undefined))
      return this.#open(identity, this.database);
    let refused: BrokerError | null = null;
    if (principal.grant !== undefined) for (const session of this.#sessions) refused ??= session.renew(principal);
    if (refused === null) this.identity = identity;
    else this.end();
    return refused;
  }

  select(database: number): boolean | BrokerError {
    if (database === this.database) return true;
    const identity = this.identity!;
    const { vhost, keySuffix } = this.#locate(identity, database);
    if (database < 0 || (database >= databaseCount && keySuffix !== '')) return false;
    if (vhost !== this.vhost) return this.#open(identity, database) ?? true;
    [this.database, this.keySuffix] = [database, keySuffix];
    return true;
  }

  /**
   * A virtual host that is named after the database takes its place. It does so for every user of the default virtual host, so that a missing permission
   * is an error instead of a second database of the same number. Users of other virtual hosts keep their own database unless they may enter that one.
   */
  #locate({ principal, home }: Identity, database: number): { vhost: string; keySuffix: string } {
    const user = home === this.#options.vhost ? null : principal;
    return database > 0 && this.#owner.host.broker.hasVhost(`${database}`, user)
      ? { vhost: `${database}`, keySuffix: '' }
      : { vhost: home, keySuffix: suffixOfDatabase(database) };
  }

  /** True if a new connection of this user would find the selected database in another virtual host. */
  get hasDatabaseMoved(): boolean {
    return this.identity !== null && this.#locate(this.identity, this.database).vhost !== this.vhost;
  }

  #open(identity: Identity, database: number): BrokerError | null {
    const { principal, home } = identity;
    const { vhost, keySuffix } = this.#locate(identity, database);
    if (database >= databaseCount && keySuffix !== '')
      return new BrokerError(
        'not-allowed',
        `this connection selected database ${database} earlier, but user '${principal.user}' cannot use it. A database above ${databaseCount - 1} requires access to a vhost that is named after its number. Send SELECT 0, then log in again`,
      );
    const hidden = vhost === home ? null : this.#owner.host.broker.queueOfDatabase(home, database);
    if (hidden !== null)
      return new BrokerError(
        'precondition-failed',
        `cannot open database ${database}: this number refers both to existing keys in vhost '${home}' (such as queue '${hidden}') and to the vhost named '${vhost}'. Delete either those keys or vhost '${vhost}'`,
      );
    const kept = identity === this.identity ? this.#home : null;
    const isBack = kept !== null && vhost === home;
    const opened = isBack ? ({ ok: true, value: kept } as const) : this.#openSession(principal, vhost);
    if (!opened.ok) return opened.error;
    if (this.session === kept) this.#homeLists = this.lists;
    for (const session of this.#sessions) if (session !== kept) session.close();
    if (kept === null) this.#home = this.#homeLists = this.pubSub = null;
    [this.identity, this.user, this.vhost, this.database] = [identity, principal.user, vhost, database];
    this.keySuffix = keySuffix;
    this.session = opened.value;
    this.lists = (isBack ? this.#homeLists : null) ?? opened.value.openLists(this.#events);
    this.#owner.loginChanged(null);
    return null;
  }

  #openSession(principal: Principal, vhost: string): Outcome<BrokerSession> {
    const { broker, remoteAddress } = this.#owner.host;
    return broker.openSession(
      { principal, vhost, protocol: protocolName, remoteAddress, clientProperties: {}, connection: this },
      this.#owner,
    );
  }

  get #sessions(): BrokerSession[] {
    return [...new Set([this.session, this.#home])].filter((session) => session !== null);
  }

  openPubSub(): BrokerPubSub {
    if (this.pubSub !== null) return this.pubSub;
    const { principal, home } = this.identity!;
    this.#home ??= this.vhost === home ? this.session! : resultOf(this.#openSession(principal, home));
    return (this.pubSub = resultOf(this.#home.openPubSub(this.#owner)));
  }

  /** As a new connection. */
  reset(): void {
    this.end();
    [this.database, this.keySuffix, this.#needsName] = [0, '', false];
  }

  /** Gives up a login that is being checked. */
  giveUp(): void {
    this.#giveUp?.();
  }

  end(done: () => void = () => {}): void {
    const { session } = this;
    if (this.#home !== session) this.#home?.close();
    this.identity = this.session = this.lists = this.#home = this.#homeLists = this.pubSub = null;
    if (session === null) done();
    else session.close(done);
  }

  stopCounting(): void {
    for (const session of this.#sessions) session.stopCounting();
  }

  refuseRequests(error: BrokerError): void {
    for (const session of this.#sessions) session.refuseRequests(error);
  }
}
