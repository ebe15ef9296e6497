// Amazon SQS: signatures, checksums and both protocols, without a broker. `test/interop/sqs.test.ts` has the real clients.

import { createHash, createHmac } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { describe, expect, it } from 'vitest';
import { KeySealer } from '../../../../node/access/access-keys.ts';
import { signingKey } from '../../../../node/base/amazon-signature.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { SqsError, toSqsError } from '../../../../node/doors/sqs/errors.ts';
import {
  attributesMd5,
  fromHeaders,
  readMessageAttributes,
  toHeaders,
  wantedOf,
} from '../../../../node/doors/sqs/message-attributes.ts';
import { isSqsRequest, type RawRequest, readCall, writeAnyError } from '../../../../node/doors/sqs/protocol.ts';
import {
  describeAttributes,
  readAttributes,
  readRedriveAllowPolicy,
  wantedAttributes,
} from '../../../../node/doors/sqs/queue-attributes.ts';
import { readSignature, signatureProblem } from '../../../../node/doors/sqs/signature.ts';
import { SigningKeys } from '../../../../node/doors/sqs/signing-keys.ts';
import { wishHeaders } from '../../../../node/message/extras.ts';

const secret = 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY';

/** The first example of Amazon's test suite for signatures. */
function vanilla(further: { readonly [name: string]: string } = {}): RawRequest {
  const headers: { readonly [name: string]: string } = {
    host: 'example.amazonaws.com',
    'x-amz-date': '20150830T123600Z',
    authorization:
      'AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, SignedHeaders=host;x-amz-date, ' +
      'Signature=5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31',
    ...further,
  };
  return { method: 'GET', url: '/', header: (name) => headers[name], body: Buffer.alloc(0) };
}

describe('a signature', () => {
  const now = Date.parse('2015-08-30T12:36:00Z');
  const check = (request: RawRequest, by = secret, at = now) => {
    const signature = readSignature(request)!;
    return signatureProblem(request, signature, signingKey(by, signature.scope), at);
  };

  it('is right for the request, the secret and the time, and for no others', () => {
    expect(readSignature(vanilla())).toMatchObject({ keyId: 'AKIDEXAMPLE', region: 'us-east-1' });
    expect(check(vanilla())).toBeNull();
    for (const bad of [
      () => check(vanilla(), 'another'),
      () => check(vanilla({ host: 'elsewhere.example' })),
      () => check({ ...vanilla(), body: Buffer.from('x') }),
      () => check({ ...vanilla(), url: '/?a=b' }),
      () => check(vanilla(), secret, now + 301_000),
      () => check(vanilla(), secret, now - 301_000),
    ])
      expect(bad()).toMatch(/does not match|expired/);
  });

  it('covers path, query and headers as Amazon writes them: queries sorted and encoded, spaces in headers single', () => {
    const time = '20150830T123600Z';
    const scope = '20150830/us-east-1/service/aws4_request';
    const empty = createHash('sha256').update('').digest('hex');
    /** A request signed by its canonical text. */
    const signed = (url: string, text: string, note = 'a') => {
      const canonical = createHash('sha256').update(text).digest('hex');
      const covered = ['AWS4-HMAC-SHA256', time, scope, canonical].join('\n');
      const Signature = createHmac('sha256', signingKey(secret, scope)).update(covered).digest('hex');
      const authorization = `AWS4-HMAC-SHA256 Credential=K/${scope}, SignedHeaders=host;x-note, Signature=${Signature}`;
      return { ...vanilla({ authorization, 'x-note': note }), url };
    };
    const rest = (note: string) => `host:example.amazonaws.com\nx-note:${note}\n\nhost;x-note\n${empty}`;
    for (const [url, note, canonical] of [
      ['/', 'a', `GET\n/\n\n${rest('a')}`],
      ['/a%20b', 'a', `GET\n/a%20b\n\n${rest('a')}`],
      ['/?', 'a', `GET\n/\n\n${rest('a')}`],
      ['/?b=2&a=x*y%20z&a', 'a', `GET\n/\na=&a=x%2Ay%20z&b=2\n${rest('a')}`],
      ['/?a=b?c', 'a', `GET\n/\na=b%3Fc\n${rest('a')}`],
      ['/', '  "a   b  c" d ', `GET\n/\n\n${rest('"a b c" d')}`],
    ] as const) {
      const request = signed(url, canonical, note);
      expect([url, note, check(request)]).toEqual([url, note, null]);
      expect(check({ ...request, url: `${url}x` })).toMatch(/does not match/);
      expect(check({ ...request, header: (name) => (name === 'x-note' ? 'b' : request.header(name)) })).toMatch(
        /does not match/,
      );
    }
  });

  it('may be missing', () => {
    expect(readSignature(vanilla({ authorization: 'Basic Z3Vlc3Q6Z3Vlc3Q=' }))).toBeNull();
  });
});

it('errors of the broker come without the words of AMQP', () => {
  const { shape, message } = toSqsError(new BrokerError('access-refused', 'no right'));
  expect([shape, message]).toEqual(['AccessDeniedException', 'no right']);
});

it('an access key can be read with the secret of its cluster only, and not under another id', () => {
  const sealer = new KeySealer('one');
  const { key, secret: made } = sealer.create();
  expect(sealer.open(key)).toBe(made);
  expect([
    new KeySealer('two').open(key),
    sealer.open({ ...key, id: 'other' }),
    sealer.open({ ...key, sealed: 'x' }),
  ]).toEqual([null, null, null]);
});

it('a signing key is made once for each secret and scope, and not with the secret of another cluster', () => {
  const sealer = new KeySealer('one');
  const { key, secret: made } = sealer.create();
  const opened: string[] = [];
  const open = (each: typeof key) => {
    opened.push(each.id);
    return sealer.open(each);
  };
  const keys = new SigningKeys({ open });
  const scopes = ['20301231/a/sqs/aws4_request', '20301231/b/sqs/aws4_request'];
  for (const scope of [...scopes, ...scopes]) expect(keys.keyOf(key, scope)).toEqual(signingKey(made, scope));
  expect(opened).toEqual([key.id, key.id]);
  expect(new SigningKeys(new KeySealer('two')).keyOf(key, scopes[0]!)).toBeNull();
});

describe('message attributes', () => {
  const carrier = { carrier: { DataType: 'String', StringValue: 'rail' } };
  const more = {
    ...carrier,
    weight: { DataType: 'Number.kg', StringValue: '12' },
    raw: { DataType: 'Binary', BinaryValue: 'AP8=' },
  };

  it('have the checksums that SDKs compute', () => {
    expect(attributesMd5(carrier)).toBe('c9eb482edd31dc904e64716a084da780');
    expect(attributesMd5(more)).toBe('47c0d8cdfd8e3d935433b377a88bdf2c');
  });

  it('are headers for other protocols, and come back as they were', () => {
    const headers = toHeaders(more);
    expect(headers).toMatchObject({ carrier: 'rail', weight: '12', raw: { bytes: 'AP8=' } });
    expect(fromHeaders({ ...headers, 'x-death': [], count: 3 })).toEqual({
      ...more,
      count: { DataType: 'Number', StringValue: '3' },
    });
    expect(Object.keys(wantedOf(more, ['car.*', 'raw']))).toEqual(['carrier', 'raw']);
    expect(wantedOf(more, ['*'])).toEqual(more);
  });

  const text = (StringValue: string) => ({ DataType: 'String', StringValue });
  const sent = { 'x-sqs-sent': 1 };

  it('never act as headers of the broker, and come back whatever their names', () => {
    const names = [
      ...['CC', 'BCC', ...wishHeaders, 'x-death', 'x-first-death-queue'],
      ...['x-sqs-sent', 'x-sqs-types', 'x-death-message-id', 'x-warren-deaths', 'x-delivery-count'],
      ...['constructor', '__proto__', 'toString', 'x-request-id', 'n'.repeat(256)],
    ];
    for (const name of names) {
      const given = Object.fromEntries([[name, { DataType: 'String.x', StringValue: 'v' }]]);
      const headers = { ...toHeaders(readMessageAttributes(given)), ...sent };
      expect([name, Object.entries(fromHeaders(headers))]).toEqual([name, Object.entries(given)]);
    }
    const acting = Object.fromEntries(names.slice(0, 8).map((name) => [name, text('v')]));
    expect(Object.keys(toHeaders(acting))).toEqual(['x-sqs-attributes']);
    expect(toHeaders({ 'x-request-id': text('7') })).toMatchObject({ 'x-request-id': '7' });
    expect(fromHeaders({ ...sent, 'x-by-a-broker': 1, 'x-deduplicated': 1 })).toEqual({});
  });

  it('are read from messages that version 0.1 stored', () => {
    const headers = {
      carrier: 'rail',
      weight: '12',
      'x-sqs-types': '{"weight":"Number.kg"}',
      'x-sqs-sender': 'ann',
      ...sent,
    };
    expect(fromHeaders(headers)).toEqual({ ...carrier, weight: { DataType: 'Number.kg', StringValue: '12' } });
  });

  it('leave out what an AMQP client put in their place', () => {
    const forged = '{"a":5,"b":{"DataType":"String"},"c":null,"d":{"DataType":"String","StringValue":"v"}}';
    expect(fromHeaders({ ...sent, 'x-sqs-types': '7', 'x-sqs-attributes': forged })).toEqual({ d: text('v') });
    expect(fromHeaders({ ...sent, 'x-sqs-types': 'no JSON', 'x-sqs-attributes': '[]' })).toEqual({});
  });

  it.each([
    { a: { DataType: 'String', StringValue: '' } },
    { a: { DataType: 'Number', StringValue: 'ten' } },
    { a: { DataType: 'String', StringValue: 'a\u0008b' } },
    { a: { DataType: 'Text', StringValue: 'x' } },
    { 'AWS.x': { DataType: 'String', StringValue: 'x' } },
    Object.fromEntries(Array.from({ length: 11 }, (_, i) => [`a${i}`, { DataType: 'String', StringValue: 'x' }])),
  ])('are refused if they break a rule: %j', (attributes) => {
    expect(() => readMessageAttributes(attributes)).toThrow(SqsError);
  });
});

describe('queue attributes', () => {
  it('have ranges and defaults, and those of FIFO queues belong to these', () => {
    expect(readAttributes({ VisibilityTimeout: 43_200 }, false)).toEqual({ VisibilityTimeout: '43200' });
    for (const [attributes, shape] of [
      [{ VisibilityTimeout: '43201' }, 'InvalidAttributeValue'],
      [{ DelaySeconds: 'soon' }, 'InvalidAttributeValue'],
      [{ FifoQueue: 'false' }, 'InvalidAttributeName'],
      [{ Colour: 'red' }, 'InvalidAttributeName'],
    ] as const)
      expect(() => readAttributes(attributes, false)).toThrow(expect.objectContaining({ shape }));
    expect(readAttributes({ FifoQueue: 'True', ContentBasedDeduplication: 'FALSE' }, true)).toEqual({
      FifoQueue: 'true',
      ContentBasedDeduplication: 'false',
    });
    const limit = { FifoThroughputLimit: 'perMessageGroupId' };
    expect(() => readAttributes(limit, true)).toThrow('requires DeduplicationScope');
    expect(readAttributes(limit, true, { DeduplicationScope: 'messageGroup' })).toEqual(limit);
    const all = wantedAttributes(['All']);
    expect(describeAttributes({ DelaySeconds: '9' }, false, all)).toMatchObject({
      DelaySeconds: '9',
      VisibilityTimeout: '30',
    });
    expect(describeAttributes({}, false, all)).not.toHaveProperty('ContentBasedDeduplication');
    expect(describeAttributes({}, true, all)).toHaveProperty('ContentBasedDeduplication', 'false');
  });
});

it.each([
  ['null', true],
  ['{"redrivePermission":"denyAll"}', true],
  ['{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:a:0:b"]}', true],
  ['{"redrivePermission":"byQueue"}', false],
  ['{"redrivePermission":"allowAll","sourceQueueArns":["arn:aws:sqs:a:0:b"]}', false],
  ['{"redrivePermission":"perhaps"}', false],
  ['{"redrivePermission":"byQueue","sourceQueueArns":"arn:aws:sqs:a:0:b"}', false],
])('the policy %s for dead letters of others is valid: %s', (policy, isValid) => {
  const read = () => readRedriveAllowPolicy(policy);
  if (isValid) expect(read()).toHaveProperty('redrivePermission');
  else expect(read).toThrow(expect.objectContaining({ shape: 'InvalidParameterValueException' }));
});

describe('the older protocol', () => {
  const call = (form: string, url = '/') => {
    const header = (name: string) => (name === 'content-type' ? 'application/x-www-form-urlencoded' : undefined);
    return readCall(
      { method: 'POST', url, header, body: Buffer.from(form) },
      { depthMax: 100, valuesMax: 100, valueBytesMax: 1024 },
    );
  };

  it('gives the same input as JSON', () => {
    const { operation, input } = call(
      'Action=SendMessageBatch&Version=2012-11-05&SendMessageBatchRequestEntry.2.Id=b&SendMessageBatchRequestEntry.1.Id=a' +
        '&SendMessageBatchRequestEntry.1.MessageAttribute.1.Name=n&SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.DataType=String' +
        '&SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.StringValue=v',
      '/000000000000/orders',
    );
    expect([operation, input]).toEqual([
      'SendMessageBatch',
      {
        QueueUrl: '/000000000000/orders',
        Entries: [{ Id: 'a', MessageAttributes: { n: { DataType: 'String', StringValue: 'v' } } }, { Id: 'b' }],
      },
    ]);
    expect(
      call('Action=CreateQueue&QueueName=q&Attribute.1.Name=DelaySeconds&Attribute.1.Value=5&Tag.1.Key=k&Tag.1.Value=v')
        .input,
    ).toEqual({ QueueName: 'q', Attributes: { DelaySeconds: '5' }, Tags: { k: 'v' } });
  });

  it.each([
    ['more parameters than any request has', `Action=SendMessage${'&a'.repeat(2_000)}`],
    ['a name of many parts', `Action=SendMessage&a${'.'.repeat(4 * 1024 * 1024)}=1`],
    ['a name that is longer than any of SQS', `Action=SendMessage&${'a'.repeat(1_000)}=1`],
  ])('refuses %s', (_, form) => {
    expect(() => call(form)).toThrow(expect.objectContaining({ shape: 'SerializationException' }));
  });

  it('takes the largest batch', () => {
    const entry = (i: number) =>
      Array.from({ length: 10 }, (_, j) => {
        const attribute = `SendMessageBatchRequestEntry.${i}.MessageAttribute.${j + 1}`;
        return `${attribute}.Name=${'n'.repeat(256)}${j}&${attribute}.Value.DataType=String&${attribute}.Value.StringValue=v`;
      }).join('&');
    const { input } = call(`Action=SendMessageBatch&${Array.from({ length: 10 }, (_, i) => entry(i + 1)).join('&')}`);
    expect(input.Entries).toHaveLength(10);
  });

  it('keeps names that mean something to JavaScript', () => {
    const attribute = (i: number, name: string) =>
      `&MessageAttribute.${i}.Name=${name}&MessageAttribute.${i}.Value.StringValue=v`;
    const { input } = call(
      `Action=SendMessage${attribute(1, '__proto__')}${attribute(2, 'constructor')}&constructor=1`,
    );
    expect(Object.keys(input.MessageAttributes as object)).toEqual(['__proto__', 'constructor']);
    expect(Object.entries(input)).toContainEqual(['constructor', '1']);
  });

  it('answers with XML, errors too', () => {
    const { write } = call('Action=ReceiveMessage');
    const form = { method: 'POST', url: '/', header: () => undefined, body: Buffer.alloc(0) };
    const message = { Body: 'a<b', Attributes: { SenderId: 'ann' } };
    expect(write({ Messages: [message] }, 'r1').body).toContain(
      '<ReceiveMessageResult><Message><Body>a&#x3c;b</Body><Attribute><Name>SenderId</Name><Value>ann</Value></Attribute></Message></ReceiveMessageResult>',
    );
    const { status, body } = writeAnyError(form, new SqsError('QueueDoesNotExist', 'none'), 'r1');
    expect([status, body.includes('<Code>AWS.SimpleQueueService.NonExistentQueue</Code>')]).toEqual([400, true]);
  });

  it('is recognised beside the requests of browsers', () => {
    const is = (headers: IncomingHttpHeaders, query = '', method = 'POST') => isSqsRequest({ method, headers }, query);
    expect([
      is({ 'x-amz-target': 'AmazonSQS.ListQueues' }),
      is({}, 'Action=ListQueues&Version=2012-11-05', 'GET'),
    ]).toEqual([true, true]);
    expect([is({}, 'range=60', 'GET'), is({ 'content-type': 'application/x-www-form-urlencoded' })]).toEqual([
      false,
      false,
    ]);
  });
});
