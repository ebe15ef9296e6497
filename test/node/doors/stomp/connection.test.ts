// CONNECT, heart-beats, receipts, and the ends of a connection.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { FrameWriter } from '../../../../node/doors/stomp/writer.ts';
import { frame, StompWorld } from '../../../support/stomp-world.ts';

const mib = 2 ** 20;
const destination = '/queue/q';
const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

describe('CONNECT', () => {
  it('agrees on the highest version, and tells a client without one of them which there are', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const versionFor = async (text: string) =>
      (await world.connect(1, { 'accept-version': text })).answers[0]!.headers.version;
    expect([await versionFor('1.0,1.2,2.0'), await versionFor('1.0, 1.1'), await versionFor('2.0')]).toEqual([
      '1.2',
      '1.1',
      '1.0,1.1,1.2',
    ]);
    const old = world.socket().send('STOMP', { login: ' guest', passcode: ' guest' });
    await world.run();
    expect(old.answers).toMatchObject([{ command: 'CONNECTED', headers: { version: '1.0' } }]);
  });

  it('refuses a wrong password without its reason, and carries out nothing that follows', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { allowsAnonymous: false } });
    const scripts = [{ login: 'guest', passcode: 'no' }, {}].map((headers) =>
      world.socket().send('CONNECT', headers).send('SEND', { destination }),
    );
    scripts.push(world.socket().send('SEND', { destination }));
    await world.run();
    expect(scripts.map(({ error, isClosed }) => [error?.headers.message, isClosed])).toEqual([
      ["the login was rejected: check the login and passcode headers, or see the node's log", true],
      ["the login was rejected: check the login and passcode headers, or see the node's log", true],
      ['the first frame must be CONNECT, not SEND', true],
    ]);
    expect(world.queues).toEqual([]);
  });

  it('takes the virtual host from the header host, unless that is an address', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhost', name: 'team' });
    for (const host of ['team', '/', 'localhost', '10.0.0.1', '::1'])
      await (await world.connect(1, { host })).do('SEND', { destination });
    expect(await world.ready('q')).toBe(4);
    expect(world.listeners[1]!.measures()).toMatchObject({ channels: 5, counters: { channelsOpened: 5 } });
    expect((await world.connect(1, { host: 'broker' })).error?.body).toMatch(/vhost broker.*stomp.vhost.aliases/);
  });
});

describe('heart-beats', () => {
  it('go each way at their own pace, and a client is disconnected after two silent intervals', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const [listens, beats, both] = [
      await world.connect(1, { 'heart-beat': '0,10' }),
      await world.connect(1, { 'heart-beat': '4000,0' }),
      await world.connect(1, { 'heart-beat': '2000,10000' }),
    ];
    expect([listens, beats, both].map(({ answers }) => answers[0]!.headers['heart-beat'])).toEqual([
      '1000,0',
      '0,4000',
      '10000,2000',
    ]);
    for (let second = 0; second < 21; second += 3) {
      for (const script of [beats, both]) script.raw('\n');
      await world.run(3_000);
    }
    expect([listens, beats, both].map(({ heartbeats }) => heartbeats)).toEqual([42, 0, 4]);
    await world.run(4_500);
    expect([listens.isClosed, beats.isClosed, both.isClosed]).toEqual([false, false, true]);
    await world.run(3_000);
    expect(beats.isClosed).toBe(true);
  });
});

describe('a receipt', () => {
  it('comes in the order of the frames, and that of DISCONNECT last', async () => {
    const world = await StompWorld.start();
    const script = await world.connect();
    const receipts = numbers(60);
    for (const [at, receipt] of receipts.entries())
      script.send('SEND', { destination: at % 3 === 0 ? '/topic/nobody' : `/queue/q${at % 7}`, receipt });
    expect(await script.ask('DISCONNECT')).toBe('ok');
    await world.run();
    expect([script.receipts, script.isClosed]).toEqual([[...receipts, 'r1'], true]);
  });

  it.each([
    ['SEND', { destination }],
    ['BEGIN', { transaction: 't' }],
    ['DISCONNECT', {}],
  ])('of %s does not come without a majority for an earlier SEND', async (command, headers) => {
    const world = await StompWorld.start();
    const script = await (await world.connect()).do('SEND', { destination });
    for (const node of [2, 3]) world.kill(node);
    script.send('SEND', { destination });
    expect(await script.ask(command, headers)).not.toBe('ok');
    expect([script.receipts, script.error !== undefined]).toEqual([['r1'], true]);
  });

  it('of an ACK does not come without a majority', async () => {
    const world = await StompWorld.start();
    const script = await world.connect();
    await script.do('SUBSCRIBE', { id: 1, destination, ack: 'client-individual' });
    for (const body of 'ab') await script.do('SEND', { destination }, body);
    const [first, second] = await script.taken();
    await script.do('ACK', { id: first!.headers.ack! });
    for (const node of [2, 3]) world.kill(node);
    expect(await script.ask('ACK', { id: second!.headers.ack! })).not.toBe('ok');
  });

  it('becomes an ERROR with its id if a full queue refuses the message, after the earlier receipts', async () => {
    const world = await StompWorld.start();
    const script = await world.connect();
    const terms = { 'x-max-length': 2, 'x-overflow': 'reject-publish', 'x-queue-type': 'classic' };
    await script.do('SEND', { destination: '/queue/other' });
    for (const receipt of 'abcd') script.send('SEND', { destination, receipt, ...terms });
    script.send('SEND', { destination: '/queue/other', receipt: 'e' });
    await world.until(() => script.isClosed);
    expect(script.answers.slice(2).map(({ command, headers }) => `${command} ${headers['receipt-id']}`)).toEqual([
      'RECEIPT a',
      'RECEIPT b',
      'ERROR c',
    ]);
    expect(script.error!.body).toContain('a queue is full');
  });

  it('comes for the frames before one that is malformed', async () => {
    const world = await StompWorld.start();
    const script = world.socket().send('CONNECT', { 'accept-version': '1.2' });
    script.send('SEND', { destination, receipt: 'a' }).send('SEND', { destination, bad: '\\t', receipt: 'b' });
    await world.until(() => script.isClosed);
    expect([script.receipts, script.error!.headers['receipt-id'], await world.ready('q')]).toEqual([['a'], 'b', 1]);
  });

  it('with a long id makes later frames wait, and all are answered', async () => {
    const world = await StompWorld.start({ stomp: { backlogBytesMax: 1024 } });
    const script = await (await world.connect()).do('SEND', { destination });
    let most = 0;
    for (const at of numbers(100)) script.send('SEND', { destination, receipt: at.padEnd(2_000, '.') });
    await world.until(() => {
      const [client] = world.listeners[1]!.clients;
      most = Math.max(most, [...client!.facts()!.channels()][0]!.unconfirmed);
      return script.receipts.length === 101;
    });
    expect(most).toBe(8);
  });
});

describe('a client that does not wait', () => {
  it('has its frames carried out after its socket has closed', async () => {
    const world = await StompWorld.start();
    const sends = numbers(100).map((body) => frame('SEND', { destination }, body));
    world
      .socket()
      .raw(`${frame('CONNECT')}${sends.join('')}${frame('SUBSCRIBE', { destination })}`)
      .close();
    await world.run(500);
    const script = await (await world.connect(2)).do('SUBSCRIBE', { id: 1, destination });
    expect([await script.heard(), world.brokers[1]!.consumerCount]).toEqual([numbers(100), 0]);
  });

  it('gets nothing written for the browsers that it has asked for', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const script = await (await world.connect()).do('SEND', { destination }, 'x'.repeat(200_000));
    const written = vi.spyOn(FrameWriter.prototype, 'message');
    onTestFinished(() => written.mockRestore());
    script.stopReading();
    for (const id of numbers(50)) script.send('SUBSCRIBE', { id, destination, browser: true });
    await world.run();
    script.close();
    await world.run(1_000);
    expect(written).toHaveBeenCalledTimes(1);
  });

  it('is given up after the deadline, and the log says so', async () => {
    const world = await StompWorld.start({ nodes: 1, stomp: { lingerMilliseconds: 1_000 } });
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
    const script = await world.connect();
    for (const body of numbers(100)) script.send('SEND', { destination }, body);
    script.close();
    await world.run(3_000);
    expect(world.warnings).toEqual([expect.stringContaining('they were not processed in time')]);
    expect(await world.ready('q')).toBeLessThan(30);
  });
});

describe('a publisher that a disk alarm stops', () => {
  it('keeps its connection and its heart-beats, and loses nothing', async () => {
    const world = await StompWorld.start({
      limits: { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } },
    });
    const [listener, script] = [await world.connect(), await world.connect(1, { 'heart-beat': '1000,1000' })];
    await listener.do('SUBSCRIBE', { id: 1, destination });
    const { disk } = world.cluster.node(2);
    disk.put('filler', Buffer.alloc(40 * mib));
    disk.capacity = disk.usedBytes() + 2 * mib;
    await world.until(() => world.cluster.node(1).cluster.alarm !== null);
    for (const body of numbers(2_000)) script.send('SEND', { destination, receipt: body }, body);
    await world.run(12_000);
    expect([script.isClosed, script.receipts, script.heartbeats > 12]).toEqual([false, [], true]);
    disk.capacity = disk.usedBytes() + 100 * mib;
    await world.until(() => script.receipts.length === 2_000);
    expect(await listener.heard()).toEqual(numbers(2_000));
  });
});

describe('the death of a node', () => {
  it('lets a named subscription continue at another one at once', async () => {
    const world = await StompWorld.start();
    const named = { id: 1, destination: '/topic/t', 'activemq.subscriptionName': 'n' };
    await (await world.connect(1, { 'client-id': 'c' })).do('SUBSCRIBE', named);
    const script = await world.connect(2, { 'client-id': 'c' });
    world.kill(1);
    expect(await script.ask('SUBSCRIBE', named)).toBe('ok');
  });

  it("fails no COMMIT to its subscriber's topic", async () => {
    const world = await StompWorld.start();
    await (await world.connect(1)).do('SUBSCRIBE', { id: 1, destination: '/topic/t', ack: 'client' });
    const publisher = await (await world.connect(2)).do('BEGIN', { transaction: 't' });
    await publisher.do('SEND', { destination: '/topic/t', transaction: 't' });
    world.kill(1);
    expect(await publisher.ask('COMMIT', { transaction: 't' })).toBe('ok');
  });

  it('returns what its subscriber has not acknowledged, and ends no publisher to its topics', async () => {
    const world = await StompWorld.start();
    const [doomed, publisher] = [await world.connect(1), await world.connect(2)];
    await doomed.do('SUBSCRIBE', { id: 1, destination, ack: 'client' });
    for (const ack of ['auto', 'client']) await doomed.do('SUBSCRIBE', { id: ack, destination: '/topic/t', ack });
    await publisher.do('SEND', { destination }, 'job');
    expect(await doomed.heard()).toEqual(['job']);
    world.kill(1);
    for (let second = 0; second < 30; second++) {
      publisher.send('SEND', { destination: '/topic/t', receipt: second });
      await world.run(1_000);
    }
    const heir = await (await world.connect(3)).do('SUBSCRIBE', { id: 1, destination });
    expect(await heir.taken()).toMatchObject([{ body: 'job', headers: { redelivered: 'true' } }]);
    expect([publisher.error, publisher.receipts.length, world.queues]).toEqual([undefined, 31, ['q']]);
  });
});
