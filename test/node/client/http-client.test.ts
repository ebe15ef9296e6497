// The client package, against nodes in memory: what it sends again, what it never does twice, and what programs hear.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ReceivedMessage, WarrenClient, WarrenError } from 'warren-client';
import { HttpWorld } from '../../support/http-world.ts';

let world: HttpWorld;
let client: WarrenClient;
beforeAll(async () => {
  world = await HttpWorld.start(3, 15, {}, 1);
  client = new WarrenClient({ urls: world.urls });
  for (const queue of ['orders', 'jobs', 'slow', 'left'])
    expect((await world.ask('PUT', queue, { durable: true })).status).toBe(201);
});
afterAll(async () => {
  await client.close();
  await world.close();
});

/** Takes messages until there are `count`, and acknowledges them. */
async function take(queue: string, count: number): Promise<ReceivedMessage[]> {
  const taken: ReceivedMessage[] = [];
  for await (const message of client.consume(queue)) {
    await message.ack();
    if (taken.push(message) === count) break;
  }
  return taken;
}

describe('declareQueue', () => {
  it('creates a durable queue, and keeps its messages when it is called again', async () => {
    await client.declareQueue('new/für');
    await client.publish('new/für', 'kept');
    await client.declareQueue('new/für');
    expect((await take('new/für', 1))[0]!.text()).toBe('kept');
    expect((await world.ask('PUT', encodeURIComponent('new/für'), { durable: true })).status).toBe(204);
  });

  it('passes its options on, and names the one that differs from an existing queue', async () => {
    const options = { durable: false, autoDelete: true, arguments: { 'x-max-priority': 5 } };
    await client.declareQueue('special', options);
    const others = {
      durable: { durable: true },
      auto_delete: { autoDelete: false },
      'x-max-priority': { arguments: {} },
    };
    for (const [name, other] of Object.entries(others))
      await expect(client.declareQueue('special', { ...options, ...other })).rejects.toMatchObject({
        code: 'bad-request',
        message: expect.stringContaining(name),
      });
  });

  it('refuses an option that would have no effect', async () => {
    await expect(client.declareQueue('urgent', { maxPriority: 5 } as object)).rejects.toThrow(
      'unknown option maxPriority',
    );
  });

  it('asks another node when one gives no answer', async () => {
    const patient = new WarrenClient({ urls: ['http://127.0.0.1:1', world.urls[0]!] });
    // The client takes the nodes in turn, so one of the calls begins at the closed port.
    for (const queue of ['first', 'second']) await patient.declareQueue(queue);
    await patient.close();
    for (const queue of ['first', 'second'])
      expect((await world.ask('PUT', queue, { durable: true })).status).toBe(204);
  });
});

describe('messages', () => {
  it('arrive as they were published: JSON, text and bytes, with their properties', async () => {
    const bytes = new Uint8Array([0, 255]);
    const published = [
      await client.publish('orders', { order: 7, to: 'Köln' }),
      await client.publish('orders', 'höflich', { headers: { Retries: 2, näher: ['ja'] }, priority: 3, type: 'gruß' }),
      ...(await client.publishAll('orders', [
        { body: bytes, messageId: 'm' },
        { body: 'x', contentType: 'a/b' },
      ])),
    ];
    expect(published.every(({ isRepeat }) => !isRepeat)).toBe(true);
    const [order, text, binary, last] = await take('orders', 4);
    expect(order!.json()).toEqual({ order: 7, to: 'Köln' });
    expect([order!.contentType, order!.isRedelivered, order!.failures]).toEqual(['application/json', false, 0]);
    expect(text).toMatchObject({ contentType: 'text/plain', type: 'gruß', headers: { Retries: 2, näher: ['ja'] } });
    expect(text!.text()).toBe('höflich');
    expect([binary!.body.equals(bytes), binary!.messageId]).toEqual([true, 'm']);
    expect(last!.contentType).toBe('a/b');
  });

  it('wait for their delay', async () => {
    await client.publish('orders', 'later', { delayMilliseconds: 500 });
    await client.publish('orders', 'now');
    expect((await take('orders', 2)).map((message) => message.text())).toEqual(['now', 'later']);
  });

  it('are stored once under their idempotency key', async () => {
    const options = { idempotencyKey: 'Bestellung für 7' };
    const first = await client.publish('orders', 'a', options);
    expect(await client.publish('orders', 'a', options)).toEqual({ id: first.id, isRepeat: true });
    await client.publish('orders', 'b');
    expect((await take('orders', 2)).map((message) => message.text())).toEqual(['a', 'b']);
  });
});

describe('a consumer', () => {
  it('returns what it did not acknowledge', async () => {
    await client.publishAll('jobs', [{ body: '1' }, { body: '2' }, { body: '3' }]);
    for await (const message of client.consume('jobs')) {
      expect(message.text()).toBe('1');
      break;
    }
    const again = await take('jobs', 3);
    expect(again.map((message) => message.text()).sort()).toEqual(['1', '2', '3']);
  });

  it('keeps its messages for as long as their work takes', async () => {
    await client.publish('slow', 'work');
    for await (const message of client.consume('slow', { leaseMilliseconds: 1_000 })) {
      await new Promise((resolve) => setTimeout(resolve, 2_000));
      expect((await world.ask('POST', 'slow/receive', {})).body.messages).toEqual([]);
      await message.ack();
      break;
    }
  });

  it('hears that a message was lost to it, and gets it again after a nack', async () => {
    await client.publish('orders', 'once more');
    const failures: number[] = [];
    for await (const message of client.consume('orders')) {
      failures.push(message.failures);
      if (failures.length === 1) await message.nack({ delayMilliseconds: 100 });
      else if (failures.length === 2) {
        await message.nack();
        await expect(message.ack()).rejects.toMatchObject({ code: 'lease-lost', status: 409 });
      } else {
        await message.ack();
        break;
      }
    }
    expect(failures).toEqual([0, 1, 2]);
  });

  it('ends without an error when its signal or its client does', async () => {
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 50);
    for await (const _ of client.consume('left', { signal: stop.signal })) throw new Error('there is no message');
    const other = new WarrenClient({ urls: world.urls });
    setTimeout(() => other.close(), 50);
    for await (const _ of other.consume('left')) throw new Error('there is no message');
    await expect(other.publish('left', 'x')).rejects.toMatchObject({ code: 'closed' });
  });
});

describe('errors', () => {
  it.each([
    ['nowhere', {}, 'not-found', 404],
    ['orders', { password: 'wrong' }, 'login-refused', 401],
    ['orders', { vhost: 'a/b' }, 'not-found', 404],
  ])('have a code: to %s with %j', async (queue, options, code, status) => {
    const wrong = new WarrenClient({ urls: world.urls, ...options });
    const error = await wrong.publish(queue, 'x').catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(WarrenError);
    expect(error).toMatchObject({ code, status, idempotencyKey: expect.any(String) });
    await wrong.close();
  });

  it('come before a request that would go to another path, without a name', async () => {
    await expect(client.publish('', 'x')).rejects.toMatchObject({ code: 'bad-request', status: null });
    expect(() => new WarrenClient({ urls: world.urls, vhost: '' })).toThrow('vhost is empty');
  });

  it('of a batch tell of each message', async () => {
    const bad = { body: 'x', priority: 1, replyTo: 'amq.rabbitmq.reply-to' };
    const error = await client.publishAll('orders', [{ body: 'good' }, bad]).catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'bad-request', outcomes: [{ isRepeat: false }, { code: 'bad-request' }] });
    expect((await take('orders', 1))[0]!.text()).toBe('good');
  });
});

describe('a login', () => {
  const urlsOf = (login: string) => world.urls.map((url) => url.replace('://', `://${login}@`));

  it('is that of the URLs, unless an option names another user', async () => {
    const wrong = new WarrenClient({ urls: urlsOf('guest:not%20it') });
    await expect(wrong.publish('orders', 'x')).rejects.toMatchObject({ code: 'login-refused' });
    const right = new WarrenClient({ urls: urlsOf('nobody:wrong'), user: 'guest' });
    await right.publish('orders', 'by guest');
    await Promise.all([wrong.close(), right.close()]);
    expect((await take('orders', 1))[0]!.text()).toBe('by guest');
  });

  it('is one for all nodes', () => {
    const urls = [...urlsOf('guest:guest').slice(1), ...urlsOf('other:x').slice(0, 1)];
    expect(() => new WarrenClient({ urls })).toThrow('urls contain different credentials');
  });
});

describe('a request', () => {
  /** Servers that answer by `answers`, in turn; `broken`: they end the connection. */
  async function nodesThat(...answers: (number | 'broken')[]) {
    const keys: (string | undefined)[][] = [];
    const servers = answers.map((status, i) => {
      keys.push([]);
      return createServer((request: IncomingMessage, response: ServerResponse) => {
        keys[i]!.push(request.headers['idempotency-key'] as string | undefined);
        request.resume();
        if (status === 'broken') response.destroy();
        else response.writeHead(status).end(status === 200 ? '{"id":"1-0","repeat":false}' : '{"reason":"not now"}');
      });
    });
    for (const server of servers) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const urls = servers.map((server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const close = () => Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
    return { urls, keys, close };
  }

  it('goes to the next node when one is dead, and then leaves the dead one alone', async () => {
    const { urls, keys, close } = await nodesThat('broken', 200);
    const other = new WarrenClient({ urls });
    for (let i = 0; i < 10; i++) await other.publish('orders', 'x');
    expect([keys[0]!.length, keys[1]!.length]).toEqual([1, 10]);
    expect(keys[1]).toContain(keys[0]![0]);
    expect(new Set(keys[1]).size).toBe(10);
    await other.close();
    await close();
  });

  it('is repeated under the same key until its time is over', async () => {
    const { urls, keys, close } = await nodesThat(503, 429);
    const other = new WarrenClient({ urls, timeoutMilliseconds: 3_000 });
    const error = await other.publish('orders', 'x').catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'unavailable', message: 'not now' });
    const all = keys.flat();
    expect(all.length).toBeGreaterThan(3);
    expect(all.length).toBeLessThan(20);
    expect(new Set(all)).toEqual(new Set([(error as WarrenError).idempotencyKey]));
    await other.close();
    await close();
  });

  it('ends with its signal', async () => {
    const { urls, close } = await nodesThat(503);
    const other = new WarrenClient({ urls });
    const signal = AbortSignal.timeout(100);
    await expect(other.publish('orders', 'x', { signal })).rejects.toMatchObject({ name: 'TimeoutError' });
    await other.close();
    await close();
  });
});
