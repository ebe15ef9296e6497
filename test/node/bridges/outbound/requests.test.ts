// Requests to targets that the test runs on loopback, and that answer with any bytes.

import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Connections } from '../../../../node/bridges/outbound/connections.ts';
import { Dialer } from '../../../../node/bridges/outbound/dialer.ts';
import { createRequests } from '../../../../node/bridges/outbound/requests.ts';
import type { Answer, Post } from '../../../../node/bridges/ports.ts';
import { guardOf } from './world.ts';

const head = (lines: string, status = 200) => `HTTP/1.1 ${status} Secret\r\n${lines}\r\n\r\n`;
const fine = `${head('Content-Length: 2')}ok`;
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 10_000, interval: 5 });

/** `reply` gets the number of the request, from 1 on. */
async function start(reply: (socket: Socket, count: number) => unknown, idleMax = 8) {
  const seen: IncomingMessage[] = [];
  const server = createServer((request) => {
    seen.push(request);
    request.resume().on('end', () => reply(request.socket, seen.length));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const close = () => server.close().closeAllConnections();
  onTestFinished(close);
  const { port } = server.address() as AddressInfo;
  const place = `127.0.0.1:${port}`;
  const sockets: Socket[] = [];
  const guard = guardOf(place, { 'slow.test': new Promise(() => {}) });
  const dialer = new Dialer(guard, () => sockets[sockets.push(connect(port, '127.0.0.1')) - 1]!, []);
  const connections = new Connections(idleMax);
  const requests = createRequests({ dialer, connections, answerBytesMax: 1024, userAgent: 'Warren/1' });
  const usual: Post = {
    url: new URL(`http://${place}/secret?token=1#x`),
    headers: {},
    body: Buffer.from('hello'),
    timeoutMilliseconds: 20_000,
    needsBody: true,
  };
  const post = (changes: Partial<Post> = {}) =>
    new Promise<Answer>((done) => requests.post({ ...usual, ...changes }, done));
  const openCount = () => sockets.filter(({ destroyed }) => !destroyed).length;
  return { post, place, seen, sockets, openCount, close, connections, requests, usual };
}

afterEach(() => void vi.useRealTimers());

describe('a request', () => {
  it('has Via, and shares its connection with the next one', async () => {
    const { post, seen, sockets, place } = await start((socket) => socket.write(fine));
    expect(await post({ headers: { a: 'b' } })).toEqual({
      kind: 'answered',
      status: 200,
      headers: { 'content-length': '2' },
      body: Buffer.from('ok'),
    });
    expect(await post({ needsBody: false })).toMatchObject({ status: 200, body: null });
    expect(seen[0]!.url).toBe('/secret?token=1');
    expect(seen[0]!.headers).toMatchObject({
      host: place,
      via: '1.1 warren',
      'user-agent': 'Warren/1',
      a: 'b',
      'content-length': '5',
    });
    expect(sockets).toHaveLength(1);
  });

  it('follows no redirect, and takes the first of repeated headers', async () => {
    const { post, seen } = await start((socket) =>
      socket.write(head('Location: /a\r\nLocation: /b\r\nContent-Length: 0', 307)),
    );
    expect(await post()).toMatchObject({ status: 307, headers: { location: '/a' } });
    expect(seen).toHaveLength(1);
  });

  it('tells a forbidden address from a closed port', async () => {
    const { post, close, place, sockets } = await start(() => {});
    expect(await post({ url: new URL('http://127.0.0.1:1') })).toMatchObject({ kind: 'forbidden' });
    expect(sockets).toEqual([]);
    close();
    expect(await post()).toEqual({ kind: 'unreached', reason: `connection refused by ${place}` });
  });

  it.each([{ a: 'b\r\nc: d' }, { 'a b': 'c' }, { expect: '100-continue' }, { upgrade: 'h2c' }])(
    'fails with the header %o',
    async (headers) => {
      const { post, seen } = await start((socket) => socket.write(fine));
      await post();
      expect(await post({ headers })).toEqual({
        kind: 'unanswered',
        reason:
          'the request was not sent, because HTTP does not allow one of its headers. Correct the header in the message or in the push definition',
      });
      expect(seen).toHaveLength(1);
    },
  );

  it('closes its connection and reports nothing when it is cancelled', async () => {
    const { requests, usual, seen, sockets, openCount } = await start(() => {});
    const done = vi.fn();
    requests.post(usual, done)();
    const cancel = requests.post(usual, done);
    await eventually(() => seen.length).toBe(1);
    cancel();
    await eventually(openCount).toBe(0);
    expect([sockets.length, done.mock.calls]).toEqual([1, []]);
  });
});

describe('an answer', () => {
  const broken = 'the response from PLACE is incomplete or is not HTTP/1.1';
  const long = 'the response from PLACE is larger than bridges.answer.bytes.max';
  it.each([
    ['another protocol', 'SSH-2.0-secret\r\n', broken],
    ['an upgrade', head('Connection: upgrade\r\nUpgrade: secret', 101), broken],
    ['status 101 alone', head('A: b', 101).repeat(100), broken],
    ['a flood of interim answers', head('A: b', 103).repeat(100), 'PLACE sent more than 16 interim (1xx) responses'],
    ['long headers', head(`A: ${'b'.repeat(33_000)}`), 'the response from PLACE has more than 32768 bytes of headers'],
    ['a flood of empty lines', '\r\n'.repeat(200_000), long],
    ['an endless extension of a chunk', `${head('Transfer-Encoding: chunked')}1;${'a'.repeat(400_000)}`, long],
  ])('with %s ends the connection', async (_, bytes, reason) => {
    const { post, place, openCount } = await start((socket) => socket.write(bytes));
    expect(await post()).toEqual({ kind: 'unanswered', reason: reason.replace('PLACE', place) });
    expect(openCount()).toBe(0);
  });

  it('loses a body above the limit', async () => {
    const { post, openCount } = await start((socket, count) =>
      socket.write(head(`Content-Length: ${count === 1 ? 1024 : 1e9}`) + 'a'.repeat(1023 + count)),
    );
    expect(await post()).toMatchObject({ status: 200, body: Buffer.alloc(1024, 'a') });
    expect(await post()).toMatchObject({ status: 200, body: null });
    expect(openCount()).toBe(0);
  });

  it('is joined from its chunks', async () => {
    const body = '0123456789'.repeat(100);
    const { post } = await start((socket) =>
      socket.write(`${head('Transfer-Encoding: chunked')}${body.replace(/./g, '1\r\n$&\r\n')}0\r\n\r\n`),
    );
    expect(await post()).toMatchObject({ body: Buffer.from(body) });
  });

  it('must be short while 64 long ones are incomplete', async () => {
    const full = (announced: number) => head(`Content-Length: ${announced}`) + 'a'.repeat(1024);
    const { post, requests, usual, sockets } = await start((socket, count) =>
      socket.write(count === 65 ? fine : full(count < 65 ? 1025 : 1024)),
    );
    const cancels = Array.from({ length: 64 }, () => requests.post(usual, () => {}));
    await eventually(() => sockets.filter(({ bytesRead }) => bytesRead === full(1025).length).length).toBe(64);
    expect(await post()).toMatchObject({ status: 200 });
    expect(await post()).toMatchObject({ reason: expect.stringContaining('too many large responses') });
    cancels[0]!();
    expect(await post()).toMatchObject({ body: Buffer.alloc(1024, 'a') });
  });

  it('may follow an interim answer, and may end with its connection', async () => {
    const { post } = await start((socket) => socket.end(`${head('A: b', 103)}HTTP/1.0 201 OK\r\n\r\nok`));
    for (const _ of [1, 2]) expect(await post()).toMatchObject({ status: 201, body: Buffer.from('ok') });
  });

  it('with half a body counts only if the body is not needed', async () => {
    const { post } = await start((socket) => socket.end(fine.slice(0, -1)));
    expect(await post()).toMatchObject({ kind: 'unanswered' });
    expect(await post({ needsBody: false })).toMatchObject({ status: 200 });
  });

  it('has one deadline, which covers the lookup and which dripping bytes do not extend', async () => {
    const { post, place, sockets, seen, openCount } = await start((socket) => socket.write(head('Content-Length: 9')));
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const answers = Promise.all([post(), post({ url: new URL(`http://${place.replace('127.0.0.1', 'slow.test')}`) })]);
    await eventually(() => sockets[0]?.bytesRead).toBeGreaterThan(0);
    vi.advanceTimersByTime(10_000);
    seen[0]!.socket.write('a');
    await once(sockets[0]!, 'readable');
    vi.advanceTimersByTime(10_000);
    expect(await answers).toEqual([
      { kind: 'unanswered', reason: `no complete response from ${place} within 20 s` },
      {
        kind: 'unreached',
        reason: expect.stringMatching(/^the DNS lookup for slow.test:\d+ did not finish within 20 s$/),
      },
    ]);
    expect(openCount()).toBe(0);
  });
});

describe('a used connection', () => {
  it('that ends under a request is replaced, once', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const { post, seen, place } = await start((socket, count) =>
      [1, 3].includes(count) ? socket.write(fine) : socket.destroy(),
    );
    await post();
    expect(await post()).toMatchObject({ status: 200 });
    expect(await post()).toEqual({ kind: 'unanswered', reason: `${place} closed the connection without a response` });
    expect(seen).toHaveLength(5);
  });

  it('is not replaced if the target has had the request for a while', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const { post, seen } = await start((socket, count) => {
      vi.advanceTimersByTime(500);
      return count === 2 ? socket.destroy() : socket.write(fine);
    });
    await post();
    expect(await post()).toMatchObject({ kind: 'unanswered' });
    expect(seen).toHaveLength(2);
  });

  it('whose target dies of the request is unanswered, not unreached', async () => {
    const { post, close } = await start((socket, count): unknown => (count === 1 ? socket.write(fine) : close()));
    await post();
    expect(await post()).toMatchObject({ kind: 'unanswered' });
  });

  it('never gives a spare answer to the next request', async () => {
    const { post } = await start((socket, count) =>
      socket.write(count === 1 ? fine + fine : head('Content-Length: 0', 500)),
    );
    await post();
    expect(await post()).toMatchObject({ status: 500 });
  });

  it('is closed above the limit of idle ones, and at the stop', async () => {
    const { post, sockets, openCount, connections } = await start((socket) => socket.write(fine), 2);
    await Promise.all([post(), post(), post(), post()]);
    expect([sockets.length, openCount()]).toEqual([4, 2]);
    connections.closeIdle();
    expect(openCount()).toBe(0);
  });

  it('is closed before the time that the target names', async () => {
    const { post, openCount } = await start((socket) =>
      socket.write(head('Keep-Alive: timeout=3\r\nContent-Length: 0')),
    );
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await post();
    await new Promise(setImmediate);
    expect(openCount()).toBe(1);
    vi.advanceTimersByTime(2_900);
    expect(openCount()).toBe(0);
  });
});
