// The help texts of `warren`.

import { expect, test } from 'vitest';
import { commands } from '../../../node/cli/commands.ts';
import { commandHelp, generalHelp } from '../../../node/cli/help.ts';

test('the general help names every command on one screen', () => {
  expect(generalHelp()).toMatch(/^inspect +status /m);
  for (const name of Object.keys(commands)) expect(generalHelp()).toMatch(new RegExp(`^.{10}(\\w+, )*${name}\\b`, 'm'));
  expect(generalHelp().split('\n').length).toBeLessThan(40);
});

test('no help is wider than a terminal', () => {
  const texts = Object.entries(commands).map(([name, command]) => commandHelp(name, command));
  const lines = [generalHelp(), ...texts].join('\n').split('\n');
  expect(lines.filter((line) => line.length > 130)).toEqual([]);
});
