// The result of a call that may be refused. Types only.

import type { BrokerError } from './errors.ts';

export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: BrokerError };

export type Reply<T> = (outcome: Outcome<T>) => void;
