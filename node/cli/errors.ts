// The errors that end a command: a line for people, and an exit code for scripts.

import { CommandExit } from '../base/exit-codes.ts';

/** Ends a command with one line on stderr. */
export class CommandError extends Error {
  readonly exitCode: number;

  constructor(message: string, exitCode: number = CommandExit.no) {
    super(message);
    this.name = 'CommandError';
    this.exitCode = exitCode;
  }
}

/** An HTTP API has answered with an error status. */
export class ApiRefusal extends CommandError {
  readonly status: number;

  constructor(message: string, status: number) {
    super(message);
    this.status = status;
  }
}

/** The statuses of a server that cannot answer now, and may later. */
export const transientStatus: readonly number[] = [500, 502, 503, 504];

/** Whether the same request may succeed later. */
export const isTransient = (error: unknown): error is CommandError =>
  error instanceof ApiRefusal
    ? transientStatus.includes(error.status)
    : error instanceof CommandError && error.exitCode === CommandExit.noAnswer;

export const usageError = (message: string): CommandError => new CommandError(message, CommandExit.usage);
