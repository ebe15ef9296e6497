// `warren get` and `warren consume`: print messages. A message is acknowledged only after it was printed. If the reader of the output ends, all others return.

import { isUtf8 } from 'node:buffer';
import { printable } from '../../base/text.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { countOf } from '../format.ts';
import { noteOpenTransaction } from '../open-transactions.ts';
import { chosenPartition, findTopic, TopicReader } from '../partitions.ts';
import type { Printer } from '../printer.ts';
import { HttpTransport, type IncomingMessage, type Taken, waitSecondsMax } from '../transport.ts';
import { placeText } from '../values.ts';

const countMax = 1_000_000_000;
/** Messages that `consume` takes at once: as many as the reader of the output takes in a second, so that their leases do not end meanwhile. */
const takenAtOnce = { first: 20, max: 500 };

export const get: Programs = {
  '': async (call) => {
    const { given, vhost, words, api } = call;
    const [queue = ''] = words;
    const count = given.whole('count', 1, 1, 1000);
    const transport = new HttpTransport(await api(), vhost);
    if (given.has('ack')) {
      if (given.has('key') || given.has('partition'))
        throw usageError(
          'get: --ack is only for queues and cannot be combined with --key or --partition, which are only for topics',
        );
      const taken = await transport.take(queue, count, 0);
      await printAndSettle(call, taken);
      return endOf(call, queue, taken.messages.length);
    }
    const offset = offsetOf(call);
    const topic = await topicReaderOf(call, transport, offset, 0, false);
    if (topic !== null) return printFrom(call, topic, count);
    const messages =
      offset === undefined
        ? await transport.look(queue, count)
        : (await transport.read(queue, offset, count, 0)).messages;
    for (const message of messages) await call.printer.write(shown(message, call));
    if (offset !== undefined && messages.length < count) await noteOpenTransaction(call);
    return endOf(call, queue, messages.length);
  },
};

function offsetOf({ given, printer }: Call): string | undefined {
  const offset = given.text('offset');
  return offset === undefined ? undefined : placeText(offset, printer);
}

/** Null: the name is read as that of a queue or a single stream. */
async function topicReaderOf(
  call: Call,
  transport: HttpTransport,
  offset: string | undefined,
  waitSeconds: number,
  isConsuming: boolean,
): Promise<TopicReader | null> {
  const {
    api,
    given,
    vhost,
    words: [name = ''],
  } = call;
  const topic = await findTopic(await api(), vhost, name);
  const [key, chosen] = [given.text('key'), chosenPartition(call, topic)];
  if (topic === null && key !== undefined)
    throw new CommandError(`--key requires a topic, but topic '${name}' does not exist in virtual host '${vhost}'`);
  if (topic === null) return null;
  // Without an offset a plain stream can be looked at like a queue, but not consumed.
  const needsOffset = isConsuming && topic.partitions[0]!.stream === name && offset === undefined;
  if (topic.is_queue && key === undefined && chosen === undefined && !needsOffset) return null;
  return new TopicReader(
    transport,
    chosen === undefined ? topic.partitions : [chosen],
    offset ?? 'first',
    key,
    waitSeconds,
  );
}

async function printFrom(call: Call, topic: TopicReader, count: number): Promise<number> {
  let printed = 0;
  while (printed < count) {
    const messages = await topic.read(count - printed);
    if (messages.length === 0) break;
    for (const message of messages) await call.printer.write(shown(message, call));
    printed += messages.length;
  }
  if (printed === 0 && !call.isJson) call.printer.note(`topic '${call.words[0]}' has no matching records`);
  if (printed < count) await noteOpenTransaction(call);
  return printed === 0 ? 1 : 0;
}

function endOf({ printer, isJson }: Call, queue: string, count: number): number {
  if (count > 0) return 0;
  if (!isJson) printer.note(`queue '${queue}' is empty`);
  return 1;
}

export const consume: Programs = {
  '': async (call) => {
    const { given, vhost, words, api, printer } = call;
    const [queue = ''] = words;
    const count = given.whole('count', countMax, 1, countMax);
    const transport = new HttpTransport(await api(), vhost);
    let isStopped = false;
    const stop = () => {
      isStopped = true;
    };
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
    const waitSeconds = given.has('until-empty') ? 0 : waitSecondsMax;
    const offset = offsetOf(call);
    const topic = await topicReaderOf(call, transport, offset, waitSeconds, true);
    const take =
      topic !== null
        ? async (size: number): Promise<Taken> => ({ messages: await topic.read(size), settle: async () => null })
        : offset === undefined
          ? (size: number) => transport.take(queue, size, waitSeconds)
          : readerOf(transport, queue, offset, waitSeconds);
    let consumed = 0;
    let size = takenAtOnce.first;
    while (!isStopped && consumed < count) {
      const taking = take(Math.min(size, count - consumed));
      const taken = await Promise.race([taking, stopped(() => isStopped)]);
      // The node notices that this command has gone, and leaves the messages where they are.
      if (taken === null) break;
      const { printed, milliseconds } = await printAndSettle(call, taken, () => isStopped);
      consumed += printed;
      const perSecond = (printed * 1000) / Math.max(1, milliseconds);
      if (printed > 0) size = Math.max(1, Math.min(takenAtOnce.max, Math.floor(perSecond), 4 * size));
      if (taken.messages.length === 0 && given.has('until-empty')) break;
    }
    if (!isStopped && consumed < count && (topic !== null || offset !== undefined)) await noteOpenTransaction(call);
    if (printer.isTerminal) printer.note(`${countOf(consumed, 'message')} consumed`);
    return 0;
  },
};

/** Reads a stream piece by piece. Its records need no settlement. */
function readerOf(transport: HttpTransport, stream: string, offset: string, waitSeconds: number) {
  let from = offset;
  return async (size: number): Promise<Taken> => {
    const { messages, next } = await transport.read(stream, from, size, waitSeconds);
    from = next;
    return { messages, settle: async () => null };
  };
}

const stopLookMilliseconds = 50;

/** Resolves when the user has stopped the command. */
function stopped(isStopped: () => boolean): Promise<null> {
  return new Promise((resolve) => {
    const timer = setInterval(() => {
      if (!isStopped()) return;
      clearInterval(timer);
      resolve(null);
    }, stopLookMilliseconds);
    timer.unref();
  });
}

/** Returns how many were acknowledged, and how long the reader took for them. Throws if the reader of the output has ended. */
async function printAndSettle(call: Call, { messages, settle }: Taken, isStopped = () => false) {
  const begun = performance.now();
  let printed = 0;
  for (const message of messages) {
    if (isStopped() || !(await call.printer.write(shown(message, call)))) break;
    printed++;
  }
  const milliseconds = performance.now() - begun;
  const problem = await settle(printed);
  if (problem !== null)
    call.printer.note(
      `warren: some of the last ${printed} messages will be redelivered, because their acknowledgement failed. ` +
        `A message must be acknowledged before its lease (a time limit) ends. The node reported: ${problem}`,
    );
  if (printed < messages.length && !isStopped())
    throw new CommandError(`the output was closed: ${countOf(messages.length - printed, 'message')} requeued`);
  return { printed, milliseconds };
}

/** Returns what is printed for a message: its body as it is, or JSON on one line. */
function shown(
  message: IncomingMessage,
  { isJson, given, printer }: Pick<Call, 'isJson' | 'given' | 'printer'>,
): Buffer {
  const { body, exchange, routingKey, redelivered, properties, offset, partition } = message;
  const isText = isUtf8(body);
  if (isJson)
    return Buffer.from(
      `${JSON.stringify({
        payload: body.toString(isText ? 'utf8' : 'base64'),
        payload_encoding: isText ? 'string' : 'base64',
        exchange,
        routing_key: routingKey,
        redelivered,
        properties,
        ...(partition === undefined ? {} : { partition }),
        ...(offset === undefined ? {} : { offset }),
      })}\n`,
    );
  const details = given.has('details') ? detailsOf(message) : '';
  return Buffer.concat([Buffer.from(details), forReader(body, isText, printer), Buffer.from('\n')]);
}

function detailsOf({
  exchange,
  routingKey,
  redelivered,
  properties,
  body,
  offset,
  partition,
}: IncomingMessage): string {
  const { headers = {}, ...others } = properties as { readonly headers?: object };
  const facts = [
    `${exchange === '' ? '' : `${exchange} → `}${routingKey}`,
    countOf(body.length, 'byte'),
    ...(partition === undefined ? [] : [`partition ${partition}`]),
    ...(offset === undefined ? [] : [`offset ${offset}`]),
    ...(redelivered ? ['redelivered'] : []),
    ...Object.entries({ ...others, ...headers }).map(([name, value]) => `${name}=${textOf(value)}`),
  ];
  return `--- ${printable(facts.join(', '))}\n`;
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));

/** A terminal would carry out the control characters of a message. A file or a program gets the bytes as they are. */
function forReader(body: Buffer, isText: boolean, printer: Printer): Buffer {
  if (!printer.isTerminal) return body;
  if (!isText) return Buffer.from(`(${countOf(body.length, 'byte')} of binary data: use --json to see the content)`);
  return Buffer.from(body.toString('utf8').split('\n').map(printable).join('\n'));
}
