// A RabbitMQ and a Warren for one file of tests of `warren migrate`, with a virtual host for each test.

import { connect, type Options } from 'amqplib';
import type { TestContext } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { amqpAddressOf, askApi, drain, openLink, startMigrate } from './migration.ts';
import { useRabbit } from './rabbitmq.ts';

export const quorum = (more: object = {}): Options.AssertQueue => ({
  arguments: { 'x-queue-type': 'quorum', ...more },
});
export const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`);
/** Long enough that a stall of the machine is not taken for silence. */
export const shortTimeout = ['--timeout', '4'];

export function useMigration() {
  const rabbit = useRabbit();
  const cluster = useCluster({ nodes: 1, settings: { 'amqp.message.bytes.max': '4MiB' } });

  async function prepare(vhost: string, { onTestFinished }: TestContext) {
    await askApi(rabbit(), 'PUT', `vhosts/${vhost}`, {});
    await askApi(rabbit(), 'PUT', `permissions/${vhost}/guest`, { configure: '.*', write: '.*', read: '.*' });
    const address = await amqpAddressOf(rabbit());
    const connection = await connect(`amqp://guest:guest@${address}/${vhost}`);
    const channel = await connection.createConfirmChannel();
    const link = await openLink(address);
    onTestFinished(async () => void (await Promise.all([connection.close(), link.stop()])));
    const { http, url } = cluster().nodes[0]!;
    const flags = ['--vhost', vhost, '--once', '--from-amqp', link.listen];
    const urlHere = new URL(vhost, url).href;
    return {
      channel,
      link,
      http,
      flags,
      urlHere,
      migrate: (...more: readonly string[]) => {
        const command = startMigrate(rabbit(), http, [...flags, ...more]);
        // The command of a failed test would go on importing the users of later ones.
        onTestFinished(() => void command.kill('SIGKILL'));
        return command;
      },
      fill: async (queue: string, options: Options.AssertQueue, bodies: readonly (string | Buffer)[]) => {
        await channel.assertQueue(queue, options);
        for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
        await channel.waitForConfirms();
      },
      countThere: async (queue: string) => (await channel.checkQueue(queue)).messageCount,
      textsHere: async (queue: string) => (await drain(urlHere, queue)).map(String),
    };
  }
  return { rabbit, cluster, prepare };
}
