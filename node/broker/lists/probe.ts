// Asks whether names are locks, apart from the ordered requests of a session's lists.
//
// State owned: the callbacks that wait for an answer, in the order of their requests.

import { BrokerError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';
import { type BrokerLists, KeyType } from './api.ts';
import { wrongType } from './keys.ts';

export class LockProbe {
  readonly #lists: BrokerLists;
  readonly #waiting: ((answer: number | null | BrokerError) => void)[] = [];

  constructor(session: SessionContext) {
    this.#lists = session.openLists({ answered: (answer) => this.#waiting.shift()!(answer), item() {}, canTake: true });
  }

  /** Resolves with null if no lock has the name, and otherwise with the error for the client. Never resolves if the session closes first. */
  check(name: string): Promise<BrokerError | null> {
    return new Promise((resolve) => {
      this.#waiting.push((answer) => {
        if (answer instanceof BrokerError) resolve(answer);
        else resolve(answer === KeyType.string ? wrongType(name, 'a lock') : null);
      });
      this.#lists.run([{ requests: [{ kind: 'type', keys: [name] }] }]);
    });
  }
}
