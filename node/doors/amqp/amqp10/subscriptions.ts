// Finds or makes the queue of a link whose source is a topic or an exchange. Each step is one of the link's attach. PURE, without state.
//
//   subscription     its queue                     ends
//   plain            exclusive, in memory          with its link
//   shared           jms-shared.CLIENT.NAME        with its last link
//   durable          jms-durable.CLIENT.NAME       when a client closes its link, and no other link is attached
//
// The queue's binding holds topic, selector and noLocal. A durable subscription that is not shared has a single active consumer: so a client that
// has left a dead node waits for its earlier link's end, and keeps the order.

import { createHash } from 'node:crypto';
import { invalidField } from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Arguments, Binding, QueueDeclaration, Reply } from '../../../broker/api.ts';
import { jmsArguments, subscriptionMark, withoutLineBreaks } from '../../../broker/names.ts';
import { isShort } from '../../../message/amqp10/tables.ts';
import { SelectiveArgument } from '../../../message/filters/bindings.ts';
import { cutText } from '../../../message/table.ts';
import type { Link } from './link.ts';

export interface Subscription {
  readonly exchange: string;
  readonly pattern: string;
  readonly selector: string | null;
  readonly noLocal: boolean;
  readonly isDurable: boolean;
  readonly isShared: boolean;
  /** The subscription belongs to no client id. */
  readonly isGlobal: boolean;
}

const single = 'x-single-active-consumer';
/** A shared subscription whose first link never came goes after this time. */
const unusedMilliseconds = 60_000;

export const isNamed = ({ isDurable, isShared }: Subscription): boolean => isDurable || isShared;

/** Links of one shared subscription have names such as `N`, `N|2` and `N|global3`. */
function queueOf(
  { name: linkName, host }: Link,
  { isDurable, isShared, isGlobal }: Pick<Subscription, 'isDurable' | 'isShared' | 'isGlobal'>,
): string {
  const client = isGlobal ? '' : host.connection.containerId.replaceAll('%', '%25').replaceAll('.', '%2E');
  const name = isShared ? linkName.split('|', 1)[0]! : linkName;
  const queue = `jms-${isDurable ? 'durable' : 'shared'}.${client}.${name}`;
  if (!isGlobal && client === '')
    throw invalidField(
      "a durable or shared subscription requires a container-id (the JMS client ID) or the 'global' capability",
    );
  if (isShort(queue) && !/[\r\n]/.test(queue)) return queue;
  return `${cutText(withoutLineBreaks(queue), 200)}~${createHash('sha256').update(queue).digest('base64url')}`;
}

function bindingOf({ host }: Link, subscription: Subscription, name: string): Binding {
  const { exchange: source, pattern: routingKey, selector, noLocal } = subscription;
  const table: Arguments = {
    ...(isNamed(subscription) && { [subscriptionMark]: true }),
    ...(selector !== null && { [SelectiveArgument.selector]: selector }),
    ...(noLocal && { [SelectiveArgument.noLocal]: host.connection.containerId }),
  };
  return { source, destination: { kind: 'queue', name }, routingKey, arguments: table };
}

const isSame = (one: Binding, other: Binding): boolean =>
  one.source === other.source &&
  one.routingKey === other.routingKey &&
  Object.values(SelectiveArgument).every((name) => one.arguments[name] === other.arguments[name]);

const isMarked = (binding: Binding): boolean => binding.arguments[subscriptionMark] === true;
const isSharedQueue = ({ host }: Link, name: string): boolean =>
  host.backend.describeQueue(name)?.arguments[single] !== true;
const inUse = (problem: string) => new BrokerError('resource-locked', problem);

function declarationOf({ isDurable, isShared }: Subscription, name: string): QueueDeclaration {
  const table = {
    ...jmsArguments,
    ...(!isShared && { [single]: true }),
    ...(!isDurable && { 'x-expires': unusedMilliseconds }),
  };
  return { name, durable: true, exclusive: false, autoDelete: !isDurable, arguments: table };
}

/** `table`: the arguments of its queue. */
export function subscribePlainly(
  link: Link,
  subscription: Subscription,
  table: Arguments,
  next: (queue: string) => void,
): void {
  link.declareOwnQueue(table, (name) =>
    link.host.backend.bind(
      bindingOf(link, subscription, name),
      link.step(() => next(name)),
    ),
  );
}

/** Replies with the queue. `not-found` may mean that the last link of a shared subscription has just taken the queue with it. */
export function subscribeByName(link: Link, subscription: Subscription, reply: Reply<string>): void {
  const { backend } = link.host;
  const name = queueOf(link, subscription);
  const binding = bindingOf(link, subscription, name);
  const differs = () =>
    link.fail(
      inUse(
        `the subscription in queue '${name}' has consumers, so this link cannot change its topic, selector or noLocal setting`,
      ),
    );
  // Of two clients that make the subscription at once, the first binding stays.
  const compare: Reply<readonly Binding[]> = (outcome) => {
    if (!outcome.ok) return reply(outcome);
    if (isSame(outcome.value.find(isMarked) ?? binding, binding)) reply({ ok: true, value: name });
    else backend.unbind(binding, differs);
  };
  const bind = () =>
    backend.bind(binding, (outcome) =>
      outcome.ok ? backend.bindingsOf(name, 'receive messages', compare) : reply(outcome),
    );
  const begin = () => backend.declareQueue(declarationOf(subscription, name), link.step(bind));
  const resume = (bindings: readonly Binding[]) => {
    if (isSharedQueue(link, name) !== subscription.isShared)
      throw inUse(
        `a subscription with this name already exists in queue '${name}', and is ${subscription.isShared ? 'not ' : ''}shared. Shared and unshared subscriptions cannot have the same name: unsubscribe first, or choose another name`,
      );
    const own = bindings.filter(isMarked);
    if (own.length === 0 || own.some((one) => isSame(one, binding))) return bind();
    // JMS: another topic, selector or noLocal under the same name is a new subscription.
    backend.deleteQueue(name, true, false, (outcome) => {
      if (outcome.ok || outcome.error.code !== 'precondition-failed') return link.step(begin)(outcome);
      differs();
    });
  };
  const find = () =>
    backend.bindingsOf(name, 'receive messages', (outcome) => {
      if (outcome.ok || outcome.error.code !== 'not-found') link.step(resume)(outcome);
      else link.attempt(begin);
    });
  // A subscription whose binding is refused must neither make a queue nor delete one.
  backend.checkBinding(binding, link.step(find));
}

/** Finds the durable subscription of a link without a source. Clients of JMS attach such a link to unsubscribe, and do not read the error of a detach. */
export function findSubscription(
  link: Link,
  isGlobal: boolean,
  next: (queue: string, subscription: Subscription) => void,
): void {
  const { backend } = link.host;
  const whole = queueOf(link, { isDurable: true, isShared: false, isGlobal });
  const shared = queueOf(link, { isDurable: true, isShared: true, isGlobal });
  const name = backend.hasQueue(whole) || !isSharedQueue(link, shared) ? whole : shared;
  const found = (bindings: readonly Binding[]) => {
    const { source: exchange = '', routingKey: pattern = '', arguments: table = {} } = bindings.find(isMarked) ?? {};
    const selector = table[SelectiveArgument.selector];
    const subscription = {
      ...{ exchange, pattern, isGlobal, isDurable: true, isShared: isSharedQueue(link, name) },
      selector: typeof selector === 'string' ? selector : null,
      noLocal: SelectiveArgument.noLocal in table,
    };
    backend.checkQueue(
      name,
      link.step(({ consumers }) => {
        if (consumers > 0)
          throw inUse(`cannot remove or resume the subscription: its queue '${name}' has consumers; close them first`);
        next(name, subscription);
      }),
    );
  };
  backend.bindingsOf(name, 'declare and delete queues', link.step(found));
}
