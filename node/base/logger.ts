// The log of one node: pino, JSON lines on stdout, written at once (no worker thread), and dropped if they are not read in time (`output.ts`).
//
// The log never contains message bodies, passwords or secrets. Callers pass names and numbers; `redact` is a second guard. It contains no control
// characters either, whatever names clients choose.

import { pino } from 'pino';
import { openOutput } from './output.ts';
import { printable, withoutHidden } from './text.ts';

export type Log = pino.Logger;

interface LogSettings {
  readonly 'log.level': pino.LevelWithSilent;
  readonly 'log.format': 'json' | 'pretty';
  readonly 'log.waiting.bytes': number;
}

const redacted = ['password', 'secret', 'body', 'payload', 'response'];
const redact = { paths: redacted.flatMap((name) => [name, `*.${name}`]), censor: '(hidden)' };

/** Creates the node's log. `destination`: for tests; default stdout. `pretty`: for people at a terminal; slower. */
export async function createLog(
  settings: LogSettings,
  node: string,
  destination?: pino.DestinationStream,
): Promise<Log> {
  const base = { pid: process.pid, node };
  const shape =
    settings['log.format'] === 'json' ? withoutHidden : await createPrettifier(process.stdout.isTTY === true);
  const dropped = (lines: number) =>
    shape(
      `${JSON.stringify({ level: 40, time: Date.now(), ...base, lines, msg: 'log lines were dropped, because the program that reads standard output was too slow' })}\n`,
    );
  const out = destination ?? openOutput(1, { waitingBytesMax: settings['log.waiting.bytes'], dropped });
  return pino({ level: settings['log.level'], base, redact }, { write: (line: string) => out.write(shape(line)) });
}

/** Formats one JSON line of a node for people. Other text stays as it is, without control characters. */
export async function createPrettifier(colours: boolean): Promise<(line: string) => string> {
  // The formatter is loaded on demand: it would add some 30 ms to a node's start.
  const { prettyFactory } = await import('pino-pretty');
  const prettify = prettyFactory({
    colorize: colours,
    singleLine: true,
    translateTime: 'SYS:HH:MM:ss.l',
    ignore: 'pid,node,hostname',
  });
  return (line) => {
    const record = parseRecord(line);
    return record === null ? `${printable(line.trimEnd())}\n` : prettify(record);
  };
}

/** Returns the record without control characters, which a terminal would execute. The lines of a stack stay separate. */
function parseRecord(line: string): object | null {
  if (!line.startsWith('{')) return null;
  try {
    return JSON.parse(line, (key, value: unknown) => {
      if (typeof value !== 'string') return value;
      return key === 'stack' ? value.split('\n').map(printable).join('\n') : printable(value);
    });
  } catch {
    return null;
  }
}
