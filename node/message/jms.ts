// The JMS fields of messages that pass between STOMP and AMQP 1.0. PURE, without state.
//
// STOMP messages are stored with the properties of AMQP 0-9-1. Their origin and body type are marked in `cluster-id`, which that protocol has deprecated.
// Unlike a header, the mark does not show up among the application's headers. Unlike a storage format of its own, it survives shovels between brokers.

import type { MessageProperties } from './fields.ts';

export type BodyType = 'text' | 'bytes';

/** The message annotations of the AMQP JMS Mapping. Their values are signed bytes. */
export const JmsAnnotation = { bodyType: 'x-opt-jms-msg-type', replyToType: 'x-opt-jms-reply-to' } as const;
export const jmsBodyTypes = { bytes: 3, text: 5 } as const;
export const jmsGroupHeader = 'JMSXGroupID';

export const stompMarks = { text: 'stomp-text', bytes: 'stomp-bytes' } as const;

/** Returns null for a message that did not come by STOMP. */
export const stompBodyType = ({ clusterId }: MessageProperties): BodyType | null =>
  clusterId === stompMarks.text ? 'text' : clusterId === stompMarks.bytes ? 'bytes' : null;

/** A time in milliseconds before 1973 is something else, such as a time in seconds. */
export const millisecondsMin = 1e11;

/** Returns the header `expires` in milliseconds since 1970, or null if the value is no such time. */
export function expiryTimeOf(header: unknown): number | null {
  const time = typeof header === 'string' && /^ *\d{1,15} *$/.test(header) ? Number(header) : 0;
  return time >= millisecondsMin ? time : null;
}
