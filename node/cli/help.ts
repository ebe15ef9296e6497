// `warren --help` on one screen, and the help of each command. Pure.

import { type Action, type Command, type Flags, groups } from './command.ts';
import { commands } from './commands.ts';
import { commonFlags, nodeFlags } from './parse.ts';

export function generalHelp(): string {
  const width = Math.max(...Object.keys(commands).map((name) => name.length));
  const lines = groups.flatMap((group) => {
    const names = Object.keys(commands).filter((name) => commands[name]!.group === group);
    const rows =
      group === 'other' ? [names.join(', ')] : names.map((name) => `${name.padEnd(width)}  ${commands[name]!.about}`);
    return rows.map((row, at) => `${(at === 0 ? group : '').padEnd(8)}  ${row}`);
  });
  return [
    'usage: warren COMMAND (or npx warren COMMAND). Run "warren COMMAND --help" for flags and examples.',
    ...lines,
  ].join('\n');
}

const withName = (...words: readonly string[]): string => words.filter((word) => word !== '').join(' ');

/** Returns the help of a command. `isShort`: without the flags that all commands have. */
export function commandHelp(name: string, command: Command, isShort = false): string {
  const { actions, about, examples, notes = [], asksNode } = command;
  const all = Object.entries(actions);
  const usageOf = (action: string, words: string) => withName('warren', name, action, words);
  const [[first, only]] = all as [[string, Action]];
  const sections =
    all.length === 1
      ? [
          [`usage: ${usageOf(first, only.words)} [FLAGS]`],
          wrapped(sentence(only.about || about)),
          flagLines(only.flags),
        ]
      : [
          [`usage: warren ${name} [ACTION] [FLAGS]`],
          wrapped(`${sentence(about)}${first === '' ? '' : ` The default action is ${first}.`}`),
          ...all.map(([action, { words, about: what, flags }]) => [
            usageOf(action, words),
            ...wrapped(sentence(what)).map((line) => `  ${line}`),
            ...flagLines(flags),
          ]),
        ];
  sections.push(
    asksNode === true && !isShort ? ['Connection and login:', ...flagLines(nodeFlags)] : [],
    isShort ? [] : flagLines(commonFlags(command)),
    notes.flatMap((note) => wrapped(note)),
    examples.length === 0 ? [] : ['Examples:', ...pairs(examples.map(([text, what]) => [`warren ${text}`, what]))],
  );
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}

const flagLines = (flags: Flags = {}): string[] =>
  pairs(
    Object.entries(flags).map(([name, { value = '', short, about, repeats }]) => [
      `${short === undefined ? '    ' : `-${short}, `}${withName(`--${name}`, value)}`,
      `${about}${repeats === true ? '; may be repeated' : ''}`,
    ]),
  );

const lineWidth = 118;

function pairs(rows: readonly (readonly [left: string, right: string])[]): string[] {
  const width = Math.min(46, Math.max(0, ...rows.map(([left]) => left.length)));
  return rows.flatMap(([left, right]) => {
    const [first = '', ...more] = wrapped(right, lineWidth - width - 4);
    const indent = ' '.repeat(width + 4);
    const rest = more.map((line) => indent + line);
    if (left.length > width && right !== '') return [`  ${left}`, indent + first, ...rest];
    return [`  ${left.padEnd(width)}  ${first}`.trimEnd(), ...rest];
  });
}

const sentence = (text: string): string => (text === '' ? '' : `${text[0]!.toUpperCase()}${text.slice(1)}.`);

function wrapped(text: string, width = lineWidth): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ').filter((part) => part !== '')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return line === '' ? lines : [...lines, line];
}
