// The login of the web UI: a signed cookie that any node of the cluster understands, so that a page behind a load balancer, or one that changes
// to another node, stays signed in.
//
// The signature covers the user's password hash and the cluster: a changed password ends all sessions of a user. Tags and permissions are read
// anew for each request. A session ends after a time without use, a day after its start, or by signing out.
//
// A user who has signed in by a token has what the token allows, until it expires. The cookie holds its scopes, not the token.
//
// State owned: none. `access/sign-outs.ts` records the sign-outs.

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import type { AccessView } from '../../../cluster/index.ts';
import { type SignOuts, sessionMillisecondsMax } from '../../access/sign-outs.ts';
import { createGrant, tagsOf } from '../../access/tokens/scopes.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Principal } from '../../broker/api.ts';

export interface SessionsContext {
  readonly clusterId: string;
  /** The key for signatures, equal on all nodes. '': only this process accepts its sessions. */
  readonly secret: string;
  /** Other values of that key, whose sessions are accepted while it changes. */
  readonly otherSecrets?: readonly string[];
  readonly idleMilliseconds: number;
  /** False: only holders of tokens may be signed in. */
  readonly takesUsers?: boolean;
  /** A session may be longer than one cookie by this much, for the scopes of a large token. */
  readonly tokenBytesMax?: number;
  readonly signOuts: Pick<SignOuts, 'has' | 'add'>;
  /** Milliseconds since 1970. */
  wall(): number;
  /** The cluster's users. Called for each use, because the result is replaced when the node restores its metadata. */
  access(): AccessView;
}

/** A session that a request belongs to. */
export interface Session {
  readonly id: string;
  readonly principal: Principal;
  /** Milliseconds since 1970. */
  readonly openedAt: number;
  readonly usedAt: number;
}

/** A request renews the cookie only if it is older than this. */
const renewalMilliseconds = 60_000;
/** How much the clocks of nodes may differ. */
const clockMilliseconds = 60_000;
/** Browsers drop cookies of more than 4096 characters. A longer session takes several. */
export const cookieLengthMax = 3900;

export class Sessions {
  /** Cookies of a host are sent to all its ports: clusters on one machine need different names. */
  readonly cookie: string;
  readonly #context: SessionsContext;
  /** The first one signs. */
  readonly #keys: readonly Buffer[];
  readonly #lengthMax: number;

  constructor(context: SessionsContext) {
    this.#context = context;
    this.#lengthMax = cookieLengthMax + (context.tokenBytesMax ?? 0);
    this.cookie = `warren-${context.clusterId.replaceAll('-', '').slice(0, 12)}`;
    const secrets = [context.secret === '' ? randomBytes(32) : context.secret, ...(context.otherSecrets ?? [])];
    this.#keys = secrets.map((secret) =>
      createHmac('sha256', secret).update(`web session ${context.clusterId}`).digest(),
    );
  }

  get takesUsers(): boolean {
    return this.#context.takesUsers !== false;
  }

  /** The version of the users and their rights. */
  get accessVersion(): number {
    return this.#context.access().version;
  }

  /** The token of a new session. */
  open(principal: Principal): string {
    const now = this.#context.wall();
    const token = this.#tokenOf({ id: randomBytes(12).toString('base64url'), principal, openedAt: now, usedAt: now });
    if (token.length <= this.#lengthMax) return token;
    throw new BrokerError(
      'not-allowed',
      "this user's token scopes are too long for a web UI session: use a token with fewer scopes, or raise oauth.token.bytes.max",
    );
  }

  /** Returns the session of a token. Null: there is none, or it has ended. */
  read(token: string): Session | null {
    if (token.length > this.#lengthMax) return null;
    const [text = '', signature = ''] = token.split('.');
    const content = parse(text);
    if (content === null) return null;
    const [id, user, uid, openedAt, usedAt, ofToken] = content;
    const principal = ofToken === undefined ? this.#principalOf(user, uid) : principalOfToken(user, uid, ofToken);
    if (principal === null) return null;
    const given = Buffer.from(signature);
    const isRight = this.#keys.some((key) => {
      const expected = Buffer.from(this.#sign(text, principal, key));
      return given.length === expected.length && timingSafeEqual(given, expected);
    });
    if (!isRight) return null;
    const now = this.#context.wall();
    if (principal.grant !== undefined && principal.grant.expiresAt <= now) return null;
    const isOver = now - usedAt > this.#context.idleMilliseconds || now - openedAt > sessionMillisecondsMax;
    const session = { id, principal, openedAt, usedAt };
    return isOver || usedAt > now + clockMilliseconds || this.#context.signOuts.has(session) ? null : session;
  }

  /** Returns a token that lasts longer; null: the present one is new enough. */
  renew(session: Session): string | null {
    const now = this.#context.wall();
    return now - session.usedAt < renewalMilliseconds ? null : this.#tokenOf({ ...session, usedAt: now });
  }

  /** Resolves when all nodes reject the session. */
  close(session: Session): Promise<void> {
    return this.#context.signOuts.add(session);
  }

  #tokenOf({ id, principal, openedAt, usedAt }: Session): string {
    const { user, uid, grant } = principal;
    const content: Content = [id, user, uid, openedAt, usedAt];
    const whole = grant === undefined ? content : [...content, [grant.expiresAt, grant.scopes.join(' ')]];
    const text = Buffer.from(JSON.stringify(whole)).toString('base64url');
    return `${text}.${this.#sign(text, principal)}`;
  }

  #sign(text: string, { user, grant }: Principal, key = this.#keys[0]!): string {
    const password = grant === undefined ? (this.#context.access().user(user)?.password?.hash ?? '') : '';
    return createHmac('sha256', key).update(`${text}\0${password}`).digest('base64url');
  }

  /** Returns a session's user. Null: the user was deleted. `uid` detects a new user of the same name. */
  #principalOf(user: string, uid: number | null): Principal | null {
    const access = this.#context.access();
    if (this.#context.takesUsers === false) return null;
    if (uid === null) return access.hadUsers ? null : { user, uid, tags: ['administrator'] };
    const record = access.user(user);
    return record?.uid === uid ? { user, uid, tags: record.tags } : null;
  }
}

type OfToken = readonly [expiresAt: number, scopes: string];
type Content = readonly [
  id: string,
  user: string,
  uid: number | null,
  openedAt: number,
  usedAt: number,
  ofToken?: OfToken,
];

function principalOfToken(user: string, uid: number | null, [expiresAt, text]: OfToken): Principal {
  const scopes = text.split(' ').filter((scope) => scope !== '');
  return { user, uid, tags: tagsOf(scopes), grant: createGrant(scopes, expiresAt) };
}

function parse(text: string): Content | null {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(text, 'base64url').toString('utf8'));
  } catch {
    return null;
  }
  if (!Array.isArray(value) || value.length < 5 || value.length > 6) return null;
  const [id, user, uid, openedAt, usedAt, ofToken] = value;
  const isSound =
    typeof id === 'string' &&
    typeof user === 'string' &&
    (uid === null || Number.isSafeInteger(uid)) &&
    Number.isSafeInteger(openedAt) &&
    Number.isSafeInteger(usedAt) &&
    (ofToken === undefined ||
      (Array.isArray(ofToken) && Number.isSafeInteger(ofToken[0]) && typeof ofToken[1] === 'string'));
  return isSound ? (value as unknown as Content) : null;
}
