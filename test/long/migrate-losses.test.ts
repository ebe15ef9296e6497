// `warren migrate` loses no message of a real RabbitMQ, and says what it leaves. Each test has a virtual host of its own.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpServer, request } from 'node:http';
import { type AddressInfo, connect as connectSocket, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Options } from 'amqplib';
import { describe, test } from 'vitest';
import { directions } from '../../chaos/toxiproxy/toxics.ts';
import { useCluster } from '../e2e/support.ts';
import { until } from '../interop/brokers.ts';
import { numbers, quorum, shortTimeout, useMigration } from '../interop/migrate-hosts.ts';
import { askApi, drain, openLink, startMigrate, toxicOf } from '../interop/migration.ts';
import { isRabbitMissing } from '../interop/rabbitmq.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { testSeed } from '../support/seed.ts';

const signals = ['SIGKILL', 'SIGKILL', 'SIGTERM', 'SIGINT'] as const;
const megabyte = 1024 * 1024;

/** Starts a proxy to HOST:PORT. After `bytesMax` from the server it ends only the client's side of a connection; `stop` ends the server's. */
async function openHalfOpenLink(upstream: string, bytesMax: number) {
  const [host, port] = upstream.split(':');
  const sockets: Socket[] = [];
  const server = createServer((client) => {
    const broker = connectSocket(Number(port), host!);
    sockets.push(client, broker);
    for (const socket of [client, broker]) socket.on('error', () => {});
    client.pipe(broker);
    broker.on('data', (piece) => (broker.bytesRead > bytesMax ? client.destroy() : client.write(piece)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { listen: `127.0.0.1:${(server.address() as AddressInfo).port}`, stop };
}

/** Starts a proxy to an HTTP API that answers the `failing` requests for each of these paths, counted from 1, with this status and an empty list. */
async function openFailingApi(upstream: string, paths: readonly string[], status = 500, failing = [2, 3]) {
  const seen: string[] = [];
  const server = createHttpServer((question, answer) => {
    const { method, headers } = question;
    const url = new URL(question.url!, upstream);
    seen.push(url.pathname);
    const count = seen.filter((path) => path === url.pathname).length;
    if (paths.includes(url.pathname) && failing.includes(count))
      return void answer.writeHead(status, { 'content-type': 'application/json' }).end('[]');
    const passed = request(url, { method, headers }, (got) => got.pipe(answer.writeHead(got.statusCode!, got.headers)));
    question.pipe(passed.on('error', () => answer.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop: () => void server.close() };
}

describe.skipIf(isRabbitMissing())('warren migrate', () => {
  const { rabbit, cluster, prepare } = useMigration();
  const other = useCluster({ nodes: 1 });

  test.concurrent('empties queues of every kind, and an auto-delete queue stays there', async (context) => {
    const { fill, migrate, countThere, textsHere } = await prepare('kinds', context);
    const kinds = {
      brief: { autoDelete: true },
      single: quorum({ 'x-single-active-consumer': true }),
      singleClassic: { arguments: { 'x-single-active-consumer': true } },
      expiring: { expires: 600_000, messageTtl: 600_000 },
      ranked: { maxPriority: 5 },
    };
    for (const [queue, options] of Object.entries(kinds)) await fill(queue, options, numbers(50));
    const errors = context.expect.stringMatching(
      /^'expiring' in 'kinds' and its messages expire on Warren .* 600 seconds .*\n$/,
    );
    context.expect(await migrate().ended).toMatchObject({ code: 0, errors });
    for (const queue of Object.keys(kinds))
      context.expect([queue, await countThere(queue), await textsHere(queue)]).toEqual([queue, 0, numbers(50)]);
  });

  test.concurrent('gives up no queue before its turn, however long those before it take', {
    timeout: 300_000,
  }, async (context) => {
    const { fill, migrate, textsHere } = await prepare('late', context);
    // Each of these is asked for a message for ten seconds, so they fill three rounds.
    const slow = quorum({ 'x-single-active-consumer': true, 'x-expires': 3_600_000 });
    for (const queue of numbers(37)) await fill(queue, slow, []);
    await fill('work', {}, ['a']);
    const errors = context.expect.not.stringContaining('Warning');
    context.expect(await migrate('--timeout', '60').ended).toMatchObject({ code: 0, errors });
    context.expect(await textsHere('work')).toEqual(['a']);
  });

  test.concurrent('reads nothing from its target, also if that has the address of the other broker', async (context) => {
    const { fill, http, urlHere, countThere, textsHere } = await prepare('circle', context);
    await fill('jobs', {}, numbers(7));
    context
      .expect(await startMigrate(rabbit(), http, ['--vhost', 'circle', '--once']).ended)
      .toMatchObject({ code: 0 });
    await fill('jobs', {}, ['late']);
    const flags = ['--vhost', 'circle', '--once', '--from-amqp', new URL(urlHere).host, ...shortTimeout];
    const out = context.expect.stringContaining('is a node of the target cluster');
    context.expect(await startMigrate(rabbit(), http, flags).ended).toMatchObject({ code: 1, out });
    context.expect([await countThere('jobs'), await textsHere('jobs')]).toEqual([1, numbers(7)]);
  });

  test.concurrent('waits for a slow message, also when it is told to stop, and returns none', async (context) => {
    const { channel, link, fill, migrate, urlHere } = await prepare('slow', context);
    await fill('jobs', quorum({ 'x-delivery-limit': 5 }), [
      Buffer.alloc(3 * megabyte),
      Buffer.alloc(megabyte),
      'a',
      'b',
    ]);
    link.addToxic(toxicOf('bandwidth', { rate: 1_000 }));
    const command = migrate();
    // A busy quorum queue counts as empty.
    await until(async () => [1, 2, 3].includes((await channel.checkQueue('jobs')).messageCount));
    command.kill('SIGTERM');
    await command.ended;
    const sizes = (await drain(urlHere, 'jobs')).map(({ length }) => length);
    context.expect(sizes[0]).toBe(3 * megabyte);
    for (let got = await channel.get('jobs'); got !== false; got = await channel.get('jobs')) {
      context.expect(got.fields.redelivered).toBe(false);
      sizes.push(got.content.length);
    }
    context.expect(sizes).toEqual([3 * megabyte, megabyte, 1, 1]);
  });

  test.concurrent('never uses up a delivery limit, however often it is started', async (context) => {
    const { link, fill, migrate, urlHere } = await prepare('limits', context);
    // The link never carries the large message. The small ones around it make each try look like progress.
    await fill('cut', quorum({ 'x-delivery-limit': 3 }), [...numbers(4), Buffer.alloc(megabyte), 'y', 'z']);
    await fill('strict', quorum({ 'x-delivery-limit': 0 }), [Buffer.alloc(megabyte)]);
    const cut = toxicOf('limit_data', { bytes: megabyte / 2 });
    link.addToxic(cut);
    for (let run = 0; run < 3; run++) {
      const command = migrate();
      await until(() =>
        /'cut'.*2 attempts to move the messages failed.*--ignore-delivery-limits/.test(command.errors()),
      );
      command.kill('SIGKILL');
      await command.ended;
    }
    link.removeToxic(cut);
    const { code, out, errors } = await migrate('--ignore-delivery-limits').ended;
    context.expect(code, out + errors).toBe(0);
    for (const queue of ['cut', 'strict'])
      context.expect((await drain(urlHere, queue)).map(({ length }) => length)).toContain(megabyte);
  });

  test.concurrent('imports nothing for a virtual host that the other broker lacks', async ({ expect }) => {
    const errors = expect.stringContaining("has no virtual host 'typo'");
    const command = startMigrate(rabbit(), cluster().nodes[0]!.http, ['--vhost', 'typo']);
    expect(await command.ended).toMatchObject({ code: 1, out: '', errors });
  });

  test.concurrent('ends with 1 if the broker does not answer a count', async (context) => {
    const { link, fill, migrate } = await prepare('silent', context);
    await fill('orders', {}, []);
    link.addToxic(toxicOf('timeout', { timeout: 0 }));
    const out = context.expect.stringContaining(
      "not migrated: 'orders' in 'silent': cannot count the messages: no AMQP response",
    );
    const ended = await migrate(...shortTimeout).ended;
    context.expect(ended, ended.errors).toMatchObject({ code: 1, out });
  });

  test.concurrent('asks again when the management API fails at the end of a long round', async (context) => {
    const { link, http, flags, fill } = await prepare('slow', context);
    await fill('orders', {}, []);
    link.addToxic(toxicOf('timeout', { timeout: 0 }));
    const api = await openFailingApi(rabbit(), ['/api/connections'], 500, [1]);
    context.onTestFinished(api.stop);
    const { errors } = await startMigrate(api.url, http, [...flags, ...shortTimeout]).ended;
    context.expect(errors).toContain('responded with HTTP status 500; retrying');
  });

  test.concurrent('asks again when the management API fails for a moment', async (context) => {
    const { http, flags, fill, textsHere } = await prepare('hiccup', context);
    await fill('jobs', {}, numbers(5));
    const api = await openFailingApi(rabbit(), ['/api/connections', '/api/definitions']);
    context.onTestFinished(api.stop);
    const errors = context.expect.stringContaining('responded with HTTP status 500; retrying');
    context.expect(await startMigrate(api.url, http, flags).ended).toMatchObject({ code: 0, errors });
    context.expect(await textsHere('jobs')).toEqual(numbers(5));
  });

  test.concurrent('does not believe the empty list of a broker that is starting', async (context) => {
    const { channel, http, flags, fill } = await prepare('starting', context);
    await fill('jobs', { expires: 600_000 }, numbers(5));
    await channel.prefetch(1);
    await channel.consume('jobs', () => {});
    const api = await openFailingApi(rabbit(), ['/api/queues/starting'], 200);
    context.onTestFinished(api.stop);
    const { code, out, errors } = await startMigrate(api.url, http, [
      ...flags,
      '--timeout',
      '15',
      '--statistics-age',
      '10',
    ]).ended;
    context.expect(code).toBe(1);
    context.expect(out + errors).not.toMatch(/all queues are empty|expired/);
  });

  test.concurrent('ends with 1 and names each queue that still has messages', async (context) => {
    const { channel, fill, migrate, countThere, textsHere } = await prepare('left', context);
    await fill('held', {}, ['a']);
    await channel.get('held');
    await fill('own', { exclusive: true }, ['a']);
    await fill('large', {}, ['a', Buffer.alloc(6 * megabyte)]);
    await channel.prefetch(1);
    const busy = { single: quorum({ 'x-single-active-consumer': true }), short: { maxLength: 5 } };
    for (const [queue, options] of Object.entries(busy)) {
      await fill(queue, options, numbers(3));
      await channel.consume(queue, () => {});
    }
    const { code, out, errors } = await migrate(...shortTimeout).ended;
    context.expect([code, errors]).toEqual([1, context.expect.stringContaining('5 queues may still have messages')]);
    for (const line of [
      "'held' in 'left': 1 message: cannot be moved yet (unacknowledged",
      "'own' in 'left': the queue is exclusive",
      "'large' in 'left': 1 message: Warren refused to store a message",
      "'single' in 'left': 2 messages: the queue has consumers on the source broker",
      "'short' in 'left': 2 messages: the queue has consumers on the source broker",
    ])
      context.expect(out).toContain(`not migrated: ${line}`);
    context.expect([await textsHere('large'), await countThere('large')]).toEqual([['a'], 1]);
  });

  test.concurrent('names streams and different definitions, and ends with 0 only if flags accept them', async (context) => {
    const { http, fill, migrate } = await prepare('streams', context);
    await fill('log', { arguments: { 'x-queue-type': 'stream' } }, numbers(3));
    await until(async () => (await askApi(rabbit(), 'GET', 'queues/streams/log')).value.messages === 3);
    await askApi(http, 'PUT', 'vhosts/streams', {});
    for (const [at, length] of [
      [rabbit(), 1],
      [http, 2],
    ] as const)
      await askApi(at, 'PUT', 'policies/streams/short', { pattern: '^short', definition: { 'max-length': length } });
    const both = ['--leave-streams', '--skip-unsupported'];
    const ends = await Promise.all([[both[0]!], [both[1]!], both].map((flags) => migrate(...flags).ended));
    context.expect(ends.map(({ code }) => code)).toEqual([1, 1, 0]);
    for (const { out } of ends) {
      context.expect(out).toContain("not migrated: stream 'log' in 'streams': 3 records");
      context
        .expect(out)
        .toContain(
          "not migrated: the 'policies' entry with vhost 'streams', name 'short' has a different value for definition on Warren",
        );
    }
  });

  test.concurrent('keeps a failed try until the queue is empty, though later messages arrive', async (context) => {
    const { http, link, fill, migrate, textsHere } = await prepare('half', context);
    await fill('jobs', quorum({ 'x-delivery-limit': 3 }), [Buffer.alloc(megabyte)]);
    const halfOpen = await openHalfOpenLink(link.listen, megabyte / 2);
    context.onTestFinished(halfOpen.stop);
    const tries = async () => {
      const rows = Object.values((await askApi(http, 'GET', 'global-parameters')).value) as { value: object }[];
      return rows.map(({ value }) => Object(value)).flatMap(({ vhost, tries }) => (vhost === 'half' ? [tries] : []));
    };
    const flags = ['--vhost', 'half', '--from-amqp', halfOpen.listen, '--timeout', '600'];
    const failing = startMigrate(rabbit(), http, flags);
    context.onTestFinished(() => void failing.kill('SIGKILL'));
    await until(() => failing.errors().includes("'jobs'"));
    failing.kill('SIGTERM');
    await failing.ended;
    halfOpen.stop();
    await fill('jobs', quorum({ 'x-delivery-limit': 3 }), ['later']);
    // Statistics of this age cannot show yet that the queue is empty.
    const command = migrate('--statistics-age', '60');
    await until(() => command.out().includes('2 messages moved'));
    command.kill('SIGTERM');
    await command.ended;
    context.expect(await tries()).toEqual([1]);
    context.expect((await migrate().ended).code).toBe(0);
    context.expect([await tries(), (await textsHere('jobs')).length]).toEqual([[], 2]);
  });

  test.concurrent('respects the delivery limit of an operator policy', async (context) => {
    const { fill, migrate } = await prepare('operator', context);
    const policy = { pattern: '^jobs', definition: { 'delivery-limit': 0 }, 'apply-to': 'queues' };
    await askApi(rabbit(), 'PUT', 'operator-policies/operator/strict', policy);
    await fill('jobs', quorum(), ['a']);
    const out = context.expect.stringContaining(
      "not migrated: 'jobs' in 'operator': 1 message: the delivery limit of 0",
    );
    context.expect(await migrate().ended).toMatchObject({ code: 1, out });
  });

  test.concurrent('takes nothing from a queue that has a consumer, so that it keeps its order', async (context) => {
    const { channel, fill, migrate, countThere, textsHere } = await prepare('order', context);
    // Without a delivery limit RabbitMQ 3 returns a message to the end of a quorum queue.
    const kinds = Object.entries({ classic: {}, quorum: quorum({ 'x-delivery-limit': 20 }) });
    await channel.prefetch(1);
    for (const [queue, options] of kinds) {
      await fill(queue, options, numbers(10));
      await channel.consume(queue, () => {}, { consumerTag: queue });
    }
    const out = context.expect.stringContaining(
      "not migrated: 'classic' in 'order': 9 messages: the queue has consumers on the source broker",
    );
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1, out });
    for (const [queue] of kinds) {
      context.expect([queue, await countThere(queue)]).toEqual([queue, 9]);
      await channel.cancel(queue);
    }
    // A cancelled consumer still holds its messages, and may return them.
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1 });
    for (const [queue] of kinds) context.expect([queue, await countThere(queue)]).toEqual([queue, 9]);
    channel.nackAll();
    context.expect(await migrate().ended).toMatchObject({ code: 0 });
    for (const [queue] of kinds) context.expect([queue, await textsHere(queue)]).toEqual([queue, numbers(10)]);
  });

  test.concurrent.for([
    ['classic', {}],
    ['quorum', quorum()],
  ] as const)('stops reading a %s queue when a consumer comes', async ([kind, options], context) => {
    const { channel, link, fill, migrate, countThere } = await prepare(`comes-${kind}`, context);
    await fill('jobs', options, numbers(4_000));
    // Each window takes long enough that the consumer comes during one of the first.
    link.addToxic(toxicOf('latency', { latency: 250, jitter: 0 }));
    const command = migrate(...shortTimeout);
    await until(async () => ![0, 4_000].includes(await countThere('jobs')), 60_000);
    await channel.prefetch(1);
    await channel.consume('jobs', () => {});
    const out = context.expect.stringMatching(
      /not migrated: 'jobs'.*: 3,\d{3} messages: the queue has consumers on the source broker/,
    );
    context.expect(await command.ended).toMatchObject({ code: 1, out });
  });

  test.concurrent('neither reads nor copies the auto-delete queue of a subscriber', async (context) => {
    const { channel, link, http, fill, migrate, countThere } = await prepare('subscriber', context);
    await fill('own', { autoDelete: true }, numbers(10));
    await channel.bindQueue('own', 'amq.fanout', '');
    await channel.prefetch(1);
    await channel.consume('own', () => {});
    const { code, out } = await migrate(...shortTimeout).ended;
    context.expect([code, await countThere('own'), out.match(/not migrated/g)?.length]).toEqual([1, 9, 1]);
    // Without a count it may have a subscriber too.
    await link.stop();
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1 });
    context.expect((await askApi(http, 'GET', 'queues/subscriber/own')).status).toBe(404);
  });

  test.concurrent('empties a queue with a time to live again and again while long backlogs move', async (context) => {
    const { link, fill, migrate, countThere } = await prepare('backlog', context);
    const backlogs = numbers(4);
    for (const queue of backlogs) await fill(queue, {}, new Array(400).fill(Buffer.alloc(5_000)));
    const limited = { messageTtl: 600_000 };
    await fill('work', limited, []);
    // A backlog takes 100 seconds.
    link.addToxic(toxicOf('bandwidth', { rate: 20 }));
    migrate();
    await until(async () => (await countThere('0')) < 400, 60_000);
    for (const body of ['a', 'b']) {
      await fill('work', limited, [body]);
      await until(async () => (await countThere('work')) === 0, 25_000);
    }
    for (const queue of backlogs) context.expect(await countThere(queue)).toBeGreaterThan(0);
  });

  test.concurrent('gives every queue its turn while others never run empty', async (context) => {
    const { channel, link, http, fill, migrate } = await prepare('turns', context);
    const queues = numbers(6);
    for (const queue of queues) await fill(queue, { messageTtl: 600_000 }, ['a']);
    // Further messages arrive during each round trip.
    link.addToxic(toxicOf('latency', { latency: 60, jitter: 0 }));
    const publish = setInterval(() => queues.map((queue) => channel.sendToQueue(queue, Buffer.from('b'))), 20);
    context.onTestFinished(() => clearInterval(publish));
    migrate();
    const hasMoved = async (queue: string) =>
      Number((await askApi(http, 'GET', `queues/turns/${queue}`)).value.messages) > 0;
    await until(async () => (await Promise.all(queues.map(hasMoved))).every(Boolean), 45_000);
  });

  test.concurrent('says when moved messages expire, or want a reply', async (context) => {
    const { channel, fill, migrate } = await prepare('marks', context);
    await fill('calls', {}, []);
    for (const properties of [{ expiration: 600_000 }, { replyTo: 'caller' }])
      channel.sendToQueue('calls', Buffer.from('a'), properties);
    await channel.waitForConfirms();
    const { code, errors } = await migrate().ended;
    context.expect(code).toBe(0);
    for (const note of ['have an expiration', 'expect a reply'])
      context.expect(errors).toContain(`'calls' in 'marks': moved messages ${note}`);
  });

  test.concurrent('waits only for the clients of its virtual host, and says when all is empty', async (context) => {
    const { http } = await prepare('beside', context);
    await askApi(rabbit(), 'PUT', 'vhosts/alone', {});
    await askApi(rabbit(), 'PUT', 'permissions/alone/guest', { configure: '.*', write: '.*', read: '.*' });
    const isListed = (rows: object) => Object.values(rows).length > 0;
    await until(async () => isListed((await askApi(rabbit(), 'GET', 'vhosts/beside/connections')).value));
    const command = startMigrate(rabbit(), http, ['--vhost', 'alone']);
    context.onTestFinished(() => void command.kill('SIGKILL'));
    await until(() => command.hasEnded(), 60_000);
    const out = context.expect.stringContaining('0 messages moved, all queues are empty\n');
    context.expect(await command.ended).toMatchObject({ code: 0, out });
  });

  test.concurrent('keeps a filled queue from expiring, and ends with 1 if one is deleted here', async (context) => {
    const { channel, http, fill, migrate, countThere, textsHere } = await prepare('expires', context);
    await askApi(rabbit(), 'PUT', 'policies/expires/brief', { pattern: '^brief', definition: { expires: 6_000 } });
    for (const queue of ['held', 'deleted', 'brief']) await fill(queue, {}, ['a']);
    // The command runs until this message is acknowledged.
    await channel.get('held');
    const command = migrate('--timeout', '120');
    // Each count keeps the queue from expiring there.
    await until(async () => (await countThere('brief')) === 0 && command.out().includes('2 messages moved'));
    await askApi(http, 'DELETE', 'queues/expires/deleted');
    context.expect((await askApi(http, 'PUT', 'queues/expires/brief-unused', { durable: true })).status).toBe(201);
    await until(async () => (await askApi(http, 'GET', 'queues/expires/brief-unused')).status === 404);
    context.expect(await textsHere('brief')).toEqual(['a']);
    channel.ackAll();
    const { code, errors } = await command.ended;
    context.expect(code).toBe(1);
    context.expect(errors).toContain("'brief' in 'expires' and its messages expire on Warren");
    context
      .expect(errors)
      .toContain(
        "migration incomplete: messages may be lost, because these queues were deleted on Warren after messages were moved to them: 'deleted' in 'expires'\n",
      );
  });

  test.concurrent('keeps empty queues from expiring on both brokers, also beside a busy one', async (context) => {
    const { channel, http, fill } = await prepare('alive', context);
    await fill('busy', {}, ['a']);
    const publish = setInterval(() => channel.sendToQueue('busy', Buffer.from('b')), 20);
    context.onTestFinished(() => clearInterval(publish));
    const command = startMigrate(rabbit(), http, ['--vhost', 'alive', '--timeout', '12']);
    context.onTestFinished(() => void command.kill('SIGKILL'));
    await until(() => /[1-9]\d* messages? moved/.test(command.out()), 60_000);
    const expires = { 'x-expires': 24_000 };
    await fill('classic', { arguments: expires }, []);
    await fill('quorum', quorum(expires), []);
    await fill('single', quorum({ ...expires, 'x-single-active-consumer': true }), []);
    await until(async () => (await askApi(http, 'GET', 'queues/alive/single')).status === 200, 60_000);
    await sleep(32_000);
    for (const at of [rabbit(), http]) {
      const rows = Object.values((await askApi(at, 'GET', 'queues/alive')).value) as { name: string }[];
      context.expect(rows.map(({ name }) => name).sort(), at).toEqual(['busy', 'classic', 'quorum', 'single']);
    }
  });

  test.concurrent('ends with 1 if a queue that expires is gone there with its messages', async (context) => {
    const { channel, fill, migrate } = await prepare('vanished', context);
    await fill('jobs', { expires: 600_000 }, numbers(5));
    await channel.prefetch(1);
    await channel.consume('jobs', () => {});
    const command = migrate('--timeout', '120');
    await until(() => command.out().includes('the queue has consumers on the source broker'), 60_000);
    await channel.deleteQueue('jobs');
    const errors = context.expect.stringContaining(
      "migration incomplete: messages may be lost, because these non-empty queues expired or were deleted on the source broker: 'jobs'",
    );
    context.expect(await command.ended).toMatchObject({ code: 1, errors });
  });

  test.concurrent('lets a moved delay queue last until its newest messages are due', async (context) => {
    const { channel, http, fill, migrate, urlHere } = await prepare('due', context);
    const delay = { messageTtl: 20_000, expires: 22_000, deadLetterExchange: '', deadLetterRoutingKey: 'work' };
    await fill('work', {}, []);
    await fill('held', {}, ['a']);
    // The command runs until it is stopped.
    await channel.get('held');
    await fill('delay', delay, ['a']);
    const command = migrate('--timeout', '120');
    await until(() => command.errors().includes('and its messages expire on Warren'), 60_000);
    // Less than the time between two regular uses of the queue.
    await sleep(3_000);
    await fill('delay', delay, ['b']);
    await until(() => command.out().includes('2 messages moved'), 60_000);
    command.kill('SIGKILL');
    await until(async () => (await askApi(http, 'GET', 'queues/due/delay')).status === 404, 60_000);
    context.expect((await drain(urlHere, 'work')).map(String)).toEqual(['a', 'b']);
  });

  test.concurrent('watches the queues that an earlier run has filled', async (context) => {
    const { channel, http, fill, migrate } = await prepare('restart', context);
    await fill('brief', { expires: 600_000 }, ['a']);
    await fill('plain', {}, ['a']);
    await migrate().ended;
    for (const queue of ['brief', 'plain'])
      await until(async () => (await askApi(http, 'GET', `queues/restart/${queue}`)).value.messages === 1);
    // The command runs until this message is acknowledged.
    await fill('held', {}, ['a']);
    await channel.get('held');
    const command = migrate('--timeout', '120');
    await until(() => command.errors().includes("'brief' in 'restart' and its messages expire on Warren"));
    for (const queue of ['brief', 'plain']) await askApi(http, 'DELETE', `queues/restart/${queue}`);
    channel.ackAll();
    const { code, errors } = await command.ended;
    context.expect(code).toBe(1);
    for (const queue of ['brief', 'plain'])
      context
        .expect(errors)
        .toMatch(new RegExp(`deleted on Warren after messages were moved to them: .*'${queue}' in 'restart'`));
  });

  test.concurrent('names a policy that was deleted here meanwhile, and does not bring it back', async (context) => {
    const { channel, http, fill, migrate } = await prepare('undone', context);
    await askApi(rabbit(), 'PUT', 'policies/undone/short', { pattern: '^jobs', definition: { 'max-length': 5 } });
    for (const queue of ['jobs', 'held']) await fill(queue, {}, ['a']);
    await fill('empty', {}, []);
    // The command runs until this message is acknowledged.
    await channel.get('held');
    const command = migrate('--timeout', '120');
    await until(() => command.out().includes('1 message moved'));
    await askApi(http, 'DELETE', 'policies/undone/short');
    // Queues may delete themselves, so they are made again.
    await askApi(http, 'DELETE', 'queues/undone/empty');
    await channel.bindQueue('empty', 'amq.topic', '#');
    await fill('late', {}, ['b']);
    await until(() => command.out().includes('2 messages moved'));
    channel.ackAll();
    const out = context.expect.stringContaining(
      "not migrated: the 'policies' entry with vhost 'undone', name 'short' is missing on Warren",
    );
    context.expect(await command.ended).toMatchObject({ code: 1, out });
    context.expect((await askApi(http, 'GET', 'policies/undone/short')).status).toBe(404);
    context.expect(command.out().match(/not migrated/g)).toHaveLength(1);
  });

  test.concurrent('ends its JSON with the counts and with what is left', async (context) => {
    const { fill, migrate } = await prepare('json', context);
    await fill('jobs', {}, ['a']);
    await fill('strict', quorum({ 'x-delivery-limit': 0 }), ['a', 'b']);
    const { out } = await migrate('--json').ended;
    context.expect(JSON.parse(out.slice(out.lastIndexOf('{')))).toEqual({
      moved: 1,
      waiting: 2,
      clients: context.expect.any(Number),
      left: [context.expect.stringContaining("'strict'")],
    });
  });

  test.concurrent('reports volatile queues and exchanges as taken only once', async (context) => {
    const { channel, fill, migrate } = await prepare('again', context);
    await fill('jobs', { durable: false }, []);
    await channel.assertExchange('events', 'topic', { durable: false });
    await channel.bindQueue('jobs', 'events', '#');
    await migrate().ended;
    const { code, out } = await migrate().ended;
    context.expect([code, out.match(/^imported: .*/gm)]).toEqual([0, ['imported: nothing']]);
  });

  test.concurrent('ends with 1 while a delayed exchange of another Warren holds a message', async (context) => {
    const { http, url } = other().nodes[0]!;
    await askApi(http, 'PUT', 'vhosts/delayed', {});
    await askApi(http, 'PUT', 'permissions/delayed/guest', { configure: '.*', write: '.*', read: '.*' });
    const connection = await connect(new URL('delayed', url).href);
    const channel = await connection.createConfirmChannel();
    await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
    channel.publish('later', '', Buffer.from('a'), { persistent: true, headers: { 'x-delay': 3_600_000 } });
    await channel.waitForConfirms();
    await connection.close();
    await until(async () => Object((await askApi(http, 'GET', 'overview')).value.queue_totals).messages_delayed === 1);
    const command = startMigrate(http, cluster().nodes[0]!.http, ['--vhost', 'delayed', ...shortTimeout]);
    const out = context.expect.stringContaining("not migrated: delayed messages in exchange 'later' in 'delayed'");
    context.expect(await command.ended).toMatchObject({ code: 1, out });
  });

  test.concurrent('warns at its start of keys that change their queue, and of another default type', async (context) => {
    const [there, here] = [other().nodes[0]!.http, cluster().nodes[0]!.http];
    await askApi(there, 'PUT', 'vhosts/warned', { default_queue_type: 'quorum' });
    await askApi(there, 'PUT', 'permissions/warned/guest', { configure: '.*', write: '.*', read: '.*' });
    await askApi(there, 'PUT', 'exchanges/warned/spread', { type: 'x-consistent-hash', durable: true });
    await askApi(here, 'PUT', 'vhosts/warned', {});
    const command = startMigrate(there, here, ['--vhost', 'warned', '--statistics-age', '600']);
    context.onTestFinished(() => void command.kill('SIGKILL'));
    await until(() => command.out().includes('messages moved'), 60_000);
    await context.expect
      .poll(command.errors)
      .toMatch(/'spread' in 'warned' routes most keys to different queues in Warren/);
    await context.expect.poll(command.errors).toMatch(/'warned' has a different value for default_queue_type/);
  });

  // Every migration compares all users, so no other runs beside this one.
  test('names what is lost and left although its last import fails', async (context) => {
    const { channel, http, fill, migrate } = await prepare('refused', context);
    const rights = { configure: '.*', write: '.*', read: '.*' };
    await askApi(rabbit(), 'PUT', 'users/porter', { password: 'porter', tags: '' });
    context.onTestFinished(async () => void (await askApi(rabbit(), 'DELETE', 'users/porter')));
    await askApi(rabbit(), 'PUT', 'permissions/refused/porter', rights);
    for (const queue of ['deleted', 'held']) await fill(queue, {}, ['a']);
    await channel.get('held');
    const command = migrate('--timeout', '120');
    await until(() => command.out().includes('1 message moved'));
    await askApi(http, 'DELETE', 'queues/refused/deleted');
    // The new permission needs a user that is gone here.
    await askApi(http, 'DELETE', 'users/porter');
    await askApi(rabbit(), 'PUT', 'topic-permissions/refused/porter', { exchange: 'amq.topic', ...rights });
    channel.ackAll();
    const { code, out, errors } = await command.ended;
    context.expect(code).toBe(1);
    context.expect(out).toMatch(/not migrated: .*'porter'/);
    context
      .expect(errors)
      .toMatch(
        /migration incomplete: .* these queues were deleted on Warren after .*'deleted' in 'refused'.*the last import failed/s,
      );
  });

  test(`brings every confirmed message over slow and breaking links, stopped at random moments (seed ${testSeed})`, async (context) => {
    const { channel, link, http, flags, urlHere, countThere } = await prepare('ledger', context);
    const random = createMemoryRandom(testSeed);
    const kinds: Readonly<Record<string, Options.AssertQueue>> = {
      classic: {},
      brief: { autoDelete: true },
      quorum: quorum(),
      limited: quorum({ 'x-delivery-limit': 3 }),
      single: quorum({ 'x-single-active-consumer': true }),
    };
    const hashOf = (body: Buffer) => createHash('sha256').update(body).digest('base64');
    /** The hashes of the confirmed messages of each queue, in order. */
    const ledger = new Map(Object.keys(kinds).map((queue) => [queue, [] as string[]]));
    const publish = async (count: number) => {
      for (const [queue, hashes] of ledger)
        for (let sent = 0; sent < count; sent++) {
          const bytes = random.integer(200) === 0 ? random.integer(megabyte) : random.integer(4_000);
          const body = Buffer.alloc(20 + bytes, `${hashes.length} ${queue};`);
          channel.sendToQueue(queue, body, { persistent: true });
          hashes.push(hashOf(body));
        }
      await channel.waitForConfirms();
    };
    for (const [queue, options] of Object.entries(kinds)) await channel.assertQueue(queue, options);
    const there = await openLink(new URL(rabbit()).host);
    const here = await openLink(new URL(http).host);
    context.onTestFinished(async () => void (await Promise.all([there.stop(), here.stop()])));
    const migrate = (...more: readonly string[]) =>
      startMigrate(`http://${there.listen}`, `http://${here.listen}`, [...flags, ...more]);
    const countHere = async () => {
      const { status, value } = await askApi(http, 'GET', 'queues/ledger?columns=messages');
      return status === 200
        ? (Object.values(value) as { messages?: number }[]).reduce((sum, { messages = 0 }) => sum + messages, 0)
        : 0;
    };
    link.addToxic(toxicOf('bandwidth', { rate: 1_000 }));
    for (const one of [link, here]) one.addToxic(toxicOf('latency', { latency: 2, jitter: 0 }));

    for (let run = 0; run < Number(process.env.MIGRATE_STOPS ?? 6); run++) {
      await publish(150);
      const command = migrate(...shortTimeout);
      const awaitProgress = async () => {
        const wanted = (await countHere()) + 1 + random.integer(200);
        await until(async () => command.hasEnded() || (await countHere()) >= wanted, 60_000);
      };
      for (let faults = 1 + random.integer(4); faults > 0; faults--) {
        await awaitProgress();
        // The bytes of one direction are lost for a while, then the connections end. The signal comes during the last fault.
        const broken = [link, link, here, here, there][random.integer(5)]!;
        const silence = { ...toxicOf('timeout', { timeout: 0 }), stream: directions[random.integer(2)]! };
        broken.addToxic(silence);
        await sleep(random.integer(300));
        if (faults === 1) command.kill(signals[random.integer(signals.length)]!);
        await broken.stop();
        broken.removeToxic(silence);
        await broken.start();
      }
      await command.ended;
    }

    // The faults may have used up the tries of a queue.
    context.expect(await migrate('--ignore-delivery-limits').ended).toMatchObject({ code: 0 });
    for (const [queue, confirmed] of ledger) {
      const arrived = (await drain(urlHere, queue)).map(hashOf);
      const distinct = new Set(arrived);
      const lost = confirmed.filter((hash) => !distinct.has(hash)).length;
      console.log(`${queue}: ${confirmed.length} confirmed, ${lost} lost, ${arrived.length - distinct.size} twice`);
      context.expect({ queue, lost, there: await countThere(queue) }).toEqual({ queue, lost: 0, there: 0 });
      // A quorum queue puts a message that returns again behind the other returned ones.
      if (kinds[queue]!.arguments !== undefined) context.expect(distinct.size).toBe(confirmed.length);
      else context.expect([...distinct], `the order of ${queue}`).toEqual(confirmed);
    }
  });
});
