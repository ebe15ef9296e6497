// Stores the retained MQTT messages that `warren migrate` copies from another broker.
//
// Invariant: an imported message never replaces or deletes one that a client has retained in this cluster, and never restores one that a client has deleted.

import type { PublishRequest } from '../../../broker/api.ts';
import { noCutoff, subscribersExchange } from '../../../broker/names.ts';
import type { RetainedPage } from '../../../broker/subscriptions/api.ts';
import { ImportedRetained, Restored } from '../../../http-answers/index.ts';
import { importOrigin, isImported } from '../../../message/imported.ts';
import { encodePassedOn, expirySecondsMax, PassedOn, storeMqtt } from '../../../message/mqtt-properties.ts';
import { forbiddenCharacters, keyOf, wildcards } from '../../../message/mqtt-topics.ts';
import { encodeShortString } from '../../../message/table.ts';
import * as f from '../../http-kit/fields.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';

/** The upper bound of `mqtt.properties.bytes.max`. */
const propertiesBytesMax = 100 * 1024;
const userPropertiesMax = 1_000;

const base64 = f.matching(/^[A-Za-z0-9+/]*={0,2}$/, 'must be base64');
const retainedBody = f.exactObject({
  topic: f.shortText,
  payload: f.about(base64, 'The payload in base64. If empty, the message imported earlier for this topic is deleted.'),
  qos: f.optional(f.wholeNumber(0, 2), 0),
  expiry_seconds: f.optional(f.wholeNumber(0, 2 ** 32 - 1), 0),
  payload_is_text: f.flag,
  content_type: f.optional(f.text),
  response_topic: f.optional(f.text),
  correlation_data: f.optional(f.about(base64, 'The correlation data in base64.')),
  user_properties: f.optional(f.list(f.list(f.text, 2, 2, 'strings'), 0, userPropertiesMax, 'pairs'), []),
});
type RetainedBody = f.Output<typeof retainedBody>;

export const retainedRoutes = (context: Context): Route[] => [
  route(
    'GET',
    'mqtt-retained/:vhost/import',
    {
      about: 'Returns an imported retained MQTT message. Used by [`warren migrate`](../protocols/migrate-rabbitmq.md).',
      query: { topic: f.shortText },
      answers: { 200: ImportedRetained },
    },
    async (request, { vhost }) => {
      const { topic } = request.query;
      checkTopic('topic', topic);
      const { messages } = await context.admin.as(
        request,
        vhost,
        (client) => {
          const subscriber = client.openSubscriber();
          return client.ask<RetainedPage>((_, reply) => subscriber.readRetained(keyOf(topic), '', noCutoff, reply));
        },
        true,
      );
      const found = messages.find(isImported);
      return ok({ payload: found?.payload.toString('base64', found.bodyStart, found.bodyEnd) ?? '' });
    },
  ),
  route(
    'POST',
    'mqtt-retained/:vhost/import',
    {
      about:
        'Stores a retained MQTT message from another broker. If a client of this cluster has already set or cleared the retained message for that topic, nothing is stored. Used by [`warren migrate`](../protocols/migrate-rabbitmq.md).',
      body: retainedBody,
      answers: { 200: Restored },
    },
    async (request, { vhost }) => {
      const publish = requestOf(await request.body(), Date.now());
      const stored = await context.admin.as(
        request,
        vhost,
        async (client) => {
          const subscriber = client.openSubscriber();
          const { messages, position } = await client.ask<RetainedPage>((_, reply) =>
            subscriber.readRetained(publish.publication.routingKey, '', noCutoff, reply),
          );
          if (!messages.every(isImported) || messages.length + publish.bodyBytes === 0) return 0;
          return Number(await client.ask<boolean>((_, reply) => subscriber.importRetained(publish, position, reply)));
        },
        true,
      );
      return ok({ stored });
    },
  ),
];

function requestOf(given: RetainedBody, now: number): PublishRequest {
  const { topic, qos, expiry_seconds: expirySeconds } = given;
  checkTopic('topic', topic);
  const routingKey = keyOf(topic);
  const key = Buffer.concat([subscribersExchange, routingKey].map(encodeShortString));
  const body = Buffer.from(given.payload, 'base64');
  const passedOn = passedOnOf(given);
  const expiration = expirySeconds > 0 && expirySeconds <= expirySecondsMax ? expirySeconds * 1000 : -1;
  return {
    publication: { exchange: subscribersExchange, routingKey, key, mandatory: false, route: null },
    properties: storeMqtt({ qos, isRetained: true, expirySeconds, publishedAt: now, origin: importOrigin, passedOn }),
    body: [body],
    bodyBytes: body.length,
    traits: { moreKeys: [], received: null, priority: -1, expiration, wishes: null },
  };
}

function checkTopic(field: string, topic: string): void {
  if (topic === '' || wildcards.test(topic) || forbiddenCharacters.test(topic))
    throw badRequest(`${field} must be an MQTT topic: not empty, and without wildcards or control characters`);
}

function passedOnOf(given: RetainedBody): Buffer {
  const pieces: Buffer[] = given.payload_is_text ? [Buffer.of(PassedOn.payloadFormat, 1)] : [];
  const add = (field: string, identifier: number, ...values: readonly (string | Buffer)[]) => {
    const property = encodePassedOn(identifier, ...values);
    if (property === null) throw badRequest(`${field} has a control character, or more than 65,535 bytes`);
    pieces.push(property);
  };
  if (given.content_type !== undefined) add('content_type', PassedOn.contentType, given.content_type);
  if (given.response_topic !== undefined) {
    checkTopic('response_topic', given.response_topic);
    add('response_topic', PassedOn.responseTopic, given.response_topic);
  }
  if (given.correlation_data !== undefined)
    add('correlation_data', PassedOn.correlationData, Buffer.from(given.correlation_data, 'base64'));
  for (const pair of given.user_properties) add('user_properties', PassedOn.user, ...pair);
  const all = Buffer.concat(pieces);
  if (all.length > propertiesBytesMax) throw badRequest(`the properties have more than ${propertiesBytesMax} bytes`);
  return all;
}
