// Measures messages by single requests: over Amazon SQS, beside another server of it if there is one, and over HTTP with Warren's client. Each program
// sends ten messages, receives up to ten, and deletes them, again and again.

import { WarrenClient } from 'warren-client';
import type { Options } from './options.ts';
import { unnamedProduct, warrenProduct } from './products.ts';
import { count, median, type ProgressLine, tableText } from './report.ts';
import { type AccessKey, SqsClient } from './sqs-client.ts';
import { warmUp } from './warm-up.ts';

const batch = 10;
const programsDefault = 16;
const messagesDefault = 40_000;
/** A run of a slow side gets fewer messages, to take some such time. */
const secondsMax = 5;
const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

export interface RequestRates {
  readonly name: string;
  /** Messages a second that were sent, received and deleted, of each run. */
  readonly runs: readonly number[];
}

interface Side {
  readonly name: string;
  /** Sends, receives and deletes this many messages. */
  run(messages: number): Promise<void>;
  close(): Promise<void>;
}

export async function measureRequests(options: Options, progress: ProgressLine): Promise<RequestRates[]> {
  const urls = (options.http ?? 'http://127.0.0.1:15672').split(',');
  const body = 'x'.repeat(options.size ?? 1024);
  const programs = options.publishers ?? programsDefault;
  const key = await makeAccessKey(urls[0]!);
  const sides = [await sqsSide(`Amazon SQS by ${warrenProduct}`, urls, key, body, programs)];
  for (const url of options.against)
    sides.push(
      await sqsSide(
        `Amazon SQS by ${options.againstProduct ?? unnamedProduct} at ${new URL(url).host}`,
        [url],
        key,
        body,
        programs,
      ),
    );
  sides.push(await httpSide(urls, body, programs));
  const messages = options.messages ?? messagesDefault;
  const runOnce = async ({ name, run }: Side, wanted: number, label: string): Promise<number> => {
    progress.show(`${name} · ${label}`);
    const whole = batch * Math.ceil(wanted / batch);
    const began = performance.now();
    await run(whole);
    return (whole / (performance.now() - began)) * 1000;
  };
  const measured = sides.map((side) => ({ side, warm: 0, runs: [] as number[] }));
  for (const one of measured)
    await warmUp(one.side.name, progress, async () => {
      one.warm = await runOnce(one.side, messages / 20, 'warming up');
      return 1 / one.warm;
    });
  for (let run = 1; run <= options.runs; run++)
    for (const { side, warm, runs } of measured)
      runs.push(await runOnce(side, Math.min(messages, warm * secondsMax), `run ${run}/${options.runs}`));
  for (const side of sides) await side.close();
  return measured.map(({ side, runs }) => ({ name: side.name, runs }));
}

export function requestsText(rates: readonly RequestRates[]): string {
  const first = median(rates[0]!.runs);
  const rows = rates.map(({ name, runs }) => [name, count(median(runs)), `${(median(runs) / first).toFixed(2)}x`]);
  return tableText(['send, receive, delete in tens', 'msg/s', 'of the first'], rows);
}

/** Any key will do for a server that checks none. */
async function makeAccessKey(url: string): Promise<AccessKey> {
  const response = await fetch(`${url}/api/users/guest/access-keys`, { method: 'POST', headers: { authorization } });
  if (response.status !== 201) throw new Error(`${url} made no access key: status ${response.status}`);
  return (await response.json()) as AccessKey;
}

async function sqsSide(
  name: string,
  urls: readonly string[],
  key: AccessKey,
  MessageBody: string,
  programs: number,
): Promise<Side> {
  const clients = urls.map((url) => new SqsClient(url, key));
  const { QueueUrl } = await clients[0]!.call('CreateQueue', { QueueName: `bench-${process.pid}` });
  const program = async (client: SqsClient, left: { count: number }) => {
    const Entries = Array.from({ length: batch }, (_, i) => ({ Id: `${i}`, MessageBody }));
    while (left.count > 0) {
      left.count -= batch;
      const { Failed } = await client.call('SendMessageBatch', { QueueUrl, Entries });
      if (Failed !== undefined && Failed.length > 0)
        throw new Error(`a message was refused: ${JSON.stringify(Failed)}`);
      for (let received = 0; received < batch;) {
        const wanted = { QueueUrl, MaxNumberOfMessages: batch - received, WaitTimeSeconds: 5 };
        const { Messages = [] } = await client.call('ReceiveMessage', wanted);
        if (Messages.length === 0) throw new Error('a message is missing');
        received += Messages.length;
        const handles = (Messages as { readonly ReceiptHandle: string }[]).map(({ ReceiptHandle }, i) => ({
          Id: `${i}`,
          ReceiptHandle,
        }));
        await client.call('DeleteMessageBatch', { QueueUrl, Entries: handles });
      }
    }
  };
  return {
    name,
    async run(messages) {
      const left = { count: messages };
      await Promise.all(Array.from({ length: programs }, (_, i) => program(clients[i % clients.length]!, left)));
    },
    async close() {
      await clients[0]!.call('DeleteQueue', { QueueUrl });
      for (const client of clients) client.close();
    },
  };
}

async function httpSide(urls: readonly string[], body: string, programs: number): Promise<Side> {
  const queue = `bench-http-${process.pid}`;
  const path = `${urls[0]}/api/queues/%2F/${queue}`;
  const headers = { authorization, 'content-type': 'application/json' };
  await fetch(path, { method: 'PUT', headers, body: JSON.stringify({ durable: true }) });
  const client = new WarrenClient({ urls });
  const messages = Array.from({ length: batch }, () => ({ body }));
  return {
    name: "HTTP, Warren's client",
    async run(wanted) {
      const [left, done] = [{ count: wanted }, new AbortController()];
      let received = 0;
      const publisher = async () => {
        while (left.count > 0) {
          left.count -= batch;
          await client.publishAll(queue, messages);
        }
      };
      const consumer = async () => {
        const settled: Promise<void>[] = [];
        for await (const message of client.consume(queue, { prefetch: batch, signal: done.signal })) {
          settled.push(message.ack());
          if (++received >= wanted) done.abort();
        }
        await Promise.all(settled);
      };
      const each = (act: () => Promise<void>) => Array.from({ length: programs / 2 }, act);
      await Promise.all([...each(publisher), ...each(consumer)]);
    },
    async close() {
      await client.close();
      await fetch(path, { method: 'DELETE', headers });
    },
  };
}
