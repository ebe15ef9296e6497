// Connections of AMQP 1.0: handshake, limits, rights, and the requests of /management.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { machineVersions, since } from '../../../../../cluster/machine/versions.ts';
import { createGrant } from '../../../../../node/access/tokens/scopes.ts';
import { amqpHeader, encodeFrame, saslHeader } from '../../../../../node/amqp-wire/amqp10-frames.ts';
import { ClientChannel } from '../../../../../node/broker/channel.ts';
import { Session } from '../../../../../node/doors/amqp/amqp10/session.ts';
import { symbol, ubyte, uint } from '../../../../../node/message/amqp10/values.ts';
import { Amqp10World } from '../../../../support/amqp10-world.ts';
import { slowWork } from '../../../../support/slow-work.ts';

describe('a connection', () => {
  it('opens whatever pieces its bytes come in, and answers a close', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const sasl = [
      saslHeader,
      encodeFrame(0, 'sasl-init', [symbol('PLAIN')]),
      encodeFrame(0, 'sasl-response', [Buffer.from('\0guest\0guest')]),
    ];
    const bytes = Buffer.concat([...sasl, amqpHeader, encodeFrame(0, 'open', ['a']), encodeFrame(0, 'close', [])]);
    for (const step of [1, 7, 9, 50, 1000]) {
      const client = world.socket();
      for (let at = 0; at < bytes.length; at += step) client.socket.onData(bytes.subarray(at, at + step));
      await world.run();
      expect(client.frames.map(({ kind }) => kind).join(' ')).toBe(
        'sasl-mechanisms sasl-challenge sasl-outcome open close',
      );
      expect([client.headers, client.error]).toEqual([[saslHeader, amqpHeader], '']);
    }
  });

  it.each([
    [{}, amqpHeader],
    [{ mechanisms: ['EXTERNAL'] }, saslHeader],
    [{ isAnonymousGuest: false }, saslHeader],
  ])('without SASL is that of guest, if %j allows it', async (amqp, header) => {
    const world = await Amqp10World.start({ nodes: 1, amqp });
    const client = world.socket().write(amqpHeader).send('open', 'a');
    await world.run();
    expect([client.headers, client.isClosed]).toEqual([[header], header === saslHeader]);
  });

  it('is refused for a wrong user, virtual host or frame, and for too many sessions', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const stranger = await world.connect(1, { user: 'nobody' });
    expect([stranger.frames.at(-1)!.value(0), stranger.isClosed]).toEqual([ubyte(1), true]);
    expect((await world.connect(1, { open: ['vhost:none'] })).error).toMatch(/vhost none not found/);
    expect((await world.connect(1, { open: [null, uint(511)] })).error).toMatch(/max-frame-size/);
    for (const [frame, error] of [
      [Buffer.from('7fffffff02000000', 'hex'), /^amqp:connection:framing-error: .* max-frame-size/],
      [encodeFrame(0, 'flow', [uint(0), 'much']), /^amqp:decode-error: the field 'incoming-window' of 'flow'/],
      [encodeFrame(0, 'detach', [uint(5)]), /^amqp:session:unattached-handle/],
      [encodeFrame(3, 'end', []), /channel 3, which has no session/],
    ] as const) {
      const client = (await world.connect()).write(frame);
      await world.until(() => client.isClosed);
      expect(client.error).toMatch(error);
    }
    await world.change({ kind: 'setUser', name: 'guest', tags: [] });
    await world.change({ kind: 'setUserLimit', user: 'guest', name: 'max-channels', value: 1 });
    expect([(await world.connect()).error, (await world.connect()).error]).toEqual([
      undefined,
      expect.stringContaining('channel'),
    ]);
  });

  it('is refused until every node can read its messages', async () => {
    const { shard, metadata } = machineVersions;
    const world = await Amqp10World.start({
      nodes: 1,
      versions: { shard: shard.slice(0, since.amqp10 - 1), metadata: metadata.slice(0, since.amqp10 - 1) },
    });
    expect((await world.connect()).error).toMatch(/AMQP 1.0 is available once every node runs this release/);
  });

  it("gets heartbeats within its idle-time-out, and ends after twice the node's", async () => {
    const world = await Amqp10World.start({ nodes: 1, amqp: { heartbeatSeconds: 3 } });
    const client = await world.connect(1, { open: [null, null, null, uint(1000)] });
    await world.run(5100);
    expect([client.heartbeats, client.isClosed]).toEqual([10, false]);
    await world.run(2000);
    expect(client.isClosed).toBe(true);
  });

  it('has at most amqp.links.max links', async () => {
    const client = await (await Amqp10World.start({ nodes: 1, amqp: { linksMax: 2 } })).connect();
    const links = [await client.sender('q'), await client.sender('q'), await client.sender('q')];
    expect(links.map(({ error }) => error)).toEqual([undefined, undefined, expect.stringContaining('amqp.links.max')]);
    for (const link of links.slice(1)) await link.detach();
    const large = await client.sender('q', 'n'.repeat(1500));
    expect(large.error).toMatch(/amqp.links.max/);
    await large.detach();
    expect((await client.sender('q')).error).toBeUndefined();
  });

  it('loses the queue of a subscription together with its rights', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const sender = await (await world.connect()).sender('/topic/a');
    world.grant = createGrant(['read:*/*/*', 'write:*/*', 'configure:*/*'], Number.MAX_SAFE_INTEGER);
    const client = await world.connect(1, { user: 'token' });
    await client.receiver('/topic/a');
    expect(await sender.publish('a')).toBe('accepted');
    world.grant = createGrant(['read:*/other'], Number.MAX_SAFE_INTEGER);
    await client.manage('PUT /auth/tokens', Buffer.from('next'));
    await world.run();
    expect(await sender.publish('b')).toBe('released');
  });

  it('has the rights of its latest token', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    await (await world.connect()).fill('q');
    world.grant = createGrant(['read:*/q', 'write:*/*'], Number.MAX_SAFE_INTEGER);
    const client = await world.connect(1, { user: 'token' });
    const [receiver, sender, refused] = [
      await client.receiver('q'),
      await client.sender('q'),
      /^amqp:unauthorized-access/,
    ];
    expect((await client.sender('new')).error).toMatch(refused);
    for (const request of ['DELETE /queues/q', 'GET /bindings?src=amq.topic&dstq=q&key='])
      expect((await client.manage(request))[0]).toBe(403);
    expect([await sender.publish('a'), receiver.error]).toEqual(['accepted', undefined]);
    world.grant = createGrant(['read:*/other'], Number.MAX_SAFE_INTEGER);
    expect((await client.manage('PUT /auth/tokens', Buffer.from('next')))[0]).toBe(204);
    for (const error of [await sender.publish('b'), receiver.error, (await client.sender('q')).error])
      expect(error).toMatch(refused);
    expect((await client.manage('GET /queues/q'))[0]).toBe(403);
  });
});

it('/management declares, describes, binds and deletes', async () => {
  const client = await (await Amqp10World.start()).connect();
  const table = { 'x-queue-type': 'quorum', 'x-max-length': 5 };
  const queue = { name: 'a/b', vhost: '/', durable: true, type: 'quorum', arguments: table, replicas: { length: 3 } };
  for (const status of [201, 200])
    expect(await client.manage('PUT /queues/a%2Fb', { arguments: table })).toMatchObject([status, queue]);
  const binding = { source: 'x', destination_queue: 'a/b', binding_key: 'k 1' };
  for (const [request, body, status] of [
    ['PUT /queues/a%2Fb', {}, 409],
    ['PUT /queues/c', { lasting: true }, 400],
    ['PUT /queues/amq.c', {}, 403],
    ['GET /queues/c', null, 404],
    ['PUT /exchanges/x', { type: 'none' }, 400],
    ['PUT /exchanges/x', { type: 'headers' }, 204],
    ['POST /bindings', binding, 204],
    ['POST /bindings', { ...binding, arguments: { n: 1 } }, 204],
    ['DELETE /bindings/src=x;dstq=a%2Fb;key=k%201;args=', null, 204],
    ['GET /users', null, 404],
  ] as const)
    expect([request, (await client.manage(request, body))[0]]).toEqual([request, status]);
  const [, found] = await client.manage('GET /bindings?src=x&dstq=a%2Fb&key=k+1');
  expect(found).toMatchObject([{ ...binding, arguments: { n: 1 } }]);
  const link = await client.sender('/exchanges/x');
  const publish = (n: number) => link.publish({ application_properties: { n } });
  expect([await publish(1), await publish(2)]).toEqual(['accepted', 'released']);
  await client.manage(`DELETE ${found[0].location}`);
  expect(await publish(1)).toBe('released');
  for (const request of ['GET /queues/a%2Fb', 'DELETE /queues/a%2Fb/messages'])
    expect(await client.manage(request)).toMatchObject([200, { message_count: 1 }]);
  await client.manage('DELETE /exchanges/x');
  expect([await publish(1), link.error]).toEqual(['released', expect.stringMatching(/^amqp:not-found/)]);
});

it('/management makes the next answer of a connection only when the last one has left', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const client = await world.connect(1, { window: 1 });
  const looks = vi.spyOn(ClientChannel.prototype, 'boundArguments');
  onTestFinished(() => void vi.restoreAllMocks());
  const pairs = [];
  for (const name of 'abcd') {
    const answers = await client.receiver('/management', { name });
    pairs.push(name === 'a' ? answers : answers.give(1));
  }
  for (const name of 'abcd')
    (await client.sender('/management', name)).send({ subject: 'GET', to: '/bindings?src=amq.topic&dstq=q' }, true);
  await world.run();
  expect(looks).toHaveBeenCalledTimes(1);
  await pairs[1]!.detach();
  Object.assign(client, { window: 100 }).flow();
  await world.run();
  expect(pairs.map(({ deliveries }) => deliveries.length)).toEqual([0, 1, 1, 1]);
  expect(await pairs[0]!.give(1).heard()).toHaveLength(1);
});

it('a connection rests for as long as a slow chunk of its frames has taken', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const client = await world.connect();
  const { clock } = world.cluster;
  const wall = clock.wall.bind(clock);
  vi.spyOn(Session.prototype, 'frame').mockImplementationOnce(
    () => void vi.spyOn(clock, 'wall').mockImplementation(() => wall() + 300),
  );
  onTestFinished(() => void vi.restoreAllMocks());
  client.flow();
  await world.run(10);
  client.send('end');
  await world.run(200);
  expect(client.last('end')).toBeUndefined();
  await world.run(200);
  expect(client.last('end')).toBeDefined();
});

it('slow requests to /management of many connections do not all run in one turn', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const clients = [];
  while (clients.length < 8) clients.push(await world.connect());
  for (const client of clients) await client.manage('GET /queues/q');
  await world.run();
  const work = slowWork(world.cluster.clock, ClientChannel.prototype, 'boundArguments');
  // All requests arrive in one turn.
  for (const client of clients)
    client.write = (bytes) => {
      client.socket.onData(bytes as Buffer);
      return client;
    };
  const answers = await Promise.all(clients.map((client) => client.manage('GET /bindings?src=amq.topic&dstq=q')));
  expect([answers.map(([status]) => status), work.mostInTurn]).toEqual([new Array(8).fill(200), 3]);
});

it('a header of AMQP 1.0 for another layer, such as TLS, is answered with the header for SASL', async () => {
  const world = await Amqp10World.start({ nodes: 1 });
  const client = world.socket().write(Buffer.from('AMQP\x02\x01\0\0'));
  await world.until(() => client.isClosed);
  expect([client.headers.map(String), client.frames]).toEqual([['AMQP\x03\x01\0\0'], []]);
});
