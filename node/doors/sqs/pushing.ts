// What pushes share with this door: messages as Lambda's events have them, signatures, and the dead letters of a redrive policy. Stateless.

import { isUtf8 } from 'node:buffer';
import { usualRegion } from '../../base/amazon-signature.ts';
import type { Dialects } from '../../bridges/ports.ts';
import type { Administration } from '../../broker/admin/administration.ts';
import type { LeasedMessage } from '../../broker/api.ts';
import { readStored } from '../../message/stored.ts';
import type { SqsContext } from './context.ts';
import { findDead, moveDead } from './dead-letters.ts';
import { attributesMd5, fromHeaders, type MessageAttribute, md5 } from './message-attributes.ts';
import { idOf } from './message-ids.ts';
import { Queues } from './queues.ts';
import { systemAttributes } from './receiving.ts';
import { signPost } from './signature.ts';

export function sqsDialect(
  admin: Pick<Administration, 'metadata' | 'queueTag'>,
  { clients, wall }: Pick<SqsContext, 'clients' | 'wall'>,
): Omit<Dialects, 'rawHeaders' | 'amqp10Sections'> {
  const queues = new Queues(admin);
  const context = { admin, clients, queues, wall };
  return {
    lambdaRecord(record, leased, region = usualRegion) {
      const queue = queues.describe(record);
      const { properties, body: bytes } = readStored(leased.message);
      const headers = properties.headers ?? {};
      const attributes = fromHeaders(headers);
      const entries = Object.entries(attributes);
      // As a text, other bytes would be replaced, and the message settled all the same.
      const isText = isUtf8(bytes);
      const body = bytes.toString(isText ? 'utf8' : 'base64');
      const firstReceive = leased.receives === 1 ? wall() : null;
      return {
        // Not a dead letter's first id: that is a header, which any publisher can repeat.
        messageId: idOf(queue, leased.place),
        receiptHandle: leased.handle,
        body,
        ...(!isText && { isBase64Encoded: true }),
        attributes: systemAttributes(
          queue,
          { ...leased, receives: triesOf(leased) },
          firstReceive,
          headers,
          ['All'],
          properties,
        ),
        messageAttributes: Object.fromEntries(entries.map(([name, one]) => [name, eventAttribute(one)])),
        ...(entries.length > 0 && { md5OfMessageAttributes: attributesMd5(attributes) }),
        md5OfBody: md5(isText ? bytes : body),
        eventSource: 'aws:sqs',
        eventSourceARN: queues.arnOf(queue, region),
        awsRegion: region,
      };
    },
    signForLambda: (url, headers, body, key) => signPost(url, headers, body, { ...key, service: 'lambda' }, wall()),
    redrive(record, principal, messages, accept, instead) {
      const found = findDead(context, queues.describe(record), messages, instead, triesOf);
      if (found === null) return null;
      const leave = ({ handle }: LeasedMessage) => accept({ queue: record.name, handle });
      return { dead: found.dead, moved: moveDead(context, { principal, region: usualRegion }, found, [], leave) };
    },
  };
}

/** The receive count of a push, including this try. A receive that ended with the death of its node does not count. */
const triesOf = ({ failures }: LeasedMessage): number => failures + 1;

const eventAttribute = ({ DataType, StringValue, BinaryValue }: MessageAttribute) => ({
  stringValue: StringValue,
  binaryValue: BinaryValue,
  stringListValues: [],
  binaryListValues: [],
  dataType: DataType,
});
