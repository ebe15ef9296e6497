// Which user and virtual host a name means, for each mechanism of SASL that sends one; who gets in without a login.

import { expect, onTestFinished, test } from 'vitest';
import { type Logins, refusedLogin, SettingsUser } from '../../../../node/access/logins.ts';
import type { BrokerApi } from '../../../../node/broker/api.ts';
import { beginExchange, logInGuest } from '../../../../node/doors/kafka/login.ts';
import {
  apiVersions,
  metadata,
  saslAuthenticate,
  saslHandshake,
} from '../../../../node/doors/kafka/schemas/connecting.ts';
import { KafkaWorld } from '../../../support/kafka-world.ts';

const tokens = {
  PLAIN: (name: string) => `\0${name}\0secret`,
  'SCRAM-SHA-256': (name: string) => `n,,n=${name},r=nonce`,
};

test.each([
  ['PLAIN', 'ann', 'ann'],
  ['PLAIN', 'shop:ann', 'ann'],
  ['PLAIN', 'team:a', 'team:a'],
  ['SCRAM-SHA-256', 'shop:ann', 'ann'],
  ['SCRAM-SHA-256', 'team:a', 'team:a'],
] as const)('%s: the name %s is checked once, as user %s', (mechanism, name, user) => {
  const asked: string[] = [];
  const broker = {
    hasUser: (one: string) => one === 'team:a',
    scramChallenge(one: string) {
      asked.push(one);
      return { salt: 'c2FsdA==', rounds: 4096 };
    },
    login(one: string) {
      asked.push(one);
      return () => {};
    },
  } as unknown as BrokerApi;
  const exchange = beginExchange(mechanism, { broker, remoteAddress: '127.0.0.1:1', unique: () => 'own' })!;
  exchange.take(Buffer.from(tokens[mechanism](name)), () => {});
  expect(asked).toEqual([user]);
});

test.each([
  { password: 'guest', loopbackUsers: ['guest'], from: ['127.0.0.1:1'] },
  { password: 'guest', loopbackUsers: [], from: ['127.0.0.1:1', '192.0.2.1:1'] },
  { password: 'changed', loopbackUsers: [], from: [] },
])(
  "a client without a login gets in from $from if guest's password is $password and loopback.users is $loopbackUsers",
  ({ password, loopbackUsers, from }) => {
    const broker = new SettingsUser({ defaultUser: 'guest', defaultPassword: password, loopbackUsers });
    const welcome: string[] = [];
    for (const address of ['127.0.0.1:1', '192.0.2.1:1'])
      logInGuest(broker as unknown as BrokerApi, address, ({ ok }) => ok && welcome.push(address));
    expect(welcome).toEqual(from);
  },
);

test('an idle client without a login stays as long as it needs none, and can still log in', async () => {
  const users = new Set(['guest', 'ann']);
  let checks = 0;
  const logins: Logins = {
    login(user, _password, _remoteAddress, reply) {
      checks++;
      reply(users.has(user) ? { ok: true, value: { user, uid: null, tags: [] } } : refusedLogin('no such user'));
    },
  };
  const world = await KafkaWorld.start(1, 1, { handshakeMilliseconds: 1_000 }, logins);
  onTestFinished(() => world.close());
  const [guest, ann, idle, halfway] = [world.connect(), world.connect(), world.connect(), world.connect()];
  await guest.ask(apiVersions, 0, { clientSoftwareName: '', clientSoftwareVersion: '' });
  await halfway.ask(saslHandshake, 1, { mechanism: 'PLAIN' });
  await halfway.ended;
  await expect.poll(() => checks, { timeout: 30_000 }).toBeGreaterThanOrEqual(6);
  const topics = {
    topics: [],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  expect((await ann.ask(saslHandshake, 1, { mechanism: 'PLAIN' }))?.errorCode).toBe(0);
  expect((await ann.ask(saslAuthenticate, 2, { authBytes: Buffer.from('\0ann\0x') }))?.errorCode).toBe(0);
  expect(await guest.ask(metadata, 9, topics)).not.toBeNull();
  users.delete('guest');
  await Promise.all([idle.ended, world.connect().ended]);
  expect(world.warnings.at(-1)).toContain('did not log in within kafka.handshake.milliseconds');
  expect(await ann.ask(metadata, 9, topics)).not.toBeNull();
});
