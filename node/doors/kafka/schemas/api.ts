// One operation of the protocol: its key, the versions that this node serves, and what request and answer consist of. PURE.

import type { Type } from '../wire/types.ts';

export interface Api<Q = unknown, A = unknown> {
  readonly key: number;
  readonly versions: readonly [first: number, last: number];
  /** The first flexible version (`wire/reader.ts`); infinite: none. */
  readonly flexibleSince: number;
  readonly request: Type<Q>;
  readonly answer: Type<A>;
}

export const api = <Q, A>(
  key: number,
  versions: readonly [first: number, last: number],
  flexibleSince: number,
  request: Type<Q>,
  answer: Type<A>,
): Api<Q, A> => ({ key, versions, flexibleSince, request, answer });

export const never = Number.POSITIVE_INFINITY;
/** Answers say how long the client should pause: never, because a client that sends too much is read more slowly. */
export const noPause = 0;
/** Stands for the operations that a user may do, which this node does not tell. */
export const operationsUnknown = -(2 ** 31);
