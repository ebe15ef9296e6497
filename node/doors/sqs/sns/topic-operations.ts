// The operations of SNS on topics: create, list, change and delete them. Stateless.

import { isDeepStrictEqual } from 'node:util';
import { pushDefaults } from '../../../bridges/pushes/definition.ts';
import {
  type Attributes,
  effectiveTerms,
  forbidsOverrides,
  objectIn,
  readTerms,
} from '../../../broker/notifications/subscription-terms.ts';
import { fieldOf } from '../../../broker/topology/redrive-policy.ts';
import { isTopicName, snsArgument, topicComponent } from '../../../broker/topology/sns-topics.ts';
import { exceededBound } from '../../http-kit/json-bounds.ts';
import { policyProblem } from '../access-policy.ts';
import type { Caller } from '../context.ts';
import { SqsError } from '../errors.ts';
import type { Input, Output } from '../protocol.ts';
import { kmsProblem } from '../queue-attributes.ts';
import { textIn, textsIn } from '../values.ts';
import { givenAttribute, givenAttributes, hasAll, isFound, pageOf, untilDone, withChanges } from './changes.ts';
import type { SnsContext, SnsOperations } from './context.ts';
import { deletePush } from './http-subscriptions.ts';
import { checkMessageSize } from './message-size.ts';
import { invalidParameter } from './protocol.ts';
import { clearRecord } from './subscription-records.ts';
import { accountIn, type Topic, type TopicName, type TopicNotes } from './topics.ts';

const tagsMax = 50;
const policyBounds = { depthMax: 32, valuesMax: 10_000 };
/** Attributes without a fixed list of values. */
const inert =
  /^(DisplayName|Policy|DeliveryPolicy|MaximumMessageSize|(HTTP|SQS|Lambda|Firehose|Application)((Success|Failure)FeedbackRoleArn|SuccessFeedbackSampleRate))$/;
/** The values of the attributes of FIFO topics. Other topics may have only the first. */
const choices = new Map([
  ['FifoTopic', ['false', 'true']],
  ['ContentBasedDeduplication', ['false', 'true']],
  ['FifoThroughputScope', ['Topic', 'MessageGroup']],
]);
const otherChoices = new Map([
  ['SignatureVersion', ['1', '2']],
  ['TracingConfig', ['PassThrough', 'Active']],
]);
/** The actions that AWS allows in the policy of a topic. */
const policyActions =
  /^(AddPermission|RemovePermission|DeleteTopic|[GS]etTopicAttributes|(Get|Put)DataProtectionPolicy|ListSubscriptionsByTopic|ListTagsForResource|Publish|Receive|Subscribe|\*)$/i;
const usual = Object.fromEntries([...choices].map(([name, [first]]) => [name, first!]));

export const topicOperations: SnsOperations = {
  async CreateTopic(context, caller, input, named) {
    const { vhost, name } = named;
    if (!isTopicName(name))
      throw invalidParameter('Topic Name: the name must consist of 1 to 255 letters, digits, hyphens or underscores');
    if (input.DataProtectionPolicy) throw invalidParameter('DataProtectionPolicy is not supported: omit it');
    const attributes = withChanges({}, givenAttributes(input));
    const tags = withTags({}, input);
    checkAttributes(name, { ...context.topics.find(named)?.notes.attributes, ...attributes }, attributes);
    checkMessageSize(attributes, []);
    if (context.admin.metadata.exchange(vhost, name) === undefined) {
      // Another door may have deleted an earlier topic of this name.
      await clearChanges(context, caller, named);
      const table = { [snsArgument]: JSON.stringify({ attributes, tags }) };
      const exchange = {
        name,
        type: 'direct',
        durable: true,
        autoDelete: false,
        internal: false,
        arguments: table,
      } as const;
      await context.admin.as(caller, vhost, (client) =>
        client.ask<void>((channel, reply) => channel.declareExchange(exchange, reply)),
      );
    }
    const notes = context.topics.find(named)?.notes;
    if (notes === undefined)
      throw invalidParameter(
        `Topic Name: '${name}' is an existing exchange that was not created through SNS. Choose another name`,
      );
    if (!hasAll({ ...usual, ...notes.attributes }, attributes))
      throw invalidParameter('Attributes Reason: Topic already exists with different attributes');
    if (Object.entries(tags).some(([key, value]) => notes.tags[key] !== value))
      throw invalidParameter('Tags Reason: Topic already exists with different tags');
    return { TopicArn: named.arn };
  },

  async DeleteTopic(context, caller, _input, named) {
    const { admin } = context;
    const { vhost, name } = named;
    // The exchange goes first, so that no publish reaches only some subscribers. A repeated request does the rest.
    if (context.topics.find(named) !== null)
      await admin.as(caller, vhost, (client) =>
        client.ask<void>((channel, reply) => channel.deleteExchange(name, false, reply)),
      );
    const left = [...context.subscriptions.of(named).subscriptions.values()];
    await Promise.all([
      clearChanges(context, caller, named),
      ...left.map((one) => one.protocol !== 'sqs' && deletePush(context, caller, one)),
    ]);
    return {};
  },

  async ListTopics(context, caller, input) {
    const { items, NextToken } = pageOf(input, visibleTopics(context, caller), ({ name }) => name);
    return { Topics: items.map(({ arn }) => ({ TopicArn: arn })), NextToken };
  },

  async GetTopicAttributes(context, _caller, _input, named) {
    const topic = context.topics.get(named);
    const all = [...context.subscriptions.of(topic).subscriptions.values()];
    const pending = all.filter(({ isPending }) => isPending).length;
    const { DeliveryPolicy } = topic.notes.attributes;
    const http = {
      defaultHealthyRetryPolicy: retryPolicyOf({ ...pushDefaults, ...effectiveTerms({}, DeliveryPolicy).push }),
      disableSubscriptionOverrides: forbidsOverrides(DeliveryPolicy),
    };
    const Attributes = {
      ...{ DisplayName: '', Policy: usualPolicy(topic), ...(topic.isFifo && usual), ...topic.notes.attributes },
      ...{ TopicArn: topic.arn, Owner: accountIn(topic), EffectiveDeliveryPolicy: JSON.stringify({ http }) },
      ...{ SubscriptionsConfirmed: all.length - pending, SubscriptionsPending: pending, SubscriptionsDeleted: 0 },
    };
    return { Attributes };
  },

  SetTopicAttributes: (context, caller, input, named) =>
    change(context, caller, named, ({ notes }) => {
      const given = givenAttribute(input);
      if ('FifoTopic' in given)
        throw invalidParameter('AttributeName: FifoTopic can only be set when the topic is created');
      const attributes = withChanges(notes.attributes, given);
      checkAttributes(named.name, attributes, given);
      const subscriptions = context.subscriptions.of(named).subscriptions.values();
      checkMessageSize(
        withChanges({}, given),
        Array.from(subscriptions, ({ protocol }) => protocol),
      );
      return { attributes };
    }),

  TagResource: async (context, caller, input, named) =>
    change(context, caller, resource(context, named), ({ notes }) => ({ tags: withTags(notes.tags, input) })),

  async UntagResource(context, caller, input, named) {
    const keys = new Set(textsIn(input, 'TagKeys'));
    return change(context, caller, resource(context, named), ({ notes }) => ({
      tags: Object.fromEntries(Object.entries(notes.tags).filter(([key]) => !keys.has(key))),
    }));
  },

  async ListTagsForResource(context, _caller, _input, named) {
    return { Tags: Object.entries(resource(context, named).notes.tags).map(([Key, Value]) => ({ Key, Value })) };
  },

  async AddPermission(context, caller, input, named) {
    const Sid = textIn(input, 'Label');
    const unknown = textsIn(input, 'ActionName').find((action) => !policyActions.test(action));
    if (unknown !== undefined)
      throw invalidParameter(
        `Policy statement action out of service scope! A topic's policy cannot allow '${unknown}'`,
      );
    const listed = (name: string, write: (text: string) => string) => {
      const texts = textsIn(input, name).map(write);
      return texts.length === 1 ? texts[0] : texts;
    };
    const Principal = { AWS: listed('AWSAccountId', (account) => `arn:aws:iam::${account}:root`) };
    const added = {
      Sid,
      Effect: 'Allow',
      Principal,
      Action: listed('ActionName', (action) => `SNS:${action}`),
      Resource: named.arn,
    };
    return change(context, caller, named, (topic) =>
      withStatements(topic, (statements) => {
        if (statements.some((one) => fieldOf(one, 'Sid') === Sid)) throw invalidParameter('Statement already exists');
        return [...statements, added];
      }),
    );
  },

  async RemovePermission(context, caller, input, named) {
    const label = textIn(input, 'Label');
    return change(context, caller, named, (topic) =>
      withStatements(topic, (statements) => statements.filter((one) => fieldOf(one, 'Sid') !== label)),
    );
  },
};

/** Returns the topics on which the caller has any right, by name. */
export const visibleTopics = ({ topics, rights }: SnsContext, { principal, vhost, region }: Caller): TopicName[] =>
  topics
    .list(vhost)
    .filter((name) => rights.of(principal, vhost).has('any', 'exchange', name))
    .map((name) => topics.named(vhost, name, region));

export const retryPolicyOf = (terms: typeof pushDefaults) => ({
  minDelayTarget: terms['retry-min'],
  maxDelayTarget: terms['retry-max'],
  numRetries: terms.tries - 1,
  backoffFunction: 'exponential',
});

function resource({ topics }: SnsContext, named: TopicName): Topic {
  const topic = topics.find(named);
  if (topic === null) throw new SqsError('ResourceNotFoundException', 'Resource does not exist');
  return topic;
}

/** `given`: the attributes of the request. A stored policy that Warren cannot enforce must not block other changes. */
function checkAttributes(topic: string, attributes: Attributes, given: Attributes): void {
  if (attributes.KmsMasterKeyId !== undefined) throw invalidParameter(`KmsMasterKeyId: ${kmsProblem}`);
  const isFifo = topic.endsWith('.fifo');
  if (isFifo !== (attributes.FifoTopic === 'true'))
    throw invalidParameter(
      'Fifo Topic names must end with .fifo. Set the FifoTopic attribute to true if, and only if, the name ends with .fifo',
    );
  for (const [name, text] of Object.entries(attributes)) {
    // An earlier release has stored any text for these.
    if (otherChoices.has(name) && given[name] === undefined) continue;
    const allowed = otherChoices.get(name) ?? choices.get(name)?.slice(0, isFifo ? 2 : 1);
    if (allowed === undefined && !inert.test(name)) throw invalidParameter(`AttributeName: ${name} is not supported`);
    if (allowed?.includes(text) === false)
      throw invalidParameter(`${name}: for this topic the value must be ${allowed.join(' or ')}`);
    if (name.endsWith('Policy')) policyIn(attributes, name);
  }
  for (const [name, text] of Object.entries(given))
    if (name.endsWith('SampleRate') && !/^(100|\d{0,2})$/.test(text))
      throw invalidParameter(`${name}: the value must be an integer from 0 to 100`);
  readTerms({}, given.DeliveryPolicy);
  const problem = policyProblem(given.Policy);
  if (problem !== null) throw invalidParameter(`Policy: ${problem}`);
}

function policyIn(attributes: Attributes, name: string): object {
  if (exceededBound(Buffer.from(attributes[name]!), policyBounds) === null) return objectIn(attributes, name);
  throw invalidParameter(
    `${name}: the JSON cannot have more than ${policyBounds.depthMax} levels or ${policyBounds.valuesMax} values`,
  );
}

function withTags(tags: Attributes, { Tags = [] }: Input): Attributes {
  const given = [Tags].flat().map((tag) => [textIn(Object(tag), 'Key'), textIn(Object(tag), 'Value')] as const);
  if (new Map(given).size < given.length) throw invalidParameter('Duplicated keys are not allowed.');
  if (given.some(([key, value]) => key === '' || key.length > 128 || value.length > 256))
    throw invalidParameter(
      'Tags: a key must be 1 to 128 characters long, and a value cannot be longer than 256 characters',
    );
  const all = { ...tags, ...Object.fromEntries(given) };
  if (Object.keys(all).length > tagsMax)
    throw new SqsError('TagLimitExceeded', `A topic cannot have more than ${tagsMax} tags.`);
  return all;
}

/** Tools read the policy of a new topic, and need a principal in it. */
function usualPolicy(topic: Topic): string {
  const Condition = { StringEquals: { 'AWS:SourceOwner': accountIn(topic) } };
  const statement = { Sid: '__default_statement_ID', Effect: 'Allow', Principal: { AWS: '*' }, Action: ['SNS:*'] };
  return JSON.stringify({
    Version: '2008-10-17',
    Id: '__default_policy_ID',
    Statement: [{ ...statement, Resource: topic.arn, Condition }],
  });
}

function withStatements(topic: Topic, changed: (statements: readonly unknown[]) => unknown[]): Partial<TopicNotes> {
  const { attributes } = topic.notes;
  const policy = policyIn({ Policy: usualPolicy(topic), ...attributes }, 'Policy');
  const Statement = changed([fieldOf(policy, 'Statement') ?? []].flat());
  return { attributes: { ...attributes, Policy: JSON.stringify({ ...policy, Statement }) } };
}

async function change(
  { admin, topics }: SnsContext,
  caller: Caller,
  named: TopicName,
  changesOf: (topic: Topic) => Partial<TopicNotes>,
): Promise<Output> {
  const { vhost, name } = named;
  await untilDone(async () => {
    const topic = topics.get(named);
    const value = { ...topic.notes, ...changesOf(topic) };
    if (isDeepStrictEqual(value, topic.notes)) return true;
    const expects = admin.metadata.parameters.parameter(vhost, topicComponent, name)?.value ?? null;
    return isFound(
      admin.change(caller, { kind: 'setParameter', vhost, component: topicComponent, name, value, expects }),
    );
  });
  return {};
}

/** Removes the parameters of a deleted topic: its changed attributes, and the records of its queue subscriptions. */
async function clearChanges(context: SnsContext, caller: Caller, topic: TopicName): Promise<void> {
  const [{ admin }, { vhost, name }] = [context, topic];
  const subscriptions = [...context.subscriptions.of(topic).subscriptions.values()];
  const expects = admin.metadata.parameters.parameter(vhost, topicComponent, name)?.value;
  await Promise.all([
    expects !== undefined &&
      isFound(admin.change(caller, { kind: 'clearParameter', vhost, component: topicComponent, name, expects })),
    ...subscriptions.map(
      (one) => one.protocol === 'sqs' && one.binding === null && clearRecord(context, caller, topic, one.queue),
    ),
  ]);
}
