// Finds the user of a request: by name and password (HTTP basic authentication), by a token (Bearer), or by the session cookie of the web UI.
//
// A browser sends its cookies with requests from any page. So web pages of other sites may ask only for what is open to them (`access/operations.ts`).
// The owner of a domain can point it at 127.0.0.1, and his pages then pass as this node's own. So a user who may connect only from this machine must
// have used its name or address. A browser marks a page's changes, but not what a page reads: there the rule holds for programs, too.
//
// State: only the sessions passed in.

import type { IncomingMessage } from 'node:http';
import { refusalOf } from '../../access/audit-entry.ts';
import { isLoopback, type LoopbackUsers } from '../../access/logins.ts';
import type { Access } from '../../access/operations.ts';
import type { ProviderLogin } from '../../access/tokens/provider-login.ts';
import { BrokerError, refusedLogin } from '../../base/errors.ts';
import type { Log } from '../../base/logger.ts';
import type { AuditEntry, BrokerApi, Principal, Reply } from '../../broker/api.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { isLocalName, isPrivateName, senderOf } from '../http-kit/origin.ts';
import { cookieLengthMax, type Session, type Sessions } from './sessions.ts';

/**
 * The header that the web UI sends, so that the browser does not ask for a password itself. `live`: an automatic request, which does not renew the
 * session.
 */
export const uiHeader = 'x-warren-ui';

export interface Visitor {
  readonly principal: Principal;
  /** The session of the web UI; null: the user was identified by name and password. */
  readonly session: Session | null;
}

export class Authentication {
  readonly sessions: Sessions;
  /** Passwords that this node has checked for HTTP since its start. */
  readonly logins = { succeeded: 0, failed: 0 };
  /** Null: users sign in with a name and a password only. */
  readonly providerLogin: ProviderLogin | null;
  readonly #note: (entry: AuditEntry) => void;
  readonly #broker: BrokerApi;
  readonly #loopbackUsers: LoopbackUsers;
  readonly #localUsers: readonly string[];
  readonly #log: Pick<Log, 'warn'>;

  constructor(
    broker: BrokerApi,
    sessions: Sessions,
    loopbackUsers: LoopbackUsers,
    log: Pick<Log, 'warn'>,
    providerLogin: ProviderLogin | null = null,
    note: (entry: AuditEntry) => void = () => {},
    localUsers: readonly string[] = [],
  ) {
    this.#localUsers = localUsers;
    this.#note = note;
    this.providerLogin = providerLogin;
    this.#broker = broker;
    this.sessions = sessions;
    this.#loopbackUsers = loopbackUsers;
    this.#log = log;
  }

  /**
   * Rejects if the request has no valid user, or may not come from where it does. `access`: null for an unknown route.
   * `isStaleEnough`: see `BrokerApi.login`.
   */
  async identify(request: IncomingMessage, access: Access | null, isStaleEnough = false): Promise<Visitor> {
    const { headers, method } = request;
    const sender = senderOf(headers);
    const isRead = method === 'GET' || method === 'HEAD';
    const isOpenToPages = access?.isOpenToPages ?? isRead;
    if (!isOpenToPages && sender === 'other page') throw notForPages();
    const session = (headers.authorization ?? '') === '' ? this.session(request) : null;
    const visitor =
      session === null
        ? { principal: await this.#identifyByPassword(request, isStaleEnough), session }
        : { principal: session.principal, session };
    if (!isOpenToPages && sender === 'program' && session !== null) throw notForPages();
    if (isRead || sender !== 'program') this.checkPlace(visitor.principal, request);
    return visitor;
  }

  /** Returns the session of a request's cookie, or null. */
  session(request: IncomingMessage): Session | null {
    const cookies = cookiesOf(request);
    let token = '';
    // A part that is not full is the last one. Those behind it are left from an earlier session.
    for (let part = 0; token.length === part * cookieLengthMax; part++)
      token += cookies.get(this.#nameFor(request, part)) ?? '';
    const session = token === '' ? null : this.sessions.read(token);
    if (session === null || !this.#loopbackUsers.includes(session.principal.user)) return session;
    return isLoopback(clientAddress(request)) ? session : null;
  }

  /** Logs a user in from the login page. */
  async login(user: string, password: string, request: IncomingMessage): Promise<Principal> {
    this.checkPlace({ user }, request);
    return this.#signedIn(await this.#login(user, password, request), request);
  }

  get hasProvider(): boolean {
    return this.providerLogin !== null;
  }

  /** The sign-in at the OAuth 2 provider, and the name of its cookie. */
  atProvider(): { readonly login: ProviderLogin; readonly cookie: string } {
    const login = this.providerLogin;
    if (login === null)
      throw new BrokerError(
        'not-found',
        'sign-in with OAuth 2 is not configured (oauth.client.id): sign in with a username and password',
      );
    return { login, cookie: `${this.sessions.cookie}-provider` };
  }

  /** Logs in a user who has signed in at the OAuth 2 provider. */
  async loginByToken(token: string, request: IncomingMessage): Promise<Principal> {
    const principal = await this.#login('', token, request);
    this.checkPlace(principal, request);
    if (principal.grant === undefined) throw new BrokerError('login-refused', 'Login failed');
    return this.#signedIn(principal, request);
  }

  #signedIn(principal: Principal, request: IncomingMessage): Principal {
    const remoteAddress = clientAddress(request);
    this.#note({ event: 'login', user: principal.user, remoteAddress, result: 'ok', details: { protocol: 'web UI' } });
    return principal;
  }

  /** A user who has signed in lacks the tag for the web UI. Makes the entry of the audit log, and returns the error. */
  withoutTag({ user }: Principal, request: IncomingMessage, error: BrokerError): BrokerError {
    this.#note({ user, remoteAddress: clientAddress(request), ...refusalOf('open the web UI', undefined, error) });
    return error;
  }

  /** Returns the headers that set the session's cookies, and delete further ones. `token` null: deletes them all. */
  cookieFor(request: IncomingMessage, token: string | null): string[] {
    const [text, cookies] = [token ?? '', cookiesOf(request)];
    const secure = isSecure(request) ? '; Secure' : '';
    const headers: string[] = [];
    for (let part = 0; part * cookieLengthMax <= text.length || cookies.has(this.#nameFor(request, part)); part++) {
      const value = text.slice(part * cookieLengthMax, (part + 1) * cookieLengthMax);
      const end = value === '' ? '; Max-Age=0' : '';
      headers.push(`${this.#nameFor(request, part)}=${value}; Path=/; HttpOnly; SameSite=Strict${secure}${end}`);
    }
    return headers;
  }

  /** Browsers do not let a plain page replace a secure cookie of the same name, so each has its own. */
  #nameFor(request: IncomingMessage, part: number): string {
    return `${this.sessions.cookie}${isSecure(request) ? '-tls' : ''}${part === 0 ? '' : `-${part}`}`;
  }

  /** Throws if a user of `loopback.users` has not used the machine's address or name, or a user of `websocket.local.users` has used a public name. */
  checkPlace({ user }: Pick<Principal, 'user'>, { headers }: Pick<IncomingMessage, 'headers'>): void {
    if (this.#localUsers.includes(user) && !isPrivateName(headers))
      throw new BrokerError(
        'access-refused',
        `user '${user}' may not sign in through a public host name (websocket.local.users): use localhost, an IP address or a container name, or sign in as another user`,
      );
    // Browsers always name the host.
    if (!this.#loopbackUsers.includes(user) || headers.host === undefined || isLocalName(headers)) return;
    const text = `user '${user}' may sign in only from the node's own machine, and the host in the URL must be localhost, an IP address or the machine's host name`;
    throw new BrokerError('access-refused', text);
  }

  #identifyByPassword(request: IncomingMessage, isStaleEnough: boolean): Promise<Principal> {
    const { authorization } = request.headers;
    const [, token] = /^bearer +(\S+)$/i.exec(authorization ?? '') ?? [];
    // Without a name, which only the token has.
    if (token !== undefined) return this.#login('', token, request, isStaleEnough);
    const [, encoded = ''] = /^basic +(.*)$/i.exec(authorization ?? '') ?? [];
    const text = Buffer.from(encoded, 'base64').toString('utf8');
    const colon = text.indexOf(':');
    if (colon < 0)
      return Promise.reject(
        new BrokerError('login-refused', 'a username and password are required (basic authentication)'),
      );
    return this.#login(text.slice(0, colon), text.slice(colon + 1), request, isStaleEnough);
  }

  /** Never settles if the client hangs up first. */
  #login(user: string, password: string, request: IncomingMessage, isStaleEnough = false): Promise<Principal> {
    const { socket } = request;
    const remoteAddress = clientAddress(request);
    return new Promise((resolve, reject) => {
      let isAnswered = false;
      const hungUp = () => forget();
      const reply: Reply<Principal> = (outcome) => {
        isAnswered = true;
        socket.off('close', hungUp);
        if (outcome.ok) this.logins.succeeded++;
        else this.logins.failed++;
        if (outcome.ok) resolve(outcome.value);
        else reject(this.#refused(user, remoteAddress, outcome.error));
      };
      const forget = this.#broker.login(user, password, remoteAddress, reply, isStaleEnough);
      // Most passwords are known, and answered by now.
      if (!isAnswered) socket.once('close', hungUp);
    });
  }

  #refused(user: string, remoteAddress: string, error: BrokerError): BrokerError {
    if (error.code !== 'login-refused') return error;
    this.#log.warn(refusedLogin(user, remoteAddress, error), 'login refused');
    return new BrokerError('login-refused', 'Login failed');
  }
}

/** The first cookie of a name counts. */
function cookiesOf({ headers }: IncomingMessage): ReadonlyMap<string, string> {
  const cookies = (headers.cookie ?? '').split(/; */).reverse();
  return new Map(cookies.map((cookie) => cookie.split('=', 2) as [string, string]));
}

const notForPages = () => new BrokerError('access-refused', 'cross-site requests are not allowed to make changes');

const isSecure = ({ headers, socket }: IncomingMessage): boolean =>
  'encrypted' in socket || headers['x-forwarded-proto'] === 'https';
