// Passes an error or the result of a promise to a `Reply`. No state.

import type { BrokerError } from '../base/errors.ts';
import type { Reply } from './api.ts';

export const replyUnless = (error: BrokerError | null, reply: Reply<void>): void =>
  reply(error === null ? { ok: true, value: undefined } : { ok: false, error });

export function replyWith<T>(result: Promise<T>, reply: Reply<T>): void {
  result.then(
    (value) => reply({ ok: true, value }),
    (error: BrokerError) => reply({ ok: false, error }),
  );
}
