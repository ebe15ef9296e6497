// No command passes control characters in names to the terminal.

import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { Printer } from '../../../node/cli/printer.ts';

const name = 'a\u001b[2J\u009b\u202e\rb';
const shown = 'a\\u001b[2J\\u009b\\u202e\\u000db';

function printed(print: (printer: Printer) => void): string {
  const out = new PassThrough({ encoding: 'utf8' });
  print(new Printer({ out, errors: out }));
  return `${out.read()}`;
}

it('lines and notes escape control characters, and keep their own line breaks', () => {
  expect(printed((printer) => printer.line(`${name}\nnext`))).toBe(`${shown}\nnext\n`);
  expect(printed((printer) => printer.note(name))).toBe(`${shown}\n`);
  expect(printed((printer) => printer.status(name))).toBe(`\r\u001b[K${shown}`);
});

it('JSON escapes them too, and keeps its value', () => {
  const text = printed((printer) => printer.json({ name }));
  expect(text).toMatch(/^[ -~]*\n$/);
  expect(JSON.parse(text)).toEqual({ name });
});
