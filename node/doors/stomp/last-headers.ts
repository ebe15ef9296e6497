// The headers of the message that is being delivered. One object serves all connections of a process: the next subscriber mostly gets the same message,
// and the next message mostly has the same destination and properties. PURE.
//
// State owned: a copy of the last message's key and properties, and its lines of headers in each form that was asked for. Those of the properties
// also serve a message that differs only in its key, as those of a SEND to several destinations do.

import { isAmqp10, StoredSections } from '../../message/amqp10/stored.ts';
import { sameBytes } from '../../message/bytes.ts';
import { readProperties } from '../../message/fields.ts';
import { asAmqp } from '../../message/foreign.ts';
import { withDeliveryCounts } from '../../message/properties.ts';
import { readKey } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { destinationText } from './destinations.ts';
import { type Version, versions } from './frames.ts';
import { addJmsHeaders, hasTextBody } from './jms-headers.ts';
import { headersOf } from './properties.ts';
import { headerLine } from './writer.ts';

export class LastHeaders {
  /** The message of the last `linesOf` is a text that came by AMQP 1.0. */
  isText = false;
  /** Null unless the message came by AMQP 1.0. */
  #sections: StoredSections | null = null;
  #key = Buffer.alloc(0);
  #properties = Buffer.alloc(0);
  #counts = 0;
  /** By version: the lines of the properties. */
  #lines: (string | undefined)[] = [];
  #forms: (Buffer | undefined)[] = [];

  /** `counts`: as in `ChannelEvents.deliver`. `keepsSlashes`: as `Destination.hasSlashes`. */
  linesOf(message: StoredMessage, counts: number, version: Version, keepsSlashes: boolean): Buffer {
    const { payload, keyStart, propertiesStart, bodyStart } = message;
    if (counts !== this.#counts || this.#properties.compare(payload, propertiesStart, bodyStart) !== 0) {
      this.#properties = Buffer.from(payload.subarray(propertiesStart, bodyStart));
      this.#sections = isAmqp10(this.#properties) ? new StoredSections(this.#properties) : null;
      this.isText = this.#sections !== null && hasTextBody(this.#sections);
      [this.#counts, this.#lines, this.#forms] = [counts, [], []];
    }
    if (!sameBytes(payload, keyStart, propertiesStart, this.#key))
      [this.#key, this.#forms] = [Buffer.from(payload.subarray(keyStart, propertiesStart)), []];
    const form = 2 * versions.indexOf(version) + Number(keepsSlashes);
    return (this.#forms[form] ??= this.#encode(message, version, keepsSlashes));
  }

  #encode(message: StoredMessage, version: Version, keepsSlashes: boolean): Buffer {
    const { exchange, routingKey } = readKey(message);
    const destination = headerLine('destination', destinationText(exchange, routingKey, keepsSlashes), version);
    return Buffer.from(destination + (this.#lines[versions.indexOf(version)] ??= this.#propertyLines(version)));
  }

  #propertyLines(version: Version): string {
    const stored = asAmqp(this.#properties);
    const properties = readProperties(this.#counts > 0 ? withDeliveryCounts(stored, this.#counts) : stored);
    const headers = headersOf(properties);
    if (this.#sections !== null) addJmsHeaders(headers, this.#sections);
    return [...headers].map(([name, value]) => headerLine(name, value, version)).join('');
  }
}
