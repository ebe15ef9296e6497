// Exceptions are planted in the door for Kafka's clients: each ends its request with error −1, or its connection where no answer can say that.

import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { operations } from '../../../../node/doors/kafka/apis.ts';
import { ErrorCode } from '../../../../node/doors/kafka/errors.ts';
import { ClassicGroup } from '../../../../node/doors/kafka/groups/classic-group.ts';
import type { Api } from '../../../../node/doors/kafka/schemas/api.ts';
import { metadata } from '../../../../node/doors/kafka/schemas/connecting.ts';
import { joinGroup } from '../../../../node/doors/kafka/schemas/groups.ts';
import { alterConfigs } from '../../../../node/doors/kafka/schemas/topics.ts';
import type { MessageReader } from '../../../../node/doors/kafka/wire/reader.ts';
import { RecordingBulkhead } from '../../../support/bulkhead.ts';
import { KafkaWorld, requestOf } from '../../../support/kafka-world.ts';

const bulkhead = new RecordingBulkhead();
let world: KafkaWorld;
beforeAll(async () => {
  world = await KafkaWorld.start(1, 1, {}, undefined, bulkhead);
}, 60_000);
afterAll(() => world.close());
afterEach(() => {
  vi.restoreAllMocks();
  expect(bulkhead.messages).toEqual({ caught: [], fatal: [] });
});

const planted = (): never => {
  throw new Error('planted');
};
const caught = () => bulkhead.messages.caught.splice(0);

/** A request with one element in each list. */
function sampleOf(api: Api, version: number): unknown {
  const one = () => 1;
  const reader = { version, int8: one, int16: one, int32: one, count: one, int64: () => 1n, tags() {} };
  const contents = { sized: () => Buffer.from('x'), text: () => 'x', fixed: (length: number) => Buffer.alloc(length) };
  return api.request.read({ ...reader, ...contents } as unknown as MessageReader);
}

const withTopic = (name: string) => ({
  ...{ topics: [{ name }], allowAutoTopicCreation: true },
  ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
});

test('each operation answers an exception with error −1 in each version, and the connection goes on', async () => {
  const client = world.connect();
  for (const [name, served] of Object.entries(operations)) {
    if (name === 'Metadata') continue;
    const api = served.api as Api;
    vi.spyOn(served, 'handle').mockImplementation(planted);
    for (let version = api.versions[0]; version <= api.versions[1]; version++) {
      const answer = await client.ask(api, version, sampleOf(api, version));
      const text = JSON.stringify(answer, (_, value) => (typeof value === 'bigint' ? `${value}` : value));
      expect(text, `${name} in version ${version}`).toMatch(/errorCode":-1\b/i);
      expect(caught()).toEqual(['planted']);
    }
  }
});

test('an answer that cannot be written is replaced by the error', async () => {
  const resource = { resourceType: 2, resourceName: 'orders' };
  vi.spyOn(operations.AlterConfigs, 'handle').mockReturnValue({ throttleTimeMs: 2 ** 40, responses: [] });
  const request = { resources: [{ ...resource, configs: [] }], validateOnly: false };
  const answer = await world.connect().ask(alterConfigs, 0, request);
  expect(answer!.responses).toMatchObject([{ resourceName: 'orders', errorCode: ErrorCode.unknownServerError }]);
  expect(caught()).toHaveLength(1);
});

test('an exception in Metadata ends its connection, and no other', async () => {
  const [client, other] = [world.connect(), world.connect()];
  vi.spyOn(operations.Metadata, 'handle').mockImplementationOnce(planted);
  expect(await client.ask(metadata, 9, withTopic('orders'))).toBeNull();
  expect(caught()).toEqual(['planted']);
  expect((await other.ask(metadata, 9, withTopic('orders')))!.topics).toMatchObject([{ errorCode: 0 }]);
});

test('a change of settings without a majority is a timeout, and no internal error', async () => {
  const client = world.connect();
  await client.ask(metadata, 9, withTopic('orders'));
  vi.spyOn(world.cluster.node(1).cluster, 'changeMetadata').mockImplementation((_, reply) => reply(null));
  const settings = [{ name: 'retention.ms', value: '1000' }];
  const request = { resources: [{ resourceType: 2, resourceName: 'orders', configs: settings }], validateOnly: false };
  expect((await client.ask(alterConfigs, 0, request))!.responses).toMatchObject([
    { errorCode: ErrorCode.requestTimedOut },
  ]);
});

test('a first request that is cut short ends its connection, also if the login of the guest comes later', async () => {
  const broker = world.brokers[0]!;
  const login = broker.login.bind(broker);
  vi.spyOn(broker, 'login').mockImplementation((...values) => {
    setImmediate(() => login(...values));
    return () => {};
  });
  const client = world.connect();
  const short = Buffer.from(requestOf(metadata, 1, withTopic('orders'), 1).subarray(0, -3));
  short.writeUInt32BE(short.length - 4);
  client.send(short);
  await client.ended;
  expect(world.warnings.at(-1)).toContain('invalid request');
});

test.each(['join', 'tick'] as const)('a group that has thrown in %s is loaded again', async (method) => {
  const client = world.connect();
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const terms = {
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    groupInstanceId: null,
    protocolType: method,
    protocols,
    reason: null,
  };
  const join = async (member: string) =>
    (await client.ask(joinGroup, 5, { groupId: method, memberId: member, ...terms }))!;
  const { memberId } = await join('');
  const failing = vi.spyOn(ClassicGroup.prototype, method).mockImplementation(function (this: ClassicGroup) {
    // Groups of other tests in this process tick too.
    if (this.protocolType !== method) return;
    failing.mockRestore();
    planted();
  });
  if (method === 'join') expect((await join(memberId)).errorCode).toBe(ErrorCode.unknownServerError);
  await expect.poll(caught, { timeout: 30_000 }).toEqual(['planted']);
  // The id was in memory only.
  expect((await join(memberId)).errorCode).toBe(ErrorCode.unknownMemberId);
  expect((await join((await join('')).memberId)).errorCode).toBe(ErrorCode.none);
});
