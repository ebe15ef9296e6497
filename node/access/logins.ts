// The user of the settings, who may log in while the cluster has no users of its own.

import { BrokerError } from '../base/errors.ts';
import type { Reply } from '../base/outcome.ts';
import type { Principal, ScramChallenge, ScramDigest, ScramProof } from './principal.ts';

/** Checks logins. The metadata must be fresh. An error's detail is for the log, not for the client. */
export interface Logins {
  login(user: string, password: string | null, remoteAddress: string, reply: Reply<Principal>): void;
  /** As `BrokerApi` has them. Without them nobody can log in by SCRAM. */
  scramChallenge?(user: string, digest: ScramDigest): ScramChallenge;
  loginByProof?(
    proof: ScramProof,
    remoteAddress: string,
    reply: Reply<{ readonly principal: Principal; readonly signature: Buffer }>,
  ): void;
}

/** A list of names, or a rule. */
export interface LoopbackUsers {
  includes(user: string): boolean;
}

export interface SettingsUserOptions {
  readonly defaultUser: string;
  readonly defaultPassword: string;
  /** Users who may connect only from this machine. */
  readonly loopbackUsers: LoopbackUsers;
}

export class SettingsUser implements Logins {
  readonly #options: SettingsUserOptions;

  constructor(options: SettingsUserOptions) {
    this.#options = options;
  }

  login(user: string, password: string | null, remoteAddress: string, reply: Reply<Principal>): void {
    const { defaultUser, defaultPassword } = this.#options;
    const isKnown = sameText(user, defaultUser);
    const isRight = password === null || sameText(password, defaultPassword);
    if (!isKnown) reply(refusedLogin('there is no such user'));
    else if (!isRight) reply(refusedLogin('wrong password'));
    else this.welcome({ user, uid: null, tags: ['administrator'] }, remoteAddress, reply);
  }

  /** The password was right: checks the other conditions. */
  welcome(principal: Principal, remoteAddress: string, reply: Reply<Principal>): void {
    const error = loopbackRefusal(principal.user, remoteAddress, this.#options.loopbackUsers);
    reply(error === null ? { ok: true, value: principal } : { ok: false, error });
  }
}

/** A text that two principals share only if they may do the same. */
export const identityOf = ({ user, uid, grant }: Principal): string =>
  grant === undefined || uid === null ? `${uid} ${user}` : `token ${user} ${grant.id}`;

/** Returns null if the user may connect from this address. */
export const loopbackRefusal = (
  user: string,
  remoteAddress: string,
  loopbackUsers: LoopbackUsers,
): BrokerError | null =>
  !loopbackUsers.includes(user) || isLoopback(remoteAddress)
    ? null
    : new BrokerError('login-refused', 'this user can only connect from localhost (loopback.users)');

export const refusedLogin = (reason: string) =>
  ({ ok: false, error: new BrokerError('login-refused', reason) }) as const;

/** Takes the same time for a wrong text as for the right one. */
function sameText(given: string, expected: string): boolean {
  const a = Buffer.from(given, 'utf8');
  const b = Buffer.from(expected, 'utf8');
  let difference = a.length ^ b.length;
  for (let i = 0; i < a.length; i++) difference |= a[i]! ^ (b[i % Math.max(1, b.length)] ?? 0);
  return difference === 0;
}

export const isLoopback = (remoteAddress: string): boolean => /^\[?(127\.|::1\b|::ffff:127\.)/.test(remoteAddress);
