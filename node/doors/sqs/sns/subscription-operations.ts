// The operations of SNS on subscriptions. Stateless.

import { isDeepStrictEqual } from 'node:util';
import type { Author } from '../../../access/changes.ts';
import { BrokerError } from '../../../base/errors.ts';
import { termsOf } from '../../../bridges/pushes/definition.ts';
import {
  type Attributes,
  checkAttributes,
  deadLetterArn,
  readTerms,
} from '../../../broker/notifications/subscription-terms.ts';
import type { Caller } from '../context.ts';
import { SqsError } from '../errors.ts';
import type { Input, Output } from '../protocol.ts';
import { keepDeadLetterList } from '../redis-lists.ts';
import { textIn, textOrNone } from '../values.ts';
import { givenAttribute, givenAttributes, hasAll, pageOf, untilDone, withChanges } from './changes.ts';
import type { SnsContext, SnsOperations } from './context.ts';
import {
  askToConfirm,
  changePush,
  definePush,
  deletePush,
  endpointOf,
  findByToken,
  isOwner,
  readAddress,
  withAllRights,
} from './http-subscriptions.ts';
import { checkMessageSize } from './message-size.ts';
import { invalidParameter } from './protocol.ts';
import { queueFor, rebindQueue, subscribeQueue, unsubscribeQueue } from './queue-subscriptions.ts';
import { updateRecord } from './subscription-records.ts';
import { arnOf, type Subscription, subscriptionId } from './subscriptions.ts';
import { retryPolicyOf, visibleTopics } from './topic-operations.ts';
import { accountIn, type Topic, type TopicName } from './topics.ts';

const usual = { RawMessageDelivery: 'false', FilterPolicyScope: 'MessageAttributes' };

export const subscriptionOperations: SnsOperations = {
  async Subscribe(context, caller, input, named) {
    const topic = context.topics.get(named);
    const protocol = textIn(input, 'Protocol').toLowerCase();
    if (!['sqs', 'http', 'https'].includes(protocol))
      throw invalidParameter(
        `Protocol ${protocol} is not supported: use sqs, http or https. To call a function as AWS Lambda would, subscribe a queue to the topic. Then create a push (an HTTP delivery job) that sends the queue's messages to the function`,
      );
    const endpoint = textIn(input, 'Endpoint');
    const attributes = changed(context, caller, topic, { protocol, endpoint, attributes: {} }, givenAttributes(input));
    const address = protocol === 'sqs' ? null : readAddress(caller.principal, topic, protocol, endpoint);
    const name = address?.name ?? queueFor(context, caller, topic, endpoint, 'SQS endpoint ARN');
    const id = subscriptionId(topic.name, address === null ? 'queue' : 'push', name);
    const { subscriptions } = context.subscriptions.of(topic);
    if (!subscriptions.has(id)) {
      const { subscriptionsMax } = context.options;
      const full = () =>
        new SqsError(
          'OverLimit',
          `A topic cannot have more than ${subscriptionsMax} subscriptions (sns.subscriptions.max).`,
        );
      if (subscriptions.size >= subscriptionsMax) throw full();
      checkMessageSize(topic.notes.attributes, [
        protocol,
        ...Array.from(subscriptions.values(), (one) => one.protocol),
      ]);
      if (address !== null) await definePush(context, caller, topic, address, attributes);
      else if (!(await subscribeQueue(context, caller, topic, { queue: name, endpoint, attributes }))) throw full();
    }
    const one = get(context, topic, id);
    // A deletion of the topic at the same moment has not seen the push.
    if (one.protocol !== 'sqs' && context.topics.find(named) === null) await deletePush(context, caller, one);
    context.topics.get(named);
    if (!hasAll({ ...usual, ...one.attributes }, attributes))
      throw invalidParameter('Attributes Reason: Subscription already exists with different attributes');
    if (one.protocol === 'sqs') {
      // A queue that was created again needs a new binding, for messages that other protocols publish to the exchange.
      if (one.binding === null) await subscribeQueue(context, caller, topic, one);
      await updateRecord(context, caller, topic, id);
    } else {
      checkOwner(caller, one);
      const { url, headers } = one.opened?.definition ?? {};
      const password = address?.headers?.authorization;
      if (url !== address?.url || (password !== undefined && password !== headers?.authorization))
        throw invalidParameter(
          'Endpoint: the subscription already exists, but it has a different password or its URL was edited. Unsubscribe, then subscribe again',
        );
      if (one.isPending) await askToConfirm(context, caller, topic, one);
    }
    await keepDeadLetterList(context, caller, attributes);
    const isTold = !one.isPending || textOrNone(input, 'ReturnSubscriptionArn')?.toLowerCase() === 'true';
    return { SubscriptionArn: isTold ? arnOf(topic, one) : 'pending confirmation' };
  },

  ConfirmSubscription: async (context, caller, input, named) =>
    confirm(context, caller, context.topics.get(named), textIn(input, 'Token')),

  async Unsubscribe(context, caller, input, named) {
    await untilDone(async () => {
      const one = context.subscriptions.of(named).subscriptions.get(idIn(input));
      if (one === undefined) return true;
      const ownsTopic = context.rights.of(caller.principal, named.vhost).has('configure', 'exchange', named.name);
      if (!ownsTopic) checkOwner(caller, one);
      const by = ownsTopic ? withAllRights(caller) : caller;
      await (one.protocol === 'sqs' ? unsubscribeQueue(context, by, named, one) : deletePush(context, caller, one));
      // A change may have bound the queue again. A new subscription of it stays.
      const left = context.subscriptions.of(named).subscriptions.get(one.id);
      return left?.protocol !== 'sqs' || (left.binding !== null && left.revision === 0);
    });
    return {};
  },

  async SetSubscriptionAttributes(context, caller, input, named) {
    await untilDone(async () => {
      const one = get(context, named, idIn(input));
      checkOwner(caller, one);
      const attributes = changed(context, caller, context.topics.get(named), one, givenAttribute(input));
      if (isDeepStrictEqual(attributes, one.attributes)) return true;
      return one.protocol === 'sqs'
        ? rebindQueue(context, caller, named, one, attributes)
        : changePush(context, caller, one, { attributes: JSON.stringify(attributes) });
    });
    await updateRecord(context, caller, named, idIn(input));
    await keepDeadLetterList(context, caller, givenAttribute(input));
    return {};
  },

  async GetSubscriptionAttributes(context, caller, input, named) {
    const one = get(context, named, idIn(input));
    const { FilterPolicyScope, ...others } = { ...usual, ...one.attributes };
    const push = one.protocol === 'sqs' ? undefined : one.opened?.definition;
    const terms = push && termsOf(push, context.topics.find(named)?.notes.attributes.DeliveryPolicy);
    const Attributes = {
      ...others,
      ...(one.attributes.FilterPolicy !== undefined && { FilterPolicyScope }),
      ...(terms && { EffectiveDeliveryPolicy: JSON.stringify({ healthyRetryPolicy: retryPolicyOf(terms) }) }),
      ...describe(caller, named, one),
      PendingConfirmation: one.isPending,
      ConfirmationWasAuthenticated: !one.isPending,
    };
    return { Attributes };
  },

  ListSubscriptions: async (context, caller, input) => list(context, caller, input, visibleTopics(context, caller)),

  ListSubscriptionsByTopic: async (context, caller, input, named) =>
    list(context, caller, input, [context.topics.get(named)]),
};

export async function confirm(context: SnsContext, by: Author, topic: TopicName, token: string): Promise<Output> {
  let SubscriptionArn = '';
  await untilDone(async () => {
    const one = findByToken(context, topic, token);
    if (one === undefined) throw invalidParameter('Token');
    SubscriptionArn = arnOf(topic, one);
    return !one.isPending || changePush(context, by, one, { pending: undefined });
  });
  return { SubscriptionArn };
}

const idIn = (input: Input): string => textIn(input, 'SubscriptionArn').split(':').at(-1)!;

function get({ subscriptions }: SnsContext, topic: TopicName, id: string): Subscription {
  const found = subscriptions.of(topic).subscriptions.get(id);
  if (found === undefined) throw new BrokerError('not-found', 'Subscription does not exist');
  return found;
}

function checkOwner({ principal }: Caller, one: Subscription): void {
  if (one.protocol !== 'sqs' && !isOwner(principal, one))
    throw new BrokerError('access-refused', `The subscription does not belong to user '${principal.user}'.`);
}

/** Throws unless the result is valid, and the caller may use a new dead-letter queue. */
function changed(
  context: SnsContext,
  caller: Caller,
  topic: Topic,
  { protocol, endpoint = '', attributes: present }: { protocol: string; endpoint?: string; attributes: Attributes },
  changes: Attributes,
): Attributes {
  // Only policies can be removed with an empty value.
  readTerms({ RawMessageDelivery: changes.RawMessageDelivery ?? 'false' });
  const attributes = withChanges(present, changes);
  checkAttributes(attributes);
  const deadLetters = changes.RedrivePolicy === undefined ? null : deadLetterArn(attributes);
  if (deadLetters === null) return attributes;
  queueFor(context, caller, topic, deadLetters, 'RedrivePolicy');
  if (protocol === 'sqs' && endpoint.endsWith('.fifo') && !deadLetters.endsWith('.fifo'))
    throw invalidParameter('RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.');
  return attributes;
}

const describe = ({ principal }: Caller, topic: TopicName, one: Subscription) => ({
  SubscriptionArn: arnOf(topic, one),
  Owner: accountIn(topic),
  Protocol: one.protocol,
  Endpoint: one.protocol === 'sqs' ? one.endpoint : endpointOf(principal, one),
  TopicArn: topic.arn,
});

function list(context: SnsContext, caller: Caller, input: Input, topics: readonly TopicName[]): Output {
  // The comma sorts before all characters of a name.
  const [first = ''] = (textOrNone(input, 'NextToken') ?? '').split(',');
  function* sorted() {
    for (const topic of topics.filter(({ name }) => name >= first)) {
      const { subscriptions } = context.subscriptions.of(topic);
      for (const id of [...subscriptions.keys()].sort()) yield { topic, one: subscriptions.get(id)! };
    }
  }
  const { items, NextToken } = pageOf(input, sorted(), ({ topic, one }) => `${topic.name},${one.id}`);
  const Subscriptions = items.map(({ topic, one }) => ({
    ...describe(caller, topic, one),
    ...(one.isPending && { SubscriptionArn: 'PendingConfirmation' }),
  }));
  return { Subscriptions, NextToken };
}
