// SQS queues that an export takes to a place where queues and virtual hosts have other numbers.

import { expect, it } from 'vitest';
import { api, metadata, useWorld, world } from './sns/world.ts';

useWorld();

const arn = (vhost: string, name: string) =>
  `arn:aws:sqs:eu-west-1:${`${metadata().vhost(vhost)!.uid}`.padStart(12, '0')}:${name}`;
const redrive = (vhost: string) => JSON.stringify({ deadLetterTargetArn: arn(vhost, 'dead'), maxReceiveCount: 1 });
const attributesIn = (QueueUrl: string) => ({ QueueUrl, AttributeNames: ['All'] });

/** Makes the virtual host, and returns a way to ask SQS there. */
async function tenant(vhost: string) {
  await api('PUT', `vhosts/${vhost}`, {});
  const key = await world.addSqsUser(vhost, [{ vhost, configure: '.*', write: '.*', read: '.*' }]);
  const sns = (operation: string, input: object) => world.sns(operation, input, 1, key);
  return Object.assign((operation: string, input: object) => world.sqs(operation, input, 1, key), { sns });
}

async function copy(from: string, to: string) {
  return api('POST', `definitions/${to}`, (await api('GET', `definitions/${from}`)).body);
}

it('keeps attributes and tags that were set later, also in a repeated import', async () => {
  const [first, second] = [await tenant('a1'), await tenant('a2')];
  await first('CreateQueue', { QueueName: 'jobs' });
  await first('TagQueue', { QueueUrl: 'jobs', Tags: { team: 'shop' } });
  for (const MessageRetentionPeriod of ['1209600', '600000']) {
    await first('SetQueueAttributes', { QueueUrl: 'jobs', Attributes: { MessageRetentionPeriod } });
    await copy('a1', 'a2');
    expect((await second('GetQueueAttributes', attributesIn('jobs'))).Attributes).toMatchObject({
      MessageRetentionPeriod,
    });
  }
  expect(await second('ListQueueTags', { QueueUrl: 'jobs' })).toEqual({ Tags: { team: 'shop' } });
});

it('sends no dead letters to the virtual host that has the old account', async () => {
  const [first, second] = [await tenant('b1'), await tenant('b2')];
  const allow = (vhost: string) =>
    JSON.stringify({ redrivePermission: 'byQueue', sourceQueueArns: [arn(vhost, 'jobs')] });
  await first('CreateQueue', { QueueName: 'dead', Attributes: { RedriveAllowPolicy: allow('b1') } });
  await first('CreateQueue', { QueueName: 'jobs', Attributes: { RedrivePolicy: redrive('b1') } });
  await copy('b1', 'b2');
  await api('DELETE', 'parameters/sqs/b2/jobs');
  await second('SendMessage', { QueueUrl: 'jobs', MessageBody: 'private' });
  const dead = async () => {
    await second('ReceiveMessage', { QueueUrl: 'jobs', VisibilityTimeout: 0 });
    return (await second('ReceiveMessage', { QueueUrl: 'dead' })).Messages?.[0].Body;
  };
  await expect.poll(dead, { timeout: 10_000 }).toBe('private');
  expect((await second('GetQueueAttributes', attributesIn('dead'))).Attributes.RedriveAllowPolicy).toBe(allow('b2'));
});

it('finds the virtual host of a foreign dead-letter queue by its name, and refuses a missing one', async () => {
  const [, , second] = [await tenant('c1'), await tenant('morgue'), await tenant('c2')];
  const notes = JSON.stringify({ attributes: { RedrivePolicy: redrive('morgue') } });
  await api('PUT', 'queues/c1/jobs', { durable: true, arguments: { 'x-sqs': notes } });
  const { body } = await api('GET', 'definitions/c1');
  await api('DELETE', 'vhosts/morgue');
  expect((await api('POST', 'definitions/c2', body)).body.reason).toMatch(
    /^nothing was changed.*"morgue", which does not exist; create the vhost/,
  );
  await tenant('morgue');
  await api('POST', 'definitions/c2', body);
  expect((await second('GetQueueAttributes', attributesIn('jobs'))).Attributes.RedrivePolicy).toBe(redrive('morgue'));
});

it('does not export what an earlier queue of the same name has left', async () => {
  const first = await tenant('d1');
  await first('CreateQueue', { QueueName: 'jobs' });
  await first('TagQueue', { QueueUrl: 'jobs', Tags: { old: 'yes' } });
  await api('DELETE', 'queues/d1/jobs');
  await first('CreateQueue', { QueueName: 'jobs' });
  expect((await api('GET', 'definitions/d1')).body.parameters).toEqual([]);
});

it('lets no short account grow, and leaves out a policy that it cannot renumber', async () => {
  const [, second] = [await tenant('e1'), await tenant('e2')];
  const short = (text: string) => text.replace(/:0+/, ':');
  const RedriveAllowPolicy = JSON.stringify({
    sourceQueueArns: Array(9).fill(short(arn('e1', '')).replace('eu-west-1', '')),
  });
  const attributes = { RedrivePolicy: short(redrive('e1')), RedriveAllowPolicy, DelaySeconds: '7' };
  expect(
    await api('PUT', 'queues/e1/jobs', { durable: true, arguments: { 'x-sqs': JSON.stringify({ attributes }) } }),
  ).toMatchObject({ status: 201 });
  expect((await copy('e1', 'e2')).body).toEqual(
    expect.objectContaining({ warnings: [expect.stringContaining('without its RedrivePolicy')] }),
  );
  const { Attributes } = await second('GetQueueAttributes', attributesIn('jobs'));
  expect([Attributes.RedrivePolicy, Attributes.DelaySeconds]).toEqual([undefined, '7']);
  expect(metadata().queue('e2', 'jobs')!.arguments['x-sqs']).toContain(JSON.stringify(RedriveAllowPolicy));
});

it('lets a program repeat its setup with the new ARNs', async () => {
  const tenants = { f1: await tenant('f1'), f2: await tenant('f2') };
  for (const [vhost, sqs] of Object.entries(tenants)) {
    const [Attributes, Endpoint] = [{ RedrivePolicy: redrive(vhost) }, arn(vhost, 'jobs')];
    await sqs('CreateQueue', { QueueName: 'dead' });
    const Policy = JSON.stringify({ Statement: [{ Principal: arn(vhost, 'root').replace('sqs:eu-west-1', 'iam:') }] });
    expect(await sqs('CreateQueue', { QueueName: 'jobs', Attributes: { ...Attributes, Policy } })).toHaveProperty(
      'QueueUrl',
    );
    await sqs('TagQueue', { QueueUrl: 'jobs', Tags: { a: 'b' } });
    const TopicArn = (await sqs.sns('CreateTopic', { Name: 'news' })).one('TopicArn');
    expect((await sqs.sns('Subscribe', { TopicArn, Protocol: 'sqs', Endpoint, Attributes })).code).toBeNull();
    expect((await sqs.sns('ListSubscriptionsByTopic', { TopicArn })).one('Endpoint')).toBe(Endpoint);
    await copy('f1', 'f2');
  }
});

it('leaves out all notes if they would grow without their policy', async () => {
  await tenant('g1');
  await tenant('g2');
  const policy = JSON.stringify(redrive('g1').replace(/:0+/, ':'));
  const notes = `{"attributes":{"RedrivePolicy":${policy}},"tags":{"a":"${'\ud800'.repeat(80)}"}}`;
  await api('PUT', 'queues/g1/jobs', { durable: true, arguments: { 'x-sqs': notes } });
  expect((await copy('g1', 'g2')).body.warnings).toEqual([
    expect.stringContaining('without its SQS attributes and tags'),
  ]);
  expect(metadata().queue('g2', 'jobs')!.arguments['x-sqs']).toBe('{}');
});

it('does not turn bytes, for which nobody has checked the rights, into a redrive policy', async () => {
  await tenant('h1');
  const bytes = btoa(JSON.stringify({ attributes: { RedrivePolicy: redrive('/') } }));
  const { cluster } = world.cluster.node(1);
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  const queue = { vhost: 'h1', name: 'jobs', durable: true, autoDelete: false, exclusive: null, home };
  const command = { kind: 'declareQueue', ...queue, arguments: { 'x-sqs': { bytes }, kept: 1 } } as const;
  await new Promise((resolve) => cluster.changeMetadata(command, resolve));
  expect((await api('GET', 'definitions/h1')).body.queues[0].arguments).toEqual({ kept: 1 });
});

it("sends no dead letters to '/' in place of a deleted virtual host, nor after an import", async () => {
  const tenants = [await tenant('i1'), await tenant('i2')];
  await tenant('gone');
  await world.sqs('CreateQueue', { QueueName: 'dead' });
  await tenants[0]!('CreateQueue', { QueueName: 'dead' });
  const notes = JSON.stringify({ attributes: { RedrivePolicy: redrive('gone') } });
  await api('PUT', 'queues/i1/jobs', { durable: true, arguments: { 'x-sqs': notes } });
  await api('DELETE', 'vhosts/gone');
  const { warnings } = (await copy('i1', 'i2')).body;
  for (const sqs of tenants) {
    await sqs('SendMessage', { QueueUrl: 'jobs', MessageBody: 'private' });
    for (let receives = 0; receives < 3; receives++)
      expect(
        (await sqs('ReceiveMessage', { QueueUrl: 'jobs', VisibilityTimeout: 0, WaitTimeSeconds: 5 })).Messages,
      ).toHaveLength(1);
  }
  expect(warnings).toEqual([expect.stringContaining('without its RedrivePolicy')]);
});
