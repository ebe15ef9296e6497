// The errors of Amazon SQS: each has a shape for the JSON protocol, a code for the older Query protocol, and a status. SDKs make their exceptions from
// them. PURE.

import type { BrokerError } from '../../base/errors.ts';

const prefixed = (name: string) => `AWS.SimpleQueueService.${name}`;

/** Code and status by shape. */
const shapes = {
  QueueDoesNotExist: [prefixed('NonExistentQueue'), 400],
  QueueNameExists: ['QueueAlreadyExists', 400],
  UnsupportedOperation: [prefixed('UnsupportedOperation'), 400],
  MessageNotInflight: [prefixed('MessageNotInflight'), 400],
  EmptyBatchRequest: [prefixed('EmptyBatchRequest'), 400],
  TooManyEntriesInBatchRequest: [prefixed('TooManyEntriesInBatchRequest'), 400],
  BatchEntryIdsNotDistinct: [prefixed('BatchEntryIdsNotDistinct'), 400],
  InvalidBatchEntryId: [prefixed('InvalidBatchEntryId'), 400],
  BatchRequestTooLong: [prefixed('BatchRequestTooLong'), 400],
  InvalidAttributeName: ['InvalidAttributeName', 400],
  InvalidAttributeValue: ['InvalidAttributeValue', 400],
  InvalidMessageContents: ['InvalidMessageContents', 400],
  ReceiptHandleIsInvalid: ['ReceiptHandleIsInvalid', 404],
  ResourceNotFoundException: ['ResourceNotFoundException', 404],
  /** Only SNS has this one. */
  TagLimitExceeded: ['TagLimitExceeded', 400],
  OverLimit: ['OverLimit', 403],
  /** SDKs wait and try again. */
  RequestThrottled: ['RequestThrottled', 429],
  InvalidParameterValueException: ['InvalidParameterValue', 400],
  MissingRequiredParameterException: ['MissingParameter', 400],
  SerializationException: ['MalformedInput', 400],
  UnknownOperationException: ['InvalidAction', 400],
  AccessDeniedException: ['AccessDenied', 403],
  UnrecognizedClientException: ['InvalidClientTokenId', 403],
  InvalidSignatureException: ['SignatureDoesNotMatch', 403],
  ServiceUnavailable: ['ServiceUnavailable', 503],
  InternalFailure: ['InternalFailure', 500],
} as const satisfies Record<string, readonly [code: string, status: number]>;
export type Shape = keyof typeof shapes;

/** Error types that are common to all of Amazon's services. Their text is in the field `Message`. */
const common: ReadonlySet<Shape> = new Set<Shape>([
  'InvalidParameterValueException',
  'MissingRequiredParameterException',
  'SerializationException',
  'UnknownOperationException',
  'AccessDeniedException',
  'UnrecognizedClientException',
  'InvalidSignatureException',
  'ServiceUnavailable',
  'InternalFailure',
]);

/** Messages quote values of the request, which may have megabytes. The reason stands at the end. */
const messageLengthMax = 2_000;

export class SqsError extends Error {
  readonly shape: Shape;

  constructor(shape: Shape, message: string) {
    super(
      message.length > messageLengthMax
        ? `${message.slice(0, messageLengthMax / 2)}…${message.slice(-messageLengthMax / 2)}`
        : message,
    );
    this.shape = shape;
  }

  get code(): string {
    return shapes[this.shape][0];
  }
  get status(): number {
    return shapes[this.shape][1];
  }
  get isSenders(): boolean {
    return this.status < 500;
  }
  /** The error as an answer of the JSON protocol. */
  get body(): object {
    if (common.has(this.shape)) return { __type: `com.amazon.coral.service#${this.shape}`, Message: this.message };
    return { __type: `com.amazonaws.sqs#${this.shape}`, message: this.message };
  }
}

export const invalid = (message: string): SqsError => new SqsError('InvalidParameterValueException', message);
export const missing = (name: string): SqsError =>
  new SqsError('MissingRequiredParameterException', `The request must contain the parameter ${name}.`);

/** Converts an error of the broker to one of SQS. Clients retry after status 503. */
export function toSqsError(error: SqsError | BrokerError): SqsError {
  if (error instanceof SqsError) return error;
  switch (error.code) {
    case 'not-found':
      return new SqsError('QueueDoesNotExist', 'The specified queue does not exist.');
    case 'access-refused':
    case 'not-allowed':
      return new SqsError('AccessDeniedException', error.detail);
    case 'too-many-requests':
      return new SqsError('RequestThrottled', error.detail);
    case 'unavailable':
    case 'resource-error':
    case 'connection-forced':
      return new SqsError('ServiceUnavailable', error.detail);
    case 'internal-error':
      return new SqsError('InternalFailure', error.detail);
    default:
      return invalid(error.detail);
  }
}
