// The bulkhead in tests hides nothing: an exception that it catches fails the run, unless the test expects it.

import { Bulkhead } from '../../node/base/bulkhead.ts';

/** Fails the run from outside of the code that has reported the error, which may catch what is thrown. */
export function unexpected(error: unknown): void {
  void Promise.reject(error);
}

export const strictBulkhead = (failed: (error: unknown) => void = unexpected): Bulkhead =>
  new Bulkhead({
    log: { error: (details) => failed((details as { readonly err: unknown }).err) },
    wall: () => 0,
    fatal: failed,
  });

/** For tests that cause exceptions. */
export class RecordingBulkhead extends Bulkhead {
  /** Messages of the exceptions that were caught, and of those that would have ended the process. */
  readonly messages: { readonly caught: string[]; readonly fatal: string[] };

  constructor() {
    const messages = { caught: [] as string[], fatal: [] as string[] };
    super({
      log: { error: (details) => messages.caught.push((details as { readonly err: Error }).err.message) },
      wall: () => 0,
      fatal: (error) => messages.fatal.push((error as Error).message),
    });
    this.messages = messages;
  }
}
