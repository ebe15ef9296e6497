// `warren migrate` from a real RabbitMQ into queues that could drop or refuse messages: by their limits, their policies or their kind.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect, type Message } from 'amqplib';
import { describe, test } from 'vitest';
import { until } from '../interop/brokers.ts';
import { numbers, quorum, shortTimeout, useMigration } from '../interop/migrate-hosts.ts';
import { askApi, drain, startMigrate } from '../interop/migration.ts';
import { isRabbitMissing } from '../interop/rabbitmq.ts';

describe.skipIf(isRabbitMissing())('warren migrate', () => {
  const { rabbit, prepare } = useMigration();

  test.concurrent('moves nothing into a queue that has stricter limits here, until they are equal', async (context) => {
    const { fill, migrate, countThere, textsHere, http } = await prepare('stricter', context);
    const policy = (pattern: string, definition: object) => ({ pattern, 'apply-to': 'queues', definition });
    // Both brokers ignore this policy for classic queues, because of its delivery limit.
    const unfit = { 'max-length': 5, 'delivery-limit': 5 };
    await askApi(rabbit(), 'PUT', 'policies/stricter/unfit', policy('^ignored$', unfit));
    await askApi(rabbit(), 'PUT', 'operator-policies/stricter/fit', policy('^equal$', { 'max-length': 50 }));
    await askApi(http, 'PUT', 'vhosts/stricter', {});
    await askApi(http, 'PUT', 'policies/stricter/own', policy('^expiring$', { 'message-ttl': 1 }));
    await askApi(http, 'PUT', 'operator-policies/stricter/short', policy('^operated$', { 'max-length': 5 }));
    const queues = ['ignored', 'operated', 'expiring', 'equal'];
    for (const queue of queues) await fill(queue, {}, numbers(20));
    await until(
      async () => 'effective_policy_definition' in (await askApi(rabbit(), 'GET', 'queues/stricter/equal')).value,
    );
    const { code, out } = await migrate(...shortTimeout).ended;
    context.expect([code, ...(await Promise.all(queues.map((queue) => countThere(queue))))]).toEqual([1, 0, 20, 20, 0]);
    context
      .expect(out)
      .toMatch(
        /'operated'.*max-length is 5 on Warren, but not set on the source broker. Policies on Warren: 'short'; on the source broker: none/,
      );

    for (const at of [rabbit(), http])
      for (const path of ['policies/stricter/unfit', 'operator-policies/stricter/short', 'policies/stricter/own'])
        await askApi(at, 'DELETE', path);
    context.expect(await migrate().ended).toMatchObject({ code: 0 });
    await askApi(rabbit(), 'PUT', 'policies/stricter/late', policy('.*', unfit));
    await askApi(rabbit(), 'PUT', 'operator-policies/stricter/later', policy('.*', unfit));
    const errors = context.expect.stringMatching(/policy 'late' was not imported.*policy 'later' was not imported/s);
    context.expect(await migrate().ended).toMatchObject({ code: 1, errors });
    for (const queue of queues) context.expect([queue, await textsHere(queue)]).toEqual([queue, numbers(20)]);
  });

  test.concurrent('moves nothing into a queue that does not last here, until it is deleted', async (context) => {
    const { fill, migrate, countThere, textsHere, http, urlHere } = await prepare('lesser', context);
    await askApi(http, 'PUT', 'vhosts/lesser', {});
    await askApi(http, 'PUT', 'permissions/lesser/guest', { configure: '.*', write: '.*', read: '.*' });
    const owner = await connect(urlHere);
    context.onTestFinished(() => owner.close());
    const channel = await owner.createChannel();
    const kinds = {
      'not durable': { durable: false },
      'auto-delete': { autoDelete: true },
      exclusive: { exclusive: true },
      'a stream': { arguments: { 'x-queue-type': 'stream' } },
    };
    const names = Object.keys(kinds);
    for (const [name, options] of Object.entries(kinds)) await channel.assertQueue(name, options);
    for (const name of names) await fill(name, {}, numbers(5));
    await fill('letters', { deadLetterExchange: '', deadLetterRoutingKey: 'not durable' }, numbers(5));
    const { code, out } = await migrate(...shortTimeout, '--skip-unsupported').ended;
    for (const name of [...names, 'letters']) context.expect([name, await countThere(name)]).toEqual([name, 5]);
    for (const name of names)
      context
        .expect(out)
        .toMatch(new RegExp(`not migrated: '${name}'.* '${name}' is ${name} on Warren, unlike on the source broker`));
    context.expect(code).toBe(1);

    for (const name of names) await channel.deleteQueue(name);
    context.expect(await migrate().ended).toMatchObject({ code: 0 });
    for (const name of [...names, 'letters']) context.expect([name, await textsHere(name)]).toEqual([name, numbers(5)]);
  });

  test.concurrent('moves nothing whose dead letters this cluster could drop, and keeps their policy', async (context) => {
    const { fill, migrate, countThere, http } = await prepare('letters', context);
    const put = (at: string, name: string, pattern: string, priority: number, definition: object) =>
      askApi(at, 'PUT', `policies/letters/${name}`, { pattern, priority, 'apply-to': 'queues', definition });
    await put(rabbit(), 'retry', '^wait', 0, { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'work' });
    await askApi(http, 'PUT', 'vhosts/letters', {});
    await put(http, 'own', '^work', 0, { 'max-length': 1 });
    await fill('work', {}, []);
    await fill('wait', {}, numbers(3));
    const out = context.expect.stringMatching(
      /'wait'.*dead letters, because their route includes queue 'work'.*max-length is 1 on Warren/,
    );
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1, out });
    context.expect(await countThere('wait')).toBe(3);

    await askApi(http, 'DELETE', 'policies/letters/own');
    context.expect(await migrate().ended).toMatchObject({ code: 0 });
    // RabbitMQ ignores both, because classic queues have no delivery limit.
    await put(rabbit(), 'poison', '^wait', 1, { 'delivery-limit': 5 });
    await put(rabbit(), 'short', '^work', 1, { 'delivery-limit': 5, 'max-length': 1 });
    context.expect((await migrate().ended).code).toBe(1);
    const policies = Object.values((await askApi(http, 'GET', 'policies/letters')).value);
    context.expect(policies).toMatchObject([{ name: 'retry' }]);
  });

  test.concurrent('moves nothing whose dead letters an exchange here would not route', async (context) => {
    const { channel, fill, migrate, countThere, http } = await prepare('alternate', context);
    const put = (at: string, name: string, priority: number, definition: object) =>
      askApi(at, 'PUT', `policies/alternate/${name}`, { pattern: '^dead', priority, 'apply-to': 'all', definition });
    await channel.assertExchange('dead', 'direct');
    await put(rabbit(), 'spill', 0, { 'alternate-exchange': 'amq.fanout' });
    await askApi(http, 'PUT', 'vhosts/alternate', {});
    await put(http, 'own', 5, { 'max-length': 9 });
    await fill('wait', { deadLetterExchange: 'dead' }, numbers(3));
    const out = context.expect.stringMatching(
      /'wait'.*exchange 'dead'.*alternate-exchange is not set on Warren.*'own'/,
    );
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1, out });
    context.expect(await countThere('wait')).toBe(3);
  });

  test.concurrent('imports no new limit for moved messages, but a first route for their dead letters', async (context) => {
    const { fill, migrate, http, textsHere } = await prepare('route', context);
    const put = (at: string, name: string, pattern: string, definition: object) =>
      askApi(at, 'PUT', `policies/route/${name}`, { pattern, 'apply-to': 'queues', definition });
    await askApi(http, 'PUT', 'vhosts/route', {});
    const poison = { pattern: '^other', 'apply-to': 'classic_queues', definition: { 'delivery-limit': 2 } };
    await askApi(http, 'PUT', 'policies/route/poison', poison);
    for (const queue of ['jobs', 'mails', 'other']) await fill(queue, {}, ['a', 'b']);
    const errors = context.expect.stringContaining("'other' in 'route' has a stricter delivery-limit on Warren");
    context.expect(await migrate().ended).toMatchObject({ code: 0, errors });
    await put(rabbit(), 'short', '^jobs', { 'max-length': 1 });
    await put(rabbit(), 'dead', '^mails', { 'dead-letter-exchange': 'amq.fanout' });
    const notes = context.expect.stringMatching(
      /^(?=.*'short' was not imported)(?=.*'dead' now applies to the moved)/s,
    );
    context.expect(await migrate().ended).toMatchObject({ code: 1, errors: notes });
    context.expect((await askApi(http, 'GET', 'policies/route/dead')).status).toBe(200);
    context.expect(await textsHere('jobs')).toEqual(['a', 'b']);
  });

  test.concurrent('leaves a queue there while its dead letters would miss their consumers', async (context) => {
    const { channel, fill, migrate, countThere, textsHere } = await prepare('retry', context);
    const toWork = { deadLetterExchange: '', deadLetterRoutingKey: 'work' };
    await fill('work', {}, []);
    await fill('own', { exclusive: true }, []);
    await channel.bindQueue('own', 'amq.fanout', '');
    await fill('retry', { ...toWork, messageTtl: 600_000 }, numbers(5));
    await fill('delay', { deadLetterExchange: 'amq.fanout', messageTtl: 600_000 }, numbers(5));
    await fill('plain', toWork, numbers(5));
    await fill('short', { maxLength: 9 }, []);
    await fill('before', { deadLetterExchange: '', deadLetterRoutingKey: 'short' }, numbers(5));
    await fill('single', toWork, []);
    for (const body of numbers(5)) channel.sendToQueue('single', Buffer.from(body), { expiration: 600_000 });
    await channel.waitForConfirms();
    const consumers = [await channel.consume('work', () => {}), await channel.consume('short', () => {})];
    const out = context.expect.stringMatching(/'retry' in 'retry': 5 messages.*'work'.*move those consumers/);
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1, out });
    const queues = ['retry', 'delay', 'before', 'plain', 'single'];
    // Only its first message shows that those of a queue expire.
    context.expect(await Promise.all(queues.map((queue) => countThere(queue)))).toEqual([5, 5, 5, 0, 4]);
    for (const { consumerTag } of consumers) await channel.cancel(consumerTag);
    await channel.deleteQueue('own');
    await channel.bindQueue('short', 'amq.fanout', '');
    const errors = context.expect.stringMatching(
      /^(?=.*dead-letter queue 'short' in 'retry' has a length limit or TTL.*expire at the same time)(?=.*'retry' in 'retry': if moved messages expire .* a different order)/s,
    );
    context.expect(await migrate().ended).toMatchObject({ code: 0, errors });
    for (const queue of queues) context.expect([queue, await textsHere(queue)]).toEqual([queue, numbers(5)]);
  });

  test.concurrent('moves nothing that only an operator policy there keeps from being dropped', async (context) => {
    const { fill, migrate, countThere, http } = await prepare('overflow', context);
    const put = (at: string, path: string, priority: number, definition: object) =>
      askApi(at, 'PUT', path, { pattern: '^jobs', priority, 'apply-to': 'queues', definition });
    await put(rabbit(), 'policies/overflow/short', 0, { 'max-length': 5 });
    const { status } = await put(rabbit(), 'operator-policies/overflow/refuse', 0, { overflow: 'reject-publish' });
    if (status === 400) context.skip('this RabbitMQ has no overflow in operator policies');
    await askApi(http, 'PUT', 'vhosts/overflow', {});
    await put(http, 'operator-policies/overflow/own', 5, { 'max-length': 20 });
    await fill('jobs', {}, numbers(5));
    context.expect([(await migrate(...shortTimeout).ended).code, await countThere('jobs')]).toEqual([1, 5]);
  });

  test.concurrent('is not held up by a limit of connections, and routes a dead letter by its CC', async (context) => {
    const { channel, fill, migrate, urlHere } = await prepare('narrow', context);
    await askApi(rabbit(), 'PUT', 'vhost-limits/narrow/max-connections', { value: 6 });
    const queues = numbers(30).map((number) => `q${number}`);
    for (const queue of queues) await fill(queue, {}, [queue]);
    await fill('copies', {}, []);
    await channel.bindQueue('copies', 'amq.direct', 'copy');
    await channel.assertQueue('wait', { deadLetterExchange: 'amq.direct' });
    channel.sendToQueue('wait', Buffer.from('a'), { CC: ['copy'] });
    await channel.waitForConfirms();
    context.expect(await migrate().ended).toMatchObject({ code: 0 });
    const connection = await connect(urlHere);
    context.onTestFinished(() => connection.close());
    const here = await connection.createChannel();
    for (const queue of queues) context.expect((await here.checkQueue(queue)).messageCount).toBe(1);
    here.reject((await here.get('wait')) as Message, false);
    await until(async () => (await here.checkQueue('copies')).messageCount === 1);
  });

  test.concurrent('names a queue whose length can drop messages here', async (context) => {
    const { fill, migrate } = await prepare('lengths', context);
    await fill('dropping', { maxLength: 5 }, ['a']);
    await fill('refusing', { maxLength: 5, overflow: 'reject-publish' }, ['a']);
    const errors = context.expect.stringMatching(
      /^if the moved .* of queue 'dropping' in 'lengths', Warren will drop its oldest messages.*\n$/,
    );
    context.expect(await migrate().ended).toMatchObject({ code: 0, errors });
  });

  test.concurrent('moves other queues while one is full here, and returns its message only at the end', async (context) => {
    const { http, fill, migrate, textsHere } = await prepare('full', context);
    const options = quorum({ 'x-max-length': 2, 'x-overflow': 'reject-publish', 'x-delivery-limit': 3 });
    await fill('jobs', options, ['a', 'b']);
    context.expect((await migrate().ended).code).toBe(0);
    await fill('jobs', options, ['c']);
    const out = context.expect.stringMatching(/not migrated: 'jobs' in 'full': .*is full/);
    context.expect(await migrate(...shortTimeout).ended).toMatchObject({ code: 1, out });

    // One try is left. The test's own connection keeps the command running.
    const command = startMigrate(rabbit(), http, ['--vhost', 'full']);
    context.onTestFinished(() => void command.kill('SIGKILL'));
    await until(() => command.errors().includes('is full'));
    await fill('other', {}, ['x']);
    await until(() => command.out().includes('1 message moved'));
    context.expect(await textsHere('other')).toEqual(['x']);
    await askApi(http, 'DELETE', 'queues/full/jobs/contents');
    await until(() => command.out().includes('2 messages moved'));
    context.expect(await textsHere('jobs')).toEqual(['c']);
  });

  test.concurrent.for([
    ['parts', true, 'reject-publish'],
    ['parts-letters', true, 'reject-publish-dlx'],
    ['fleeting', false, 'reject-publish'],
    ['fleeting-letters', false, 'reject-publish-dlx'],
  ] as const)('lets no message pass one that waits for room, and makes no dead letter: %s', async (row, context) => {
    const [vhost, durable, overflow] = row;
    const { http, fill, migrate, textsHere } = await prepare(vhost, context);
    const size = durable ? 300_000 : 300;
    const limit = { arguments: { 'x-max-length-bytes': 1.5 * size }, overflow };
    const options = { durable, ...limit, deadLetterExchange: '', deadLetterRoutingKey: 'dead' };
    await fill('dead', {}, []);
    await fill('jobs', options, ['old'.padEnd(size)]);
    context.expect((await migrate().ended).code).toBe(0);
    // The large one is in the middle of the third window.
    const bodies = numbers(7).map((text) => (text === '4' ? text.padEnd(size) : text));
    await fill('jobs', options, bodies);
    const command = migrate();
    await until(() => command.errors().includes('is waiting'));
    await askApi(http, 'POST', `queues/${vhost}/jobs/get`, {
      count: 1,
      ackmode: 'ack_requeue_false',
      encoding: 'auto',
    });
    context.expect((await command.ended).code).toBe(0);
    const texts = (await textsHere('jobs')).map((text) => text.trim());
    context.expect([texts, await textsHere('dead')]).toEqual([numbers(7), []]);
  });

  test.concurrent('stores a batch once if its answer is lost, and it must then be split', async (context) => {
    const { http, flags, fill, textsHere } = await prepare('split', context);
    await fill('jobs', { durable: false }, numbers(20));
    const limit = { pattern: '.*', definition: { 'max-length': 1_000, overflow: 'reject-publish' } };
    let batches = 0;
    const proxy = createServer((question, answer) => {
      const { method, headers, url } = question;
      // After an empty batch come windows of 1, 2 and 4 messages.
      const isLost = url!.includes('/restore') && ++batches === 4;
      const passed = request(new URL(url!, http), { method, headers }, async (got) => {
        if (!isLost) return void got.pipe(answer.writeHead(got.statusCode!, got.headers));
        for (const at of [rabbit(), http]) await askApi(at, 'PUT', 'policies/split/limit', limit);
        got.resume();
        answer.destroy();
      });
      question.pipe(passed.on('error', () => answer.destroy()));
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const command = startMigrate(rabbit(), `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, flags);
    context.onTestFinished(() => void command.kill('SIGKILL'));
    context.onTestFinished(() => void proxy.close());
    const { code, errors } = await command.ended;
    context.expect([code, await textsHere('jobs')]).toEqual([0, numbers(20)]);
    context.expect(errors).toContain('resending a batch');
  });

  test.concurrent('acknowledges what it has stored before it leaves a full queue', async (context) => {
    const { fill, migrate, countThere, urlHere } = await prepare('large', context);
    // The last window has more bytes than the command reads ahead, and the queue is full in the middle of it.
    const options = { arguments: { 'x-max-length': 1_100, 'x-overflow': 'reject-publish' } };
    await fill('jobs', options, numbers(500));
    await migrate().ended;
    await fill('jobs', options, [...numbers(511), ...new Array(512).fill(Buffer.alloc(80_000))]);
    context.expect((await migrate(...shortTimeout).ended).code).toBe(1);
    const moved = (await drain(urlHere, 'jobs')).length - 500;
    await until(async () => moved + (await countThere('jobs')) >= 1_023);
    context.expect(moved + (await countThere('jobs'))).toBe(1_023);
  });
});
