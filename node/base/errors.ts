// All errors that clients see: one type, and one table from stable codes to AMQP reply codes and HTTP statuses. Never match on message text.

export type ErrorScope = 'message' | 'channel' | 'connection' | 'node';

/** code: [AMQP reply code, AMQP name, what it closes, HTTP status] */
const table = {
  'content-too-large': [311, 'CONTENT_TOO_LARGE', 'channel', 413],
  'no-route': [312, 'NO_ROUTE', 'message', 404],
  'connection-forced': [320, 'CONNECTION_FORCED', 'connection', 503],
  'access-refused': [403, 'ACCESS_REFUSED', 'channel', 403],
  'login-refused': [403, 'ACCESS_REFUSED', 'connection', 401],
  /** The user is logged in, but lacks the permission. */
  'not-authorised': [403, 'ACCESS_REFUSED', 'channel', 401],
  /** The client, or all clients of the node together, ask for too much at once. */
  'too-many-requests': [506, 'RESOURCE_ERROR', 'channel', 429],
  'not-found': [404, 'NOT_FOUND', 'channel', 404],
  /** Records of a stream that no node has any more. */
  'records-lost': [404, 'NOT_FOUND', 'channel', 410],
  'resource-locked': [405, 'RESOURCE_LOCKED', 'channel', 405],
  'precondition-failed': [406, 'PRECONDITION_FAILED', 'channel', 400],
  /** Refusals of changes of topics, which Kafka's protocol tells apart. */
  'topic-exists': [406, 'PRECONDITION_FAILED', 'channel', 400],
  'invalid-topic': [406, 'PRECONDITION_FAILED', 'channel', 400],
  'invalid-partitions': [406, 'PRECONDITION_FAILED', 'channel', 400],
  'invalid-setting': [406, 'PRECONDITION_FAILED', 'channel', 400],
  'limit-reached': [406, 'PRECONDITION_FAILED', 'channel', 400],
  /** A key names a queue that is no list; the lists of one request are in several shards. */
  'wrong-type': [406, 'PRECONDITION_FAILED', 'channel', 400],
  'cross-shard': [406, 'PRECONDITION_FAILED', 'channel', 400],
  /** Another consumer has the message, or may get it. */
  'lease-lost': [406, 'PRECONDITION_FAILED', 'message', 409],
  'frame-error': [501, 'FRAME_ERROR', 'connection', 400],
  'syntax-error': [502, 'SYNTAX_ERROR', 'connection', 400],
  'command-invalid': [503, 'COMMAND_INVALID', 'connection', 400],
  'channel-error': [504, 'CHANNEL_ERROR', 'connection', 400],
  'unexpected-frame': [505, 'UNEXPECTED_FRAME', 'connection', 400],
  'resource-error': [506, 'RESOURCE_ERROR', 'channel', 503],
  'not-allowed': [530, 'NOT_ALLOWED', 'connection', 403],
  'not-implemented': [540, 'NOT_IMPLEMENTED', 'connection', 501],
  'internal-error': [541, 'INTERNAL_ERROR', 'connection', 500],
  /** No majority, or no leader in time. The operation may or may not have happened. */
  unavailable: [541, 'INTERNAL_ERROR', 'connection', 503],
} as const satisfies Record<string, readonly [number, string, ErrorScope, number]>;

export type ErrorCode = keyof typeof table;

export class BrokerError extends Error {
  readonly code: ErrorCode;
  readonly scope: ErrorScope;
  readonly replyCode: number;
  readonly httpStatus: number;
  readonly detail: string;

  /** `detail`: what went wrong, naming the thing. The AMQP name of the code is put before it, as RabbitMQ does. */
  constructor(code: ErrorCode, detail: string, scope: ErrorScope = table[code][2]) {
    super(`${table[code][1]} - ${detail}`);
    this.name = 'BrokerError';
    this.code = code;
    this.scope = scope;
    this.replyCode = table[code][0];
    this.httpStatus = table[code][3];
    this.detail = detail;
  }
}

/** The node stops, and disconnects its clients. */
export class StopError extends BrokerError {
  constructor() {
    super('connection-forced', "broker forced connection closure with reason 'shutdown'");
  }
}

/** Whether this machine lacks the address (as opposed to: the port is busy). */
export function isMissingAddress(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException).code;
  return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT';
}

/** Longest user name that is logged. */
const userLengthMax = 255;

/** Details for the node's log: the client is not told the reason. */
export const refusedLogin = (user: string, remoteAddress: string, { detail: reason }: BrokerError) => ({
  user: user.slice(0, userLengthMax),
  remoteAddress,
  reason,
});

/** A user or a virtual host has as many connections as it may. */
export class ConnectionLimitError extends BrokerError {
  constructor(detail: string) {
    super('not-allowed', detail);
  }
}

/** A commit may have happened in whole or in part. After any other error nothing of it has happened. */
export class InDoubtError extends BrokerError {
  constructor() {
    super('precondition-failed', 'partial tx completion');
  }
}

/** For the planning of a transaction: a command gets its own error again when it runs, and the others are not affected. Only `unavailable` stops all. */
export function ignoreOwnError(error: unknown): [] {
  if (error instanceof BrokerError && error.code !== 'unavailable') return [];
  throw error;
}
