// MQTT 5's reason codes, and the return codes of earlier versions, for the broker's errors. PURE, without state.

import { BrokerError, type ErrorCode, StopError } from '../../base/errors.ts';

export const Reason = {
  success: 0,
  disconnectWithWill: 0x04,
  noMatchingSubscribers: 0x10,
  noSubscriptionExisted: 0x11,
  reauthenticate: 0x19,
  /** The lowest code of a failure, and the only one of a SUBACK before MQTT 5. */
  unspecifiedError: 0x80,
  malformedPacket: 0x81,
  protocolError: 0x82,
  unsupportedProtocolVersion: 0x84,
  clientIdentifierNotValid: 0x85,
  badUserNameOrPassword: 0x86,
  notAuthorized: 0x87,
  serverUnavailable: 0x88,
  serverBusy: 0x89,
  serverShuttingDown: 0x8b,
  badAuthenticationMethod: 0x8c,
  sessionTakenOver: 0x8e,
  topicFilterInvalid: 0x8f,
  topicNameInvalid: 0x90,
  packetIdentifierNotFound: 0x92,
  receiveMaximumExceeded: 0x93,
  topicAliasInvalid: 0x94,
  packetTooLarge: 0x95,
  quotaExceeded: 0x97,
  administrativeAction: 0x98,
  sharedSubscriptionsNotSupported: 0x9e,
} as const;

/** An error whose reason code does not follow from its kind. */
export class MqttError extends BrokerError {
  readonly reason: number;

  constructor(reason: number, code: ErrorCode, detail: string) {
    super(code, detail);
    this.reason = reason;
  }
}

export const malformed = (text: string): BrokerError => new BrokerError('syntax-error', text);
export const protocolError = (text: string): BrokerError => new BrokerError('unexpected-frame', text);

const reasons: { readonly [Code in ErrorCode]?: number } = {
  'syntax-error': Reason.malformedPacket,
  'unexpected-frame': Reason.protocolError,
  'login-refused': Reason.notAuthorized,
  'access-refused': Reason.notAuthorized,
  'not-allowed': Reason.notAuthorized,
  'content-too-large': Reason.packetTooLarge,
  'limit-reached': Reason.quotaExceeded,
  'resource-error': Reason.quotaExceeded,
  'connection-forced': Reason.administrativeAction,
  unavailable: Reason.serverBusy,
};

export function reasonOf(error: BrokerError): number {
  if (error instanceof MqttError) return error.reason;
  return error instanceof StopError ? Reason.serverShuttingDown : (reasons[error.code] ?? Reason.unspecifiedError);
}

/** `hasPassword`: the client has sent a user name and a password. */
export function connackReasonOf(error: BrokerError, hasPassword: boolean): number {
  if (error.code === 'login-refused' && hasPassword) return Reason.badUserNameOrPassword;
  const isPassing = error.code === 'unavailable' || error.code === 'connection-forced';
  return isPassing ? Reason.serverUnavailable : reasonOf(error);
}

const returnCodes: ReadonlyMap<number, number> = new Map([
  [Reason.success, 0],
  [Reason.unsupportedProtocolVersion, 1],
  [Reason.clientIdentifierNotValid, 2],
  [Reason.badUserNameOrPassword, 4],
  [Reason.notAuthorized, 5],
]);
const serverUnavailable = 3;

/** The return code of a CONNACK before MQTT 5. */
export const returnCodeOf = (reason: number): number => returnCodes.get(reason) ?? serverUnavailable;
