// Examines a generated state as its clients would, without the code of backups. Two clusters with the same state give equal views.

import { createHash } from 'node:crypto';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { expect, onTestFinished } from 'vitest';
import { metadata } from '../../node/doors/kafka/schemas/connecting.ts';
import type { Site } from '../golden/backup-scene.ts';
import { askApi } from '../interop/migration.ts';
import { callApi, openChannel, openKafka, openRedis, openSqs, pathOf, readCommitted, sns } from './backup-clients.ts';
import { type Generated, mqttSession } from './backup-states.ts';

/** Maps a description, such as "queue / orders", to what a client saw. */
export type View = Record<string, unknown>;

const select = (object: View, keys: string): View =>
  Object.fromEntries(keys.split(' ').map((key) => [key, object[key]]));
const sorted = (items: readonly unknown[]): string[] => items.map((item) => JSON.stringify(item)).sort();
const digest = (bytes: Buffer | string): string => createHash('sha256').update(bytes).digest('base64');

/** Other protocols see trimmed entries for another 30 to 80 seconds, so the records of these streams are compared through Redis only. */
const isRedisStream = (name: string): boolean => name.startsWith('entries');

/** Publishes and consumes messages, so a cluster can be examined only once. */
export async function examine(site: Site, made: Generated): Promise<View> {
  const view: View = {};
  const steps = [
    viewDefinitions,
    viewQueues,
    viewLogins,
    viewKafka,
    viewRedis,
    viewSqs,
    viewMqtt,
    viewAmqp10,
    viewAmqp,
  ];
  for (const step of steps) await step(site, made, view);
  return view;
}

async function viewDefinitions(site: Site, _made: Generated, view: View) {
  const get = (path: string) => callApi(site, 'GET', path);
  const definitions = await get('definitions?secrets=true');
  // The user who restores keeps the password of the new cluster, which has another salt.
  definitions.users = definitions.users.filter(({ name }: View) => name !== 'guest');
  // These parameters record the backups and restores of one cluster.
  definitions.global_parameters = definitions.global_parameters.filter(
    ({ name }: View) => !/^(last_backup|last_restore|internal_cluster_id)$/.test(`${name}`),
  );
  for (const [section, items] of Object.entries(definitions))
    if (Array.isArray(items)) view[`definitions of ${section}`] = sorted(items);
  for (const path of ['vhost-limits', 'user-limits', 'operator-policies', 'bindings'])
    view[path] = sorted(await get(path));
  const lists = {
    vhosts: 'name description tags default_queue_type',
    exchanges: 'vhost name type durable auto_delete internal arguments policy',
    shovels: 'vhost name status',
    pushes: 'vhost name status',
    'consumer-groups': 'vhost name protocol topics lag',
  };
  for (const [path, keys] of Object.entries(lists))
    view[path] = sorted((await get(path)).map((item: View) => select(item, keys)));
  for (const { vhost, name } of await get('topics')) {
    const topic = await get(pathOf('topics', vhost, name));
    view[`topic ${vhost} ${name}`] = select(
      topic,
      `partitions settings retention${isRedisStream(name) ? '' : ' records'}`,
    );
    view[`partitions ${vhost} ${name}`] = await askApi(site.http, 'GET', pathOf('topics', vhost, name, 'partitions'));
  }
  view['cluster name'] = await get('cluster-name');
}

async function viewQueues(site: Site, _made: Generated, view: View) {
  const keys = 'type durable auto_delete arguments policy operator_policy effective_policy_definition retention';
  for (const { vhost, name } of await callApi(site, 'GET', 'queues')) {
    const queue = await callApi(site, 'GET', pathOf('queues', vhost, name));
    view[`queue ${vhost} ${name}`] = select(queue, keys);
    if (isRedisStream(name)) continue;
    view[`counts ${vhost} ${name}`] = select(queue, 'messages messages_delayed');
    view[`messages ${vhost} ${name}`] = await callApi(
      site,
      'GET',
      `${pathOf('queues', vhost, name)}/messages?count=100&truncate=64`,
    );
  }
}

async function viewLogins(site: Site, { users }: Generated, view: View) {
  for (const { name, password } of users) {
    const authorization = `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}`;
    const response = await fetch(`${site.http}/api/whoami`, { headers: { authorization } });
    expect(response.status, `login of ${name}`).toBe(200);
    view[`login ${name}`] = await response.json();
    view[`access keys ${name}`] = await callApi(site, 'GET', pathOf('users', name, 'access-keys'));
  }
}

async function viewKafka(site: Site, { kafkaGroups }: Generated, view: View) {
  const [admin, speaker] = [site.kafka.admin(), openKafka(site.kafkaPort)];
  onTestFinished(() => admin.disconnect());
  const topics = ['kafka-created', 'kafka-grown', 'kafka-automatic'];
  for (const topic of topics) {
    for (const { partition, low, high } of await admin.fetchTopicOffsets(topic))
      view[`records ${topic} ${partition}`] = [low, high, await readCommitted(speaker, topic, partition, Number(low))];
    const resources = [{ type: 2, name: topic }];
    const described = await admin.describeConfigs({ resources, includeSynonyms: false });
    view[`settings ${topic}`] = described.resources[0]!.configEntries;
  }
  const all = await speaker.ask(metadata, 12, {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  });
  // A topic id begins with a hash of the cluster id, and ends with the topic's number.
  for (const { name, topicId, partitions } of all!.topics)
    view[`Kafka topic ${name}`] = [topicId!.slice(-12), partitions.length];
  for (const groupId of kafkaGroups) view[`offsets ${groupId}`] = await admin.fetchOffsets({ groupId });
  await admin.disconnect();
}

async function viewRedis(site: Site, { redisKeys }: Generated, view: View) {
  for (const [vhost, keys] of Map.groupBy(redisKeys, (key) => key.vhost)) {
    const { ask } = await openRedis(site, vhost);
    await ask(['SELECT', keys[0]!.database]);
    const [lists, streams] = ['list', 'entries'].map((prefix) =>
      keys.map(({ key }) => key).filter((key) => key.startsWith(prefix)),
    ) as [string[], string[]];
    for (const key of lists) view[`hours left of ${key}`] = Math.floor(Number(await ask(['TTL', key])) / 3_600);
    // This move is rejected unless both lists are in one shard.
    await ask(['RPOPLPUSH', lists[0]!, lists[1]!]);
    for (const key of lists) view[`list ${key}`] = await ask(['LRANGE', key, 0, -1]);
    for (const key of streams) {
      view[`entries ${key}`] = await ask(['XRANGE', key, '-', '+']);
      view[`groups ${key}`] = await ask(['XINFO', 'GROUPS', key]);
    }
    view[`pending ${streams[0]}`] = await ask(['XPENDING', streams[0]!, 'workers']);
  }
}

async function viewSqs(site: Site, { sqsPaths, snsTopics, accessKeys }: Generated, view: View) {
  const sqs = openSqs(site);
  const errorOf = ({ message }: Error) => message;
  for (const key of accessKeys) {
    const queues = await openSqs(site, key).call('ListQueues', {});
    view[`access key ${key.id}`] = queues.QueueUrls?.map((url: string) => new URL(url).pathname);
  }
  for (const TopicArn of snsTopics) {
    view[`attributes ${TopicArn}`] = (await sns(site, 'GetTopicAttributes', { TopicArn })).attributes;
    for (const SubscriptionArn of (await sns(site, 'ListSubscriptionsByTopic', { TopicArn })).all('SubscriptionArn'))
      view[SubscriptionArn] = (await sns(site, 'GetSubscriptionAttributes', { SubscriptionArn })).attributes;
    await sns(site, 'Publish', { TopicArn, Message: 'tests the filter policies' });
  }
  for (const path of sqsPaths) {
    const call = (operation: string, input = {}) =>
      sqs.call(operation, { QueueUrl: site.http + path, ...input }).catch(errorOf);
    view[`attributes ${path}`] = await call('GetQueueAttributes', { AttributeNames: ['All'] });
    view[`tags ${path}`] = JSON.stringify(await call('ListQueueTags'));
    const all = { MessageAttributeNames: ['All'], AttributeNames: ['MessageGroupId', 'MessageDeduplicationId'] };
    const received = await call('ReceiveMessage', { MaxNumberOfMessages: 10, VisibilityTimeout: 600, ...all });
    // Message ids and receipt handles belong to one cluster.
    view[`received ${path}`] = received.Messages?.map((one: View) => select(one, 'Body Attributes MessageAttributes'));
  }
}

async function viewMqtt(site: Site, { mqttSessions }: Generated, view: View) {
  for (const clientId of mqttSessions) {
    const { subscriptions } = await callApi(site, 'GET', pathOf('mqtt-sessions', '/', clientId));
    const received: View[] = [];
    const client = await connectAsync(site.mqtt, {
      ...mqttSession(clientId),
      customHandleAcks(topic, payload, { qos, retain, properties }, done) {
        received.push({ topic, payload: digest(payload), qos, retain, properties });
        done(0);
      },
    });
    await client.subscribeAsync('state/#', { qos: 1 });
    // This message follows all waiting ones in the session's queue.
    await client.publishAsync('state/end', 'end', { qos: 1 });
    await expect.poll(() => received.map(({ topic }) => topic)).toContain('state/end');
    await client.unsubscribeAsync('state/#');
    await client.endAsync();
    const { true: retained = [], false: waiting } = Object.groupBy(
      received,
      ({ retain }) => `${retain === true}` as const,
    );
    view[`session ${clientId}`] = { subscriptions, waiting, retained: sorted(retained) };
  }
}

async function viewAmqp10({ cluster }: Site, _made: Generated, view: View) {
  const login = { username: 'guest', password: 'guest', reconnect: false };
  const connection = rhea.create_container().connect({ host: '127.0.0.1', port: cluster.nodes[0]!.amqpPort, ...login });
  connection.on('disconnected', () => {});
  const isStream = (view['queue / amqp10'] as View).type === 'stream';
  const first = { 'rabbitmq:stream-offset-spec': rhea.types.wrap_described('first', 'rabbitmq:stream-offset-spec') };
  const messages: string[] = [];
  connection
    .open_receiver({ source: { address: '/queues/amqp10', ...(isStream && { filter: first }) } })
    .on('message', ({ message }) => messages.push(JSON.stringify(message)));
  await expect.poll(() => messages.length).toBe(4);
  connection.close();
  view['AMQP 1.0 messages'] = messages;
}

async function viewAmqp(site: Site, { vhosts, queues, probes }: Generated, view: View) {
  for (const vhost of vhosts) {
    const { connection, channel, publish } = await openChannel(site, vhost);
    for (const [index, { exchange, key, headers, ...probe }] of probes.entries())
      if (probe.vhost === vhost) await publish(exchange, key, `probe ${index}`, { headers });
    for (const { name, options } of queues.filter((queue) => queue.vhost === vhost)) {
      const other = (await connection.createChannel()).on('error', () => {});
      view[`declaration ${vhost} ${name}`] = await other.assertQueue(name, options).catch((error) => error.message);
    }
    for (const { name, type } of await callApi(site, 'GET', pathOf('queues', vhost))) {
      const messages: unknown[] = [];
      if (type === 'stream' && !isRedisStream(name)) {
        const records = await callApi(site, 'GET', `${pathOf('queues', vhost, name)}/messages?count=100&offset=first`);
        view[`records after the probes ${vhost} ${name}`] = records.map(({ payload }: View) => digest(`${payload}`));
      } else if (/^(queue|http|stomp|waiting|shovelled)/.test(name)) {
        for (
          let next = await channel.get(name, { noAck: true });
          next;
          next = await channel.get(name, { noAck: true })
        ) {
          const { content, fields, properties } = next;
          messages.push([
            digest(content),
            fields.exchange,
            fields.routingKey,
            fields.redelivered,
            JSON.stringify(properties),
          ]);
        }
        view[`consumed ${vhost} ${name}`] = messages;
      }
    }
  }
}
