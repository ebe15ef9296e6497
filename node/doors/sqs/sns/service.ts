// Amazon SNS, for the requests whose sender the door of SQS has found.
//
//   request ──► protocol ──► fresh metadata ──► right on the topic ──► operation
//
// State owned: the last sequence number.

import { isInForce, notYetInForce } from '../../../../cluster/index.ts';
import type { Entrance } from '../../../access/entrance.ts';
import { accessOf } from '../../../access/operations.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { ManagedNode } from '../../door.ts';
import { checkPolicy } from '../access-policy.ts';
import type { Caller, SqsContext } from '../context.ts';
import { SqsError } from '../errors.ts';
import type { Answer, Input, RawRequest } from '../protocol.ts';
import { textIn } from '../values.ts';
import type { SnsContext, SnsOptions } from './context.ts';
import { findByToken } from './http-subscriptions.ts';
import { invalidParameter, readSnsCall, writeSnsAnswer } from './protocol.ts';
import { publishOperations } from './publishing.ts';
import { Signatures } from './signatures.ts';
import { confirm, subscriptionOperations } from './subscription-operations.ts';
import { Subscriptions } from './subscriptions.ts';
import { topicOperations } from './topic-operations.ts';
import { noTopic, type TopicName, Topics } from './topics.ts';

export const snsOperations = { ...topicOperations, ...subscriptionOperations, ...publishOperations };

export class SnsService {
  readonly #context: SnsContext;
  readonly #entrance: Entrance;
  readonly #valueBytesMax: number;
  #sequence = 0n;

  constructor(sqs: SqsContext, { pushes, entrance, sealer }: ManagedNode, options: SnsOptions, valueBytesMax: number) {
    const { admin, queues, wall } = sqs;
    const nextSequence = () => {
      const now = 10n ** 19n + BigInt(Math.floor(wall())) * 100_000n;
      return `${(this.#sequence = now > this.#sequence ? now : this.#sequence + 1n)}`;
    };
    const [topics, subscriptions] = [new Topics(admin, queues), new Subscriptions(admin, pushes)];
    const signatures = new Signatures(admin, sealer, options.certificateUrl);
    this.#context = { ...sqs, options, pushes, signatures, topics, subscriptions, nextSequence, recording: new Map() };
    this.#entrance = entrance;
    this.#valueBytesMax = valueBytesMax;
  }

  async answer(request: RawRequest, caller: Caller, requestId: string): Promise<Answer> {
    const { admin } = this.#context;
    const { operation, input } = readSnsCall(request, this.#valueBytesMax);
    if (!Object.hasOwn(snsOperations, operation))
      throw new SqsError('UnknownOperationException', `The operation ${operation} is unknown or not supported.`);
    if (!isInForce('notifications', admin.metadata.machineVersion))
      throw new BrokerError('unavailable', notYetInForce('notifications', 'Amazon SNS', admin.metadata));
    // The body may have taken long, and old metadata may lack a subscription.
    if (!admin.isFresh) await this.#context.clients.whenFresh();
    const isList = operation === 'ListTopics' || operation === 'ListSubscriptions';
    const topic = isList ? { vhost: caller.vhost, name: '', arn: '' } : this.#topicOf(operation, caller, input);
    try {
      if (!isList) this.#checkRight(operation, caller, topic);
      const attributes = this.#context.topics.find(topic)?.notes.attributes;
      if (attributes !== undefined) checkPolicy(caller, 'sns', operation, topic.name, attributes);
      const trace = /^[ -~]{1,256}$/.exec(request.header('x-amzn-trace-id') ?? '')?.[0];
      const output = await snsOperations[operation]!(this.#context, { ...caller, trace }, input, topic);
      // An operation may have found its work done by another request, whose result not every node knows yet.
      if (!Object.hasOwn(publishOperations, operation)) await admin.whenVisible();
      return writeSnsAnswer(operation, output, requestId);
    } catch (error) {
      admin.changes.refused(caller, operation, error, { vhost: topic.vhost, object: topic.name || undefined });
      throw error;
    }
  }

  /** Answers a request for a `SigningCertURL`, which needs no login. */
  async certificate({ url }: RawRequest): Promise<Answer> {
    const { clients, signatures } = this.#context;
    // Another node may have created the key a moment ago.
    if (signatures.certificateAt(url) === null) await clients.whenFresh();
    const body = signatures.certificateAt(url);
    if (body === null) throw new BrokerError('not-found', 'This cluster has no SNS signing certificate at this URL.');
    return { status: 200, headers: { 'content-type': 'application/x-pem-file' }, body };
  }

  /** Answers the visit of a `SubscribeURL`. Without the token nobody learns whether the topic exists. */
  async confirm(request: RawRequest, remoteAddress: string, requestId: string): Promise<Answer> {
    const { admin, clients, topics } = this.#context;
    const { input } = readSnsCall(request, this.#valueBytesMax);
    await clients.whenFresh();
    const [topic, token] = [topics.nameInArn('TopicArn', textIn(input, 'TopicArn')), textIn(input, 'Token')];
    const opened = topic === null ? null : (findByToken(this.#context, topic, token)?.opened ?? null);
    if (topic === null || opened === null) {
      await this.#entrance.failed(
        '',
        remoteAddress,
        'Amazon SNS: a request to confirm a subscription has an unknown token, which counts as a failed login',
      );
      throw invalidParameter('Token');
    }
    const principal = { user: opened.definition.user, uid: opened.userUid, tags: [] };
    const output = await confirm(this.#context, { principal, remoteAddress }, topic, token);
    await admin.whenVisible();
    return writeSnsAnswer('ConfirmSubscription', output, requestId);
  }

  #topicOf(operation: string, { vhost, region }: Caller, input: Input): TopicName {
    const { topics } = this.#context;
    if (operation === 'CreateTopic') return topics.named(vhost, textIn(input, 'Name'), region);
    if (input.PhoneNumber !== undefined) throw invalidParameter('PhoneNumber: SMS is not supported');
    const field = fieldOf(operation, input);
    const topic = topics.nameInArn(field, textIn(input, field));
    if (topic === null) throw noTopic();
    return topic;
  }

  /** Throws also if there is no such topic: the error tells nothing about the topics of others. */
  #checkRight(operation: string, { principal }: Caller, topic: TopicName): void {
    const { on } = accessOf(operation, 'sns');
    // Programs learn the ARN of a topic by creating it again.
    const isLookup = operation === 'CreateTopic' && this.#context.topics.find(topic) !== null;
    const needed = on.exchange ?? on.source!;
    if (this.#context.rights.of(principal, topic.vhost).has(isLookup ? 'any' : needed, 'exchange', topic.name)) return;
    const what = needed === 'any' ? 'any permission' : `the ${needed} permission`;
    throw new BrokerError(
      'access-refused',
      `User '${principal.user}' does not have ${what} on the exchange '${topic.name}'.`,
    );
  }
}

/** The parameter by which an operation names its topic. */
function fieldOf(operation: string, input: Input): string {
  if (operation.endsWith('Resource')) return 'ResourceArn';
  if (operation === 'Unsubscribe' || operation.endsWith('SubscriptionAttributes')) return 'SubscriptionArn';
  return input.TopicArn === undefined && input.TargetArn !== undefined ? 'TargetArn' : 'TopicArn';
}
