// Errors as Redis's clients know them: by their first word. PURE.

import type { BrokerError, ErrorCode } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';

/** A command is refused. The message begins with its word. */
export class Refusal extends Error {}

/** Redis would carry out the command. So its transaction must not go on without it. */
export class Unsupported extends Refusal {}

export const syntaxError = (): Refusal => new Refusal('ERR syntax error');
export const wrongArity = (name: string): Refusal =>
  new Refusal(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);

/** Turns an `ERR` into the reply of an EXEC that has done nothing. */
export const asAbort = (text: string): string => text.replace('ERR', 'EXECABORT Transaction discarded because of:');

const words: { readonly [Code in ErrorCode]?: string } = {
  'access-refused': 'NOPERM',
  'wrong-type': 'WRONGTYPE',
  'cross-shard': 'CROSSSLOT',
  'limit-reached': 'OOM',
  'resource-error': 'OOM',
  'connection-forced': 'LOADING',
  unavailable: 'LOADING',
};

/** The reason of a refused login is for the log. */
export const errorText = ({ code, detail }: BrokerError): string =>
  code === 'login-refused'
    ? 'WRONGPASS invalid username-password pair or user is disabled.'
    : `${words[code] ?? 'ERR'} ${detail}`;

/** Throws the error as a `Refusal`. */
export function resultOf<T>(outcome: Outcome<T>): T {
  if (!outcome.ok) throw new Refusal(errorText(outcome.error));
  return outcome.value;
}
