// `warren pushes`. The node checks definitions; this file only turns flags into fields.

import { isDeepStrictEqual } from 'node:util';
import { readAge } from '../../base/quantities.ts';
import { printable } from '../../base/text.ts';
import type { Push } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Given, Programs } from '../command.ts';
import { usageError } from '../errors.ts';
import { counted, durationText } from '../format.ts';
import type { Printer } from '../printer.ts';
import { readSecretFile } from '../secret.ts';
import type { Column } from '../table.ts';
import { bridgePrograms, type Definition } from './bridges.ts';

const { programs, read, show, define, report, pathOfDefinition } = bridgePrograms('push', ['pushes'], printPushes);

export const pushes: Programs = {
  ...programs,

  show: async (call) => {
    const push = await read(call);
    const { value: definition } = call.given.has('secrets')
      ? await (await call.api()).read<{ readonly value: Definition }>(pathOfDefinition(call), { secrets: 'true' })
      : { value: push.definition };
    const { node: runner, in_flight: inFlight, skipped } = push;
    const facts = { ...definition, 'runs on': runner, 'in flight': inFlight, 'skipped records': skipped || undefined };
    return show(call, { ...push, definition }, facts);
  },

  add: async (call) => {
    const value = withFlags({}, call.given);
    const missing = ['queue', 'url'].find((field) => value[field] === undefined);
    if (missing !== undefined) throw usageError(`pushes add: --${missing} is missing: see "warren pushes --help"`);
    // An earlier release lacks this route, and would store the secrets in clear as a parameter that never runs.
    await (await call.api()).read(pathOf('pushes', call.vhost), { queue: `${value.queue}`, columns: 'name' });
    return report(call, await define(call, value));
  },

  change: async (call) => {
    const { given } = call;
    const kept = { ...(await read(call)).definition };
    for (const field of given.all('unset')) {
      if (!Object.hasOwn(kept, field))
        throw usageError(
          `--unset "${field}": the push has no such field. Its fields are ${Object.keys(kept).join(', ')}`,
        );
      delete kept[field];
    }
    const value = withFlags(kept, given);
    await define(call, value);
    return report(call, given.has('unset') || !isDeepStrictEqual(value, kept) ? 'changed' : 'unchanged');
  },
};

function withFlags(kept: Definition, given: Given): Definition {
  const value = { ...kept };
  const take = (flag: string, read: (text: string) => unknown, field = flag) => {
    if (given.has(flag)) value[field] = read(given.text(flag)!);
  };
  if (given.has('url') && given.has('url-file')) throw usageError('--url and --url-file cannot be used together');
  for (const flag of ['queue', 'url', 'format', 'dead-letter-queue', 'aws-region', 'aws-access-key-id'])
    take(flag, String);
  for (const flag of ['concurrency', 'batch', 'rate', 'offset', 'tries']) take(flag, numberOrText);
  for (const flag of ['timeout', 'retry-min', 'retry-max']) take(flag, secondsOrText);
  for (const field of ['url', 'aws-secret-access-key'])
    take(`${field}-file`, (path) => readSecretFile(`${field}-file`, path), field);
  take('as-user', String, 'user');
  take('paused', () => true);
  take('key-file', () => given.all('key-file').map((path) => readSecretFile('key-file', path)), 'keys');
  for (const flag of ['header', 'header-file'])
    for (const pair of given.all(flag)) {
      const [, name, text = ''] = /^([^=:]+)[=:] *(.*)$/s.exec(pair) ?? [];
      if (name === undefined) throw usageError(`--${flag} must be NAME=${flag === 'header' ? 'VALUE' : 'FILE'}`);
      const others = Object.entries(value.headers ?? {}).filter(
        ([other]) => other.toLowerCase() !== name.toLowerCase(),
      );
      value.headers = Object.fromEntries([...others, [name, flag === 'header' ? text : readSecretFile(flag, text)]]);
    }
  return value;
}

const numberOrText = (text: string): number | string => (/^\d*\.?\d+$/.test(text) ? Number(text) : text);

function secondsOrText(text: string): number | string {
  const value = numberOrText(text);
  const age = typeof value === 'string' ? readAge(value) : null;
  return typeof age === 'number' ? age / 1000 : value;
}

function printPushes(rows: readonly Push[], printer: Printer): void {
  const vhost: Column<Push> = { title: 'vhost', of: (row) => row.vhost };
  const lastAnswer = ({ last_answer: last }: Push) =>
    last === undefined ? '' : `${last.status ?? 'none'}, ${durationText((Date.now() - last.at) / 1000)} ago`;
  const columns: Column<Push>[] = [
    ...(rows.some((row) => row.vhost !== '/') ? [vhost] : []),
    { title: 'push', of: (row) => row.name },
    { title: 'queue', of: ({ queue, definition: { topic } }) => (topic === undefined ? queue : `topic ${topic}`) },
    { title: 'url', of: (row) => row.url },
    { title: 'state', of: (row) => (row.state === 'running' && row.definition.pending ? 'unconfirmed' : row.state) },
    { title: 'waiting', of: (row) => counted(row.waiting ?? undefined), isNumber: true },
    { title: 'delivered', of: (row) => counted(row.delivered), isNumber: true },
    { title: 'failed', of: (row) => counted(row.failed), isNumber: true },
    { title: 'last response', of: lastAnswer },
  ];
  printer.table(columns, rows, 'no pushes');
  for (const { name, definition, state, waiting, reason, hint, failed_in_row: failures, last_answer: last } of rows) {
    if (definition.pending)
      printer.line(
        printable(
          `${name}: no messages are sent until the endpoint confirms the subscription. To confirm, the endpoint ` +
            'can visit the SubscribeURL in the confirmation message',
        ),
      );
    if (reason !== null) printer.line(printable(`${name}: ${reason}; ${hint}`));
    else if (state === 'running' && waiting !== 0 && failures && last !== undefined)
      printer.line(printable(`${name}: deliveries are failing: ${last.text}`));
  }
}
