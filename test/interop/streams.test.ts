// Streams with real clients: each replays one through every node while another node dies.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { type ConsumeMessage, connect } from 'amqplib';
import { expect, test } from 'vitest';
import { isLong } from '../support/rounds.ts';
import { uniqueName, until } from './brokers.ts';
import { type Command, cacheFolder, isMissing, source, useHarness } from './programs.ts';

const harness = useHarness();
const stream = { durable: true, arguments: { 'x-queue-type': 'stream' } };

async function replay(command: Command): Promise<void> {
  const program = harness().start({
    ...command,
    args: [...command.args, harness().urls.join(','), uniqueName('replay')],
  });
  const read = harness().urls.map((_, index) => `read through node ${index + 1}`);
  expect(await program.finished()).toEqual(['published', ...read, 'deleted']);
}

const python = join(cacheFolder, 'python', 'bin', 'python');
test.skipIf(!isLong || isMissing('pika', { command: python, args: ['-c', 'import pika'] }))('pika', () =>
  replay({ command: python, args: [source('python/pika_replay.py')] }),
);

const offline = { GOPROXY: 'off', GOFLAGS: '-mod=readonly' };
const modules = { command: 'go', args: ['-C', source('go'), 'mod', 'download'], environment: offline };
test.skipIf(isMissing('Go', modules))('amqp091-go', async () => {
  const program = join(cacheFolder, 'go-replay');
  execFileSync('go', ['-C', source('go'), 'build', '-o', program, './replay'], { env: { ...process.env, ...offline } });
  await replay({ command: program, args: [] });
});

const classPath = ['-cp', join(cacheFolder, 'java', '*')];
test.skipIf(!isLong || isMissing('Java', { command: 'javap', args: [...classPath, 'com.rabbitmq.client.Connection'] }))(
  'Java',
  () => replay({ command: 'java', args: [...classPath, source('java/Replay.java')] }),
);

test('amqplib continues at another node when its own one dies', async () => {
  const name = uniqueName('replay');
  const { urls } = harness();
  const publisher = await connect(urls[0]!);
  const channel = await publisher.createConfirmChannel();
  await channel.assertQueue(name, stream);
  const count = 5_000;
  for (let number = 0; number < count; number++) channel.sendToQueue(name, Buffer.from(`${number}`));
  await channel.waitForConfirms();
  const got: string[] = [];
  /** Reads until the connection ends, or all is there. Resolves with the next offset. */
  const read = async (url: string, from: number, onRecord: () => void): Promise<number> => {
    const connection = await connect(url);
    connection.on('error', () => {});
    const ended = new Promise((resolve) => connection.on('close', resolve));
    let next = from;
    const reader = await connection.createChannel();
    await reader.prefetch(50);
    const take = (message: ConsumeMessage | null) => {
      expect(message!.properties.headers!['x-stream-offset']).toBe(next++);
      got.push(message!.content.toString());
      reader.ack(message!);
      onRecord();
      if (next === count) void connection.close();
    };
    await reader.consume(name, take, { arguments: { 'x-stream-offset': from } });
    await ended;
    return next;
  };
  let killed: Promise<void> | null = null;
  const next = await read(urls[1]!, 0, () => {
    if (got.length === 1_000) killed = harness().kill(1);
  });
  await killed;
  expect(next).toBeLessThan(count);
  expect(await read(urls[2]!, next, () => {})).toBe(count);
  expect(got).toEqual(Array.from({ length: count }, (_, number) => `${number}`));
  await until(async () => (await channel.checkQueue(name)).messageCount === count);
  await channel.deleteQueue(name);
  await publisher.close();
});
