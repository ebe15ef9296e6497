// The rules for topics and filters. `message/mqtt-topics.ts` makes routing keys of them. PURE, without state.

import type { BrokerError } from '../../base/errors.ts';
import { sharePrefix, shareQueueOf } from '../../broker/mqtt-names.ts';
import { filterOf, keyOf, wildcards } from '../../message/mqtt-topics.ts';
import { MqttError, malformed, Reason } from './reasons.ts';

function tooLong(reason: number, topic: string, bytesMax: number): BrokerError | null {
  const bytes = Buffer.byteLength(topic);
  if (bytes <= bytesMax) return null;
  const text = `topic '${topic.slice(0, 64)}…' is ${bytes} bytes long, but the limit is ${bytesMax} (mqtt.topic.bytes.max)`;
  return new MqttError(reason, 'content-too-large', text);
}

/** Returns why a topic is refused, or null. Throws if it is none. */
export function topicRefusal(topic: string, bytesMax: number): BrokerError | null {
  if (topic === '' || wildcards.test(topic))
    throw malformed(`topic '${topic.slice(0, 255)}' is empty or contains a wildcard`);
  return tooLong(Reason.topicNameInvalid, topic, bytesMax);
}

/** Throws unless this is a topic filter. */
export function checkFilter(filter: string): void {
  if (filter === '' || /[^/][#+]|\+[^/]|#./s.test(filter))
    throw malformed(
      `filter '${filter.slice(0, 255)}' is empty or has a misplaced wildcard: + and # must fill a whole level, and # must be last`,
    );
}

/** The name of its queue has 255 bytes. */
const shareBytesMax = 255 - shareQueueOf(sharePrefix)!.length + sharePrefix.length;

/** Returns the queue of a shared subscription, and the filter without its group. Null: the filter is a usual one, or no valid shared one. */
export function shareOf(filter: string): { readonly queue: string; readonly filter: string } | null {
  const own = /^\$share\/[^/+#]+\/(.+)$/s.exec(filter)?.[1];
  return own === undefined ? null : { queue: shareQueueOf(filter)!, filter: own };
}

/** Returns why a filter is refused, or null. */
export function filterRefusal(filter: string, bytesMax: number): BrokerError | null {
  if (!filter.startsWith(sharePrefix)) return tooLong(Reason.topicFilterInvalid, filter, bytesMax);
  if (shareOf(filter) !== null) return tooLong(Reason.topicFilterInvalid, filter, Math.min(bytesMax, shareBytesMax));
  return new MqttError(
    Reason.topicFilterInvalid,
    'precondition-failed',
    `filter '${filter.slice(0, 255)}' must have the form $share/GROUP/FILTER`,
  );
}

/** Topic permissions see the binding key of a shared subscription without its group. */
export function patternIn(bindingKey: string): string {
  const share = bindingKey.startsWith('$') ? shareOf(filterOf(bindingKey)) : null;
  return share === null ? bindingKey : keyOf(share.filter);
}

/** A filter that begins with a wildcard matches no topic that begins with `$`, though its binding does. */
export const isHiddenFrom = (pattern: string, key: string): boolean =>
  key.startsWith('$') && (pattern === '#' || pattern === '*' || pattern.startsWith('*.'));
