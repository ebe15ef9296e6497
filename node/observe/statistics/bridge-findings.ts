// Findings about the pushes, shovels and links that one process runs, and about their queues and streams.
//
// State owned: since when each condition has held.

import type { PolicyRecord, QueueRecord } from '../../../cluster/index.ts';
import { pushComponent, shovelComponent } from '../../base/bridge-components.ts';
import { linkComponent } from '../../bridges/federation/definition.ts';
import { searchesMax } from '../../bridges/federation/links.ts';
import type { BridgeStatus } from '../../bridges/status.ts';
import { type Condition, Conditions } from './conditions.ts';
import type { Depth, Finding } from './counts.ts';
import { count } from './findings.ts';

export interface BridgeLimits {
  /** How long a bridge must be down or blocked to be a finding. */
  readonly pushMilliseconds: number;
  /** How long failures and skipped records are a finding after the last one. */
  readonly errorMilliseconds: number;
}

/** Of each kind. One outage can stop all pushes. */
const findingsMax = 10;
const failuresMin = 10;

export class BridgeFindings {
  readonly #limits: BridgeLimits;
  readonly #conditions = new Conditions();

  constructor(limits: BridgeLimits) {
    this.#limits = limits;
  }

  /** `now`: milliseconds since 1970. */
  findings(statuses: readonly BridgeStatus[], now: number): Finding[] {
    const { pushMilliseconds, errorMilliseconds } = this.#limits;
    const first = (fits: (status: BridgeStatus) => boolean) =>
      [pushComponent, shovelComponent, linkComponent].flatMap((component) =>
        statuses
          .filter((one) => one.component === component && fits(one))
          .sort((a, b) => a.since - b.since)
          .slice(0, findingsMax),
      );
    const isRecent = (at: number | null = null) => at !== null && now - at < errorMilliseconds;
    const halted = ['down', 'blocked'].flatMap((wanted) =>
      first(({ state, since }) => state === wanted && now - since >= pushMilliseconds),
    );
    const failing = first(
      ({ state, failedInRow, lastAnswer }) =>
        state === 'running' && failedInRow >= failuresMin && isRecent(lastAnswer?.at),
    );
    const late = first(({ skippedAt }) => isRecent(skippedAt));
    this.#conditions.update([...failing.map(findingOfFailures), ...late.map(findingOfSkipped)], now);
    return [...halted.map(findingOfObstacle), ...this.#conditions.all];
  }
}

function findingOfObstacle({ vhost, component, name, state, since, reason, hint }: BridgeStatus): Finding {
  const isLink = component === linkComponent;
  if (isLink || component === shovelComponent)
    return {
      severity: 'warning',
      kind: isLink ? 'federation-link-held-up' : 'shovel-held-up',
      object: { kind: isLink ? 'link' : 'shovel', name, vhost },
      since,
      text: `${isLink ? 'The federation link for' : 'Shovel'} ${name} is not forwarding messages`,
      cause: reason!,
      hint: hint!,
    };
  const isDown = state === 'down';
  return {
    severity: 'warning',
    kind: isDown ? 'push-target-down' : 'push-blocked',
    object: { kind: 'push', name, vhost },
    since,
    text: `Push ${name} is not delivering messages: ${isDown ? 'its HTTP endpoint is not accepting them' : 'the push is blocked'}`,
    cause: reason!,
    hint: hint!,
  };
}

const findingOfFailures = ({ vhost, name, failedInRow, lastAnswer }: BridgeStatus): Condition => ({
  severity: 'warning',
  kind: 'push-messages-fail',
  object: { kind: 'push', name, vhost },
  text: `The last ${failedInRow} delivery attempts of push ${name} failed`,
  cause: `the last result was: ${lastAnswer!.text}`,
  hint: 'check the log of the HTTP endpoint. Pause the push until the problem is fixed, because messages that keep failing can be dead-lettered',
});

function findingOfSkipped({ vhost, component, name, skipped }: BridgeStatus): Condition {
  const isPush = component === pushComponent;
  return {
    severity: 'warning',
    kind: isPush ? 'push-records-skipped' : 'shovel-records-skipped',
    object: { kind: isPush ? 'push' : 'shovel', name, vhost },
    text: `${isPush ? 'Push' : 'Shovel'} ${name} skipped ${count(skipped, 'record')}`,
    cause: "the stream's retention limits removed the records before they were sent",
    hint: `increase the retention of the stream${isPush ? ', or make the HTTP endpoint faster' : ''}`,
  };
}

/** For the own queue of a shovel that no definition has any more. */
export const findingOfLeftover = ({ vhost, name }: QueueRecord, { ready, waitsSince }: Depth): Finding => ({
  severity: 'warning',
  kind: 'shovel-queue-left-over',
  object: { kind: 'queue', name, vhost },
  since: waitsSince,
  text: `Queue ${name} still has ${count(ready, 'message')} left over from a ${name.startsWith('amq.sns.') ? 'push' : 'shovel'}`,
  cause:
    'this queue buffered messages for a shovel or a push (delivery to an HTTP endpoint). That shovel or push was deleted or given a different source before it had forwarded all messages',
  hint: 'move or purge the messages. Warren then deletes the empty queue',
});

export const findingOfNoUpstream = ({ vhost, name }: Pick<PolicyRecord, 'vhost' | 'name'>): Condition => ({
  severity: 'warning',
  kind: 'federation-upstream-missing',
  object: { kind: 'policy', name, vhost },
  text: `Policy ${name} enables federation but matches no upstream`,
  cause: 'the policy does not refer to any upstream that exists in its virtual host',
  hint: 'add the upstream, or correct the policy or the upstream set that the policy refers to',
});

export const findingOfMissingSubscriber = (vhost: string, topic: string, queue: string): Condition => ({
  severity: 'warning',
  kind: 'sns-queue-missing',
  object: { kind: 'queue', name: queue, vhost },
  text: `Queue ${queue} is subscribed to the SNS topic ${topic}, but the queue does not exist`,
  cause:
    "the queue was deleted. Messages for this queue are sent to the subscription's dead-letter queue, or dropped if the subscription has none",
  hint: 'create the queue again, or unsubscribe it',
});

export const findingOfLinks = (clusterName: string, linkCount: number): Condition => ({
  severity: 'warning',
  kind: 'federation-links-too-many',
  object: { kind: 'cluster', name: clusterName },
  text: `Policies require more federation links than the limits allow: Warren runs only ${count(linkCount, 'link')}`,
  cause: `the policies need more links than bridges.links.max, or one virtual host uses more than ${searchesMax} upstream sets and upstream patterns in total`,
  hint: `if bridges.links.max is ${linkCount}, raise it on every node. Otherwise, use fewer upstream sets and upstream patterns`,
});

/** Returns the finding of a queue that only pushes or only shovels read; null: it does not grow. */
export function findingOfBridged(
  { vhost, name }: QueueRecord,
  { ready, growsSince, readyRate, growth = readyRate }: Depth,
  bridges: 'pushes' | 'shovels',
): Finding | null {
  if (growsSince === 0) return null;
  const areShovels = bridges === 'shovels';
  return {
    severity: 'warning',
    kind: areShovels ? 'queue-with-slow-shovels' : 'queue-with-slow-pushes',
    object: { kind: 'queue', name, vhost },
    since: growsSince,
    text: `Queue ${name} is growing by ${count(Math.max(1, Math.round(growth)), 'message')} per second: its ${bridges} are not keeping up`,
    cause: `the queue has ${count(ready, 'ready message')}`,
    hint: areShovels
      ? 'check with `warren shovels` that the shovels are running. If they are, raise their src-prefetch-count'
      : 'check with `warren pushes` that the pushes are running. If they are, raise their concurrency or rate, or make the HTTP endpoint faster',
  };
}
