// `warren publish`: messages from an argument, a file or standard input. They stay in order: a batch is sent when the one before is confirmed.

import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import { CommandExit } from '../../base/exit-codes.ts';
import type { Call, Input, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { countOf } from '../format.ts';
import { gathered } from '../gather.ts';
import { chosenPartition, findTopic, keyHeader } from '../partitions.ts';
import type { Printer } from '../printer.ts';
import { HttpTransport, type Outcome, type OutgoingMessage, publishedMax } from '../transport.ts';
import { readPairs } from '../values.ts';

const numbers = ['delivery_mode', 'priority', 'timestamp'];

export const publish: Programs = {
  '': async (call) => {
    const { api, given, vhost, words, isJson, printer, input } = call;
    const [name = '', body] = words;
    if (name === '' && (given.text('exchange') ?? '') === '')
      throw usageError('publish: KEY is empty. Check for an unset shell variable');
    const isLines = given.has('lines');
    const file = given.text('file');
    if (body !== undefined && (file !== undefined || isLines))
      throw usageError('publish: BODY cannot be combined with --file or --lines');
    const { exchange, address, nowhere } = await targetOf(call, propertiesOf(given));
    const source = body === undefined ? sourceOf(file, input, printer) : null;
    const messages = source === null ? just(Buffer.from(body!)) : isLines ? linesOf(source) : wholeOf(source);
    const transport = new HttpTransport(await api(), vhost);
    let published = 0;
    for await (const batch of gathered(messages, publishedMax)) {
      const outgoing = batch.map(address);
      const outcomes = await transport
        .publish(exchange, outgoing)
        .catch((error: CommandError) => fail(error, published, isLines));
      const failed = outcomes.findIndex((outcome) => outcome !== 'confirmed');
      if (failed >= 0) {
        const target = nowhere(outgoing[failed]!.routingKey);
        const outcome = outcomes[failed]!;
        const problem =
          outcome === 'unroutable' ? `${target} in virtual host '${vhost}'` : (outcome as { problem: string }).problem;
        return fail(new CommandError(problem), published + failed, isLines, outcomes.slice(failed));
      }
      published += batch.length;
    }
    if (isJson) printer.json({ published });
    else printer.line(`${countOf(published, 'message')} published and confirmed`);
    return 0;
  },
};

interface Target {
  readonly exchange: string;
  address(body: Buffer): OutgoingMessage;
  /** Says why no queue has taken a message. */
  nowhere(routingKey: string): string;
}

/** A name is that of a queue if there is one, unless flags for topics are given. */
async function targetOf(call: Call, properties: Record<string, unknown>): Promise<Target> {
  const {
    api,
    given,
    vhost,
    words: [name = ''],
  } = call;
  const exchange = given.text('exchange') ?? '';
  const separator = given.text('key-separator');
  if (separator === '' || (separator !== undefined && given.has('key')))
    throw usageError('publish: --key-separator must not be empty and cannot be combined with --key');
  const topic = exchange === '' ? await findTopic(await api(), vhost, name) : null;
  const chosen = chosenPartition(call, topic);
  const hasFlags = chosen !== undefined || separator !== undefined || given.has('key');
  const isPartitioned = topic !== null && topic.partitions[0]?.stream !== name && (hasFlags || !topic.is_queue);
  const partitions = isPartitioned ? topic.partitions : [];
  // Records without a key stay in one partition, and so in order.
  const usual = partitions[Math.floor(Math.random() * partitions.length)];
  const address = (line: Buffer): OutgoingMessage => {
    const [key, body] = separator === undefined ? [given.text('key'), line] : splitKey(line, separator);
    // The topic's exchange chooses the partition of a record that has a key and no routing key.
    const partition = chosen ?? (key === undefined ? usual : undefined);
    const partitionKey = partition === undefined ? '' : (partition.routing_key ?? `${partition.partition}`);
    const keyed =
      key === undefined ? properties : { ...properties, headers: { ...Object(properties.headers), [keyHeader]: key } };
    return {
      routingKey: isPartitioned ? partitionKey : name,
      properties: keyed,
      body,
    };
  };
  const nowhere = (routingKey: string) => {
    if (isPartitioned)
      return `${routingKey === '' ? 'a partition' : `partition ${routingKey}`} of topic '${name}' cannot receive records, because the stream that stores the partition is not bound to the topic's exchange. Use "warren bindings add" to bind that stream to exchange '${name}'`;
    return exchange === ''
      ? `queue '${name}' does not exist`
      : `exchange '${exchange}' has no binding that matches routing key '${name}'`;
  };
  return { exchange: isPartitioned ? name : exchange, address, nowhere };
}

/** A line without the separator has no key. */
function splitKey(line: Buffer, separator: string): readonly [key: string | undefined, body: Buffer] {
  const at = line.indexOf(separator);
  return at < 0 ? [undefined, line] : [line.toString('utf8', 0, at), line.subarray(at + Buffer.byteLength(separator))];
}

/** Reports how many messages are confirmed, and from which one on to publish again. `rest`: outcomes from the first failure on, if they are known. */
function fail(error: CommandError, published: number, isLines: boolean, rest: readonly Outcome[] = []): never {
  if (!isLines) throw error;
  const isUnsure = error.exitCode === CommandExit.noAnswer;
  const next = `line ${published + 1} ${isUnsure ? 'may not have been' : 'was not'} published`;
  const before =
    published === 0 ? '' : `; ${countOf(published, 'earlier line')} ${published === 1 ? 'was' : 'were'} confirmed`;
  const later = rest.filter((outcome) => outcome === 'confirmed').length;
  const behind =
    later === 0
      ? ''
      : `; ${later} of the next ${countOf(rest.length - 1, 'line')} ${later === 1 ? 'was' : 'were'} confirmed`;
  throw new CommandError(`${next}${before}${behind}: ${error.message}`, error.exitCode);
}

function propertiesOf(given: Call['given']): Record<string, unknown> {
  const properties: Record<string, unknown> = { delivery_mode: 2 };
  for (const [name, value] of given.all('property').map(splitPair)) {
    const isNumber = numbers.includes(name) && /^[0-9]+$/.test(value);
    properties[name] = isNumber ? Number(value) : value;
  }
  const headers = readPairs('header', given.all('header'));
  return Object.keys(headers).length === 0 ? properties : { ...properties, headers };
}

/** Splits NAME=VALUE. A name with hyphens, such as `content-type`, is understood as well. */
function splitPair(pair: string): readonly [string, string] {
  const equals = pair.indexOf('=');
  if (equals < 1) throw usageError(`--property "${pair}": must be NAME=VALUE`);
  return [pair.slice(0, equals).replaceAll('-', '_'), pair.slice(equals + 1)];
}

function sourceOf(file: string | undefined, input: Input, printer: Printer): Readable {
  if (file !== undefined && file !== '-') return createReadStream(file);
  if (input.isTTY === true)
    printer.note('reading the message from the terminal. Press Ctrl-D on an empty line to finish');
  return input;
}

async function* just(body: Buffer): AsyncGenerator<Buffer> {
  yield body;
}

async function* wholeOf(source: Readable): AsyncGenerator<Buffer> {
  const pieces: Buffer[] = [];
  for await (const piece of readable(source)) pieces.push(piece);
  yield Buffer.concat(pieces);
}

/** Yields lines as bytes, without their ends. A last line may lack its end; empty lines are messages too. */
async function* linesOf(source: Readable): AsyncGenerator<Buffer> {
  let rest: Buffer[] = [];
  let isBegun = false;
  for await (const piece of readable(source)) {
    let start = isBegun ? 0 : markLength(piece);
    isBegun = true;
    for (let end = piece.indexOf(0x0a); end >= 0; end = piece.indexOf(0x0a, start)) {
      yield withoutReturn(Buffer.concat([...rest, piece.subarray(start, end)]));
      rest = [];
      start = end + 1;
    }
    if (start < piece.length) rest.push(piece.subarray(start));
  }
  if (rest.length > 0) yield Buffer.concat(rest);
}

/** Length of a byte-order mark of UTF-8, which editors of Windows put before a text. */
function markLength(start: Buffer): number {
  const mark = start.subarray(0, 3).toString('hex');
  if (mark.startsWith('fffe') || mark.startsWith('feff'))
    throw usageError('publish: --lines requires UTF-8, but the input is UTF-16. Save the input as UTF-8');
  return mark === 'efbbbf' ? 3 : 0;
}

const withoutReturn = (line: Buffer): Buffer => (line.at(-1) === 0x0d ? line.subarray(0, -1) : line);

async function* readable(source: Readable): AsyncGenerator<Buffer> {
  try {
    yield* source as AsyncIterable<Buffer>;
  } catch (error) {
    const { code, path } = error as NodeJS.ErrnoException;
    throw usageError(`cannot read ${path === undefined ? 'standard input' : `--file ${path}`} (${code})`);
  }
}
