// Small clients for the tests of backups. Every client closes when its test ends.

import rhea from 'rhea';
import stompit from 'stompit';
import { expect, onTestFinished } from 'vitest';
import { leaveConnection, openConnection } from '../../chaos/client.ts';
import type { Contents } from '../../node/backup/contents.ts';
import { findBackup, readContents } from '../../node/backup/manifest.ts';
import { openFolder } from '../../node/backup/stores/folder.ts';
import { type AccessKey, SqsClient } from '../bench/sqs-client.ts';
import { type Site, sceneSecret, startSite } from '../golden/backup-scene.ts';
import { askApi } from '../interop/migration.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { connectRedis } from '../support/resp-socket.ts';
import { callSns } from '../support/sns-client.ts';
import { fetchOnce } from '../support/transactional-client.ts';

/** Logs in as `guest`, from loopback. */
export const guestKey: AccessKey = { id: 'any', secret: 'any' };

export const pathOf = (...parts: readonly string[]): string => parts.map(encodeURIComponent).join('/');

/** All clusters share one secret, so access keys and bridges work after a restore. */
export async function startCluster(nodes: number, settings: Record<string, string> = {}): Promise<Site> {
  const environment = { WARREN_CLUSTER_SECRET: sceneSecret };
  const site = await startSite({ nodes, settings, launchOf: () => ({ flags: [], environment }) });
  onTestFinished(() => site.cluster.stop('SIGKILL'));
  return site;
}

/** Reads the backup with this id, or else the latest backup in the folder. */
export async function readBackup(folder: string, id?: string): Promise<Contents> {
  const store = openFolder(folder, new AbortController().signal);
  return readContents(store, null, await findBackup(store, id));
}

/** Sends a request to the management API that must succeed, and returns the body of the response. */
// biome-ignore lint/suspicious/noExplicitAny: each route has its own response type.
export async function callApi({ http }: Site, method: string, path: string, body?: object): Promise<any> {
  const { status, value } = await askApi(http, method, path, body);
  expect(status, `${method} ${path}: ${JSON.stringify(value)}`).toBeLessThan(300);
  return value;
}

export async function openChannel({ amqp }: Site, vhost = '/') {
  const connection = await openConnection(`${new URL(`/${encodeURIComponent(vhost)}`, amqp)}`, 30);
  const close = () => leaveConnection(connection);
  onTestFinished(close);
  const channel = await connection.createConfirmChannel();
  // The operation that caused the error rejects too.
  channel.on('error', () => {});
  const publish = (exchange: string, key: string, body: string | Buffer, options = {}) =>
    new Promise<void>((resolve, reject) =>
      channel.publish(exchange, key, Buffer.from(body), options, (error) => (error ? reject(error) : resolve())),
    );
  return { connection, channel, publish, close };
}

export async function openRedis({ redis }: Site, vhost = '/') {
  const client = await connectRedis(redis);
  onTestFinished(client.close);
  if (vhost !== '/') await client.ask(['AUTH', `${vhost}:guest`, 'guest']);
  return client;
}

export function openSqs({ http }: Site, key = guestKey): SqsClient {
  const client = new SqsClient(http, key);
  onTestFinished(() => client.close());
  return client;
}

/** Sends an SNS request that must succeed. */
export async function sns({ http }: Site, action: string, input: object) {
  const response = await callSns(http, action, input);
  expect(response.code, `${action}: ${response.all('Message')}`).toBeNull();
  return response;
}

/** Returns a function that resolves when the queue has accepted an AMQP 1.0 message. Send one message at a time. */
export function openAmqp10Sender({ cluster }: Site, queue: string) {
  const login = { username: 'guest', password: 'guest', reconnect: false };
  const connection = rhea.create_container().connect({ host: '127.0.0.1', port: cluster.nodes[0]!.amqpPort, ...login });
  connection.on('disconnected', () => {});
  onTestFinished(() => connection.close());
  const link = connection.open_sender(`/queues/${queue}`);
  return (message: rhea.Message) => new Promise((resolve) => link.once('accepted', resolve).send(message));
}

export async function openStomp({ stompPort }: Site) {
  const connectHeaders = { host: '/', login: 'guest', passcode: 'guest' };
  const client = await new Promise<stompit.Client>((resolve, reject) =>
    stompit.connect({ host: '127.0.0.1', port: stompPort, connectHeaders }, (error, connected) =>
      error ? reject(error) : resolve(connected),
    ),
  );
  client.on('error', () => {});
  onTestFinished(() => void client.destroy(new Error('The test has ended.')));
  const send = (headers: Record<string, string>, body: string) =>
    new Promise<void>((resolve, onError) => client.send(headers, { onReceipt: () => resolve(), onError }).end(body));
  return { client, send };
}

export function openKafka(port: number): KafkaSpeaker {
  const speaker = new KafkaSpeaker(port);
  onTestFinished(() => speaker.end());
  return speaker;
}

/** Returns the values that a `read_committed` consumer gets from a partition. */
export async function readCommitted(speaker: KafkaSpeaker, topic: string, partition = 0, from = 0): Promise<string[]> {
  const values: string[] = [];
  for (let fetchOffset = from; ;) {
    const page = await fetchOnce(speaker, topic, { partition, fetchOffset });
    expect(page.errorCode, `fetch from ${topic}, partition ${partition}`).toBe(0);
    values.push(...page.values);
    if (page.next === fetchOffset) return values;
    fetchOffset = page.next;
  }
}
