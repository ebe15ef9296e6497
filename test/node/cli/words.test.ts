// Words and flags as shells hand them over: unset variables, lists with commas, spaces around an equals sign.

import { type AddressInfo, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { pathOf } from '../../../node/cli/api.ts';
import { commands } from '../../../node/cli/commands.ts';
import { flagsOf } from '../../../node/cli/parse.ts';
import { readBytes, readMaxAge, readPairs } from '../../../node/cli/values.ts';
import { runLine } from '../../support/command-line.ts';

/** No node answers at this address: a command that gets so far was not refused before. */
const nowhere = { WARREN_CLI_HTTP: '127.0.0.1:1' };

it.each([
  [['purge', ''], 'purge: the argument QUEUE is an empty string'],
  [['queues', 'delete', ''], 'queues delete: the argument QUEUE is an empty string'],
  [['queues', 'delete', 'orders', '--vhost', ''], '--vhost is empty'],
  [['users', 'add', 'anna', ''], 'users add: the argument TAG is an empty string'],
  [['bindings', 'add', 'events', ''], 'bindings add: the argument QUEUE is an empty string'],
  [['definitions', 'export', ''], 'definitions export: the argument FILE is an empty string'],
  [['publish', '', 'order 1'], 'publish: KEY is empty'],
])('refuses an empty name: %j', async (line, problem) => {
  const { code, errors } = await runLine(line, nowhere);
  expect([code, errors]).toEqual([2, expect.stringContaining(problem)]);
});

it.each([
  [['publish', '', 'order 1', '--exchange', 'events']],
  [['publish', 'orders', '']],
  [['bindings', 'add', 'events', 'orders', '']],
  [['permissions', 'set', 'anna', '', '', '.*']],
])('takes empty text that is no name: %j', async (line) => {
  const { errors } = await runLine(line, nowhere);
  expect(errors).toContain('request to 127.0.0.1:1 failed');
});

it.each([
  'get events --offset -1',
  'drain n2 --wait 2m',
  'upgrade hold --hours 2d',
  'streams declare events --max-age 7d --max-bytes 1GB',
  'limits set max-bytes-per-second 10MB --user anna',
])('takes what people type: %s', async (line) => {
  expect((await runLine(line, nowhere)).errors).toContain('request to 127.0.0.1:1 failed');
});

it.each([
  ['upgrade hold --hours 90m', 'must be a whole number from 1 to 8760, in hours'],
  ['upgrade hold --hours 1H30M', 'could mean months or minutes'],
  ['streams declare events --max-bytes 1,5GB', 'expected a size such as'],
  ['limits set max-channels 1k --user anna', 'expected a whole number'],
])('names the problem of %s', async (line, problem) => {
  expect((await runLine(line, nowhere)).errors).toContain(problem);
});

it('says so if the port is that of AMQP', async () => {
  const door = createServer((socket) => socket.on('error', () => {}).end('AMQP\0\0\x09\x01'));
  await new Promise<void>((resolve) => door.listen(0, '127.0.0.1', resolve));
  const http = `127.0.0.1:${(door.address() as AddressInfo).port}`;
  const { code, errors } = await runLine('queues', { WARREN_CLI_HTTP: http });
  door.close();
  expect([code, errors]).toEqual([2, expect.stringContaining(`${http} is an AMQP port`)]);
});

it('gives a letter to one flag of a command at most', () => {
  for (const [name, command] of Object.entries(commands)) {
    const flags = Object.values(command.actions).flatMap((action) => Object.entries(flagsOf(command, action)));
    const meanings = new Set(flags.flatMap(([flag, { short }]) => (short === undefined ? [] : `-${short} --${flag}`)));
    const letters = [...meanings].map((meaning) => meaning.slice(0, 2));
    expect(letters, name).toEqual([...new Set(letters)]);
  }
});

it('takes the ages and sizes that people write for "no limit"', () => {
  expect([readMaxAge('max-age', '1000000Y'), readBytes('max-bytes', '9223372036854775807')]).toEqual([
    '1000000Y',
    2 ** 63,
  ]);
});

it('makes no path with an empty name', () => {
  expect(() => pathOf('queues', '/', '')).toThrow('a name is empty');
});

it('takes no space around an equals sign for a part of the name or the value', () => {
  expect(readPairs('argument', ['x-message-ttl = 60000', 'x-max-length= 5', 'note= as it is', 'id = 0123'])).toEqual({
    'x-message-ttl': 60000,
    'x-max-length': 5,
    note: ' as it is',
    id: '0123',
  });
  expect(() => readPairs('argument', [' =5'])).toThrow('must be NAME=VALUE');
});
