// What a client meets before connection.open: how long it may take, and the login without a password.

import { describe, expect, it } from 'vitest';
import { protocolHeader } from '../../../../node/amqp-wire/frames.ts';
import { fullCapabilities, harness, startOk } from './harness.ts';

const tuneOk = { kind: 'connection.tune-ok', channelMax: 0, frameMax: 0, heartbeat: 0 } as const;

describe('the handshake timeout', () => {
  it('stands still while this node checks the password, and goes on afterwards', async () => {
    const { backend, clock, connect } = await harness({ handshakeMilliseconds: 10_000 });
    backend.later = [];
    const client = connect();
    client.bytes(protocolHeader);
    clock.advance(6_000);
    client.send(0, startOk('guest', 'guest', fullCapabilities));
    clock.advance(600_000);
    expect(client.socket.isClosed).toBe(false);
    for (const answer of backend.later) answer();
    clock.turn();
    expect(client.methods().map(({ kind }) => kind)).toEqual(['connection.start', 'connection.tune']);
    client.send(0, tuneOk);
    clock.advance(3_900);
    expect(client.socket.isClosed).toBe(false);
    clock.advance(200);
    expect(client.socket.isClosed).toBe(true);
  });
});

describe('the mechanism ANONYMOUS', () => {
  const anonymous = { ...startOk('', '', fullCapabilities), mechanism: 'ANONYMOUS', response: Buffer.alloc(0) };

  it('is neither offered nor taken without a user for it', async () => {
    const { connect } = await harness();
    const client = connect().bytes(protocolHeader).send(0, anonymous);
    const [start, answer] = client.methods();
    expect(`${start?.kind === 'connection.start' && start.mechanisms}`).toBe('PLAIN AMQPLAIN');
    expect(answer).toMatchObject({ kind: 'connection.close', replyCode: 503 });
  });

  it.each([null, 'secret'])('logs a client in as the user of the setting, with the password %j', async (password) => {
    const { backend, connect } = await harness({ anonymousUser: 'visitor', anonymousPassword: password });
    const logins: unknown[] = [];
    backend.login = (user, password, _address, reply) => {
      logins.push([user, password]);
      reply({ ok: true, value: { user, uid: 1, tags: [] } });
      return () => {};
    };
    const client = connect().bytes(protocolHeader).send(0, anonymous);
    const [start, tune] = client.methods();
    expect(`${start?.kind === 'connection.start' && start.mechanisms}`).toBe('PLAIN AMQPLAIN ANONYMOUS');
    expect(tune?.kind).toBe('connection.tune');
    expect(logins).toEqual([['visitor', password]]);
  });
});
