// The properties of a message that the broker acts on: additional routing keys, priority, expiration, direct reply-to.
//
// PURE. One object is reused: the properties of a busy channel differ from message to message, and a new result for each would cost more than all
// other work here.

import type { ArgumentValue } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import { ByteReader } from './bytes.ts';
import { wishesIn, wishHeaders } from './extras.ts';
import {
  directReplyTo,
  expirationProblem,
  PropertyScan,
  parseExpiration,
  withHeaders,
  withReplyTo,
} from './properties.ts';
import { FieldPicker, isList, tooDeep } from './table.ts';
import type { Traits } from './types.ts';

const noKeys: readonly string[] = [];
const keyHeaders = ['CC', 'BCC'];
const scan = new PropertyScan();
const headers = new FieldPicker([...keyHeaders, ...wishHeaders]);

export class PropertyJudge {
  /** Set by `judge`: the properties to store, usually as received. */
  properties: Buffer = Buffer.alloc(0);
  traits: Traits | null = null;
  /** The properties name another user, so they must be judged again for each message: the user may lose the right. */
  isOfOtherUser = false;
  readonly #mayImpersonate: () => boolean;

  /** `mayImpersonate`: asked only for a message with the user id of another user. */
  constructor(mayImpersonate: () => boolean = () => false) {
    this.#mayImpersonate = mayImpersonate;
  }

  /** `replyTo`: the queue that `directReplyTo` stands for; null: the channel has no consumer for replies. */
  judge(received: Buffer, user: string, replyTo: string | null): BrokerError | null {
    if (!scan.scan(received, 0, received.length))
      return scan.isTooDeep
        ? tooDeep('the headers of a message')
        : new BrokerError('syntax-error', 'content properties are not well formed');
    this.properties = received;
    this.traits = null;
    this.isOfOtherUser = false;
    const { priority, headersStart } = scan;
    let expiration = -1;
    if (scan.userIdStart >= 0) {
      const named = received.toString('utf8', scan.userIdStart, scan.userIdEnd);
      this.isOfOtherUser = named !== user;
      if (this.isOfOtherUser && !this.#mayImpersonate())
        return new BrokerError(
          'precondition-failed',
          `user_id property set to '${named}' but authenticated user was '${user}'`,
        );
    }
    if (scan.expirationStart >= 0) {
      expiration = parseExpiration(received, scan.expirationStart, scan.expirationEnd);
      if (expiration < 0) {
        const text = received.toString('utf8', scan.expirationStart, scan.expirationEnd);
        return new BrokerError('precondition-failed', `invalid expiration '${text}': ${expirationProblem(text)}`);
      }
    }
    if (isDirectReply(received)) {
      if (replyTo === null) return new BrokerError('precondition-failed', 'fast reply consumer does not exist');
      this.properties = withReplyTo(received, scan, replyTo);
    }
    const whole = this.properties;
    const isPicked = headersStart >= 0 && headers.pick(new ByteReader(received, headersStart, scan.headersEnd));
    const moreKeys = isPicked ? this.#moreKeys() : noKeys;
    if (moreKeys instanceof BrokerError) return moreKeys;
    const wishes = isPicked ? wishesIn(headers.values) : null;
    if (wishes instanceof BrokerError) return wishes;
    const isPlain = expiration < 0 && priority < 0 && moreKeys.length === 0 && wishes === null;
    const hasHiddenKeys = this.properties !== whole;
    if (!isPlain)
      this.traits = { moreKeys, received: hasHiddenKeys ? Buffer.from(whole) : null, priority, expiration, wishes };
    return null;
  }

  /** Returns the routing keys in the headers CC and BCC. The stored properties lose BCC. */
  #moreKeys(): readonly string[] | BrokerError {
    const { values } = headers;
    if (values.CC === undefined && values.BCC === undefined) return noKeys;
    const keys: string[] = [];
    for (const name of keyHeaders) {
      const value = values[name];
      if (value === undefined) continue;
      if (!isList(value))
        return new BrokerError(
          'precondition-failed',
          `invalid message: {unacceptable_type_in_header,"${name}",${typeName(value)}}`,
        );
      for (const key of value) if (typeof key === 'string') keys.push(key);
    }
    if (values.BCC !== undefined) this.properties = withHeaders(this.properties, ['BCC'], []);
    return keys;
  }
}

/** Whether the reply-to of the scanned properties is `directReplyTo`. */
const isDirectReply = (bytes: Buffer): boolean =>
  scan.replyToEnd - scan.replyToStart === directReplyTo.length &&
  scan.replyToStart >= 0 &&
  bytes.toString('latin1', scan.replyToStart, scan.replyToEnd) === directReplyTo;

/** RabbitMQ's name for the type of a table's value. */
function typeName(value: ArgumentValue): string {
  if (value === null) return 'void';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'number') return Number.isInteger(value) ? 'signedint' : 'double';
  if (typeof value === 'string') return 'longstr';
  if ('double' in value) return 'double';
  return 'table' in value ? 'table' : 'binary';
}
