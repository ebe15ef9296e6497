// The URIs of other brokers.

import { expect, it } from 'vitest';
import { readAddress } from '../../../../node/bridges/remote/uris.ts';

it.each([
  ['amqp://Host', { host: 'host', port: 5672, vhost: '/', user: 'guest', password: 'guest', tls: null }],
  [
    'amqp://a%40b:p%2F:+@h:1/v%2F?heartbeat=3',
    { user: 'a@b', password: 'p/:+', vhost: 'v/', heartbeatSeconds: 3, shown: 'amqp://h:1/v%2F' },
  ],
  [
    'amqps://[::ffff:127.0.0.1]?password=a+b',
    { host: '::ffff:7f00:1', port: 5671, tls: { verifies: true, keyPassword: 'a+b' } },
  ],
  ['amqp://0x7f.1', { host: '127.0.0.1' }],
])('reads %s', (uri, address) => expect(readAddress(uri)).toMatchObject(address));

it.each([
  'http://secret',
  'amqp://a:1/secret@h',
  'amqp://a:1?secret@h',
  'amqp://a:secret%@h',
  'amqp://secret:0',
  'amqp://h?verify=secret',
])('refuses %s, and repeats nothing of it', (uri) => expect(readAddress(uri)).toMatch(/^(?!.*secret)/));
