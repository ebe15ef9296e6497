// A topic of Amazon SNS with queues and an HTTP address, for which a short and a long message wait. The copies of the long one share their parts. Later
// releases must replay the fan-outs, and find the topic and its subscriptions under the same ARNs.

import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { isInForce } from '../../cluster/index.ts';
import { Changes } from '../../node/access/changes.ts';
import { Turns } from '../../node/base/turns.ts';
import type { Post } from '../../node/bridges/ports.ts';
import { Administration } from '../../node/broker/admin/administration.ts';
import { SharedClients } from '../../node/broker/shared-clients.ts';
import { Context } from '../../node/doors/http/api/context.ts';
import type { SqsContext } from '../../node/doors/sqs/context.ts';
import { Queues } from '../../node/doors/sqs/queues.ts';
import { QueueRights } from '../../node/doors/sqs/rights.ts';
import { SnsService } from '../../node/doors/sqs/sns/service.ts';
import { quietLog } from '../node/doors/amqp/harness.ts';
import type { DoorWorld } from '../support/door-world.ts';
import { options, snsOptions } from '../support/http-world.ts';
import { snsFields } from '../support/sns-client.ts';
import type { Place } from './sessions.ts';
import { causeSnapshots, drain, sealer } from './shovels-scene.ts';

const long = Array.from({ length: 2_000 }, (_, number) => number).join(' ');
const header = (name: string) => (name === 'content-type' ? 'application/x-www-form-urlencoded' : undefined);
const arnOf = (service: string, name: string) => `arn:aws:${service}:eu-west-1:000000000000:${name}`;
/** The queues that get envelopes. The first is in another shard than the others. */
const wrappedOf = (place: Place) => Array.from({ length: 14 }, (_, number) => `${place}-wrapped-${number}`);

export async function writeTopic(world: DoorWorld, place: Place): Promise<void> {
  const { metadata, node, incarnation } = world.cluster.node(1).cluster;
  if (place === 'snapshot') {
    await world.until(() => isInForce('notifications', metadata.machineVersion));
    const permissions = [{ vhost: '/', configure: '.*', read: '.*', write: '.*' }];
    await world.change({ kind: 'setUser', name: 'ann', tags: ['policymaker'], permissions });
  }
  const { call, publish } = clientOf(world, place);
  await call('CreateTopic', { Name: place, Tags: [{ Key: 'team', Value: 'golden' }] });
  await call('SetTopicAttributes', { AttributeName: 'DisplayName', AttributeValue: 'changed' });
  const subscribe = async (name: string, shard: number, Attributes = {}) => {
    const flags = { durable: true, autoDelete: false, exclusive: null, home: { node, incarnation } };
    await world.change({ kind: 'declareQueue', vhost: '/', arguments: {}, ...flags, name, shard });
    await call('Subscribe', { Protocol: 'sqs', Endpoint: arnOf('sqs', name), Attributes });
  };
  for (const [at, name] of wrappedOf(place).entries()) await subscribe(name, at === 0 ? 2 : 1);
  await subscribe(`${place}-red`, 1, { RawMessageDelivery: 'true', FilterPolicy: '{"colour":["red"]}' });
  await call('Subscribe', { Protocol: 'https', Endpoint: `https://user:secret@target.test/${place}` });
  const own = [...metadata.queues()].filter(({ name }) => name.startsWith('amq.sns.'));
  const [confirmation] = await drain(world, own.sort((a, b) => b.uid - a.uid)[0]!.name);
  await call('ConfirmSubscription', { Token: JSON.parse(confirmation!).Token });
  await publish('short', 'blue');
  await publish(long, 'red');
  if (place === 'snapshot') await causeSnapshots(world);
}

/** `posts`: where the node's bridges put their requests. */
export async function checkTopic(world: DoorWorld, place: Place, posts: readonly Post[]): Promise<void> {
  const { call, publish } = clientOf(world, place);
  ok((await call('GetTopicAttributes', {})).includes('<key>DisplayName</key><value>changed<'));
  ok((await call('ListTagsForResource', { ResourceArn: arnOf('sns', place) })).includes('<Value>golden<'));
  await publish('new blue', 'blue');
  await publish('new red', 'red');
  const messages = ['short', long, 'new blue', 'new red'];
  deepStrictEqual(await drain(world, `${place}-red`), [long, 'new red']);
  for (const name of wrappedOf(place)) deepStrictEqual(unwrap(await drain(world, name)), messages);
  await world.run(3_000);
  const own = posts.filter(({ url }) => url.href === `https://target.test/${place}`);
  deepStrictEqual(unwrap(own.map(({ body }) => `${body}`)).sort(), messages.sort());
  for (const { headers } of own)
    deepStrictEqual(
      [headers.authorization, headers['x-amz-sns-topic-arn']],
      [`Basic ${btoa('user:secret')}`, arnOf('sns', place)],
    );
}

/** How often the store has the long message. */
export const countLong = (files: Iterable<Buffer>): number =>
  Buffer.concat([...files])
    .toString('latin1')
    .split(long.slice(0, 30)).length - 1;

/** Old and new envelopes must name the same subscription. */
function unwrap(bodies: readonly string[]): string[] {
  const envelopes = bodies.map((body) => JSON.parse(body));
  strictEqual(new Set(envelopes.map(({ UnsubscribeURL }) => UnsubscribeURL)).size, 1);
  return envelopes.map(({ Message }) => Message);
}

/** Calls SNS about the place's topic, without a socket. */
function clientOf(world: DoorWorld, place: Place) {
  const [{ cluster, wallOffset }, { clock }, broker] = [world.cluster.node(1), world.cluster, world.brokers[1]!];
  const [wall, turns] = [() => clock.wall() + wallOffset, new Turns(Number.POSITIVE_INFINITY)];
  const admin = new Administration(cluster, broker, new Changes(quietLog, wall, () => {}), 1_000);
  const clients = new SharedClients(broker, cluster, clock, { waitMilliseconds: 1_000 });
  const { bridges } = new Context(admin, options, turns, {} as never, {
    sealer,
    bridgesMax: 9,
    linksMax: 0,
    refusal: () => null,
    wireRefusal: () => null,
    isOwnBroker: () => false,
  });
  const sqs = { admin, clients, turns, wall, queues: new Queues(admin), rights: new QueueRights(admin) };
  const service = new SnsService(sqs as SqsContext, { pushes: bridges, sealer } as never, snsOptions, 1_024);
  const { uid, tags } = cluster.metadata.access.user('ann')!;
  const caller = {
    ...{ principal: { user: 'ann', uid, tags }, remoteAddress: '', region: 'eu-west-1', origin: 'http://node.test' },
    ...{
      vhost: '/',
      signal: new AbortController().signal,
      isXml: true,
      isSecure: false,
      reauthenticate: async () => {},
    },
  };
  const call = async (Action: string, input: object) => {
    const body = Buffer.from(`${new URLSearchParams(snsFields({ Action, TopicArn: arnOf('sns', place), ...input }))}`);
    let isDone = false;
    const answer = service.answer({ method: 'POST', url: '/', header, body }, caller, 'id');
    // Keys and signatures are computed by other threads, in real time.
    const runWorld = async () => {
      for (let step = 0; step < 30_000 && !isDone; step++) await Promise.all([world.run(1), sleep(1)]);
      ok(isDone, `${Action} has no answer`);
    };
    await Promise.all([answer.finally(() => (isDone = true)), runWorld()]);
    return `${(await answer).body}`;
  };
  const publish = (Message: string, StringValue: string) =>
    call('Publish', { Message, MessageAttributes: { colour: { DataType: 'String', StringValue } } });
  return { call, publish };
}
