// Calls SNS and SQS of a node on this machine by the Query protocol. The node takes any key from a local program, as the user `guest`. Stateless.

import { request } from 'undici';

type Service = 'sns' | 'sqs';
type Fields = Readonly<Record<string, string>>;

export const arnOf = (service: Service, name: string): string => `arn:aws:${service}:eu-west-1:000000000000:${name}`;

/** Returns the fields for the attributes of a topic or a subscription. */
export const attributeFields = (attributes: object): Fields =>
  Object.fromEntries(
    Object.entries(attributes).flatMap(([name, value], at) => [
      [`Attributes.entry.${at + 1}.key`, name],
      [`Attributes.entry.${at + 1}.value`, JSON.stringify(value)],
    ]),
  );

export async function callAws(http: string, service: Service, Action: string, fields: Fields) {
  const { statusCode: status, body } = await request(http, {
    method: 'POST',
    headers: {
      authorization: `AWS4-HMAC-SHA256 Credential=any/20000101/eu-west-1/${service}/aws4_request, SignedHeaders=host;x-amz-date, Signature=${'0'.repeat(64)}`,
      'x-amz-date': '20000101T000000Z',
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: `${new URLSearchParams({ Action, ...fields })}`,
  });
  return { status, text: await body.text() };
}

/** Rejects if the node refuses. */
export async function askAws(http: string, service: Service, action: string, fields: Fields): Promise<void> {
  const { status, text } = await callAws(http, service, action, fields);
  if (status !== 200) throw new Error(`${action} failed with status ${status}: ${text}`);
}
