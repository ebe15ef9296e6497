// Shared by the tests of `warren migrate`: the running command, links that can be slow or break, and both brokers' APIs.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { freePorts } from '../../chaos/free-ports.ts';
import { ToxicProxy } from '../../chaos/toxiproxy/proxy.ts';
import type { Toxic, ToxicType } from '../../chaos/toxiproxy/toxics.ts';
import { root } from '../support/root.ts';

const program = join(root, 'dist/node/main.js');

/** Starts the command. `there`, `here`: URLs of the management APIs. */
export function startMigrate(there: string, here: string, flags: readonly string[], statisticsSeconds = 3) {
  const words = [program, 'migrate', there, '--http', here, '--statistics-age', `${statisticsSeconds}`, ...flags];
  const child = spawn(process.execPath, words, { timeout: 170_000, killSignal: 'SIGKILL' });
  const said = { out: '', errors: '' };
  child.stdout.on('data', (piece) => (said.out += piece));
  child.stderr.on('data', (piece) => (said.errors += piece));
  return {
    out: () => said.out,
    errors: () => said.errors,
    kill: (signal: NodeJS.Signals) => child.kill(signal),
    hasEnded: () => child.exitCode !== null || child.signalCode !== null,
    ended: once(child, 'close').then(([code]) => ({ code: code as number | null, ...said })),
  };
}

export async function askApi(http: string, method: string, path: string, body?: object) {
  const response = await fetch(`${http}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  return { status: response.status, value: (await response.json().catch(() => null)) as Record<string, unknown> };
}

/** Returns HOST:PORT. */
export async function amqpAddressOf(http: string): Promise<string> {
  const listeners = (await askApi(http, 'GET', 'overview')).value.listeners as { protocol: string; port: number }[];
  return `127.0.0.1:${listeners.find(({ protocol }) => protocol === 'amqp')!.port}`;
}

/** Starts a proxy to HOST:PORT. */
export async function openLink(upstream: string): Promise<ToxicProxy> {
  const link = new ToxicProxy('link', `127.0.0.1:${(await freePorts(1))[0]}`, upstream);
  const problem = await link.start();
  if (problem !== null) throw new Error(problem);
  return link;
}

/** Returns a fault for the bytes that a server sends. */
export const toxicOf = (type: ToxicType, attributes: Record<string, number>): Toxic => ({
  name: type,
  type,
  attributes,
  stream: 'downstream',
  toxicity: 1,
});

/** Takes all ready messages of a queue, and returns their bodies. */
export async function drain(url: string, queue: string): Promise<readonly Buffer[]> {
  const connection = await connect(url);
  const channel = await connection.createChannel();
  const { messageCount } = await channel.checkQueue(queue);
  const bodies: Buffer[] = [];
  if (messageCount > 0) {
    const { promise, resolve } = Promise.withResolvers<void>();
    const take = (content: Buffer) => bodies.push(content) === messageCount && resolve();
    const { consumerTag } = await channel.consume(queue, (message) => take(message!.content), { noAck: true });
    await promise;
    // A shovel may be adding messages. A client drops the deliveries that arrive while it closes, but not those before the reply to a cancel.
    await channel.cancel(consumerTag);
  }
  await connection.close();
  return bodies;
}
