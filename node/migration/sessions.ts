// Keeps the subscriptions of imported MQTT sessions in step with RabbitMQ. A session that changes there still has its client there, so its copy follows.
// A session that is unchanged there is left alone, because its client may have moved and changed it here.

import { hash } from 'node:crypto';
import { bindsSession } from '../broker/mqtt-imports.ts';
import { optionsOf } from '../broker/mqtt-names.ts';
import type { CopyRecord } from './copy-record.ts';
import { type Definitions, itemsOf, missingDefinitions } from './definitions.ts';
import { labelOf, type QueueRow } from './queue-rules.ts';

export interface BindingRow {
  readonly vhost: string;
  readonly source: string;
  readonly destination: string;
  readonly routing_key: string;
  readonly arguments: Readonly<Record<string, never>>;
  /** Names the binding in the management API. Exports lack it. */
  readonly properties_key?: string;
}

export interface SessionChanges {
  /** The other broker's definitions, without the bindings of unchanged sessions. */
  readonly wanted: Definitions;
  /** Imported subscriptions that have ended there. */
  readonly ended: readonly BindingRow[];
  /** Call this when the cluster has taken the changes. */
  record(): Promise<void>;
}

const sessionOf = ({ vhost, destination: name }: BindingRow): string => labelOf({ vhost, name });
/** MQTT clients can read the record, so it has no client ids. */
const recordNameOf = (label: string): string => hash('sha256', label, 'base64').slice(0, 12);
const bindingsIn = (definitions: Definitions) => itemsOf<BindingRow>(definitions, 'bindings');

/** `sessions`: the session queues to compare. `there` must have them in Warren's form. */
export async function compareSessions(
  sessions: readonly QueueRow[],
  there: Definitions,
  here: Definitions,
  recordOf: (vhost: string) => Promise<CopyRecord>,
): Promise<SessionChanges> {
  const subscriptions = Map.groupBy(bindingsIn(there).filter(bindsSession), sessionOf);
  const present = new Set(itemsOf<QueueRow>(here, 'queues').map(labelOf));
  const contentOf = (label: string) =>
    (subscriptions.get(label) ?? []).map((one) => JSON.stringify([one.routing_key, one.arguments])).sort();
  const [unchanged, changed] = [new Set<string>(), new Map<string, CopyRecord>()];
  for (const queue of sessions) {
    const [label, record] = [labelOf(queue), await recordOf(queue.vhost)];
    if (present.has(label) && record.has('session', recordNameOf(label), contentOf(label))) unchanged.add(label);
    else changed.set(label, record);
  }
  const imported = bindingsIn(here).filter(
    (one) =>
      one.properties_key !== undefined &&
      bindsSession(one) &&
      changed.has(sessionOf(one)) &&
      optionsOf(one.arguments).splitsDots,
  );
  const bindings = bindingsIn(there).filter((one) => !bindsSession(one) || !unchanged.has(sessionOf(one)));
  return {
    wanted: { ...there, bindings },
    ended: bindingsIn(missingDefinitions({ bindings: imported }, { bindings }, undefined)),
    async record() {
      for (const [label, record] of changed) record.add('session', recordNameOf(label), contentOf(label));
      for (const record of new Set(changed.values())) await record.save();
    },
  };
}

/**
 * Returns the `ended` subscriptions whose queue is still in RabbitMQ, which means that the device has unsubscribed. The others ended with their queue,
 * which must not change the session here. `queues`: RabbitMQ's own names, listed after the export.
 */
export function unsubscribedAmong(ended: readonly BindingRow[], queues: readonly QueueRow[]): BindingRow[] {
  const present = new Set(queues.map(labelOf));
  return ended.filter(({ vhost, destination, arguments: given }) =>
    present.has(labelOf({ vhost, name: destination.replace(/1$/, `${optionsOf(given).qos}`) })),
  );
}
