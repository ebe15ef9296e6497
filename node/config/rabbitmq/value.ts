// Reads the value of a line of rabbitmq.conf: removes its comment and quotes, and replaces each `$(…)`. Stateless.

/** `text`: everything after the `=`. */
export interface RabbitEntry {
  readonly key: string;
  readonly text: string;
  readonly line: number;
}

/** `error` never has the value in it, which may be a secret. */
export type Content = { readonly ok: true; readonly value: string } | { readonly ok: false; readonly error: string };

export interface Outside {
  readonly variable: (name: string) => string | undefined;
  /** The text of a file without its last line end. A path that is not absolute begins in the config file's folder. */
  readonly readFile: (path: string) => Content;
}

/** A # begins a comment even without a space before it. Only single quotes protect it; double ones belong to the value. */
function bare(text: string): string {
  const quoted = /^'([^']*)'\s*(#.*)?$/.exec(text);
  return quoted?.[1] ?? text.replace(/\s*#.*$/, '');
}

export function readValue(entry: RabbitEntry, all: ReadonlyMap<string, RabbitEntry>, outside: Outside): Content {
  const text = bare(entry.text);
  if (text.startsWith('encrypted:'))
    return {
      ok: false,
      error:
        'is encrypted for RabbitMQ, and Warren cannot decrypt it. Provide the plaintext value in a file with $(<FILE), or in an environment variable with $(NAME)',
    };
  const file = /^\$\(<(.+)\)$/.exec(text)?.[1];
  if (file === undefined) return replaced(text, [entry.key], all, outside);
  const content = outside.readFile(file.trim());
  return content.ok ? content : { ok: false, error: `the file ${file.trim()} ${content.error}` };
}

/** Replaces each `$(NAME)` by the value of another key, or else of an environment variable. `within`: keys that are being replaced, to detect loops. */
function replaced(
  text: string,
  within: readonly string[],
  all: ReadonlyMap<string, RabbitEntry>,
  outside: Outside,
): Content {
  let error: string | null = null;
  const value = text.replace(/\$\(([^)]*)\)/g, (_, inner: string) => {
    const name = inner.trim();
    const other = all.get(name);
    const variable = outside.variable(name);
    if (other === undefined && variable === undefined) error ??= `the variable ${name} is not defined`;
    if (other === undefined) return variable ?? '';
    const content = within.includes(name)
      ? ({ ok: false, error: `$(${name}) is a circular reference` } as const)
      : replaced(bare(other.text), [...within, name], all, outside);
    if (!content.ok) error ??= content.error;
    return content.ok ? content.value : '';
  });
  return error === null ? { ok: true, value } : { ok: false, error };
}
