// The addresses of queues in AMQP 1.0, which also stand in the reply-to of messages. PURE.

export const queuePrefix = 'queue://';
export const topicPrefix = 'topic://';

export const addressOfQueue = (name: string): string => `/queues/${encodeURIComponent(name)}`;

/** Null: the percent-encoding is invalid. */
export function percentDecoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    return null;
  }
}

/** Returns the queue of `/queues/NAME` or `queue://NAME`; null for other addresses. */
export function queueAt(address: string): string | null {
  const rest = address.startsWith(queuePrefix) ? address.slice(queuePrefix.length) : address;
  if (rest.startsWith('/queues/')) return percentDecoded(rest.slice('/queues/'.length));
  return rest === address ? null : rest;
}
