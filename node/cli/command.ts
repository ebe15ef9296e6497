// Types for the commands of `warren`. A command's actions, words and flags are data: the parser, `--help`, the manual and the completion for shells
// use them. Also the type of the context that a running command gets.

import type { Readable } from 'node:stream';
import type { Api } from './api.ts';
import type { Printer } from './printer.ts';

/** The groups of commands, in the order of `warren --help`. */
export const groups = ['run', 'inspect', 'messages', 'manage', 'maintain', 'other'] as const;
export type Group = (typeof groups)[number];

export interface Flag {
  /** Name of the flag's value in `--help`; omitted: the flag has no value. */
  readonly value?: string;
  readonly about: string;
  readonly repeats?: boolean;
  readonly short?: string;
  /** The allowed values. */
  readonly choices?: readonly string[];
}
export type Flags = Readonly<Record<string, Flag>>;

export interface Action {
  /** The words that follow: `QUEUE [BODY]`. */
  readonly words: string;
  readonly about: string;
  readonly flags?: Flags;
}

export interface Command {
  readonly group: Group;
  readonly about: string;
  /** Actions by name. Without a name, the first one runs. '': the action whose words follow the command's name. */
  readonly actions: Readonly<Record<string, Action>>;
  readonly examples: readonly (readonly [command: string, about: string])[];
  /** Further lines of `--help`. */
  readonly notes?: readonly string[];
  /** True if the command asks a node. It then has the flags for the node's address and the login. */
  readonly asksNode?: boolean;
  /** Loads the command's functions. Omitted: `main.ts` runs this command, which reads its flags itself. */
  readonly load?: () => Promise<Programs>;
}

/** The functions of a command by its action. They return the exit code; nothing: 0. */
export type Programs = Readonly<Record<string, (call: Call) => Promise<number | undefined>>>;

/**
 * The node to ask if the user names none. `only`: a node of the only cluster on this machine. `any`: a node of the first cluster, even if there are
 * several. `named`: no default, because the choice matters.
 */
export type Which = 'only' | 'any' | 'named';

export type Input = Readable & { readonly isTTY?: boolean };

/** One run of a command. */
export interface Call {
  readonly action: string;
  readonly words: readonly string[];
  readonly given: Given;
  readonly isJson: boolean;
  /** Default: `/`. */
  readonly vhost: string;
  readonly printer: Printer;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Standard input. */
  readonly input: Input;
  /** Finds the node at the first call. */
  api(which?: Which): Promise<Api>;
}

/** The flags of a run. */
export interface Given {
  has(flag: string): boolean;
  text(flag: string): string | undefined;
  /** All values of a flag that may be repeated. */
  all(flag: string): readonly string[];
  /** Throws for anything but a whole number within the bounds. `unit`: of the number; the flag then also takes ages, such as `2m`. */
  whole(flag: string, usual: number, min: number, max: number, unit?: 'seconds' | 'hours'): number;
}
