// Passwords: from a file, or typed without being shown.

import { readFileSync } from 'node:fs';
import { decodeText } from '../base/text.ts';
import { CommandError, usageError } from './errors.ts';

/** Returns the first line of a file. */
export function readSecretFile(flag: string, path: string): string {
  const content = decodeText(readFile(flag, path));
  if (!content.ok) throw usageError(`--${flag} ${path}: ${content.error}`);
  const [line = ''] = content.value.split(/\r\n|\r|\n/, 1);
  if (line === '') throw usageError(`--${flag} ${path}: the first line of the file is empty`);
  return line;
}

export function readFile(flag: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const name = flag === '' ? path : `--${flag} ${path}`;
    throw usageError(`cannot read ${name} (${(error as NodeJS.ErrnoException).code})`);
  }
}

/** The next answer, if it was pasted together with the last one. */
let typedAhead = '';

/** Asks on the terminal. `otherwise`: what to do where there is none. */
export async function askSecret(question: string, otherwise: string): Promise<string> {
  const { stdin, stderr } = process;
  if (stdin.isTTY !== true || stderr.isTTY !== true) throw usageError(otherwise);
  stderr.write(`${question}: `);
  stdin.setRawMode(true);
  stdin.setEncoding('utf8');
  let typed = '';
  const takesLineEnd = (text: string): boolean => {
    typedAhead = '';
    let at = 0;
    for (const character of text) {
      at += character.length;
      if (character === '\r' || character === '\n' || character === '\u0004') {
        // Pasted lines may end with two characters.
        typedAhead = text.slice(at).replace(/^[\r\n]+/, '');
        return true;
      }
      if (character === '\u0003') throw new CommandError('canceled: nothing was changed');
      typed = character === '\u007f' || character === '\b' ? [...typed].slice(0, -1).join('') : typed + character;
    }
    return false;
  };
  try {
    if (takesLineEnd(typedAhead)) return typed;
    for await (const chunk of stdin.iterator({ destroyOnReturn: false }) as AsyncIterable<string>)
      if (takesLineEnd(chunk)) return typed;
    return typed;
  } finally {
    stdin.setRawMode(false);
    stdin.pause();
    stderr.write('\n');
  }
}
