// Makes, confirms and ends the pushes that subscribe HTTP addresses. Stateless.
//
// The push is the subscription. Its queue follows from it: publishers and the runner declare a missing one, and `bridges/leftovers.ts` sees to one
// without a push.

import { timingSafeEqual } from 'node:crypto';
import { unescape as decoded } from 'node:querystring';
import type { Author } from '../../../access/changes.ts';
import { hasTag } from '../../../access/roles.ts';
import { pushComponent } from '../../../base/bridge-components.ts';
import { BrokerError } from '../../../base/errors.ts';
import { fieldsOf } from '../../../bridges/sealed.ts';
import type { Principal } from '../../../broker/api.ts';
import type { Attributes } from '../../../broker/notifications/subscription-terms.ts';
import { outgoingQueue } from '../../../broker/topology/sns-topics.ts';
import type { Caller } from '../context.ts';
import { sha256 } from '../sending.ts';
import { isFound, untilDone } from './changes.ts';
import type { SnsContext } from './context.ts';
import { confirmationCopy } from './copies.ts';
import { invalidParameter } from './protocol.ts';
import type { HttpSubscription } from './subscriptions.ts';
import type { Topic, TopicName } from './topics.ts';

export interface Address {
  /** The name of its push. */
  readonly name: string;
  readonly url: string;
  readonly headers?: { readonly authorization: string };
}

/** For what a checked request does to queues that are not its user's, such as the push's own. */
export const withAllRights = <By extends Author>(by: By): By => ({ ...by, principal: { ...by.principal, uid: null } });

/** Throws unless the user may subscribe this address. */
export function readAddress(principal: Principal, topic: Topic, protocol: string, endpoint: string): Address {
  if (topic.isFifo)
    throw invalidParameter(`Invalid protocol type: ${protocol}. Only queues can subscribe to a FIFO topic`);
  if (!endpoint.startsWith(`${protocol}://`) || !URL.canParse(endpoint))
    throw invalidParameter('Endpoint must match the specified protocol');
  if (!hasTag(principal, 'policymaker'))
    throw new BrokerError(
      'access-refused',
      `User '${principal.user}' needs the policymaker tag to subscribe an HTTP or HTTPS endpoint.`,
    );
  const { username, password } = new URL(endpoint);
  const url = endpoint.replace(/^(https?:\/\/)[^/?#\\]*@/, '$1');
  const name = `sns.${topic.name.slice(0, 200)}.${sha256(`${topic.name} ${url}`).slice(0, 12)}`;
  if (username + password === '') return { name, url };
  return {
    name,
    url,
    headers: { authorization: `Basic ${Buffer.from(decoded(`${username}:${password}`)).toString('base64')}` },
  };
}

export const isOwner = (principal: Principal, { opened }: HttpSubscription): boolean =>
  hasTag(principal, 'administrator') || opened?.userUid === principal.uid;

/** Many addresses have a secret in them, so other users see only the host. */
export function endpointOf(principal: Principal, subscription: HttpSubscription): string {
  if (subscription.opened === null) return '****';
  const { url, headers } = subscription.opened.definition;
  if (!isOwner(principal, subscription)) return `${new URL(url).origin}/****`;
  const [, basic] = /^Basic (.+)/.exec(headers?.authorization ?? '') ?? [];
  if (basic === undefined) return url;
  return url.replace('//', `//${encodeURIComponent(Buffer.from(basic, 'base64').toString().split(':')[0]!)}:****@`);
}

export async function definePush(
  context: SnsContext,
  by: Author,
  topic: TopicName,
  { name, ...address }: Address,
  attributes: Attributes,
): Promise<void> {
  const push = { vhost: topic.vhost, component: pushComponent, name };
  if (context.admin.metadata.parameters.parameter(topic.vhost, pushComponent, name) !== undefined)
    throw invalidParameter(
      `Endpoint: Warren cannot create the HTTP delivery job '${name}' for this subscription, because another job has that name. Delete the other job with 'warren pushes delete'`,
    );
  const value = { topic: topic.name, ...address, attributes: JSON.stringify(attributes), pending: true };
  await context.pushes.put(by, push, value, true).catch((error) => {
    const isInvalid = error instanceof BrokerError && error.code === 'precondition-failed';
    throw isInvalid ? invalidParameter(error.detail.replace(/^value\.(url|topic)/, 'Endpoint')) : error;
  });
}

/** Returns false if another request has changed or ended the subscription meanwhile. */
export async function changePush(
  { pushes }: SnsContext,
  by: Author,
  { push, opened }: HttpSubscription,
  changes: object,
): Promise<boolean> {
  if (opened === null)
    throw invalidParameter(
      'SubscriptionArn: the subscription cannot be read, because it was encrypted with a different cluster secret. Unsubscribe, and subscribe again',
    );
  return isFound(pushes.amend(by, push, changes));
}

export async function declareOwnQueue(
  { admin }: SnsContext,
  by: Author,
  { push, queue }: HttpSubscription,
): Promise<void> {
  await admin.as(withAllRights(by), push.vhost, (client) =>
    client.ask((channel, reply) => channel.declareQueue(outgoingQueue(queue), reply)),
  );
}

/** Has the token sent to the address. */
export async function askToConfirm(
  context: SnsContext,
  caller: Caller,
  topic: Topic,
  subscription: HttpSubscription,
): Promise<void> {
  await declareOwnQueue(context, caller, subscription);
  const queue = context.admin.metadata.queue(topic.vhost, subscription.queue);
  const token = subscription.opened?.definition.token;
  if (queue === undefined || token === undefined) return;
  const copy = { queues: [queue.uid], ...(await confirmationCopy(context, caller, topic, token)) };
  const request = { exchange: topic.name, bytes: copy.head.length, isOrdered: false, copies: [copy] };
  await context.clients.fanOut(withAllRights(caller).principal, topic.vhost, request, context.options.windowBytes);
}

export function findByToken(
  { subscriptions }: SnsContext,
  topic: TopicName,
  token: string,
): HttpSubscription | undefined {
  const given = Buffer.from(token);
  return [...subscriptions.of(topic).subscriptions.values()].find((one): one is HttpSubscription => {
    const own = one.protocol === 'sqs' ? undefined : one.opened?.definition.token;
    return own?.length === given.length && timingSafeEqual(Buffer.from(own), given);
  });
}

/** Drops the messages that wait for the address. A later subscription of it has another queue, and stays. */
export async function deletePush({ admin }: SnsContext, by: Author, { push, queue }: HttpSubscription): Promise<void> {
  await untilDone(async () => {
    const present = admin.metadata.parameters.parameter(push.vhost, push.component, push.name);
    if (present === undefined || fieldsOf(present)?.queue !== queue) return true;
    return isFound(admin.change(by, { kind: 'clearParameter', ...push, expects: present.value }));
  });
  await admin.as(withAllRights(by), push.vhost, (client) =>
    client.ask((channel, reply) => channel.deleteQueue(queue, false, false, reply)),
  );
}
