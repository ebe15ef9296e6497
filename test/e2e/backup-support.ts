// What the tests of backups and rescues share.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { readTopic, type Site } from '../golden/backup-scene.ts';
import { askApi } from '../interop/migration.ts';
import { runLine } from '../support/command-line.ts';

export const numbers = (from: number, end: number) => Array.from({ length: end - from }, (_, n) => `${from + n}`);

export async function publish(url: string, queue: string, bodies: readonly string[], type = 'quorum') {
  const connection = await openConnection(url, 10);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': type } });
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
  await channel.waitForConfirms();
  await connection.close();
}

export const valuesOf = async ({ kafka }: Site, topic: string, group: string, count: number) =>
  (await readTopic(kafka, topic, group, count)).map(([, value]) => value!);

/** The folder lasts for the test. */
export function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export const warren = ({ http }: Pick<Site, 'http'>, line: string, environment = {}) =>
  runLine(line, { WARREN_CLI_HTTP: http, ...environment });

/** Runs a command that must succeed, and returns its JSON. */
export async function succeed(site: Pick<Site, 'http'>, line: string, environment = {}) {
  const { code, out, errors } = await warren(site, `${line} --json`, environment);
  expect(code, `${line}: ${out}${errors}`).toBe(0);
  return JSON.parse(out);
}

/** The arguments of a queue, with the expiry that its MQTT client has set last. */
export async function argumentsInForce({ http }: Pick<Site, 'http'>, queue: string) {
  const { queues } = Object((await askApi(http, 'GET', 'definitions?whole=true')).value);
  return queues.find(({ name }: { name: string }) => name === queue).arguments;
}
