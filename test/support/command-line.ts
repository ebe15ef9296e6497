// Runs a command of `warren` in this process, as a user does in a shell without a terminal.

import { Readable, Writable } from 'node:stream';
import { commands } from '../../node/cli/commands.ts';
import { runCommand } from '../../node/cli/run.ts';

export interface Run {
  readonly code: number;
  readonly out: string;
  readonly errors: string;
}

/** `line`: the words after `warren`, without quotes; or a list of them. `local`: where clusters of this machine may answer. */
export async function runLine(
  line: string | readonly string[],
  environment: Record<string, string>,
  input = '',
  local: () => readonly (readonly string[])[] = () => [],
): Promise<Run> {
  const [name = '', ...args] = typeof line === 'string' ? line.split(' ') : line;
  const [out, errors] = [new Collector(), new Collector()];
  const code = await runCommand(name, commands[name]!, args, {
    out,
    errors,
    environment,
    local,
    input: Readable.from([Buffer.from(input)]),
  });
  return { code, out: out.text, errors: errors.text };
}

class Collector extends Writable {
  text = '';

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += chunk.toString('utf8');
    done();
  }
}
