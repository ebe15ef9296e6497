// Joins what the protocol adapters lend to pushes and shovels.

import type { Dialects } from '../bridges/ports.ts';
import { propertiesOf, readKey } from '../message/stored.ts';
import { payloadOf } from './amqp/amqp10/payloads.ts';
import { propertiesAsJson } from './http/api/properties.ts';
import { rawHeaders } from './http/messages/raw-headers.ts';
import { sqsDialect } from './sqs/pushing.ts';

/** Other values of the property are mostly charsets, which servers refuse as Content-Encoding. */
const compressions = /^(gzip|deflate|br|zstd)$/i;

export function createDialects(...given: Parameters<typeof sqsDialect>): Dialects {
  const sqs = sqsDialect(...given);
  return {
    ...sqs,
    amqp10Sections({ publication: { key }, properties, body }) {
      const payload = Buffer.concat([key, properties]);
      const places = { keyStart: 0, propertiesStart: key.length, bodyStart: payload.length, bodyEnd: payload.length };
      const { ranges } = payloadOf({ payload, ...places, before: body }, false, 0, -1);
      return ranges.map(({ source, start, end }) => source.subarray(start, end));
    },
    rawHeaders(leased) {
      const properties = propertiesOf(leased.message);
      const { contentEncoding = '' } = properties;
      const headers = rawHeaders(leased, properties);
      return compressions.test(contentEncoding) ? { ...headers, 'content-encoding': contentEncoding } : headers;
    },
    lambdaRecord(queue, leased, region) {
      const { exchange, routingKey } = readKey(leased.message);
      const properties = propertiesAsJson(propertiesOf(leased.message));
      return { ...sqs.lambdaRecord(queue, leased, region), warren: { exchange, routing_key: routingKey, properties } };
    },
  };
}
