// The settings that a queue has, and the source of each: its declaration, or a policy.

import type { Queue } from '../../../../http-answers/index.ts';
import { byteSize, count, dash, duration } from './format.ts';
import { html } from './html.ts';

const titles: Readonly<Record<string, string>> = {
  'max-length': 'Max length',
  'max-length-bytes': 'Max size',
  'max-age': 'Retention time',
  compacted: 'Compacted',
  overflow: 'Overflow behavior',
  'delivery-limit': 'Delivery limit',
  'dead-letter-exchange': 'Dead-letter exchange',
  'dead-letter-routing-key': 'Dead-letter routing key',
  'dead-letter-strategy': 'Dead-letter strategy',
  'message-ttl': 'Message TTL',
  expires: 'Expires when unused for',
  'queue-type': 'Type',
  'single-active-consumer': 'Single active consumer',
  'max-priority': 'Max priority',
  'message-groups': 'Message groups',
  'delayed-retry-type': 'Delayed retry type',
  'delayed-retry-min': 'Min retry delay',
  'delayed-retry-max': 'Max retry delay',
  'delayed-retry-multiplier': 'Retry delay multiplier',
  'deduplication-window': 'Deduplication window',
  'consumer-timeout': 'Consumer timeout',
};
/** Settings that are times in milliseconds. */
const times: ReadonlySet<string> = new Set([
  'max-age',
  'message-ttl',
  'expires',
  'delayed-retry-min',
  'delayed-retry-max',
  'deduplication-window',
  'consumer-timeout',
]);

function textOf(name: string, value: unknown): string {
  if (typeof value === 'number') {
    if (times.has(name)) return value < 1000 ? `${count(value)} ms` : duration(value / 1000);
    return name === 'max-length-bytes' ? byteSize(value) : count(value);
  }
  return typeof value === 'string' ? value : JSON.stringify(value);
}

export function Settings({ queue }: { queue: Queue }) {
  const { arguments: declared = {}, effective_policy_definition: byPolicy, policy, operator_policy: operator } = queue;
  const source = [policy && `policy ${policy}`, operator && `operator policy ${operator}`].filter(Boolean).join(', ');
  const rows = new Map<string, readonly [value: unknown, source: string]>();
  for (const [name, value] of Object.entries(byPolicy ?? {})) rows.set(name, [value, source]);
  for (const [name, value] of Object.entries(declared)) rows.set(name.replace(/^x-/, ''), [value, 'declared']);
  if (queue.retention !== undefined) {
    // The settings of the stream's topic count too, so its arguments and policies may say something else.
    const { milliseconds, bytes, compacted } = queue.retention;
    for (const name of ['max-age', 'max-length-bytes', 'compact-after', 'tombstone-age']) rows.delete(name);
    rows.set('max-age', [milliseconds ?? 'unlimited', 'retention']);
    if (bytes !== null) rows.set('max-length-bytes', [bytes, 'retention']);
    if (compacted) rows.set('compacted', ['keeps the latest record per key', 'retention']);
  }
  return html`<div class="panel"><h2>Effective settings</h2>
    ${rows.size === 0 && html`<p class="pad muted">All settings have their default values.</p>`}
    <dl class="kv">${[...rows].map(
      ([name, [value, from]]) =>
        html`<dt>${titles[name] ?? name}</dt><dd>${value === null ? dash : textOf(name, value)} <span class="tag">${from}</span></dd>`,
    )}</dl></div>`;
}
