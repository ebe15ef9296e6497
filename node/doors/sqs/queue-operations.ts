// The operations of SQS on queues: create, find, change, empty and delete them. Stateless.

import {
  notesArgument,
  type QueueName,
  queueInArn,
  unknownAccountRefusal,
} from '../../broker/topology/redrive-policy.ts';
import { asText, isObject } from '../http-kit/values.ts';
import { applyRetention } from './apply-retention.ts';
import type { Caller, Operation, SqsContext } from './context.ts';
import { invalid, missing, SqsError } from './errors.ts';
import type { Input } from './protocol.ts';
import {
  allowsSource,
  attributeOf,
  describeAttributes,
  type QueueAttributes,
  readAttributes,
  readRedriveAllowPolicy,
  readRedrivePolicy,
  redrivePolicyOf,
  wantedAttributes,
  withAttributes,
} from './queue-attributes.ts';
import type { SqsQueue } from './queues.ts';
import { keepDeadLetterList, keepList } from './redis-lists.ts';
import type { QueueNotes } from './stored-notes.ts';
import { numberIn, objectIn, textIn, textOrNone, textsIn } from './values.ts';

const namePattern = /^[A-Za-z0-9_-]{1,80}$/;
const tagsMax = 50;
const listedMax = 1000;

export const queueOperations: { readonly [name: string]: Operation } = {
  async CreateQueue(context, caller, input, named) {
    const { vhost, name } = named;
    const given = objectIn(input, 'Attributes');
    const isFifo = name.endsWith('.fifo');
    if (!namePattern.test(isFifo ? name.slice(0, -5) : name) || name.length > 80)
      throw invalid('Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length');
    const wantsFifo = asText(given.FifoQueue ?? 'false').toLowerCase() === 'true';
    if (isFifo !== wantsFifo)
      throw invalid(
        'The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix, and needs the attribute FifoQueue.',
      );
    const attributes = withPolicies(context, caller, named, readAttributes(given, isFifo));
    const existing = context.admin.metadata.queue(vhost, name);
    if (existing !== undefined) {
      const kind = context.queues.unmanagedKind(existing);
      if (kind !== null) throw new SqsError('QueueNameExists', `'${name}' is ${kind}. Choose another queue name.`);
      const queue = context.queues.describe(existing);
      const differing = Object.keys(attributes).find(
        (each) => attributes[each] !== (attributeOf(queue.notes.attributes, each) ?? ''),
      );
      if (differing !== undefined)
        throw new SqsError(
          'QueueNameExists',
          `A queue already exists with the same name and a different value for attribute ${differing}`,
        );
      await keepList(context, caller, named);
      return { QueueUrl: caller.origin + context.queues.pathOf(queue) };
    }
    const now = Math.floor(context.wall() / 1000);
    const tags = textMap(objectIn(input, 'tags' in input ? 'tags' : 'Tags'));
    const notes: QueueNotes = { attributes: withAttributes({}, attributes), tags, createdAt: now, changedAt: now };
    const declaration = {
      name,
      durable: true,
      exclusive: false,
      autoDelete: false,
      arguments: {
        'x-queue-type': 'quorum',
        [notesArgument]: JSON.stringify(notes),
        ...(isFifo ? { 'x-message-groups': true } : {}),
      },
    };
    await keepDeadLetterList(context, caller, attributes);
    await context.admin.as(caller, vhost, (client) =>
      client.ask((channel, reply) => channel.declareQueue(declaration, reply)),
    );
    await applyRetention(context, named);
    return { QueueUrl: caller.origin + context.queues.pathOf(context.queues.find(named)) };
  },

  async GetQueueUrl(context, caller, _input, named) {
    return { QueueUrl: caller.origin + context.queues.pathOf(context.queues.find(named)) };
  },

  async ListQueues(context, caller, input) {
    const most = numberIn(input, 'MaxResults', 1, listedMax);
    const after = textOrNone(input, 'NextToken');
    const found = [...context.queues.list(caller.vhost, textOrNone(input, 'QueueNamePrefix') ?? '')].filter(
      ({ record }) => context.rights.has(caller.principal, 'any', record),
    );
    found.sort((a, b) => (a.record.name < b.record.name ? -1 : 1));
    const from = after === null ? 0 : found.findIndex(({ record }) => record.name > after);
    const page = from < 0 ? [] : found.slice(from, from + (most ?? listedMax));
    const isCut = most !== null && from >= 0 && from + page.length < found.length;
    const QueueUrls = page.map((queue) => caller.origin + context.queues.pathOf(queue));
    return isCut ? { QueueUrls, NextToken: page.at(-1)!.record.name } : { QueueUrls };
  },

  async ListDeadLetterSourceQueues(context, caller, _input, named) {
    const target = context.queues.find(named);
    const queueUrls = [...context.queues.list(target.record.vhost, '')]
      .filter(
        (queue) => isSourceOf(context, queue, target) && context.rights.has(caller.principal, 'any', queue.record),
      )
      .map((queue) => caller.origin + context.queues.pathOf(queue));
    return { queueUrls };
  },

  async DeleteQueue(context, caller, _input, named) {
    const { vhost, name } = context.queues.findManaged(named).record;
    await context.admin.as(caller, vhost, (client) =>
      client.ask((channel, reply) => channel.deleteQueue(name, false, false, reply)),
    );
    return {};
  },

  async PurgeQueue(context, caller, _input, named) {
    const { vhost, name } = context.queues.findManaged(named).record;
    await context.admin.as(caller, vhost, (client) =>
      client.ask((channel, reply) => channel.purgeQueue(name, reply, true)),
    );
    return {};
  },

  async GetQueueAttributes(context, caller, input, named) {
    const queue = context.queues.find(named);
    const wanted = wantedAttributes(textsIn(input, 'AttributeNames'));
    const { notes, record, isFifo } = queue;
    const all: Record<string, string> = {
      QueueArn: context.queues.arnOf(queue, caller.region),
      CreatedTimestamp: `${notes.createdAt}`,
      LastModifiedTimestamp: `${notes.changedAt}`,
    };
    if ([...wanted].some((name) => name.startsWith('Approximate'))) {
      const status = await context.admin.queueStatus(record);
      all.ApproximateNumberOfMessages = `${status?.ready ?? 0}`;
      all.ApproximateNumberOfMessagesNotVisible = `${status?.unsettled ?? 0}`;
      all.ApproximateNumberOfMessagesDelayed = `${status?.delayed ?? 0}`;
    }
    if (wanted.has('SqsManagedSseEnabled')) all.SqsManagedSseEnabled = `${context.isDiskEncrypted()}`;
    const own = Object.fromEntries(Object.entries(all).filter(([name]) => wanted.has(name)));
    return { Attributes: { ...describeAttributes(notes.attributes, isFifo, wanted), ...own } };
  },

  async SetQueueAttributes(context, caller, input, named) {
    const queue = context.queues.findManaged(named);
    const given = readAttributes(objectIn(input, 'Attributes'), queue.isFifo, queue.notes.attributes);
    if (given.FifoQueue !== undefined && !queue.isFifo)
      throw new SqsError('InvalidAttributeName', 'A standard queue cannot become a FIFO queue.');
    const changes = withPolicies(context, caller, named, given);
    await change(context, caller, queue, { attributes: withAttributes(queue.notes.attributes, changes) });
    await keepDeadLetterList(context, caller, changes);
    await applyRetention(context, named);
    return {};
  },

  async TagQueue(context, caller, input, named) {
    const queue = context.queues.find(named);
    const given = textMap(objectIn(input, 'Tags'));
    if (Object.keys(given).length === 0) throw missing('Tags');
    const tags = { ...queue.notes.tags, ...given };
    if (Object.keys(tags).length > tagsMax) throw invalid(`Too many tags added for queue ${queue.record.name}.`);
    await change(context, caller, queue, { tags });
    return {};
  },

  async UntagQueue(context, caller, input, named) {
    const queue = context.queues.find(named);
    const keys = textsIn(input, 'TagKeys');
    if (keys.length === 0) throw invalid('Tag keys must be between 1 and 128 characters in length.');
    const tags = Object.fromEntries(Object.entries(queue.notes.tags).filter(([key]) => !keys.includes(key)));
    await change(context, caller, queue, { tags });
    return {};
  },

  async ListQueueTags(context, _caller, _input, named) {
    return { Tags: context.queues.find(named).notes.tags };
  },

  async AddPermission(context, caller, input, named) {
    const queue = context.queues.find(named);
    const Sid = textIn(input, 'Label');
    const accounts = textsIn(input, 'AWSAccountIds');
    const actions = textsIn(input, 'Actions');
    if (actions.length === 0) throw missing('Actions');
    if (accounts.length === 0)
      throw invalid('Value [] for parameter PrincipalId is invalid. Reason: Unable to verify.');
    if (actions.length > 7)
      throw new SqsError('OverLimit', `${actions.length} Actions were found, maximum allowed is 7.`);
    const one = <T>(list: readonly T[]) => (list.length === 1 ? list[0] : list);
    const statement = {
      Sid,
      Effect: 'Allow',
      Principal: { AWS: one(accounts.map((account) => `arn:aws:iam::${account}:root`)) },
      Action: one(actions.map((action) => `SQS:${action}`)),
      Resource: context.queues.arnOf(queue, caller.region),
    };
    const policy = policyOf(queue);
    if (policy.Statement.some((each) => each.Sid === Sid))
      throw invalid(`Value ${Sid} for parameter Label is invalid. Reason: Already exists.`);
    await setPolicy(context, caller, queue, [...policy.Statement, statement]);
    return {};
  },

  async RemovePermission(context, caller, input, named) {
    const queue = context.queues.find(named);
    const label = textIn(input, 'Label');
    const { Statement } = policyOf(queue);
    if (!Statement.some(({ Sid }) => Sid === label))
      throw invalid(`Value ${label} for parameter Label is invalid. Reason: can't find label on existing policy.`);
    await setPolicy(
      context,
      caller,
      queue,
      Statement.filter(({ Sid }) => Sid !== label),
    );
    return {};
  },
};

/** True if the queue sends its dead letters to `target`. */
export function isSourceOf(context: SqsContext, queue: SqsQueue, target: SqsQueue): boolean {
  const policy = redrivePolicyOf(queue.notes.attributes);
  if (policy === null) return false;
  const named = queueInArn(context.admin.metadata, policy.deadLetterTargetArn);
  return named?.vhost === target.record.vhost && named.name === target.record.name;
}

interface Policy {
  readonly Version: string;
  readonly Statement: readonly { readonly Sid?: string; readonly [field: string]: unknown }[];
}

function policyOf({ notes }: SqsQueue): Policy {
  const text = notes.attributes.Policy;
  const { Statement = [], ...policy } = (JSON.parse(text ?? '{}') ?? {}) as Partial<Policy>;
  return { Version: '2008-10-17', ...policy, Statement: [Statement].flat().filter(isObject) };
}

async function setPolicy(
  context: SqsContext,
  caller: Caller,
  queue: SqsQueue,
  Statement: Policy['Statement'],
): Promise<void> {
  const { Version, ...policy } = policyOf(queue);
  const Id = `${context.queues.arnOf(queue, caller.region)}/SQSDefaultPolicy`;
  const Policy = Statement.length === 0 ? '' : JSON.stringify({ Version, Id, ...policy, Statement });
  await change(context, caller, queue, { attributes: withAttributes(queue.notes.attributes, { Policy }) });
}

function change(
  context: SqsContext,
  caller: Caller,
  { record, notes }: SqsQueue,
  changes: Partial<QueueNotes>,
): Promise<void> {
  const changedAt = Math.floor(context.wall() / 1000);
  const value = { uid: record.uid, notes: { ...notes, ...changes, changedAt } };
  return context.note(caller, record, value);
}

/**
 * Checks the policies among these attributes, and writes them as the service does. A redrive policy moves messages from one queue to another, so its user
 * must be allowed to do that: as for the dead-letter exchange of a declaration.
 */
function withPolicies(
  context: SqsContext,
  { principal }: Caller,
  source: QueueName,
  attributes: QueueAttributes,
): QueueAttributes {
  const { RedriveAllowPolicy: allowed, RedrivePolicy: text } = attributes;
  if (allowed !== undefined && allowed !== '') readRedriveAllowPolicy(allowed);
  if (text === undefined || text === '') return attributes;
  const policy = readRedrivePolicy(text);
  const refuse = (reason: string) =>
    invalid(`Value ${text} for parameter RedrivePolicy is invalid. Reason: ${reason}.`);
  const named = queueInArn(context.admin.metadata, policy.deadLetterTargetArn);
  context.rights.check(principal, 'read', source);
  if (named === null)
    throw (
      unknownAccountRefusal(context.admin.metadata, principal, policy.deadLetterTargetArn) ??
      refuse('Dead letter target does not exist')
    );
  context.rights.check(principal, 'write', named);
  const target = context.queues.lookUp(named);
  if (target === null) throw refuse('Dead letter target does not exist');
  if (target.isFifo !== source.name.endsWith('.fifo'))
    throw refuse('Dead-letter queue must be same type of queue as the source');
  const account = context.queues.accountOf(source.vhost);
  if (!allowsSource(target.notes.attributes, account, source.name))
    throw refuse('the dead-letter queue does not allow this source queue');
  return { ...attributes, RedrivePolicy: JSON.stringify(policy) };
}

const textMap = (given: Input): { readonly [key: string]: string } =>
  Object.fromEntries(Object.entries(given).map(([key, value]) => [key, asText(value)]));
