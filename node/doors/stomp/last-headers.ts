// The headers of the message that is being delivered. One object serves all connections of a process: the next subscriber mostly gets the same message,
// and the next message mostly has the same destination and properties. PURE.
//
// State owned: a copy of the last message's key and properties, and its lines of headers in each form that was asked for.

import { readProperties } from '../../message/fields.ts';
import { asAmqp } from '../../message/foreign.ts';
import { withDeliveryCounts } from '../../message/properties.ts';
import { readKey } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { destinationText } from './destinations.ts';
import { type Version, versions } from './frames.ts';
import { headersOf } from './properties.ts';
import { headerLine } from './writer.ts';

export class LastHeaders {
  #stored = Buffer.alloc(0);
  #counts = 0;
  #forms: (Buffer | undefined)[] = [];

  /** `counts`: as in `ChannelEvents.deliver`. `keepsSlashes`: as `Destination.hasSlashes`. */
  linesOf(message: StoredMessage, counts: number, version: Version, keepsSlashes: boolean): Buffer {
    const { payload, keyStart, bodyStart } = message;
    const stored = this.#stored;
    if (counts !== this.#counts || stored.compare(payload, keyStart, bodyStart) !== 0) {
      this.#stored = Buffer.from(payload.subarray(keyStart, bodyStart));
      this.#counts = counts;
      this.#forms = [];
    }
    const form = 2 * versions.indexOf(version) + Number(keepsSlashes);
    return (this.#forms[form] ??= encode(message, counts, version, keepsSlashes));
  }
}

function encode(message: StoredMessage, counts: number, version: Version, keepsSlashes: boolean): Buffer {
  const { exchange, routingKey } = readKey(message);
  const properties = asAmqp(message.payload.subarray(message.propertiesStart, message.bodyStart));
  let lines = headerLine('destination', destinationText(exchange, routingKey, keepsSlashes), version);
  for (const [name, value] of headersOf(
    readProperties(counts > 0 ? withDeliveryCounts(properties, counts) : properties),
  ))
    lines += headerLine(name, value, version);
  return Buffer.from(lines);
}
