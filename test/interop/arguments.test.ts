// Valid and invalid arguments of queues, consumers, exchanges and bindings, with the errors: a table for each kind.
//
// `right` is the answer of RabbitMQ 3.10.8, or of 4.3 for newer features. The few lines with `ours` differ on purpose, and give the reason.

import { type Channel, connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isForeign, uniqueName, useBrokers } from './brokers.ts';

const urls = useBrokers();
let connection: Awaited<ReturnType<typeof connect>>;
beforeAll(async () => {
  connection = await connect(urls()[0]!);
});
afterAll(() => connection.close());

type Arguments = Readonly<Record<string, unknown>>;
type Options = { readonly [option: string]: boolean };

/** `ok`, or the reason of the channel's close without the reply code's name. The object's name is left out. */
async function outcome(work: (channel: Channel, name: string) => Promise<unknown>): Promise<string> {
  const name = uniqueName('arguments');
  const channel = await connection.createChannel();
  let reason = 'ok';
  channel.on('error', (error: Error) => {
    reason = /PRECONDITION_FAILED - (.*)"$/s.exec(error.message)?.[1] ?? error.message;
  });
  try {
    await work(channel, name);
    await channel.deleteQueue(name);
    await channel.deleteExchange(name);
    await channel.close();
  } catch {
    const other = await connection.createChannel();
    await other.deleteQueue(name);
    await other.deleteExchange(name);
    await other.close();
  }
  return reason.replaceAll(` for queue '${name}' in vhost '/'`, '').replaceAll(name, 'NAME');
}

const typed = (type: string, value: unknown) => ({ '!': type, value });
const quorum = { 'x-queue-type': 'quorum' };
const tenYears = 315_360_000_000;

interface Case {
  readonly right: string;
  /** Warren's answer where it differs. */
  readonly ours?: string;
}
const expected = ({ right, ours }: Case): string => (isForeign ? right : (ours ?? right));

describe('a queue is declared with', () => {
  const invalid = (name: string, problem: string) => `invalid arg '${name}': ${problem}`;
  const misplaced = (name: string, type: string) => `invalid arg '${name}' of queue type rabbit_${type}_queue`;
  const noInteger = (type: string) => `"expected integer, got ${type}"`;

  const times = ['x-expires', 'x-message-ttl'].flatMap((name): [Arguments, Case][] => [
    [{ [name]: 1 }, { right: 'ok' }],
    [{ [name]: 2 ** 32 }, { right: 'ok' }],
    [{ [name]: tenYears }, { right: 'ok' }],
    // Warren accepts times of more than ten years, as its earlier releases did.
    [{ [name]: tenYears + 1 }, { right: invalid(name, `{value_too_large,${tenYears + 1}}`), ours: 'ok' }],
    [{ [name]: typed('int64', 2 ** 62) }, { right: invalid(name, `{value_too_large,${2n ** 62n}}`) }],
  ]);
  const numbers = ['x-expires', 'x-message-ttl', 'x-max-length', 'x-max-length-bytes', 'x-max-priority'].flatMap(
    (name): [Arguments, Case][] => [
      ...['int8', 'uint8', 'int16', 'uint16', 'int32', 'uint32', 'int64'].map((type): [Arguments, Case] => [
        { [name]: typed(type, 5) },
        { right: 'ok' },
      ]),
      [{ [name]: -1 }, { right: invalid(name, '{value_negative,-1}') }],
      [{ [name]: typed('int64', -(2 ** 62)) }, { right: invalid(name, `{value_negative,${-(2n ** 62n)}}`) }],
      [{ [name]: '5' }, { right: invalid(name, noInteger('longstr')) }],
      [{ [name]: 1.5 }, { right: invalid(name, noInteger('double')) }],
      [{ [name]: typed('double', 5) }, { right: invalid(name, noInteger('double')) }],
      [{ [name]: true }, { right: invalid(name, noInteger('bool')) }],
      [{ [name]: null }, { right: invalid(name, noInteger('void')) }],
      [{ [name]: [] }, { right: invalid(name, noInteger('array')) }],
      [{ [name]: {} }, { right: invalid(name, noInteger('table')) }],
      [{ [name]: typed('timestamp', 5) }, { right: invalid(name, noInteger('timestamp')) }],
    ],
  );

  test.each<[Arguments, Case]>([
    ...times,
    ...numbers,
    [{ 'x-expires': 0 }, { right: invalid('x-expires', '{value_zero,0}') }],
    [{ 'x-message-ttl': 0 }, { right: 'ok' }],
    [{ 'x-max-length': 0 }, { right: 'ok' }],
    [{ 'x-max-length': 2 ** 53 }, { right: 'ok' }],
    [{ 'x-max-length-bytes': typed('int64', 2 ** 62) }, { right: 'ok' }],
    [{ 'x-max-priority': 255 }, { right: 'ok' }],
    [{ 'x-max-priority': 256 }, { right: invalid('x-max-priority', '{max_value_exceeded,256}') }],
    [{ 'x-overflow': 'nonsense' }, { right: invalid('x-overflow', 'invalid_overflow') }],
    [{ 'x-queue-mode': 'lazy' }, { right: 'ok' }],
    [{ 'x-queue-mode': 'nonsense' }, { right: invalid('x-queue-mode', `"unsupported queue mode 'nonsense'"`) }],
    [{ 'x-queue-type': 'nonsense' }, { right: invalid('x-queue-type', `"unsupported queue type 'nonsense'"`) }],
    [
      { 'x-single-active-consumer': 'yes' },
      { right: invalid('x-single-active-consumer', '{unacceptable_type,longstr}') },
    ],
    [
      { 'x-dead-letter-exchange': true },
      { right: "invalid type 'bool' for arg 'x-dead-letter-exchange' in queue 'NAME' in vhost '/'" },
    ],
    [
      { 'x-dead-letter-routing-key': 'k' },
      { right: invalid('x-dead-letter-routing-key', 'routing_key_but_no_dlx_defined') },
    ],
    [{ 'x-unknown': 5 }, { right: 'ok' }],
    [{ ...quorum, 'x-dead-letter-strategy': 'at-least-once' }, { right: 'ok' }],
    [
      { ...quorum, 'x-dead-letter-strategy': 'nonsense' },
      { right: invalid('x-dead-letter-strategy', 'invalid_dlx_strategy') },
    ],
    [{ ...quorum, 'x-delivery-limit': -1 }, { right: 'ok' }],
    [{ ...quorum, 'x-delivery-limit': -2 }, { right: 'ok' }],
    // RabbitMQ accepts a text, and then has no limit.
    [
      { ...quorum, 'x-delivery-limit': 'a' },
      { right: 'ok', ours: invalid('x-delivery-limit', noInteger('longstr')) },
    ],
    [
      { ...quorum, 'x-quorum-initial-group-size': 0 },
      { right: invalid('x-quorum-initial-group-size', '{value_zero,0}') },
    ],
    [{ 'x-max-age': '7D' }, { right: misplaced('x-max-age', 'classic') }],
    [{ ...quorum, 'x-max-age': '7D' }, { right: misplaced('x-max-age', 'quorum') }],
    [
      { ...quorum, 'x-stream-max-segment-size-bytes': 5 },
      { right: misplaced('x-stream-max-segment-size-bytes', 'quorum') },
    ],
    // In Warren these arguments work for queues of every type.
    [
      { ...quorum, 'x-max-priority': 5 },
      { right: misplaced('x-max-priority', 'quorum'), ours: 'ok' },
    ],
    [{ 'x-delivery-limit': 5 }, { right: misplaced('x-delivery-limit', 'classic'), ours: 'ok' }],
    [
      { 'x-dead-letter-strategy': 'at-least-once' },
      { right: misplaced('x-dead-letter-strategy', 'classic'), ours: 'ok' },
    ],
  ])('%o', async (args, right) => {
    const declare = (channel: Channel, name: string) => channel.assertQueue(name, { durable: true, arguments: args });
    expect(await outcome(declare)).toBe(expected(right));
  });

  const property = (name: string) => `invalid property '${name}'`;
  test.each<[Options, string]>([
    [{ durable: false }, property('non-durable')],
    [{ exclusive: true }, property('exclusive-owner')],
    [{ autoDelete: true }, property('auto-delete')],
  ])('%o for a quorum queue', async (options, right) => {
    const declare = (channel: Channel, name: string) =>
      channel.assertQueue(name, { durable: true, ...options, arguments: quorum });
    expect(await outcome(declare)).toBe(right);
  });
});

describe('a queue is declared again', () => {
  const differs = (name: string, received: string, current: string) =>
    `inequivalent arg '${name}': received ${received} but current is ${current}`;
  const text = (value: string) => `the value '${value}' of type 'longstr'`;

  test.each<[first: Arguments, second: Arguments, right: string]>([
    [{ 'x-message-ttl': 5 }, { 'x-message-ttl': typed('int64', 5) }, 'ok'],
    [{ 'x-message-ttl': 5 }, { 'x-message-ttl': 6 }, differs('x-message-ttl', "'6'", "'5'")],
    [{ 'x-message-ttl': 5 }, { 'x-message-ttl': '5' }, differs('x-message-ttl', "'5'", "'5'")],
    [{ 'x-max-length': typed('int64', 2 ** 62) }, { 'x-max-length': typed('int64', 2 ** 62) }, 'ok'],
    [{ 'x-overflow': 'drop-head' }, {}, differs('x-overflow', 'none', text('drop-head'))],
    [{}, { 'x-overflow': 'drop-head' }, differs('x-overflow', text('drop-head'), 'none')],
    [{ 'x-unknown': 1 }, { 'x-unknown': 2 }, 'ok'],
    [{}, { 'x-queue-type': 'classic' }, 'ok'],
    [{ 'x-queue-type': 'classic' }, {}, 'ok'],
    [{}, quorum, differs('x-queue-type', text('quorum'), 'none')],
    [
      { ...quorum, 'x-delivery-limit': 5 },
      { ...quorum, 'x-delivery-limit': 6 },
      differs('x-delivery-limit', "'6'", "'5'"),
    ],
  ])('%o, then %o', async (first, second, right) => {
    const declare = async (channel: Channel, name: string) => {
      await channel.assertQueue(name, { durable: true, arguments: first });
      await channel.assertQueue(name, { durable: true, arguments: second });
    };
    expect(await outcome(declare)).toBe(right);
  });
});

describe('a consumer has', () => {
  const invalid = (name: string, problem: string) => `invalid arg '${name}': ${problem}`;
  test.each<[Arguments, Case]>([
    [{ 'x-priority': -5 }, { right: 'ok' }],
    [{ 'x-priority': 2 ** 40 }, { right: 'ok' }],
    [{ 'x-priority': typed('int64', -(2 ** 62)) }, { right: 'ok' }],
    [{ 'x-priority': 'high' }, { right: invalid('x-priority', '"expected integer, got longstr"') }],
    [{ 'x-priority': 1.5 }, { right: invalid('x-priority', '"expected integer, got double"') }],
    [{ 'x-unknown': 5 }, { right: 'ok' }],
    [{ 'x-stream-offset': 'first' }, { right: "invalid arg 'x-stream-offset' of queue type rabbit_quorum_queue" }],
  ])('%o', async (args, right) => {
    const consume = async (channel: Channel, name: string) => {
      await channel.assertQueue(name, { durable: true, arguments: quorum });
      await channel.consume(name, () => {}, { arguments: args });
    };
    expect(await outcome(consume)).toBe(expected(right));
  });
});

describe('a headers binding has the x-match', () => {
  const kinds = 'expected all, any, all-with-x, or any-with-x';
  test.each<[unknown, string]>([
    ['any-with-x', 'ok'],
    ['nonsense', `Invalid x-match field value <<"nonsense">>; ${kinds}`],
    ['', `Invalid x-match field value <<>>; ${kinds}`],
    [true, 'Invalid x-match field type bool (value true); expected longstr'],
    [null, 'Invalid x-match field type void (value undefined); expected longstr'],
  ])('%o', async (match, right) => {
    const bind = async (channel: Channel, name: string) => {
      await channel.assertExchange(name, 'headers');
      await channel.assertQueue(name);
      await channel.bindQueue(name, name, '', { 'x-match': match });
    };
    expect(await outcome(bind)).toBe(right);
  });
});

describe('a message has the expiration', () => {
  test.each<[string, string]>([
    ['5184000000', 'ok'],
    [`${tenYears}`, 'ok'],
    ['-0', 'ok'],
    ['+5', 'ok'],
    ['-1', "invalid expiration '-1': {value_negative,-1}"],
    [`${tenYears + 1}`, `invalid expiration '${tenYears + 1}': {value_too_large,${tenYears + 1}}`],
    ['5.0', `invalid expiration '5.0': {leftover_string,".0"}`],
    ['soon', "invalid expiration 'soon': no_integer"],
  ])('%o', async (expiration, right) => {
    const publish = async (channel: Channel, name: string) => {
      await channel.assertQueue(name);
      channel.sendToQueue(name, Buffer.from('x'), { expiration });
      await channel.checkQueue(name);
    };
    expect(await outcome(publish)).toBe(right);
  });
});
