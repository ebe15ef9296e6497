// Settings: the HTTP port.

import { bytes, common, GiB, hostAllowed, hostPattern, integer, KiB, list, MiB, type Table } from './spec.ts';

export const httpSettings = {
  'http.host': common(
    list(
      ['127.0.0.1', '::1'],
      16,
      hostPattern,
      `${hostAllowed}, or several, separated by commas`,
      'addresses to listen on for HTTP',
    ),
  ),
  'http.port': common(integer(15672, 0, 65535, 'port for HTTP without TLS; 0: none')),
  'http.tls.host': list(
    [],
    16,
    hostPattern,
    `${hostAllowed}, or several, separated by commas`,
    'addresses to listen on for HTTPS; default: those of http.host',
  ),
  'http.tls.port': common(
    integer(
      0,
      0,
      65535,
      'port for HTTPS, with the certificate and the key of tls.certificate.file and tls.key.file; 0: none',
    ),
  ),
  'sqs.port': common(
    integer(
      0,
      0,
      65535,
      'further port for Amazon SQS alone, on the addresses of http.host; 0: none. http.port serves SQS too',
    ),
  ),
  'sqs.request.values.max': integer(
    10_000,
    2_000,
    100_000,
    'values in the JSON of one request to Amazon SQS, where an object or a list counts as four',
  ),
  'sns.message.bytes.max': bytes(
    256 * KiB,
    1 * KiB,
    1 * MiB,
    'largest message or batch for a topic of Amazon SNS, with attributes',
  ),
  'sns.subscriptions.max': integer(500, 1, 2_000, 'subscriptions of one topic of Amazon SNS'),
  'sns.window.bytes': bytes(
    16 * MiB,
    64 * KiB,
    1 * GiB,
    "copies of one user's messages on their way from a topic of Amazon SNS, at which further publishes wait",
  ),
  'http.connections.max': integer(4096, 1, 100_000, 'HTTP connections to this node on each address'),
  'http.idle.seconds': common(
    integer(
      75,
      1,
      3600,
      'an idle HTTP connection is closed after this time; must be longer than load balancers keep theirs (60 for most, 600 for Google Cloud)',
    ),
  ),
  'http.request.seconds': integer(300, 1, 3600, 'longest time in which an HTTP request may arrive, with its body'),
  'http.body.bytes.max': common(bytes(16 * MiB, 1 * KiB, 256 * MiB, 'largest request body')),
  'http.value.bytes.max': bytes(
    128 * KiB,
    1 * KiB,
    16 * MiB,
    'largest object, list or text in a request body, except the body of a message; in definitions the limit holds for each queue, exchange and binding',
  ),
  'http.body.values.max': integer(
    0,
    0,
    1_000_000_000,
    'values in the JSON of one request, where an object or a list counts as four; 0: one for every four bytes of http.body.bytes.max',
  ),
  'http.body.depth.max': integer(1000, 100, 2000, 'levels of objects and lists in the JSON of one request'),
  'http.pattern.size.max': integer(
    10_000,
    5_000,
    1_000_000,
    'characters of a regular expression in a permission, a policy or a request for metrics, with its repetitions such as {100} written out',
  ),
  'http.publish.bytes.max': bytes(
    64 * MiB,
    1 * MiB,
    16 * GiB,
    'memory for messages that clients publish by HTTP, until they are stored; further ones are refused with 429',
  ),
  'http.batch.messages.max': integer(1000, 1, 100_000, 'messages that one HTTP request may publish'),
  'http.headers.values.max': integer(
    10_000,
    100,
    1_000_000,
    'values in the headers of one message that is published as JSON, also those within lists and tables',
  ),
  'http.raw.properties.bytes.max': bytes(
    8 * KiB,
    1 * KiB,
    1 * MiB,
    'longest header Warren-Properties of a raw receive; clients and proxies must accept headers of this size',
  ),
  'http.record.properties.bytes.max': bytes(
    2 * MiB,
    64 * KiB,
    64 * MiB,
    'key and headers of one record from Kafka in an answer; beyond it the largest are left out, and x-kafka-problem names them',
  ),
  'http.restore.properties.bytes.max': bytes(
    1 * MiB,
    1 * MiB,
    64 * MiB,
    'routing keys and properties of the messages that warren migrate stores with one request',
  ),
  'http.find.milliseconds': integer(250, 1, 10_000, 'time after which a step of a search for messages ends'),
  'http.find.messages.max': integer(100_000, 1, 10_000_000, 'messages that one step of a search looks at'),
  'http.find.bytes.max': bytes(1 * MiB, 1 * KiB, 64 * MiB, 'size of the matches at which a step of a search ends'),
  'http.import.partitions.max': integer(
    200_000,
    1,
    10_000_000,
    'partitions of all topics in one import of definitions',
  ),
  'http.columns.max': integer(100, 1, 10_000, 'largest number of fields that one request may select with columns'),
  'http.turn.milliseconds': integer(
    2,
    1,
    1000,
    'longest time that management requests take in one turn of the event loop',
  ),
  'http.login.minutes': integer(480, 1, 1440, 'time without use after which the web UI asks for a password again'),
  'http.live.milliseconds': integer(1000, 200, 5000, 'how often figures in the web UI change'),
  'http.live.streams.max': integer(64, 0, 10_000, 'browser tabs that get live figures from this node'),
  'http.live.streams.login.max': integer(
    4,
    0,
    100,
    'browser tabs of one login that get live figures; further ones ask every few seconds',
  ),
  'http.live.answer.bytes.max': bytes(1 * MiB, 64 * KiB, 64 * MiB, 'longest answer among live figures'),
} as const satisfies Table;
