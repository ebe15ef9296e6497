// A message on its way in, and as it is stored. Types only, shared by doors, the broker and the code for properties.

import type { BrokerError } from '../base/errors.ts';

/** The parts of a stored message, contiguous in `payload`: exchange and routing key as two short strings, then property flags and
 * properties as in a content header frame, then the body. The bytes never change. */
export interface StoredMessage {
  readonly payload: Buffer;
  readonly keyStart: number;
  readonly propertiesStart: number;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  /** For a large message: the pieces of the body before the one in `payload`; else empty. */
  readonly before: readonly Buffer[];
}

/** Exchange, routing key and flags of a publish. The channel keeps the object and passes it again while the values repeat. */
export interface Publication {
  readonly exchange: string;
  readonly routingKey: string;
  /** Exchange and routing key as AMQP short strings, copied out of the socket's chunk. */
  readonly key: Buffer;
  readonly mandatory: boolean;
  /** The broker keeps its cached route here. */
  route: unknown;
}

/** A whole message, and where to publish it. */
export interface PublishRequest {
  readonly publication: Publication;
  /** The property flags and list of the content header, byte for byte. */
  readonly properties: Buffer;
  /** The body's pieces, in order. */
  readonly body: readonly Buffer[];
  readonly bodyBytes: number;
  readonly traits: Traits | null;
}

/** Properties of a message that the broker acts on. The channel keeps the object and passes it again while the values repeat. */
export interface Traits {
  /** Additional routing keys (CC and BCC). */
  readonly moreKeys: readonly string[];
  /** The whole properties, if they have keys that consumers must not see (BCC, or those before a move). Never changes. */
  readonly received: Buffer | null;
  /** The priority that the publisher gave; -1: none. */
  readonly priority: number;
  /** Milliseconds; -1: none. */
  readonly expiration: number;
  /** What the publisher wants besides; null: nothing. */
  readonly wishes: MessageWishes | null;
  /**
   * The session of this lasting consumer publishes the message once, however often it comes with this number, until `BrokerSubscriber.release`. The
   * confirm says that the session's shard has it. It goes on from there, and waits for full queues.
   */
  readonly receipt?: { readonly consumer: number; readonly number: number };
}

/** What a publisher wants for a message besides storage. */
export interface MessageWishes {
  /** Milliseconds until the message may be delivered; 0: none. */
  readonly delay: number;
  /** The error for a delay that is not a number, if the exchange delays messages; others ignore the header. Null: none. */
  readonly delayProblem: BrokerError | null;
  /** The message's deduplication id; null: none. */
  readonly repeatId: string | null;
  /** How many publishes the id has served: above 0 if a consumer passes the message on with its headers. -1: the id is not in the headers. */
  readonly repeatServed: number;
  /** The name of the message's ordered group; null: none. */
  readonly group: string | null;
  /** The publisher wants to know where the message was stored. */
  readonly tellsPlace: boolean;
}
