// The queues that the broker makes for itself in a virtual host. Since machine version 21. PURE.
//
// No binding and no routing key leads to them, no policy applies to them, and they count for no limit and in no total. Clients cannot declare names that
// begin with `amq.`.

/** The exchange whose messages are broadcast. */
export const broadcastExchange = 'amq.topic';
/** How the names of volatile queues begin that get a copy of each message of `broadcastExchange`: one for each process with subscribers. */
export const broadcastPrefix = 'amq.broadcast.';
/** The queue with the retained messages, as its last values (`queue/last-values.ts`). */
export const retainedQueue = 'amq.retained';

export const isOwnQueue = (name: string): boolean => name === retainedQueue || name.startsWith(broadcastPrefix);

/**
 * True for the routing keys of the events that the broker publishes to `broadcastExchange`, and for the patterns that can match them. A pattern with a
 * wildcard in this prefix matches no event, so `#` still means "all messages of clients".
 */
export const isEventKey = (key: string): boolean => key.startsWith('$SYS.brokers.');
