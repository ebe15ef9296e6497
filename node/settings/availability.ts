// Settings: silent, starting and stopping nodes, and the placement of leaders.

import type { ClusterLimits } from '../../cluster/index.ts';
import { integer, type Table, type Values } from './spec.ts';

export const availabilitySettings = {
  'node.suspect.milliseconds': integer(
    1000,
    100,
    600_000,
    'After a node has been unresponsive for this long, queues deliver no new messages to the consumers on that node until the node responds again.',
  ),
  'node.dead.milliseconds': integer(
    5000,
    500,
    600_000,
    "After a node has been unresponsive for this long, the cluster fences it: the node is treated as dead, and its consumers' unacknowledged messages are requeued.",
  ),
  'node.refused.milliseconds': integer(
    200,
    50,
    600_000,
    'How long the cluster waits before it treats a crashed node as dead. A node counts as crashed when two other nodes get "connection refused" from it. A node that is only unresponsive is treated as dead after node.dead.milliseconds instead.',
  ),
  'lease.milliseconds': integer(
    2500,
    100,
    60_000,
    "The duration of the metadata lease, which is a node's time-limited permission to route messages. A node that is cut off from the cluster for this long stops routing. When a node hangs, declarations of queues and exchanges can be delayed by about this long.",
  ),
  'lease.renew.milliseconds': integer(
    1500,
    50,
    60_000,
    'A node renews its metadata lease (its time-limited permission to route messages) when less than this time remains on the lease.',
  ),
  'lease.request.milliseconds': integer(
    500,
    10,
    10_000,
    'How long a node waits before it retries a request to obtain or renew its metadata lease (its time-limited permission to route messages).',
  ),
  'lease.clock.step.milliseconds': integer(
    500,
    10,
    60_000,
    'A node detects that its machine was suspended by comparing the wall clock with the monotonic clock. If the clocks drift apart by more than this, the node gives up its metadata lease (its time-limited permission to route messages).',
  ),
  'lease.contact.milliseconds': integer(
    500,
    200,
    60_000,
    'A node must stay in contact with at least one other node. If no other node hears from it for this long, it stops routing messages. Must be the same on all nodes.',
  ),
  'balance.milliseconds': integer(
    250,
    10,
    600_000,
    'The interval at which the cluster checks that Raft leaders are spread evenly across the nodes.',
  ),
  'hand.over.milliseconds': integer(
    2000,
    0,
    60_000,
    'The maximum time that a node spends transferring its Raft leadership to other nodes during shutdown.',
  ),
  'start.catchup.milliseconds': integer(
    5_000,
    0,
    600_000,
    'The maximum time that a starting node spends applying the log entries that it missed before it begins to serve clients.',
  ),
  'start.lead.after.milliseconds': integer(
    3_000,
    0,
    600_000,
    'How long a restarted node serves clients before it becomes the leader of queues again.',
  ),
} as const satisfies Table;

export const availabilityLimits = (settings: Values<typeof availabilitySettings>) =>
  ({
    suspectMilliseconds: settings['node.suspect.milliseconds'],
    nodeDeadMilliseconds: settings['node.dead.milliseconds'],
    nodeRefusedMilliseconds: settings['node.refused.milliseconds'],
    balanceMilliseconds: settings['balance.milliseconds'],
    handOverMilliseconds: settings['hand.over.milliseconds'],
    catchUpMilliseconds: settings['start.catchup.milliseconds'],
    leadAfterMilliseconds: settings['start.lead.after.milliseconds'],
    lease: {
      milliseconds: settings['lease.milliseconds'],
      renewMilliseconds: settings['lease.renew.milliseconds'],
      requestMilliseconds: settings['lease.request.milliseconds'],
      clockStepMilliseconds: settings['lease.clock.step.milliseconds'],
      contactMilliseconds: settings['lease.contact.milliseconds'],
    },
  }) satisfies Partial<ClusterLimits>;
