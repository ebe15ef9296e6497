// The verdict on a load by MQTT finds each message that is lost, doubled or out of order, and accepts the repeats that MQTT allows.

import { type AddressInfo, createServer, type Socket } from 'node:net';
import { generate, type IPublishPacket, type Packet, parser } from 'mqtt-packet';
import { describe, expect, onTestFinished, test } from 'vitest';
import { bodyOf } from '../../chaos/bodies.ts';
import { MqttInbox, type Qos } from '../../chaos/mqtt-inbox.ts';
import { MqttPublisher } from '../../chaos/mqtt-publisher.ts';
import { MqttSubscriber } from '../../chaos/mqtt-subscriber.ts';
import { checkHistory, History } from '../history.ts';

const kindsOf = (history: History) => [...new Set(checkHistory(history.events).violations.map(({ kind }) => kind))];

/**
 * Returns the violations after three confirmed messages, and these steps of their subscriber. `2@7`: message 2 arrives with the packet identifier 7;
 * `2@7d`: with DUP; `r7`: PUBREL; `|`: a reconnect.
 */
function kindsAfter(qos: Qos, steps: string): string[] {
  const history = new History(() => 0);
  const inbox = new MqttInbox('t', qos, history);
  const sent = { channel: 'p', targets: [{ queue: 't', binding: null }], mandatory: false, confirms: true };
  history.open('p', 1);
  for (const number of [1, 2, 3]) history.outcome(history.publish({ id: `run/p0/${number}`, ...sent }), 'confirmed');
  for (const [connection, part] of steps.split(' | ').entries()) {
    for (const step of part.split(' ')) {
      const [, number, messageId, dup] = /^(?:r|(\d)@)(\d)(d?)$/.exec(step)!;
      const flags = { qos, dup: dup === 'd', retain: false, messageId: Number(messageId) };
      if (number === undefined) inbox.release(flags.messageId);
      else inbox.receive({ cmd: 'publish', topic: 't', payload: bodyOf(`run/p0/${number}`), ...flags }, connection);
    }
  }
  return kindsOf(history);
}

describe('a subscriber', () => {
  test.each<[Qos, string, string]>([
    [1, 'repeats with DUP after a reconnect', '1@1 2@2 | 1@1d 2@2d 3@3d'],
    [1, 'a packet identifier for another message', '1@1 | 2@1d 3@1'],
    [2, 'a repeat before its PUBREL', '1@1 2@2 r1 | 2@2d r2 3@1'],
  ])('with QoS %i accepts %s', (qos, _, steps) => expect(kindsAfter(qos, steps)).toEqual([]));

  test.each<[Qos, string, string, string]>([
    [1, 'a missing message', '1@1 | 3@3', 'lost'],
    [1, 'a repeat without DUP', '1@1 2@2 | 2@2 3@3', 'duplicate'],
    [1, 'a repeat with another packet identifier', '1@1 2@2 | 2@4d 3@3', 'duplicate'],
    [1, 'a repeat on the same connection', '1@1 2@2 2@2d 3@3', 'duplicate'],
    [1, 'wrong order across a reconnect', '1@1 3@3 | 2@2d', 'order'],
    [2, 'a repeat after its PUBREL', '1@1 2@2 r1 r2 | 2@2d 3@3', 'duplicate'],
    [2, 'a new message with an unreleased packet identifier', '1@1 2@2 | 3@2', 'lost'],
  ])('with QoS %i reports %s', (qos, _, steps, kind) => expect(kindsAfter(qos, steps)).toContain(kind));
});

/** A broker for one topic. It breaks the publisher's connection in place of its third answer, and forwards that message and its retry as told. */
async function startBroker(qos: Qos, forwards: { readonly first: boolean; readonly retry: boolean }): Promise<string> {
  const sessions = new Set<string>();
  let subscriber: Socket;
  let [received, forwarded, brokenId] = [0, 0, 0];
  const take = (socket: Socket, packet: Packet) => {
    const { messageId = 0 } = packet;
    const answer = (reply: Packet) => socket.write(generate(reply));
    const forward = (message: IPublishPacket) =>
      subscriber.write(generate({ ...message, dup: false, messageId: ++forwarded }));
    if (packet.cmd === 'connect') {
      answer({ cmd: 'connack', returnCode: 0, sessionPresent: sessions.has(packet.clientId) });
      sessions.add(packet.clientId);
    } else if (packet.cmd === 'subscribe') {
      subscriber = socket;
      answer({ cmd: 'suback', messageId, granted: [qos] });
    } else if (packet.cmd === 'pubrec') answer({ cmd: 'pubrel', messageId });
    else if (packet.cmd === 'pubrel') answer({ cmd: 'pubcomp', messageId });
    else if (packet.cmd === 'publish' && ++received === 3) {
      brokenId = messageId;
      if (forwards.first) forward(packet);
      socket.end();
    } else if (packet.cmd === 'publish') {
      if (forwards.retry || !packet.dup || messageId !== brokenId) forward(packet);
      answer({ cmd: qos === 1 ? 'puback' : 'pubrec', messageId });
    }
  };
  const server = createServer((socket) => {
    const reader = parser().on('packet', (packet) => socket.writable && take(socket, packet));
    socket.on('data', (chunk: Buffer) => reader.parse(chunk)).on('error', () => {});
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('a message that its publisher retries', () => {
  test.each<[Qos, string, boolean, boolean, string | null]>([
    [1, 'may come twice', true, true, null],
    [1, 'must come', false, false, 'lost'],
    [2, 'may come once', true, false, null],
    [2, 'must not come twice', true, true, 'duplicate'],
    [2, 'must come', false, false, 'lost'],
  ])('with QoS %i %s', async (qos, _, first, retry, kind) => {
    const history = new History(() => performance.now());
    const common = { brokers: [await startBroker(qos, { first, retry })], qos, heartbeatSeconds: 30 };
    const subscriber = new MqttSubscriber({ ...common, node: 1, topic: 't' }, history);
    await expect.poll(() => subscriber.granted).toBe(qos);
    const load = { topics: ['t'], run: 'run', rate: 200, mayPublish: () => true };
    const publisher = new MqttPublisher(0, { ...common, ...load }, history);
    await expect.poll(() => history.confirmed).toBeGreaterThan(5);
    expect(await publisher.stop()).toBe(0);
    await expect.poll(() => history.awaited).toBe(kind === 'lost' ? 1 : 0);
    await subscriber.client.stop();
    expect(publisher.client.reconnects).toBe(1);
    if (kind === null) expect(kindsOf(history)).toEqual([]);
    else expect(kindsOf(history)).toContain(kind);
  });
});
