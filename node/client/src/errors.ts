// The one error of this client, with a code for programs.

import type { Published } from './types.ts';

const codes = {
  400: 'bad-request',
  401: 'login-refused',
  403: 'access-refused',
  404: 'not-found',
  409: 'lease-lost',
  413: 'too-large',
  429: 'unavailable',
  503: 'unavailable',
} as const;

/**
 * `unavailable`: no node responded in time, or none could execute the request. The request may still have taken effect. `lease-lost`: another consumer has the
 * message, or may get it. `closed`: the client was closed. `unexpected`: the server has a bug, or is not Warren.
 */
export type ErrorCode = (typeof codes)[keyof typeof codes] | 'closed' | 'unexpected';

export class WarrenError extends Error {
  readonly code: ErrorCode;
  /** The response's HTTP status, or null if there was no response. */
  readonly status: number | null;
  /** The response's JSON body, or null if there was none. */
  readonly answer: unknown;
  /** After a failed publish: the key to use when the program sends the message again, so that it is not stored twice. */
  idempotencyKey: string | null = null;
  /** After a failed `publishAll`: the outcome of each message, in order. */
  outcomes: readonly (Published | WarrenError)[] = [];

  constructor(code: ErrorCode, message: string, status: number | null = null, answer: unknown = null) {
    super(message);
    this.name = 'WarrenError';
    this.code = code;
    this.status = status;
    this.answer = answer;
  }
}

export function errorOf(status: number, answer: unknown): WarrenError {
  const { reason } = Object(answer) as { readonly reason?: unknown };
  const code = (codes as Readonly<Record<number, ErrorCode>>)[status] ?? 'unexpected';
  return new WarrenError(
    code,
    typeof reason === 'string' ? reason : `the server responded with status ${status}`,
    status,
    answer,
  );
}
