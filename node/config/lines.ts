// The lines of a config file, ours or a rabbitmq.conf: `key = value`, comments that begin with #, and blank ones. Stateless.

export interface Entry {
  readonly number: number;
  readonly key: string;
  /** The value: everything after the `=`, without the space around it. */
  readonly text: string;
}
/** `problem` never repeats the line, which may hold a misspelt secret. */
export type Line = Entry | { readonly number: number; readonly problem: string };

export const isEntry = (line: Line): line is Entry => 'key' in line;

type Lines = { readonly ok: true; readonly value: readonly Line[] } | { readonly ok: false; readonly error: string };

export function readLines(content: string): Lines {
  if (/^(\s|%.*)*\[/.test(content))
    return {
      ok: false,
      error:
        "uses the Erlang format of RabbitMQ's advanced.config, which is not supported. Use key = value lines, as in rabbitmq.conf",
    };
  const lines = content.split(/\r\n|\r|\n/);
  return { ok: true, value: lines.flatMap((line, at) => readLine(line.trim(), at + 1) ?? []) };
}

function readLine(line: string, number: number): Line | null {
  if (line === '' || line.startsWith('#')) return null;
  const equals = line.indexOf('=');
  if (/^include\s/.test(line) && equals < 0)
    return { number, problem: 'include is not supported. Copy the contents of the included files into this file' };
  if (equals < 0) return { number, problem: 'must be "key = value", a comment that begins with #, or an empty line' };
  const text = line.slice(equals + 1).trim();
  if (text.startsWith("'''")) return { number, problem: 'a value must be on one line, without triple quotes' };
  return { number, key: line.slice(0, equals).trim(), text };
}
