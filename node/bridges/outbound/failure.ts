// Why a bridge has no connection, in words for users.

import type { Place } from '../../base/hosts.ts';

/** The message has nothing that the target has sent. */
export class DialFailure extends Error {
  readonly kind: 'forbidden' | 'unreached';

  constructor(kind: DialFailure['kind'], reason: string) {
    super(reason);
    this.kind = kind;
  }
}

export const placeText = ({ host, port }: Place): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;

/** Only the code of an error is shown, because its message can quote the target. */
export const codeOf = (error: unknown): string => String(Object(error).code ?? 'unknown error');
