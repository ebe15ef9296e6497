// Which user and virtual host a name means, for each mechanism of SASL that sends one; who gets in without a login.

import { expect, test } from 'vitest';
import type { BrokerApi } from '../../../node/broker/api.ts';
import { SettingsUser } from '../../../node/broker/logins.ts';
import { beginExchange, logInGuest } from '../../../node/kafka/login.ts';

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
