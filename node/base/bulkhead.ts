// Keeps an unexpected exception in the part where it was thrown. All doors and all background work report here.
//
//   in a door                 its request or connection ends, with the protocol's error
//   in background work        that work pauses
//   in the broker             like a door, if the call has changed nothing that clients share; otherwise the process ends (`guarded-broker.ts`)
//
// Each exception goes to the log with its stack, and is counted for `/metrics` and the findings.
//
// State owned: the counts by part. Invariant: counts never go down.

import { BrokerError } from './errors.ts';

export interface BulkheadContext {
  readonly log: { error(details: object, message: string): void };
  /** Milliseconds since 1970. */
  wall(): number;
  /** Ends the process. */
  fatal(error: unknown): void;
}

/** The internal errors of one part since the process began. */
export interface InternalErrors {
  readonly count: number;
  /** Milliseconds since 1970. */
  readonly lastAt: number;
  /** Code or class of the last error. Its message may name queues and users, so only the log has that. */
  readonly lastKind: string;
}

export class Bulkhead {
  readonly #context: BulkheadContext;
  readonly #errors = new Map<string, InternalErrors>();

  constructor(context: BulkheadContext) {
    this.#context = context;
  }

  /** By part: a door's protocol, or a kind of background work. */
  get errors(): ReadonlyMap<string, InternalErrors> {
    return this.#errors;
  }

  get count(): number {
    return [...this.#errors.values()].reduce((sum, { count }) => sum + count, 0);
  }

  /** Logs and counts an exception that has ended something in `part`. */
  caught(part: string, error: unknown, details: object = {}): void {
    const { log, wall } = this.#context;
    const { code, name = 'Error' } = Object(error) as { readonly code?: unknown; readonly name?: string };
    const count = (this.#errors.get(part)?.count ?? 0) + 1;
    this.#errors.set(part, { count, lastAt: wall(), lastKind: typeof code === 'string' ? code : name });
    log.error({ part, ...details, err: error }, 'internal error');
  }

  /** Ends the process, because the exception may have left shared state half-changed. */
  breached(error: unknown): void {
    this.#context.fatal(error);
  }
}

/** The error for a client whose request or connection an exception has ended. */
export const internalError = (): BrokerError =>
  new BrokerError('internal-error', 'an unexpected error occurred on the node: see its log for details');

/** The code that serves one connection or session. After its first exception its state is unknown, and none of it runs any more. */
export class Compartment {
  readonly bulkhead: Bulkhead;
  hasFailed = false;
  readonly #part: string;
  readonly #details: object;
  readonly #end: () => void;

  /** `details`: for the log. `end` is called once, perhaps in the middle of the broker's work: it must not call the broker at once. */
  constructor(bulkhead: Bulkhead, part: string, details: object, end: () => void) {
    this.bulkhead = bulkhead;
    this.#part = part;
    this.#details = details;
    this.#end = end;
  }

  run(task: () => void): void {
    if (this.hasFailed) return;
    try {
      task();
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    if (this.hasFailed) return;
    this.hasFailed = true;
    this.report(error);
    this.#end();
  }

  /** Reports an exception that has ended one request only. */
  report(error: unknown): void {
    this.bulkhead.caught(this.#part, error, this.#details);
  }
}
