// Runs one command that asks a node: reads its flags, finds the node, prints errors, returns the exit code.

import process from 'node:process';
import { CommandExit } from '../base/exit-codes.ts';
import { printable, withoutLineEnd } from '../base/text.ts';
import { Api, type Login, readAddress } from './api.ts';
import type { Action, Command, Given, Input, Which } from './command.ts';
import { CommandError, usageError } from './errors.ts';
import { findClusters, localAddresses, startHint } from './find-cluster.ts';
import { parseCall } from './parse.ts';
import { Printer, type PrinterTarget } from './printer.ts';
import { askSecret, readFile, readSecretFile } from './secret.ts';

export interface Surroundings extends PrinterTarget {
  readonly input: Input;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Addresses at which the clusters of this machine may answer, grouped by cluster. */
  local(): readonly (readonly string[])[];
}

export const ownSurroundings = (): Surroundings => ({
  out: process.stdout,
  errors: process.stderr,
  input: process.stdin,
  environment: process.env,
  local: localAddresses,
});

export async function runCommand(
  name: string,
  command: Command,
  args: readonly string[],
  surroundings: Surroundings = ownSurroundings(),
): Promise<number> {
  const printer = new Printer(surroundings);
  let api: Promise<Api> | null = null;
  try {
    const { action, words, given } = parseCall(name, command, args);
    const programs = await command.load!();
    const code = await programs[action]!({
      action,
      words,
      given,
      isJson: given.has('json'),
      vhost: given.text('vhost') ?? '/',
      printer,
      environment: surroundings.environment,
      input: surroundings.input,
      api: (which = 'only') => (api ??= openApi(command.actions[action]!, given, surroundings, which, printer)),
    });
    return code ?? CommandExit.done;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    // Texts of the node or of a file may have line breaks and control characters.
    printer.note(`warren: ${printable(error.message.replaceAll(/\s*\n\s*/g, ' '))}`);
    return error.exitCode;
  } finally {
    await (api as Promise<Api> | null)?.then((opened) => opened.close()).catch(() => {});
  }
}

type Environment = Surroundings['environment'];

/** Returns the value of a variable; undefined: it is not set. */
function variable(environment: Environment, name: 'HTTP' | 'USER' | 'PASSWORD'): string | undefined {
  const value = environment[`WARREN_CLI_${name}`];
  return value === undefined ? undefined : withoutLineEnd(value);
}

async function openApi(
  action: Action,
  given: Given,
  surroundings: Surroundings,
  which: Which,
  printer: Printer,
): Promise<Api> {
  const { environment, local } = surroundings;
  const http = given.text('http') ?? variable(environment, 'HTTP');
  const authorities = given.text('ca-file');
  const trusted = authorities === undefined ? undefined : readFile('ca-file', authorities);
  if (http === undefined && which === 'named')
    throw usageError('--http HOST:PORT is required, to select the node that this command changes');
  const login = await readLogin(action, given, environment);
  return new Api(readAddress(http ?? (await findHere(local(), which, printer))), login, trusted);
}

async function readLogin({ flags }: Action, given: Given, environment: Environment): Promise<Login> {
  const [named, usual] = [given.text('user'), variable(environment, 'USER')];
  if (flags?.login === undefined) return withPassword(named ?? usual ?? 'guest', given, environment);
  const hasPassword =
    given.has('password') || given.has('password-file') || variable(environment, 'PASSWORD') !== undefined;
  const user = given.text('login') ?? usual ?? (hasPassword ? named : undefined) ?? 'guest';
  return { ...(await withPassword(user, given, environment)), flags: '--login and --password-file' };
}

async function withPassword(user: string, given: Given, environment: Environment): Promise<Login> {
  const file = given.text('password-file');
  const password = given.text('password');
  if (file !== undefined && password !== undefined)
    throw usageError('--password and --password-file cannot be used together');
  if (file !== undefined) return { user, password: readSecretFile('password-file', file) };
  const known = password ?? variable(environment, 'PASSWORD') ?? (user === 'guest' ? 'guest' : undefined);
  if (known !== undefined) return { user, password: known };
  const otherwise = `user '${user}' needs a password: use --password-file FILE or set WARREN_CLI_PASSWORD`;
  return { user, password: await askSecret(`Password for ${user}`, otherwise) };
}

/** Returns the address of a cluster of this machine. */
async function findHere(local: readonly (readonly string[])[], which: Which, printer: Printer): Promise<string> {
  const { found, errors } = await findClusters(local);
  const [first, ...others] = found;
  if (first === undefined) throw new CommandError(`${errors.join('; ')}. ${startHint}`, CommandExit.noAnswer);
  if (others.length === 0) return first.http;
  const choices = found.map(({ http }) => `--http ${http}`);
  const many = `${found.length} clusters are running on this machine`;
  if (which !== 'any') throw usageError(`${many}: add ${choices.join(' or ')} to select one`);
  printer.note(`${many}. Showing ${first.http}; to select another cluster, add ${choices.slice(1).join(' or ')}\n`);
  return first.http;
}
