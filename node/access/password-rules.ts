// Which passwords users may get (`password.*`). Passwords that are stored already, and hashes in definitions, stay. Pure.

import { matches } from '../../cluster/index.ts';

export interface PasswordRules {
  readonly lengthMin: number;
  /** A regular expression; '': any text. */
  readonly pattern: string;
}

/** Returns why a password is refused, as the end of a sentence about it; null: it is not. */
export function passwordProblem(password: string, { lengthMin, pattern }: PasswordRules): string | null {
  if ([...password].length < lengthMin) return `must have at least ${lengthMin} characters (password.length.min)`;
  return pattern === '' || matches(pattern, password) ? null : `must match ${pattern} (password.pattern)`;
}
