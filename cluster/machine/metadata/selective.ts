// Bindings that take only some of the messages that match them: those with a selector of JMS, or without the messages of one client. PURE.
//
// No machine evaluates them, because a corrected evaluator would split replicas. A cached route has all their queues, and names them as `selective`.
// The node that sends a message removes those that do not select it.

import { argumentOf } from './arguments.ts';
import type { Arguments, RoutingType } from './topology-types.ts';

/** The arguments that make a binding to a queue selective. `erlangSelector`: as RabbitMQ's client for JMS writes it. `noLocal`: a client id. */
export const SelectiveArgument = {
  selector: 'x-jms-selector',
  erlangSelector: 'rjms_erlang_selector',
  noLocal: 'x-jms-no-local',
} as const;
const names = Object.values(SelectiveArgument);

export const hasSelectors = (type: RoutingType | null): boolean => type === 'topic' || type === 'x-jms-topic';

export const isSelective = (table: Arguments): boolean => names.some((name) => argumentOf(table, name) !== undefined);
