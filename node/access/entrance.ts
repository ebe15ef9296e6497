// A door calls this after it has checked a proof of identity by itself, such as a signature, whether that was right or not.
//
//   proof is right ──► `welcome`: null, or why this user may not come from there (`loopback.users`)
//   proof is wrong ──► `failed`: logs it, also in the audit log, and resolves when the client may get its answer. Await it before you answer
//
//   const refusal = entrance.welcome(principal, remoteAddress);
//   if (refusal !== null) {
//     await entrance.failed(principal.user, remoteAddress, refusal.detail);
//     throw refusal;
//   }
//
// State owned: counts of refusals, which delay only the clients that are refused again and again.

import type { Clock } from '../../cluster/index.ts';
import { BrokerError, refusedLogin } from '../base/errors.ts';
import type { Log } from '../base/logger.ts';
import type { Audit } from './audit.ts';
import { type LoopbackUsers, loopbackRefusal } from './logins.ts';
import type { Principal } from './principal.ts';
import { Refusals } from './refusals.ts';

export interface EntranceOptions {
  /** Users who may connect only from this machine. */
  readonly loopbackUsers: LoopbackUsers;
  /** False: only holders of tokens may log in. */
  readonly takesUsers?: boolean;
}

export class Entrance {
  readonly #options: EntranceOptions;
  readonly #log: Pick<Log, 'warn'>;
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #refusals: Refusals;
  readonly #audit: Pick<Audit, 'note' | 'whenCaughtUp'> | null;

  constructor(
    options: EntranceOptions,
    clock: Pick<Clock, 'now' | 'after'>,
    log: Pick<Log, 'warn'>,
    audit: Pick<Audit, 'note' | 'whenCaughtUp'> | null = null,
  ) {
    this.#audit = audit;
    this.#options = options;
    this.#log = log;
    this.#clock = clock;
    this.#refusals = new Refusals(clock);
  }

  /** Call this for each connection, or each request of a protocol without connections. `remoteAddress`: with or without a port. */
  welcome({ user, grant }: Principal, remoteAddress: string): BrokerError | null {
    if (this.#options.takesUsers === false && grant === undefined)
      return new BrokerError('login-refused', 'only token logins are allowed (auth.backends)');
    return loopbackRefusal(user, remoteAddress, this.#options.loopbackUsers);
  }

  isLoopbackUser(user: string): boolean {
    return this.#options.loopbackUsers.includes(user);
  }

  /** `user`: the name that the client gave, or the id of an unknown access key. `reason`: for the log, not for the client. Never rejects. */
  async failed(user: string, remoteAddress: string, reason: string): Promise<void> {
    const details = refusedLogin(user, remoteAddress, new BrokerError('login-refused', reason));
    this.#log.warn(details, 'login refused');
    const audit = this.#audit;
    audit?.note({ event: 'login', user: details.user, remoteAddress, result: reason });
    const milliseconds = this.#refusals.add(user, remoteAddress);
    if (milliseconds > 0) await new Promise<void>((resolve) => this.#clock.after(milliseconds, resolve));
    if (audit !== null) await new Promise<void>(audit.whenCaughtUp);
  }
}
