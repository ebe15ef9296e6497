// Logins: the cluster's users may log in. While the cluster has no users, the user of the settings may.
//
//   login ──► known to be right ──► welcome
//        └──► waits for its turn (`checks.ts`) ──► compared (`comparer.ts`) ──► right: known from now on (`known-passwords.ts`), welcome
//                                                                         └──► wrong: refused, later each time (`refusals.ts`)
//
// A right password may have to wait, but it is never refused, even if other logins fail or many clients log in at once. Clients that send the same
// password at the same time share one comparison. It continues after they have disconnected, so that their next attempt finds the result.
//
// A password may be the token of an OAuth 2 provider (`tokens/`). `auth.backends` says whether the cluster's users, holders of tokens or both may log in.
//
// State owned: comparisons in progress, the number of waiting logins.

import { availableParallelism } from 'node:os';
import type { AccessView, Clock, UserRecord } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import type { Outcome, Reply } from '../base/outcome.ts';
import { type CheckLimits, Checks } from './checks.ts';
import { Comparer } from './comparer.ts';
import { KnownPasswords } from './known-passwords.ts';
import { type Logins, refusedLogin, SettingsUser, type SettingsUserOptions } from './logins.ts';
import type { Principal, ScramChallenge, ScramDigest, ScramProof } from './principal.ts';
import { Refusals } from './refusals.ts';
import { checkScramProof, readScramKeys, scramRounds } from './scram.ts';
import type { Tokens } from './tokens/tokens.ts';

export const checkLimits: CheckLimits = {
  // Each comparison of a password takes a processor, and one of the four threads that also write the log.
  atOnce: availableParallelism() > 4 ? 2 : 1,
  lineLengthMax: 50,
  restMillisecondsMax: 2_000,
};
/** The most logins of all users that may wait for their answer. */
const waitingMax = 100_000;

export interface AccountsContext extends SettingsUserOptions {
  readonly clock: Clock;
  /** The cluster's users, read at each login. */
  access(): AccessView;
  /** False while the machine version in force has no users. If true and the cluster has none yet, `first-user.ts` is creating the first. */
  canHaveUsers(): boolean;
  /** Null: nobody can log in by a token. */
  readonly tokens?: Tokens | null;
  /** False: only holders of tokens may log in. */
  readonly takesUsers?: boolean;
}

const firstUserMilliseconds = 5_000;
const lookMilliseconds = 50;

export class Accounts implements Logins {
  readonly known: KnownPasswords;
  readonly #context: AccountsContext;
  readonly #settingsUser: SettingsUser;
  readonly #checks: Checks;
  readonly #comparer: Comparer;
  readonly #refusals: Refusals;
  /** Running comparisons, by the proof of their password (`known-passwords.ts`). */
  readonly #comparing = new Map<string, Promise<boolean>>();
  #waiting = 0;

  constructor(context: AccountsContext, limits: CheckLimits = checkLimits) {
    this.#context = context;
    this.#settingsUser = new SettingsUser(context);
    this.#checks = new Checks(context.clock, limits);
    this.#comparer = new Comparer(context.clock);
    this.#refusals = new Refusals(context.clock);
    this.known = new KnownPasswords(context.clock.wall());
  }

  login(name: string, password: string | null, remoteAddress: string, reply: Reply<Principal>): void {
    const { tokens = null, takesUsers = true } = this.#context;
    if (password !== null && tokens?.isToken(password) === true)
      return this.#answerLater(this.#checkToken(tokens, password, remoteAddress), reply);
    if (!takesUsers) return reply(noUsers);
    const access = this.#context.access();
    if (!access.hadUsers) return this.#loginWithoutUsers(name, password, remoteAddress, reply, firstUserMilliseconds);
    const record = access.user(name);
    if (password === null && record === undefined) return reply(refusedLogin('there is no such user'));
    if (password === null || this.known.isRight(this.known.proofOf(name, password, record?.password ?? null)))
      return this.#welcome(record!, remoteAddress, reply);
    if (this.#waiting >= waitingMax) return reply({ ok: false, error: tooMany('logins') });
    this.#answerLater(this.#judge(name, password, remoteAddress), reply);
  }

  #answerLater(judging: Promise<Outcome<Principal>>, reply: Reply<Principal>): void {
    this.#waiting++;
    const unless = (error: Error) => refusedLogin(`the password could not be checked: ${error.message}`);
    void judging.catch(unless).then((outcome) => {
      this.#waiting--;
      reply(outcome);
    });
  }

  async #checkToken(tokens: Tokens, token: string, remoteAddress: string): Promise<Outcome<Principal>> {
    if (this.#waiting >= waitingMax) return { ok: false, error: tooMany('logins') };
    const outcome = await tokens.check(token);
    if (outcome.ok) return new Promise((resolve) => this.#settingsUser.welcome(outcome.value, remoteAddress, resolve));
    await this.#pause(this.#refusals.add('', remoteAddress));
    return outcome;
  }

  scramChallenge(name: string, digest: ScramDigest): ScramChallenge {
    const keys = readScramKeys(this.#context.access().user(name)?.password?.scram ?? null, digest);
    if (keys !== null) return keys;
    // The same one each time and on each node, as of a real user.
    return { salt: `${this.known.proofOf(name, digest, null).slice(0, 22)}==`, rounds: scramRounds };
  }

  loginByProof(
    { user: name, digest, messages, proof }: ScramProof,
    remoteAddress: string,
    reply: Reply<{ readonly principal: Principal; readonly signature: Buffer }>,
  ): void {
    if (this.#context.takesUsers === false) return reply(noUsers);
    const record = this.#context.access().user(name);
    const keys = readScramKeys(record?.password?.scram ?? null, digest);
    const signature = keys === null ? null : checkScramProof(digest, keys, messages, proof);
    if (record !== undefined && signature !== null)
      return this.#welcome(record, remoteAddress, (outcome) =>
        reply(outcome.ok ? { ok: true, value: { principal: outcome.value, signature } } : outcome),
      );
    const reason =
      record === undefined
        ? 'there is no such user'
        : keys === null
          ? 'the user has no SCRAM credentials: set the password again with --scram'
          : 'wrong password';
    void this.#pause(this.#refusals.add(name, remoteAddress)).then(() => reply(refusedLogin(reason)));
  }

  #welcome({ name: user, uid, tags }: UserRecord, remoteAddress: string, reply: Reply<Principal>): void {
    this.#settingsUser.welcome({ user, uid, tags }, remoteAddress, reply);
  }

  /** The client's changes belong to the first user, which may not be created yet. */
  #loginWithoutUsers(
    name: string,
    password: string | null,
    remoteAddress: string,
    reply: Reply<Principal>,
    patience: number,
  ): void {
    const { clock, canHaveUsers, access } = this.#context;
    if (patience <= 0 || !canHaveUsers()) return this.#settingsUser.login(name, password, remoteAddress, reply);
    clock.after(lookMilliseconds, () => {
      if (access().hadUsers) this.login(name, password, remoteAddress, reply);
      else this.#loginWithoutUsers(name, password, remoteAddress, reply, patience - lookMilliseconds);
    });
  }

  async #judge(name: string, password: string, remoteAddress: string): Promise<Outcome<Principal>> {
    for (;;) {
      const record = this.#context.access().user(name);
      const checking = this.#check(name, password, remoteAddress, record);
      if (checking === null) return { ok: false, error: tooMany(`login attempts for user '${name}'`) };
      const isRight = await checking;
      const now = this.#context.access().user(name);
      // The password was changed during the comparison, so compare again.
      if (now?.password?.hash !== record?.password?.hash) continue;
      if (isRight) return new Promise((resolve) => this.#welcome(now!, remoteAddress, resolve));
      await this.#pause(this.#refusals.add(name, remoteAddress));
      return refusedLogin(record === undefined ? 'there is no such user' : 'wrong password');
    }
  }

  /** Checks a password; null: too many logins wait already. */
  #check(
    user: string,
    password: string,
    remoteAddress: string,
    record: UserRecord | undefined,
  ): Promise<boolean> | null {
    const { known } = this;
    const stored = password === '' ? null : (record?.password ?? null);
    const proof = known.proofOf(user, password, stored);
    if (known.isWrong(proof)) return this.#comparer.refuse();
    const running = this.#comparing.get(proof);
    if (running !== undefined) return running;
    const isSlow = this.#comparer.isSlow(stored);
    // Another node may have reported this password as right while the check waited.
    const compare = async () =>
      known.isRight(known.proofOf(user, password, stored)) || (await this.#comparer.compare(password, stored));
    const comparing = this.#checks.add({ user, remoteAddress, isSlow, compare })?.then((isRight) => {
      // Compute the proof again, because the nodes may have agreed on another key since.
      const latest = known.proofOf(user, password, stored);
      if (isRight) known.addRight([latest]);
      else known.addWrong(latest);
      return isRight;
    });
    if (comparing === undefined) return null;
    this.#comparing.set(proof, comparing);
    const forget = () => this.#comparing.delete(proof);
    comparing.then(forget, forget);
    return comparing;
  }

  async #pause(milliseconds: number): Promise<void> {
    if (milliseconds > 0) await new Promise<void>((resolve) => this.#context.clock.after(milliseconds, resolve));
  }
}

const noUsers = refusedLogin('only token logins are allowed (auth.backends)');
const tooMany = (what: string) =>
  new BrokerError('too-many-requests', `too many ${what} are waiting to be checked: try again later`, 'connection');
